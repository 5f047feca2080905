//! The client host: a network namespace that reaches Services and Pods. It is not a node, so node
//! faults do not affect it.

use std::path::Path;

use crate::host::write;

use super::ClusterError;
use super::layout::{CLIENT_ADDRESS, CLIENT_NAMESPACE, Layout, NodeNumber};
use super::node;
use super::process::{self, NetworkNamespace, ProcessSpec, RestartPolicy};

/// Starts kube-proxy on the client host.
pub(super) fn start(
    layout: &Layout,
    localkube: &Path,
    first: NodeNumber,
) -> Result<(), ClusterError> {
    // kube-proxy waits half a minute for the Node of its name before it works
    // without one. So it takes a real node's name and its own address; the one
    // effect is that Services with a Local policy count that node's Pods as near.
    let config = layout.config("client-kube-proxy.yaml");
    write(
        &config,
        node::kube_proxy_config(layout, &first.name(), &CLIENT_ADDRESS.to_string()),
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
