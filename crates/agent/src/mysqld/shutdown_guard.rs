//! The agent's side of the library that keeps mysqld from shutting down unasked, which would confirm
//! commits that no replica has (fact 5). mysqld asks before it acts on any stop signal.

use std::{
    env, fs, io,
    os::{fd::OwnedFd, unix::net},
    path::Path,
    process::{Command, Stdio},
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use guard::{ALLOW, NO_AGENT_EXIT_CODE, Question, REFUSE, Sender};
use nix::sys::signal::Signal;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::UnixStream,
    sync::{Mutex, Notify, watch},
    time::timeout,
};

use super::child::{ChildExitStatus, ChildProcess};
use crate::volume::durable;

const LIBRARY_FILE: &str = "shutdown-guard.so";
const PRELOAD_VARIABLE: &str = "LD_PRELOAD";

/// Not SIGTERM, because two pending signals of one kind merge, and a real request would be lost.
const TEST_SIGNAL: Signal = Signal::SIGQUIT;
/// The test takes a millisecond, unless the container is starved.
const TEST_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) const TEST_FAILED: &str = "the shutdown guard did not intercept a test signal, so a \
     shutdown could lose writes. Use an image whose mysqld command keeps LD_PRELOAD and standard \
     input, and ends with exec of a dynamically linked server without setuid or file \
     capabilities";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// mysqld is read-only and offline, and signals itself to exit if its start fails.
    Starting,
    /// The test signal was sent, and has not been intercepted.
    Testing,
    TimedOut,
    Proven,
}

/// What a stop signal leads to.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Allow,
    PassTest,
    /// The agent stops the instance as if it had received the signal itself.
    StopInstance,
}

fn judge(phase: Phase, [signal, sender]: Question) -> Verdict {
    match phase {
        Phase::Starting if sender == Sender::Mysqld as u8 => Verdict::Allow,
        Phase::Testing if i32::from(signal) == TEST_SIGNAL as i32 => Verdict::PassTest,
        Phase::Starting | Phase::Testing | Phase::TimedOut | Phase::Proven => Verdict::StopInstance,
    }
}

#[derive(Debug)]
pub(crate) struct ShutdownGuard {
    socket: Mutex<UnixStream>,
    phase: watch::Sender<Phase>,
    has_allowed_exit: AtomicBool,
}

impl ShutdownGuard {
    /// Makes `command` load the library, ahead of those that the user preloads. Also returns its
    /// standard input.
    pub(crate) fn install(run_dir: &Path, command: &mut Command) -> io::Result<(Self, Stdio)> {
        let library = run_dir.join(LIBRARY_FILE);
        // Overwriting the file would crash a process that still has it mapped.
        durable::remove_file(&library)?;
        fs::write(&library, guard::LIBRARY)?;
        let preloads = env::var_os(PRELOAD_VARIABLE).unwrap_or_default();
        let preloads = [library.as_os_str(), &preloads].join(":".as_ref());
        let (socket, stdin) = net::UnixStream::pair()?;
        command.env(PRELOAD_VARIABLE, preloads);
        socket.set_nonblocking(true)?;
        let guard = Self {
            socket: Mutex::new(UnixStream::from_std(socket)?),
            phase: watch::Sender::new(Phase::Starting),
            has_allowed_exit: AtomicBool::default(),
        };
        Ok((guard, OwnedFd::from(stdin).into()))
    }

    /// Answers mysqld's questions. Never returns.
    pub(crate) async fn answer(&self, mysqld: &ChildProcess, stop_request: &Notify) {
        let mut socket = self.socket.lock().await;
        let mut question = Question::default();
        // An error means that mysqld has exited, which the supervisor learns by itself.
        while socket.read_exact(&mut question).await.is_ok() {
            // The agent's own SIGTERM may have merged with another, so its sender says nothing.
            let verdict = if mysqld.has_received_sigterm() {
                Verdict::Allow
            } else {
                judge(*self.phase.borrow(), question)
            };
            match verdict {
                Verdict::Allow => self.has_allowed_exit.store(true, Ordering::Relaxed),
                Verdict::PassTest => _ = self.phase.send_replace(Phase::Proven),
                Verdict::StopInstance => {
                    let signal = question[0];
                    tracing::info!(
                        signal,
                        "mysqld was told to shut down; stopping the instance"
                    );
                    stop_request.notify_one();
                }
            }
            let is_allowed = verdict == Verdict::Allow;
            let _exited = socket
                .write_u8(if is_allowed { ALLOW } else { REFUSE })
                .await;
        }
        std::future::pending::<()>().await;
    }

    /// Sends a real stop signal to a mysqld that accepts connections but no writes yet, and returns
    /// whether it was intercepted. Otherwise mysqld is shutting down, which confirms nothing yet.
    pub(crate) async fn prove(&self, mysqld: &ChildProcess) -> bool {
        if *self.phase.borrow() == Phase::Starting {
            self.phase.send_replace(Phase::Testing);
            mysqld.signal(TEST_SIGNAL);
        }
        let mut phase = self.phase.subscribe();
        let proven = phase.wait_for(|phase| *phase == Phase::Proven);
        let is_proven = timeout(TEST_TIMEOUT, proven).await.is_ok();
        if !is_proven {
            self.phase.send_replace(Phase::TimedOut);
        }
        is_proven
    }

    /// Whether mysqld has exited because the test signal was not intercepted.
    pub(crate) fn has_failed_test(&self, exit: ChildExitStatus) -> bool {
        match *self.phase.borrow() {
            Phase::Testing if self.has_allowed_exit.load(Ordering::Relaxed) => false,
            // A wrapper without `exec` gets the signal itself.
            Phase::Testing => {
                matches!(exit.code, Some(0 | NO_AGENT_EXIT_CODE))
                    || exit.signal == Some(TEST_SIGNAL as i32)
            }
            Phase::TimedOut => true,
            Phase::Starting | Phase::Proven => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failed_start_may_end_mysqld_unasked() {
        let phases = [Phase::Starting, Phase::Testing, Phase::Proven];
        let verdicts = |signal: Signal, sender: Sender| {
            let question = [signal as u8, sender as u8];
            phases.map(|phase| judge(phase, question))
        };
        let (allow, pass) = (Verdict::Allow, Verdict::PassTest);
        let stop = || Verdict::StopInstance;
        assert_eq!(
            verdicts(Signal::SIGTERM, Sender::Mysqld),
            [allow, stop(), stop()]
        );
        assert_eq!(
            verdicts(Signal::SIGTERM, Sender::Other),
            [stop(), stop(), stop()]
        );
        assert_eq!(
            verdicts(Signal::SIGQUIT, Sender::Other),
            [stop(), pass, stop()]
        );
    }
}
