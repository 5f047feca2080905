//! The code that runs inside mysqld. The numbers and the layout are those of 64-bit Linux on amd64
//! and arm64, with glibc or musl.

#![expect(unsafe_code, reason = "replaces and calls C functions")]
#![cfg_attr(not(preloaded), expect(dead_code, reason = "compiled only for clippy"))]

use core::ffi::{c_int, c_void};
use core::ptr;

use crate::{ALLOW, NO_AGENT_EXIT_CODE, Question, REFUSE, Sender};

const SIGQUIT: u8 = 3;
/// Makes mysqld shut down in order to restart.
const SIGUSR2: u8 = 12;
const SIGTERM: u8 = 15;
const EINTR: c_int = 4;
const MSG_NOSIGNAL: c_int = 0x4000;
const AGENT_SOCKET: c_int = 0;

/// The start of `siginfo_t`.
#[repr(C)]
struct SignalInfo {
    _number_errno_code_padding: [c_int; 4],
    sender: c_int,
}

unsafe extern "C" {
    fn sigtimedwait(set: *const c_void, info: *mut SignalInfo, timeout: *const c_void) -> c_int;
    fn send(socket: c_int, buffer: *const u8, length: usize, flags: c_int) -> isize;
    fn recv(socket: c_int, buffer: *mut u8, length: usize, flags: c_int) -> isize;
    safe fn __errno_location() -> *const c_int;
    safe fn getpid() -> c_int;
    safe fn _exit(code: c_int) -> !;
}

/// Like sigwaitinfo(2), but drops the stop signals that the agent refuses.
///
/// # Safety
///
/// The arguments must be valid for sigwaitinfo(2).
#[cfg_attr(preloaded, unsafe(no_mangle))]
unsafe extern "C" fn sigwaitinfo(set: *const c_void, info: *mut SignalInfo) -> c_int {
    loop {
        // SAFETY: without a timeout, this is the function that the caller passed the arguments to.
        let result = unsafe { sigtimedwait(set, info, ptr::null()) };
        let Ok(signal @ (SIGQUIT | SIGUSR2 | SIGTERM)) = u8::try_from(result) else {
            return result;
        };
        // SAFETY: `info` is null, or the successful call has filled it.
        let sender = match unsafe { info.as_ref() } {
            Some(info) if info.sender == getpid() => Sender::Mysqld,
            Some(_) | None => Sender::Other,
        };
        match ask_agent([signal, sender as u8]) {
            Some(ALLOW) => return result,
            Some(_) => {}
            // Like a kill, this stops mysqld and confirms nothing.
            None => _exit(NO_AGENT_EXIT_CODE),
        }
    }
}

fn ask_agent(question: Question) -> Option<u8> {
    let mut answer = REFUSE;
    // SAFETY: the buffer has the given length.
    let ask = || unsafe {
        send(
            AGENT_SOCKET,
            question.as_ptr(),
            question.len(),
            MSG_NOSIGNAL,
        )
    };
    // SAFETY: the buffer has the given length.
    let listen = || unsafe { recv(AGENT_SOCKET, &raw mut answer, 1, 0) };
    (transfers(question.len(), ask) && transfers(1, listen)).then_some(answer)
}

/// Whether the call transfers `length` bytes. Repeats it if it was interrupted.
fn transfers(length: usize, mut call: impl FnMut() -> isize) -> bool {
    loop {
        let result = call();
        // SAFETY: the pointer is valid for as long as this thread runs.
        if result >= 0 || unsafe { *__errno_location() } != EINTR {
            return usize::try_from(result) == Ok(length);
        }
    }
}

#[cfg(preloaded)]
#[panic_handler]
fn end_mysqld(_: &core::panic::PanicInfo<'_>) -> ! {
    _exit(NO_AGENT_EXIT_CODE)
}
