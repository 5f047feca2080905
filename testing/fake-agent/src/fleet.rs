//! Serves the agents of many clusters from one listener, selected by the local address.
//!
//! Handshakes and requests run on one thread and heartbeats on another, so that a wave of
//! reconnections does not delay the established streams.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use tokio::net::{TcpListener, TcpSocket, TcpStream};
use wire::{ConfigValidationRequest, ConfigValidationResponse};

use crate::connection::Connection;
use crate::http2::{self, Decoder, Request};
use crate::{ClusterModel, INSTANCES, lock};

const TICK_INTERVAL: Duration = Duration::from_millis(5);
const LISTEN_BACKLOG: u32 = 4096;

/// Simulated clusters, numbered from 0.
pub struct Fleet {
    network: Ipv4Addr,
    clusters: Vec<Mutex<ClusterModel>>,
}

impl Fleet {
    /// Creates clusters without Pods and serves them until the process exits. Every address of
    /// `network` must be local to `socket`.
    pub fn start(count: u32, network: Ipv4Addr, socket: TcpSocket) -> io::Result<Arc<Self>> {
        let cluster = |index: u32| {
            let phase = f64::from(index) / f64::from(count);
            Mutex::new(ClusterModel::new(index.into(), phase))
        };
        let clusters = (0..count).map(cluster).collect();
        let fleet = Arc::new(Self { network, clusters });
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        socket.bind((Ipv4Addr::UNSPECIFIED, wire::layout::AGENT_PORT).into())?;
        let listener = {
            let _context = runtime.enter();
            socket.listen(LISTEN_BACKLOG)?
        };
        let server = fleet.clone();
        let ticker = fleet.clone();
        std::thread::spawn(move || runtime.block_on(server.accept(listener)));
        std::thread::spawn(move || {
            loop {
                let now = Instant::now();
                ticker.clusters().for_each(|mut cluster| cluster.tick(now));
                std::thread::sleep(TICK_INTERVAL);
            }
        });
        Ok(fleet)
    }

    /// Locks one cluster.
    pub fn cluster(&self, index: u32) -> MutexGuard<'_, ClusterModel> {
        lock(&self.clusters[index as usize])
    }

    /// Locks each cluster in turn.
    pub fn clusters(&self) -> impl Iterator<Item = MutexGuard<'_, ClusterModel>> {
        self.clusters.iter().map(lock)
    }

    /// The Pod IP of an instance.
    pub fn address(&self, index: u32, ordinal: u32) -> Ipv4Addr {
        Ipv4Addr::from_bits(self.network.to_bits() + 1 + index * INSTANCES + ordinal)
    }

    /// The inverse of `address`.
    fn instance_at(&self, address: IpAddr) -> Option<(u32, u32)> {
        let IpAddr::V4(address) = address else {
            return None;
        };
        let offset = address.to_bits().checked_sub(self.network.to_bits() + 1)?;
        let index = offset / INSTANCES;
        ((index as usize) < self.clusters.len()).then_some((index, offset % INSTANCES))
    }

    async fn accept(self: Arc<Self>, listener: TcpListener) {
        loop {
            match listener.accept().await {
                // An error closes the connection, which the operator reports.
                Ok((socket, _)) => drop(tokio::spawn(self.clone().serve(socket))),
                Err(_) => tokio::time::sleep(TICK_INTERVAL).await,
            }
        }
    }

    async fn serve(self: Arc<Self>, socket: TcpStream) -> io::Result<()> {
        let instance = self.instance_at(socket.local_addr()?.ip());
        let (index, ordinal) = instance.ok_or(io::ErrorKind::AddrNotAvailable)?;
        let tls = self.cluster(index).instance(ordinal)?.tls.clone();
        let connection = Arc::new(Connection::accept(socket, tls).await?);
        let mut decoder = Decoder::default();
        loop {
            let mut control_frames = Vec::new();
            let requests = decoder.receive(&connection.read().await?, &mut control_frames);
            connection.write(&control_frames)?;
            for request in requests {
                respond(&mut self.cluster(index), ordinal, &connection, &request)?;
            }
        }
    }
}

fn respond(
    cluster: &mut ClusterModel,
    ordinal: u32,
    connection: &Arc<Connection>,
    Request { stream, body }: &Request,
) -> io::Result<()> {
    if body.is_empty() {
        connection.write(&http2::headers(*stream))?;
        cluster.instance(ordinal)?.watch(connection, *stream);
        return Ok(());
    }
    let response = if let Ok(command) = serde_json::from_slice(body) {
        serde_json::to_vec(&cluster.execute(ordinal, &command)?)?
    } else if serde_json::from_slice::<ConfigValidationRequest>(body).is_ok() {
        serde_json::to_vec(&ConfigValidationResponse { error: None })?
    } else {
        // Addresses and settings, which the model does not need.
        serde_json::to_vec(&())?
    };
    connection.write(&http2::response(*stream, &response))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_instance_by_address() {
        let fleet = Fleet {
            network: Ipv4Addr::new(10, 200, 0, 0),
            clusters: (0..100)
                .map(|seed| ClusterModel::new(seed, 0.0).into())
                .collect(),
        };
        let find = |index, ordinal| fleet.instance_at(fleet.address(index, ordinal).into());
        assert_eq!(find(0, 0), Some((0, 0)));
        assert_eq!(find(99, 2), Some((99, 2)));
        assert_eq!(find(100, 0), None);
        assert_eq!(fleet.instance_at(fleet.network.into()), None);
    }
}
