//! The cluster network: one bridge and a veth pair per host, all inside network namespaces without
//! a default route.

use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::process::Command;

use crate::host::{command_killed_with_parent, run, run_with_stdin};

use super::ClusterError;
use super::layout::{
    CLIENT_ADDRESS, CLIENT_NAMESPACE, CONTROL_PLANE, CONTROL_PLANE_ADDRESS, NodeNumber,
    SERVICE_RANGE, SWITCH,
};
use super::process::namespaces;

const BRIDGE: &str = "kz-br0";

/// Drops all frames to and from the bridge ports in the `isolated` set.
const SWITCH_RULES: &str = "table bridge faults {
    set isolated { type ifname; }
    chain forward {
        type filter hook forward priority 0;
        iifname @isolated drop
        oifname @isolated drop
    }
}
";

/// Packets from the first to the second address are dropped on their way
/// through a host, also between two Pods of one node: Pods are routed.
const HOST_RULES: &str = "table inet faults {
    set cut { type ipv4_addr . ipv4_addr; }
    chain forward {
        type filter hook forward priority -10;
        ip saddr . ip daddr @cut drop
    }
    chain output {
        type filter hook output priority 10;
        ip saddr . ip daddr @cut drop
    }
    chain input {
        type filter hook input priority -10;
        ip saddr . ip daddr @cut drop
    }
}
";

/// Creates the bridge and the hosts' network namespaces.
pub(super) fn create(nodes: &[NodeNumber]) -> Result<(), ClusterError> {
    let mut hosts = vec![
        (CONTROL_PLANE.to_owned(), CONTROL_PLANE_ADDRESS),
        (CLIENT_NAMESPACE.to_owned(), CLIENT_ADDRESS),
    ];
    hosts.extend(nodes.iter().map(|node| (node.name(), node.address())));
    let mut names = vec![SWITCH.to_owned()];
    names.extend(hosts.iter().map(|(name, _)| name.clone()));
    let added = names
        .iter()
        .fold(String::new(), |all, name| all + "netns add " + name + "\n");
    run_with_stdin(
        command_killed_with_parent("ip").args(["-batch", "-"]),
        &added,
    )?;
    run_with_stdin(
        command_killed_with_parent("ip").args(["-n", SWITCH, "-batch", "-"]),
        &switch_commands(&hosts),
    )?;
    apply_in_namespace(SWITCH, "nft", SWITCH_RULES)?;
    for (name, address) in &hosts {
        run_with_stdin(
            command_killed_with_parent("ip").args(["-n", name, "-batch", "-"]),
            &host_commands(*address, nodes),
        )?;
        apply_in_namespace(name, "nft", HOST_RULES)?;
        apply_in_namespace(name, "sysctl", "net.ipv4.ip_forward = 1\n")?;
    }
    Ok(())
}

fn switch_commands(hosts: &[(String, Ipv4Addr)]) -> String {
    let mut commands =
        format!("link set lo up\nlink add {BRIDGE} type bridge\nlink set {BRIDGE} up\n");
    for (name, _) in hosts {
        let _ = writeln!(
            commands,
            "link add {name} type veth peer name eth0 netns {name}"
        );
        let _ = writeln!(
            commands,
            "link set {name} master {BRIDGE}\nlink set {name} up"
        );
    }
    commands
}

fn host_commands(address: Ipv4Addr, nodes: &[NodeNumber]) -> String {
    let mut commands =
        format!("link set lo up\naddr add {address}/24 dev eth0\nlink set eth0 up\n");
    // Services exist only as rules that rewrite the address, but the kernel
    // asks for a route before it gets to them.
    let _ = writeln!(commands, "route add {SERVICE_RANGE} dev eth0");
    for node in nodes.iter().filter(|node| node.address() != address) {
        let _ = writeln!(
            commands,
            "route add {} via {}",
            node.pod_range(),
            node.address()
        );
    }
    commands
}

fn apply_in_namespace(namespace: &str, program: &str, input: &str) -> Result<(), ClusterError> {
    let arguments: &[&str] = if program == "nft" {
        &["-f", "-"]
    } else {
        &["-q", "-w", "-p", "-"]
    };
    run_with_stdin(in_namespace(namespace).arg(program).args(arguments), input)?;
    Ok(())
}

/// A command prefix that enters a network namespace. `ip netns exec` would remount /sys and hide
/// the cgroups.
pub(super) fn in_namespace(namespace: &str) -> Command {
    let mut command = command_killed_with_parent("nsenter");
    command.arg(format!("--net=/run/netns/{namespace}"));
    command
}

/// Adds or removes an element of one of the fault sets.
pub(super) fn update_nft_set(
    namespace: &str,
    change: SetOperation,
    set: &str,
    element: &str,
) -> Result<(), ClusterError> {
    let verb = change.verb();
    let family = if namespace == SWITCH {
        "bridge"
    } else {
        "inet"
    };
    let mut nft = in_namespace(namespace);
    nft.args(["nft", verb, "element", family, "faults", set])
        .arg(format!("{{ {element} }}"));
    match run(&mut nft) {
        Ok(_) => Ok(()),
        // Healing what is whole is no failure: an undo may be repeated.
        Err(_) if change == SetOperation::Remove => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// An operation on an nftables set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SetOperation {
    Add,
    Remove,
}

impl SetOperation {
    fn verb(self) -> &'static str {
        match self {
            Self::Add => "add",
            Self::Remove => "delete",
        }
    }
}

/// Deletes the cluster's network namespaces with their links and rules.
pub(super) fn remove() -> Result<(), ClusterError> {
    for namespace in namespaces() {
        run(Command::new("ip").args(["netns", "delete", &namespace]))?;
    }
    Ok(())
}
