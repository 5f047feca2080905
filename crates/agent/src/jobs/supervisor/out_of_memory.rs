//! Distinguishes an OOM kill of mysqld from other SIGKILLs, using the cgroup's counter. If the
//! kernel kills the whole container instead, the Pod's status reports it.

use std::{fs, time::Duration};

use nix::sys::signal::Signal;

use crate::mysqld::child::ChildExitStatus;
use crate::options::Options;
use crate::state::notices::Notices;

const WARNING_REASON: &str = "MysqldOutOfMemory";
/// How long mysqld must run again before the warning ends.
const WARNING_DURATION: Duration = Duration::from_hours(1);

/// The number of OOM kills in the container when mysqld started, if known.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OomKillCount(Option<u64>);

impl OomKillCount {
    /// Reads cgroup v2 or v1. Without a cgroup namespace, the container's cgroup is a subdirectory.
    pub(crate) fn read(options: &Options) -> Self {
        let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let versions = [
            ("0::/", "", "memory.events"),
            (":memory:/", "memory", "memory.oom_control"),
        ];
        Self(versions.into_iter().find_map(|(marker, controller, file)| {
            let own = membership
                .lines()
                .find_map(|line| Some(line.split_once(marker)?.1));
            let root = options.cgroup_dir.join(controller);
            let text = fs::read_to_string(root.join(own.unwrap_or_default()).join(file))
                .or_else(|_| fs::read_to_string(root.join(file)))
                .ok()?;
            text.lines()
                .find_map(|line| line.strip_prefix("oom_kill ")?.parse().ok())
        }))
    }

    /// If the exit was an OOM kill, sets the warning and returns the cause.
    pub(crate) fn report_kill(
        self,
        options: &Options,
        notices: &Notices,
        exit_status: ChildExitStatus,
    ) -> Option<String> {
        if exit_status.signal != Some(Signal::SIGKILL as i32) || Self::read(options).0? <= self.0? {
            return None;
        }
        let cause = "mysqld ran out of memory and was killed (OOM kill)";
        notices.set_warning(WARNING_REASON, Some(format!(
            "{cause}, which closed all its connections. Increase the memory in spec.resources, or \
             reduce innodb_buffer_pool_size or max_connections.")));
        Some(cause.to_owned())
    }
}

/// Ends the warning about an earlier process once this one has run long enough. Never returns.
pub(crate) async fn expire_warning(notices: &Notices) {
    tokio::time::sleep(WARNING_DURATION).await;
    notices.set_warning(WARNING_REASON, None);
    std::future::pending::<()>().await;
}
