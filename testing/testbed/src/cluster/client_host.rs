//! The client host: a network namespace that reaches Services and Pods. It is not a node, so node
//! faults do not affect it.

use std::path::Path;
use std::time::Duration;

use crate::host::write;

use super::layout::{CLIENT_ADDRESS, CLIENT_NAMESPACE, Layout, NodeNumber};
use super::node;
use super::process::{self, NetworkNamespace, ProcessSpec, RestartPolicy};
use super::{Cluster, ClusterError};

/// kube-proxy's default `minSyncPeriod`.
pub const DEFAULT_SYNC_PERIOD: Duration = Duration::from_secs(1);

impl Cluster {
    /// Restarts the client host's kube-proxy with this `minSyncPeriod`. Its rules stay in place.
    pub fn set_client_sync_period(&self, period: Duration) -> Result<(), ClusterError> {
        process::kill_recorded(&self.layout, CLIENT_NAMESPACE)?;
        let first = self.numbers.first().ok_or(ClusterError::NotUp)?;
        start(&self.layout, &self.localkube, *first, period)
    }
}

/// Starts kube-proxy on the client host.
pub(super) fn start(
    layout: &Layout,
    localkube: &Path,
    first: NodeNumber,
    sync_period: Duration,
) -> Result<(), ClusterError> {
    // kube-proxy waits half a minute for the Node of its name before it works
    // without one. So it takes a real node's name and its own address; the one
    // effect is that Services with a Local policy count that node's Pods as near.
    let config = layout.config("client-kube-proxy.yaml");
    let common = node::kube_proxy_config(layout, &first.name(), &CLIENT_ADDRESS.to_string());
    let milliseconds = sync_period.as_millis();
    write(
        &config,
        format!("{common}nftables: {{minSyncPeriod: {milliseconds}ms}}\n"),
    )?;
    let mut flag = std::ffi::OsString::from("--config=");
    flag.push(&config);
    let command = vec![localkube.into(), "kube-proxy".into(), flag];
    process::start(
        layout,
        &ProcessSpec {
            name: CLIENT_NAMESPACE,
            host: CLIENT_NAMESPACE,
            network: NetworkNamespace::VirtualHost,
            restart_policy: RestartPolicy::Never,
            command,
        },
    )
}
