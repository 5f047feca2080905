//! Delays packets to a node's Pods with NFQUEUE, because minimal kernels lack netem. Packets bypass
//! the queue when no process reads it.

use std::ffi::OsString;
use std::process::Command;

use crate::host::{run, succeeds};
use crate::workload::xtask_binary;

use super::ClusterError;
use super::layout::{Layout, NodeNumber};
use super::network::in_namespace;
use super::process::{self, NetworkNamespace, ProcessSpec, RestartPolicy};

/// Uses iptables, because the kernel may lack the nftables queue expression.
const RULE: [&str; 9] = [
    "FORWARD",
    "--in-interface",
    "eth0",
    "--jump",
    "NFQUEUE",
    "--queue-num",
    "7",
    // Without a program that reads it, packets go on at once.
    "--queue-bypass",
    "--wait",
];

/// Starts delaying packets to the node's Pods.
pub(super) fn add(layout: &Layout, node: NodeNumber) -> Result<(), ClusterError> {
    remove(layout, node)?;
    let host = node.name();
    let command: [OsString; 2] = [xtask_binary()?.into(), "latency".into()];
    let start = ProcessSpec {
        name: &process_name(node),
        host: &host,
        network: NetworkNamespace::VirtualHost,
        restart_policy: RestartPolicy::Never,
        command: command.into(),
    };
    process::start(layout, &start)?;
    run(&mut iptables_command(&host, "--append"))?;
    Ok(())
}

/// Removes the delay. Idempotent.
pub(super) fn remove(layout: &Layout, node: NodeNumber) -> Result<(), ClusterError> {
    while succeeds(&mut iptables_command(&node.name(), "--delete")) {}
    process::kill_recorded(layout, &process_name(node))
}

fn process_name(node: NodeNumber) -> String {
    format!("latency-{}", node.name())
}

fn iptables_command(host: &str, verb: &str) -> Command {
    let mut command = in_namespace(host);
    command.args(["iptables", "--table", "mangle", verb]);
    command.args(RULE);
    command
}
