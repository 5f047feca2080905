//! The network of simulated Pods. The client host accepts all of their addresses as local, so one
//! listener there serves them all.

use std::fs::File;
use std::io;
use std::net::Ipv4Addr;

use tokio::net::TcpSocket;

use crate::host::{HostError, command_killed_with_parent, run};

use super::layout::{CLIENT_ADDRESS, CLIENT_NAMESPACE};
use super::{Cluster, ClusterError};

pub const SIMULATED_POD_NETWORK: Ipv4Addr = Ipv4Addr::new(10, 200, 0, 0);

impl Cluster {
    /// Routes [`SIMULATED_POD_NETWORK`] from every node to the client host, and returns an unbound
    /// socket on that host.
    pub fn route_simulated_pods(&self) -> Result<TcpSocket, ClusterError> {
        let range = format!("{SIMULATED_POD_NETWORK}/16");
        replace_route(CLIENT_NAMESPACE, &["local", &range, "dev", "lo"])?;
        for node in self.nodes() {
            replace_route(&node.name(), &[&range, "via", &CLIENT_ADDRESS.to_string()])?;
        }
        self.socket_on_client_host()
    }

    /// An unbound socket in the client host's network namespace.
    pub fn socket_on_client_host(&self) -> Result<TcpSocket, ClusterError> {
        let path = self.client_namespace();
        // setns affects only the calling thread, and a socket stays in its namespace.
        let create = || {
            enter_network_namespace(&File::open(&path)?)?;
            TcpSocket::new_v4()
        };
        let socket = std::thread::scope(|scope| scope.spawn(create).join())
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        Ok(socket.map_err(|source| HostError::File {
            operation: "create a socket in",
            path,
            source,
        })?)
    }
}

#[cfg(target_os = "linux")]
fn enter_network_namespace(namespace: &File) -> io::Result<()> {
    use nix::sched::{CloneFlags, setns};
    Ok(setns(namespace, CloneFlags::CLONE_NEWNET)?)
}

#[cfg(not(target_os = "linux"))]
fn enter_network_namespace(_namespace: &File) -> io::Result<()> {
    Err(io::Error::other("network namespaces need Linux"))
}

fn replace_route(namespace: &str, route: &[&str]) -> Result<(), HostError> {
    let mut ip = command_killed_with_parent("ip");
    run(ip.args(["-n", namespace, "route", "replace"]).args(route)).map(drop)
}
