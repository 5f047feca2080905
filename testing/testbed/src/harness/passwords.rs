//! Records the test agents' MySQL passwords for admin sessions. Requires root on the host.
//!
//! An agent generates its password at each mysqld start and deletes the init file once mysqld has
//! read it, so the watcher must already be running.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::process::{KATAZUKE, pids_by_pod};

/// The init file exists for only a second or two.
const POLL_INTERVAL: Duration = Duration::from_millis(25);
const POD_SCAN_INTERVAL: Duration = Duration::from_millis(500);

type PasswordsByPod = Arc<Mutex<BTreeMap<String, String>>>;

/// Polls the agents' init files until dropped.
#[derive(Debug)]
pub struct AgentPasswordWatcher {
    found: PasswordsByPod,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl AgentPasswordWatcher {
    /// Starts the polling thread.
    pub fn start() -> Self {
        let found = PasswordsByPod::default();
        let stop = Arc::new(AtomicBool::new(false));
        let heard = found.clone();
        let end = stop.clone();
        let thread = std::thread::spawn(move || poll_init_files(&heard, &end));
        Self {
            found,
            stop,
            thread: Some(thread),
        }
    }

    /// The latest password of the Pod with this UID.
    pub fn get(&self, pod_uid: &str) -> Option<String> {
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        found.get(pod_uid).cloned()
    }
}

impl Drop for AgentPasswordWatcher {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn poll_init_files(found: &PasswordsByPod, stop: &AtomicBool) {
    let mut agents: Vec<(String, PathBuf)> = Vec::new();
    let mut looked: Option<Instant> = None;
    while !stop.load(Ordering::Relaxed) {
        if looked.is_none_or(|at| at.elapsed() > POD_SCAN_INTERVAL) {
            looked = Some(Instant::now());
            agents = pids_by_pod(KATAZUKE)
                .into_iter()
                .map(|(pod, pid)| (pod, init_file(pid)))
                .collect();
        }
        for (pod, file) in &agents {
            let Ok(statements) = std::fs::read_to_string(file) else {
                continue;
            };
            // Half written, it has none yet.
            if let Some(password) = parse_password(&statements) {
                let mut found = found.lock().unwrap_or_else(PoisonError::into_inner);
                found.insert(pod.clone(), password);
            }
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn init_file(agent: i32) -> PathBuf {
    let root = Path::new("/proc").join(agent.to_string()).join("root");
    root.join(wire::layout::RUN_DIR.trim_start_matches('/'))
        .join("init.sql")
}

/// `ALTER USER katazuke_agent@localhost IDENTIFIED WITH … BY '<password>' …`
fn parse_password(statements: &str) -> Option<String> {
    let line = statements
        .lines()
        .find(|line| line.starts_with("ALTER USER ") && line.contains("katazuke_agent"))?;
    let (_, rest) = line.split_once(" BY '")?;
    rest.split_once('\'')
        .map(|(password, _)| password.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_is_found_in_the_init_file() {
        let file = "SET SESSION sql_log_bin=0;\nALTER USER katazuke_agent@localhost IDENTIFIED WITH caching_sha2_password BY 'p-1' REQUIRE NONE;\n";
        assert_eq!(parse_password(file).as_deref(), Some("p-1"));
        let quoted = "ALTER USER 'katazuke_agent'@'localhost' IDENTIFIED BY 'p-2';";
        assert_eq!(parse_password(quoted).as_deref(), Some("p-2"));
        assert_eq!(parse_password("ALTER USER katazuke_agent@local"), None);
        assert_eq!(parse_password("GRANT ALL ON *.* TO x"), None);
    }
}
