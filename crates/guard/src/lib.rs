//! The shutdown guard: a library that the agent preloads into mysqld.
//!
//! A shutdown of mysqld reports success for commits that no replica has. Every shutdown begins in
//! one thread, which takes the stop signals with `sigwaitinfo`; the `SHUTDOWN` statement signals that
//! thread too. The library replaces that function, and asks the agent before it returns such a
//! signal. See `docs/internals/decisions/0017-shutdown-guard.md`.
//!
//! mysqld's standard input is a stream socket to the agent. For each stop signal, the library sends
//! a [`Question`] and waits for one byte, which is [`ALLOW`] or [`REFUSE`].

#![no_std]

#[cfg(any(preloaded, clippy))]
mod preload;

/// The shared library, for the architecture of the program that embeds it.
#[cfg(not(preloaded))]
pub const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/guard.so"));

/// The signal's number, and then the [`Sender`].
pub type Question = [u8; 2];

/// Who sent a signal.
#[repr(u8)]
pub enum Sender {
    /// Another process.
    Other,
    /// mysqld itself, for `SHUTDOWN` or to exit after a failed start.
    Mysqld,
}

/// mysqld gets the signal and shuts down.
pub const ALLOW: u8 = 1;
/// The signal is dropped.
pub const REFUSE: u8 = 0;

/// mysqld exits with this code, without a shutdown, if the agent cannot be asked.
pub const NO_AGENT_EXIT_CODE: i32 = 70;
