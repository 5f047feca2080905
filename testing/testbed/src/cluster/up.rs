//! Starts the local cluster, which takes seconds once binaries and images are cached. The settings
//! file is written last to mark success. Remains of an interrupted start are removed first.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::host::{
    Progress, ensure_packages, local_kube, prepare_kernel, read, remove_folder, write,
};
use crate::image::{MysqlImage, unpack_images};

use super::layout::{
    API_ON_HOST, CLIENT_NAMESPACE, CONTROL_PLANE, Layout, NodeNumber, STARTUP_CGROUP,
};
use super::ownership::{self, Owner, StateLock};
use super::{Cluster, ClusterError};
use super::{
    addons, certificates, cgroup, client_host, control_plane, host_changes, network, node, process,
    ready, teardown,
};

/// Options for [`up`].
#[derive(Debug, Clone)]
pub struct UpOptions {
    /// How many nodes.
    pub nodes: u8,
    /// The MySQL images that the nodes get.
    pub mysql: Vec<MysqlImage>,
    /// What to do with a cluster that runs already.
    pub existing: ExistingClusterPolicy,
    /// Where to say what is being done.
    pub progress: Progress,
}

/// How to handle a cluster that is already running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExistingClusterPolicy {
    /// Use it as it is.
    Keep,
    /// Take it down first.
    Replace,
}

/// The settings that later commands need to attach to the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Settings {
    pub(super) nodes: u8,
    pub(super) localkube: PathBuf,
}

/// Processes that must be running for a cluster to be reused.
const REQUIRED_PROCESSES: [&str; 2] = [control_plane::ETCD_PROCESS, "forward"];

/// The programs and images that a cluster is started from.
pub(super) struct Artifacts {
    pub(super) localkube: PathBuf,
    pub(super) install_images: Box<InstallImages>,
}

/// Creates a node's containerd root at the given path.
type InstallImages = dyn Fn(&Path) -> Result<(), ClusterError> + Sync;

/// Starts a cluster or attaches to the running one.
pub fn up(options: &UpOptions) -> Result<Cluster, ClusterError> {
    up_with(options, || {
        ensure_packages(&options.progress)?;
        let programs = local_kube(&options.progress)?;
        let images = unpack_images(&programs, &options.mysql, &options.progress)?;
        Ok(Artifacts {
            localkube: programs.localkube,
            install_images: Box::new(move |root| Ok(images.copy_to(root)?)),
        })
    })
}

/// Like [`up`]. Calls `build` only if a new cluster is needed.
pub(super) fn up_with(
    options: &UpOptions,
    build: impl FnOnce() -> Result<Artifacts, ClusterError>,
) -> Result<Cluster, ClusterError> {
    prepare_kernel()?;
    let layout = Layout::of_this_checkout();
    let nodes = NodeNumber::first(options.nodes)?;
    let progress = options.progress;
    ownership::check_no_other_owner(&layout)?;
    let _exclusive = StateLock::acquire(&layout)?;
    if options.existing == ExistingClusterPolicy::Keep
        && let Some(cluster) = find_running(&layout)?
    {
        progress.step("the cluster is already running");
        return Ok(cluster);
    }
    teardown::remove_all(&layout)?;
    let artifacts = build()?;
    create_cluster(&layout, &nodes, &artifacts, progress)?;
    let settings = Settings {
        nodes: options.nodes,
        localkube: artifacts.localkube,
    };
    write(&layout.settings(), serde_json::to_string_pretty(&settings)?)?;
    Cluster::attach()
}

/// Returns the running cluster, if any. Fails if a required process has exited.
fn find_running(layout: &Layout) -> Result<Option<Cluster>, ClusterError> {
    if ownership::owner(layout) != Owner::ThisCheckout || !layout.settings().exists() {
        return Ok(None);
    }
    match REQUIRED_PROCESSES
        .iter()
        .find(|name| !process::is_running(layout, name))
    {
        Some(dead) => Err(ClusterError::Damaged {
            what: format!("{dead} is not running"),
        }),
        None => Cluster::attach().map(Some),
    }
}

fn create_cluster(
    layout: &Layout,
    nodes: &[NodeNumber],
    artifacts: &Artifacts,
    progress: Progress,
) -> Result<(), ClusterError> {
    TcpListener::bind(API_ON_HOST).map_err(|_| ClusterError::PortInUse {
        address: API_ON_HOST,
    })?;
    remove_folder(&layout.logs())?;
    ownership::record_owner(layout, host_changes::capture()?)?;
    let _membership = cgroup::MembershipGuard::join(STARTUP_CGROUP)?;
    host_changes::create_mount_points()?;
    for host in [CONTROL_PLANE, CLIENT_NAMESPACE] {
        cgroup::create_for_host(host)?;
    }
    network::create(nodes)?;
    certificates::generate(layout, nodes, API_ON_HOST)?;
    progress.step("network and certificates created");
    control_plane::start_api_components(layout, &artifacts.localkube)?;
    boot_all(layout, nodes, artifacts)?;
    progress.step("API server and nodes started");
    finish_startup(layout, nodes, &artifacts.localkube, progress)
}

fn boot_all(
    layout: &Layout,
    nodes: &[NodeNumber],
    artifacts: &Artifacts,
) -> Result<(), ClusterError> {
    for_each_node_in_parallel(nodes, |number| {
        node::prepare(layout, number, artifacts)?;
        node::boot(layout, number, &artifacts.localkube)
    })
}

/// Runs `work` for all nodes in parallel and returns the first error.
pub(super) fn for_each_node_in_parallel<F>(
    nodes: &[NodeNumber],
    work: F,
) -> Result<(), ClusterError>
where
    F: Fn(NodeNumber) -> Result<(), ClusterError> + Sync,
{
    let work = &work;
    std::thread::scope(|scope| {
        let threads: Vec<_> = nodes
            .iter()
            .map(|node| scope.spawn(move || work(*node)))
            .collect();
        threads.into_iter().try_for_each(|thread| {
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    })
}

fn finish_startup(
    layout: &Layout,
    nodes: &[NodeNumber],
    localkube: &Path,
    progress: Progress,
) -> Result<(), ClusterError> {
    ready::block_on(async {
        let api = ready::client(layout)?;
        ready::wait_for_api_server(layout, &api).await?;
        progress.step("API server ready");
        control_plane::start_api_clients(layout, localkube)?;
        if let Some(first) = nodes.first() {
            client_host::start(layout, localkube, *first, client_host::DEFAULT_SYNC_PERIOD)?;
        }
        addons::create(&api).await?;
        ready::wait_for_nodes(layout, &api, nodes).await?;
        progress.step(&format!("{} nodes ready", nodes.len()));
        Ok(())
    })
}

pub(super) fn read_settings(layout: &Layout) -> Result<Settings, ClusterError> {
    if ownership::owner(layout) != Owner::ThisCheckout || !layout.settings().exists() {
        ownership::check_no_other_owner(layout)?;
        return Err(ClusterError::NotUp);
    }
    Ok(serde_json::from_str(&read(&layout.settings())?)?)
}
