//! Measures the CPU time of idle instances.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs,
    time::{Duration, Instant},
};

use super::{Cluster, instance::Instance};

/// Keeps a watch stream open to each agent.
pub async fn watch_agents(cluster: &Cluster) {
    // As the operator requests it with the default `silenceSeconds`.
    let heartbeat = wire::IDLE_HEARTBEAT_MILLISECONDS_MAX;
    let query = format!("?{}={heartbeat}", wire::IDLE_HEARTBEAT_PARAMETER);
    for instance in &cluster.instances {
        let mut stream = instance.watch_with_query(&query).await.unwrap();
        tokio::spawn(async move { while stream.next().await.is_ok() {} });
    }
}

pub fn agent_pid(instance: &Instance) -> String {
    instance.process.as_ref().unwrap().id().to_string()
}

/// Measures the CPU time of a process.
pub struct CpuMeter {
    pid: String,
    started: Instant,
    before: BTreeMap<OsString, Duration>,
}

impl CpuMeter {
    pub fn start(pid: String) -> Self {
        Self {
            before: thread_times(&pid),
            started: Instant::now(),
            pid,
        }
    }

    pub fn percent(&self) -> f64 {
        let since_start = |(thread, time): (OsString, Duration)| {
            time.saturating_sub(self.before.get(&thread).copied().unwrap_or_default())
        };
        let used: Duration = thread_times(&self.pid).into_iter().map(since_start).sum();
        100.0 * used.div_duration_f64(self.started.elapsed())
    }
}

pub fn thread_times(pid: &str) -> BTreeMap<OsString, Duration> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
    let read = |thread: fs::DirEntry| {
        let text = fs::read_to_string(thread.path().join("schedstat")).ok()?;
        let nanoseconds = text.split(' ').next()?.parse().ok()?;
        Some((thread.file_name(), Duration::from_nanos(nanoseconds)))
    };
    threads.filter_map(read).collect()
}
