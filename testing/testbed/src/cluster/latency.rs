//! Delays packets to a node's Pods with NFQUEUE, because minimal kernels lack netem. Packets bypass
//! the queue when no process reads it.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::process::Command;
use std::time::{Duration, Instant};

use nfq::{Message, Queue, Verdict};

use crate::host::{run, succeeds};
use crate::workload::xtask_binary;

use super::ClusterError;
use super::layout::{Layout, NodeNumber};
use super::network::in_namespace;
use super::process::{self, NetworkNamespace, ProcessSpec, RestartPolicy};

/// Typical of an intercontinental link.
const LATENCY: Duration = Duration::from_millis(100);
const QUEUE: u16 = 7;
/// The queue length; more than a node receives during one delay.
const PACKETS_MAX: u32 = 65_536;
/// Determines the accuracy of the delay.
const POLL_INTERVAL: Duration = Duration::from_millis(1);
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

/// Delays the queued packets of this network namespace. Runs until killed.
pub fn delay_packets() -> io::Result<()> {
    let mut queue = Queue::open()?;
    queue.bind(QUEUE)?;
    // Packet contents are not needed.
    queue.set_copy_range(QUEUE, 0)?;
    queue.set_queue_max_len(QUEUE, PACKETS_MAX)?;
    queue.set_nonblocking(true);
    // All wait equally long, so the first that came is the first that goes.
    let mut waiting: VecDeque<(Instant, Message)> = VecDeque::new();
    loop {
        match queue.recv() {
            Ok(packet) => waiting.push_back((Instant::now() + LATENCY, packet)),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                std::thread::sleep(POLL_INTERVAL);
            }
            Err(error) => return Err(error),
        }
        while waiting.front().is_some_and(|(at, _)| *at <= Instant::now()) {
            if let Some((_, mut packet)) = waiting.pop_front() {
                packet.set_verdict(Verdict::Accept);
                queue.verdict(packet)?;
            }
        }
    }
}
