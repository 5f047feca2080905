//! Measures the CPU time of the control plane, and the operator's requests from the audit log.

use std::collections::BTreeMap;
use std::fmt::Display;

use bench::resources::CpuMeter;
use kube::ResourceExt;
use manifests::{OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT};
use testbed::cluster::AuditEvent;
use testbed::harness::TestHarness;

use super::FleetError;

const CONTROL_PLANE: [&str; 4] = [
    "kube-apiserver",
    "etcd",
    "kube-controller-manager",
    "kube-scheduler",
];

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
