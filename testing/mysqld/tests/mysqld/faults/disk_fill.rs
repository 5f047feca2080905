//! The fault that fills a volume with a ballast file.

use std::{fs, sync::Arc};

use rustls::ClientConfig;
use wire::{AgentFault, CommandOutcome, FaultRequest};

use super::{
    game_day_certificate_path, game_day_cluster, injection_request, send, wait_for_faults,
};
use crate::tier::{Cluster, commands::assert_refused, wait::wait_until};

/// The test directory is a single file system, like a node's local disk.
#[tokio::test(flavor = "multi_thread")]
async fn fill_fault_rejects_node_disk() {
    let (cluster, client, server) = game_day_cluster().await;
    let message = assert_fill_rejected(&cluster, &client, &server, [100, u64::MAX]).await;
    assert!(message.contains("node's own disk"), "{message}");
}

/// A rejected fault must be reported as neither active nor finished.
async fn assert_fill_rejected(
    cluster: &Cluster,
    client: &Arc<ClientConfig>,
    server: &str,
    [percent, volume_bytes]: [u64; 2],
) -> String {
    let fault = AgentFault::Fill {
        seconds: 60,
        percent: percent.try_into().unwrap(),
        volume_bytes,
    };
    let fill = injection_request("run/fill/shop-0", server, fault);
    let reply = send(cluster, client, &fill).await;
    let (_, message) = assert_refused(&reply.outcome);
    assert!(reply.faults.active.is_empty() && reply.faults.finished.is_empty());
    let ballast = cluster.instances[0].path("volume/katazuke/ballast");
    assert!(!ballast.exists());
    message
}

async fn assert_fills(cluster: &Cluster, client: &Arc<ClientConfig>, request: &FaultRequest) {
    let reply = send(cluster, client, request).await;
    assert_eq!(reply.outcome, CommandOutcome::Done);
    assert_eq!(reply.faults.active.len(), 1);
    let ballast = cluster.instances[0].path("volume/katazuke/ballast");
    assert!(ballast.exists());
}

/// The ballast file is removed on request, on timeout, when game days are disabled, and when the
/// agent exits or starts. Another file system stands in for the node's, and the file is small.
#[tokio::test(flavor = "multi_thread")]
async fn ballast_file_is_removed_on_every_exit_path() {
    let (mut cluster, client, server) = game_day_cluster().await;
    let node = tempfile::tempdir_in("/dev/shm").unwrap();
    let tmp = cluster.instances[0].path("tmp");
    fs::rename(&tmp, tmp.with_extension("before")).unwrap();
    std::os::unix::fs::symlink(node.path(), &tmp).unwrap();
    let ballast = cluster.instances[0].path("volume/katazuke/ballast");
    let disk = cluster.state(0).await.disk;
    let volume_bytes = disk.total_bytes;
    let free = 100 * disk.free_bytes / volume_bytes;
    let percent = u8::try_from(100 - free + 1).unwrap();
    let shared = assert_fill_rejected(&cluster, &client, &server, [100, volume_bytes / 3]).await;
    assert!(
        shared.contains("may be shared with other workloads"),
        "{shared}"
    );
    let full_already = assert_fill_rejected(&cluster, &client, &server, [1, volume_bytes]).await;
    assert!(
        full_already.contains("already more than 1% full"),
        "{full_already}"
    );
    let fault = |seconds| AgentFault::Fill {
        seconds,
        percent,
        volume_bytes,
    };
    let fill = |id: &str, seconds| injection_request(id, &server, fault(seconds));
    assert_fills(&cluster, &client, &fill("by-hand", 1800)).await;
    let undone = send(&cluster, &client, &FaultRequest::Undo).await;
    assert!(undone.faults.active.is_empty() && !ballast.exists());
    assert_fills(&cluster, &client, &fill("by-timer", 1)).await;
    wait_for_faults(&cluster, &client, |faults| faults.active.is_empty()).await;
    assert!(!ballast.exists());
    assert_fills(&cluster, &client, &fill("by-consent", 1800)).await;
    let consent = game_day_certificate_path(&cluster, 0);
    let certificate = fs::read(&consent).unwrap();
    fs::remove_file(&consent).unwrap();
    wait_until("the removal of the ballast", async || !ballast.exists()).await;
    fs::write(&consent, certificate).unwrap();
    wait_for_faults(&cluster, &client, |faults| faults.active.is_empty()).await;
    assert_fills(&cluster, &client, &fill("by-start", 1800)).await;
    cluster.instances[0].kill_agent();
    cluster.instances[0].signal_mysqld(nix::sys::signal::Signal::SIGKILL);
    cluster.instances[0].start();
    let owned = |state: &wire::AgentState| state.volume != wire::VolumeState::Locked;
    cluster.wait_for_state(0, "its volume", owned).await;
    assert!(!ballast.exists());
    cluster.boot(0).await;
    let faults = send(&cluster, &client, &FaultRequest::Look).await;
    let server = faults.faults.server.unwrap();
    let last = injection_request("by-end", &server, fault(1800));
    assert_fills(&cluster, &client, &last).await;
    let instance = &mut cluster.instances[0];
    instance.signal_agent(nix::sys::signal::Signal::SIGTERM);
    instance.wait_for_agent_exit().await;
    assert!(!ballast.exists());
}
