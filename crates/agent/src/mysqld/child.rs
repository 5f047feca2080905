//! Child process management for PID 1. A single task reaps mysqld and any orphans; no other code
//! may call `waitpid`.

use std::{
    collections::BTreeMap,
    io,
    path::Path,
    process::{Command, Stdio},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use nix::{
    errno::Errno,
    sys::{
        signal::{Signal, kill},
        wait::{WaitPidFlag, WaitStatus, waitpid},
    },
    unistd::Pid,
};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::watch,
};

use crate::{lock, mysqld::log::Log, volume::durable};

/// The exit code or terminating signal of a child process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ended {
    pub(crate) code: Option<i32>,
    pub(crate) signal: Option<i32>,
}

impl std::fmt::Display for Ended {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.code, self.signal) {
            (Some(code), _) => write!(formatter, "exit code {code}"),
            (None, Some(signal)) => write!(formatter, "signal {signal}"),
            (None, None) => formatter.write_str("unknown exit status"),
        }
    }
}

type Waiters = Mutex<BTreeMap<i32, watch::Sender<Option<Ended>>>>;

/// Spawns and reaps child processes.
#[derive(Debug, Clone)]
pub(crate) struct Children {
    waiters: Arc<Waiters>,
}

/// A handle to a child process.
#[derive(Debug)]
pub(crate) struct Child {
    pid: Pid,
    ended: watch::Receiver<Option<Ended>>,
    is_asked_to_end: AtomicBool,
    pub(crate) log: Log,
}

impl Children {
    /// Starts the reaper task.
    pub(crate) fn reap() -> io::Result<Self> {
        let waiters = Arc::new(Waiters::default());
        let mut exits = signal(SignalKind::child())?;
        let reaped = Arc::clone(&waiters);
        tokio::spawn(async move {
            while exits.recv().await.is_some() {
                reap_all(&reaped);
            }
        });
        Ok(Self { waiters })
    }

    /// Starts mysqld after removing a stale socket lock file. In a new container, the PID in that
    /// file may belong to another process, which prevents startup (MY-010268). The volume lock
    /// guarantees that no other mysqld uses the socket.
    pub(crate) fn serve(&self, socket: &Path, command: &mut Command) -> io::Result<Child> {
        let mut lock = socket.as_os_str().to_owned();
        lock.push(".lock");
        durable::remove_file(Path::new(&lock))?;
        self.start(command)
    }

    /// Spawns a process and forwards its standard error as a MySQL error log.
    pub(crate) fn start(&self, command: &mut Command) -> io::Result<Child> {
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        let (sender, ended) = watch::channel(None);
        // Hold the lock until the PID is registered, so that the reaper cannot miss it.
        let mut waiters = lock(&self.waiters);
        let mut process = command.spawn()?;
        let pid = i32::try_from(process.id()).map_err(io::Error::other)?;
        waiters.insert(pid, sender);
        drop(waiters);
        let log = Log::follow(process.stderr.take());
        Ok(Child {
            pid: Pid::from_raw(pid),
            ended,
            is_asked_to_end: AtomicBool::default(),
            log,
        })
    }
}

fn reap_all(waiters: &Waiters) {
    let mut waiters = lock(waiters);
    loop {
        let (pid, ended) = match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(pid, code)) => (
                pid,
                Ended {
                    code: Some(code),
                    signal: None,
                },
            ),
            Ok(WaitStatus::Signaled(pid, signal, _)) => (
                pid,
                Ended {
                    code: None,
                    signal: Some(signal as i32),
                },
            ),
            Ok(WaitStatus::StillAlive) | Err(Errno::ECHILD) => return,
            Ok(_) | Err(Errno::EINTR) => continue,
            Err(error) => {
                tracing::error!(%error, "failed to reap child processes");
                return;
            }
        };
        if let Some(waiter) = waiters.remove(&pid.as_raw()) {
            let _unheard = waiter.send(Some(ended));
        }
    }
}

impl Child {
    pub(crate) fn pid(&self) -> i32 {
        self.pid.as_raw()
    }

    /// `None` while it runs.
    pub(crate) fn ended(&self) -> Option<Ended> {
        *self.ended.borrow()
    }

    /// Returns once the child is dead and reaped.
    pub(crate) async fn wait(&self) -> Ended {
        let mut ended = self.ended.clone();
        match ended.wait_for(Option::is_some).await {
            Ok(value) => value.unwrap_or(Ended {
                code: None,
                signal: None,
            }),
            // The reaper has stopped because the agent is exiting.
            Err(_) => Ended {
                code: None,
                signal: None,
            },
        }
    }

    /// Sends a signal, unless the child was reaped and its PID may have been reused.
    pub(crate) fn signal(&self, signal: Signal) {
        if self.ended().is_none()
            && let Err(error) = kill(self.pid, signal)
        {
            tracing::warn!(pid = self.pid(), %signal, %error, "failed to send signal");
        }
    }

    /// Requests a clean shutdown with SIGTERM.
    pub(crate) fn ask_to_end(&self) {
        self.is_asked_to_end.store(true, Ordering::Relaxed);
        self.signal(Signal::SIGTERM);
    }

    /// Whether the agent itself requested a shutdown.
    pub(crate) fn is_asked_to_end(&self) -> bool {
        self.is_asked_to_end.load(Ordering::Relaxed)
    }

    /// Sends SIGKILL and waits until the child is reaped.
    pub(crate) async fn kill(&self) -> Ended {
        self.signal(Signal::SIGKILL);
        self.wait().await
    }
}
