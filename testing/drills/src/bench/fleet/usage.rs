//! Measures CPU time, memory and file descriptors from /proc, and the operator's requests from the
//! audit log.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Instant;

use kube::ResourceExt;
use manifests::{OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT};
use testbed::cluster::AuditEvent;
use testbed::harness::TestHarness;

use super::FleetError;

/// `USER_HZ`, the unit of the times in /proc.
const TICKS_PER_SECOND: f64 = 100.0;
const CONTROL_PLANE: [&str; 4] = [
    "kube-apiserver",
    "etcd",
    "kube-controller-manager",
    "kube-scheduler",
];

/// The CPU time of one process since a start time.
#[derive(Debug)]
pub(super) struct CpuMeter {
    process: String,
    started_at: Instant,
    seconds: Option<f64>,
}

impl CpuMeter {
    /// `process` is a directory of /proc.
    pub(super) fn start(process: impl Display) -> Self {
        let process = process.to_string();
        Self {
            seconds: cpu_seconds(&read(&process, "stat")),
            started_at: Instant::now(),
            process,
        }
    }

    /// The percentage of one core, or `None` if the process has exited.
    pub(super) fn percent(&self) -> Option<f64> {
        let used = cpu_seconds(&read(&self.process, "stat"))? - self.seconds?;
        Some(100.0 * used / self.started_at.elapsed().as_secs_f64())
    }
}

/// The CPU time of the processes that compete with the operator.
#[derive(Debug)]
pub(super) struct SharedCpu {
    control_plane: [Option<CpuMeter>; CONTROL_PLANE.len()],
    benchmark: CpuMeter,
}

impl SharedCpu {
    /// Describes the output of `Display`.
    pub(super) const TITLE: &str = "CPU of API server, etcd, controllers, scheduler; benchmark";

    pub(super) fn start(harness: &TestHarness) -> Self {
        let meter = |name| harness.cluster.control_plane_pid(name).map(CpuMeter::start);
        Self {
            control_plane: CONTROL_PLANE.map(meter),
            benchmark: CpuMeter::start("self"),
        }
    }
}

impl Display for SharedCpu {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let percent = |meter: Option<&CpuMeter>| {
            let percent = meter.and_then(CpuMeter::percent);
            percent.map_or("–".to_owned(), |percent| format!("{percent:.0}"))
        };
        let control_plane = self
            .control_plane
            .each_ref()
            .map(|meter| percent(meter.as_ref()));
        write!(
            to,
            "{}; {} %",
            control_plane.join(", "),
            percent(Some(&self.benchmark))
        )
    }
}

pub(super) fn leader_pid(harness: &TestHarness) -> Result<i32, FleetError> {
    let pod = harness.leader()?.name_any();
    Ok(harness.processes(OPERATOR_NAMESPACE, &pod)?.katazuke_pid())
}

/// Formats the current and peak RSS.
pub(in crate::bench) fn memory(pid: i32) -> String {
    let status = read(pid, "status");
    let mebibytes = |key| {
        let kibibytes = numbers_after(&status, key).next();
        kibibytes.map_or("–".to_owned(), |kibibytes| (kibibytes / 1024).to_string())
    };
    format!(
        "{} MiB, peak {} MiB",
        mebibytes("VmRSS:"),
        mebibytes("VmHWM:")
    )
}

/// Formats the number of open file descriptors and its soft limit.
pub(super) fn file_descriptors(pid: i32) -> String {
    let open = std::fs::read_dir(format!("/proc/{pid}/fd")).map(Iterator::count);
    match (open, file_descriptor_limits(pid)) {
        (Ok(open), Some((soft, _))) => format!("{open} of {soft}"),
        _ => "–".to_owned(),
    }
}

/// The soft and the hard limit.
pub(super) fn file_descriptor_limits(process: impl Display) -> Option<(u64, u64)> {
    let limits = read(process, "limits");
    let mut numbers = numbers_after(&limits, "Max open files");
    numbers.next().zip(numbers.next())
}

fn read(process: impl Display, file: &str) -> String {
    std::fs::read_to_string(format!("/proc/{process}/{file}")).unwrap_or_default()
}

fn numbers_after<'a>(text: &'a str, key: &str) -> impl Iterator<Item = u64> + use<'a> {
    let line = text.lines().find_map(|line| line.strip_prefix(key));
    let words = line.unwrap_or_default().split_whitespace();
    words.map_while(|word| word.parse().ok())
}

/// Adds `utime` and `stime`, fields 14 and 15 of proc_pid_stat(5).
fn cpu_seconds(stat: &str) -> Option<f64> {
    let (_, after_name) = stat.rsplit_once(')')?;
    let mut times = after_name.split_whitespace().skip(11);
    let mut next = || times.next()?.parse::<f64>().ok();
    Some((next()? + next()?) / TICKS_PER_SECOND)
}

/// The operators' completed requests after an audit log position, except those for the Lease.
pub(super) fn operator_requests(
    harness: &TestHarness,
    position: u64,
) -> Result<Vec<AuditEvent>, FleetError> {
    let user = format!(":{OPERATOR_SERVICE_ACCOUNT}");
    let mut events = harness.cluster.audit_log().events_since(position)?;
    events.retain(|event| {
        let is_lease = resource(event) == "leases";
        event.user.username.ends_with(&user) && event.stage == "ResponseComplete" && !is_lease
    });
    Ok(events)
}

fn resource(event: &AuditEvent) -> &str {
    let object = event.object_ref.as_ref();
    object.map_or(&event.request_uri, |object| &object.resource)
}

/// Counts requests by verb and resource, most frequent first.
pub(super) fn count_requests<'a>(
    events: impl Iterator<Item = &'a AuditEvent>,
) -> Vec<(String, u32)> {
    let mut counts = BTreeMap::new();
    for event in events {
        *counts
            .entry(format!("{} {}", event.verb, resource(event)))
            .or_default() += 1;
    }
    let mut counts: Vec<(String, u32)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    counts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_proc_files() {
        let stat = "7 (a b) c) S 1 7 7 0 -1 4194560 10 0 0 0 150 50 0 0 20";
        assert_eq!(cpu_seconds(stat), Some(2.0));
        assert_eq!(cpu_seconds(""), None);
        let limits = "Max processes  5  6  processes\nMax open files  1024  4096  files\n";
        assert!(numbers_after(limits, "Max open files").eq([1024, 4096]));
    }
}
