//! Reports OOM kills of the whole mysqld container, which the agent does not survive.

use api::ClusterWarning;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

/// A Pod's status keeps the last termination until the Pod is replaced.
const WARNING_DURATION: SignedDuration = SignedDuration::from_hours(24);

/// Returns a warning if the container was recently OOM-killed.
pub(super) fn warning(pod: &Pod, now: Timestamp) -> Option<ClusterWarning> {
    let mut containers = pod.status.as_ref()?.container_statuses.iter().flatten();
    let mysqld = containers.find(|container| container.name == manifests::MYSQLD_CONTAINER)?;
    let states = mysqld.state.iter().chain(&mysqld.last_state);
    let kill = states
        .flat_map(|state| &state.terminated)
        .find(|terminated| terminated.reason.as_deref() == Some("OOMKilled"))?;
    let time = kill.finished_at.as_ref()?.0;
    (now.duration_since(time) < WARNING_DURATION).then(|| ClusterWarning {
        reason: "OOMKilled".to_owned(),
        message: format!(
            "The mysqld container ran out of memory and was killed at {time}. Increase the memory \
             in spec.resources, or reduce innodb_buffer_pool_size or max_connections."
        ),
        instances: vec![pod.name_any()],
    })
}
