//! A stateless handle to the running local cluster.

use std::ffi::OsStr;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;

use crate::host::{run, run_with_stdin};

use super::certificates::{API_SERVER, CA, CONTROLLER_MANAGER};
use super::layout::{
    API_ON_HOST, API_PORT, API_PROXY_PORT, CLIENT_NAMESPACE, CONTROL_PLANE, CONTROL_PLANE_ADDRESS,
    Layout, NodeNumber,
};
use super::{AuditLog, ClusterError, Node};
use super::{control_plane, process, ready, up};

/// A cluster that is up.
#[derive(Debug, Clone)]
pub struct Cluster {
    pub(super) layout: Layout,
    pub(super) numbers: Vec<NodeNumber>,
    pub(super) localkube: PathBuf,
}

/// Settings for a proxy in front of the API server. It uses the API server's certificate, so
/// clients already trust it.
#[derive(Debug, Clone)]
pub struct ApiProxyConfig {
    /// The network namespace, which every node and Pod reaches.
    pub namespace: PathBuf,
    /// Where it listens.
    pub listen: SocketAddr,
    /// The API server, from there.
    pub api_server: String,
    /// The API server's certificate.
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// Whom the API server is trusted by.
    pub authority: PathBuf,
}

impl Cluster {
    /// The cluster of this checkout, if it is up.
    pub fn attach() -> Result<Self, ClusterError> {
        let layout = Layout::of_this_checkout();
        let up::Settings { nodes, localkube } = up::read_settings(&layout)?;
        Ok(Self {
            numbers: NodeNumber::first(nodes)?,
            layout,
            localkube,
        })
    }

    /// The path of the admin kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.layout.kubeconfig()
    }

    /// The variables for kubectl. The user's own cache may describe another cluster at this address.
    pub fn environment(&self) -> [(&'static str, PathBuf); 2] {
        [
            ("KUBECONFIG", self.kubeconfig()),
            ("KUBECACHEDIR", self.layout.config("kubectl-cache")),
        ]
    }

    /// Where the API server is reached from this machine.
    pub fn api_url(&self) -> String {
        format!("https://{API_ON_HOST}")
    }

    /// All nodes, running or not.
    pub fn nodes(&self) -> Vec<Node> {
        self.numbers
            .iter()
            .map(|number| Node::new(self, *number))
            .collect()
    }

    pub fn node(&self, name: &str) -> Result<Node, ClusterError> {
        let found = self.nodes().into_iter().find(|node| node.name() == name);
        found.ok_or_else(|| ClusterError::UnknownNode {
            name: name.to_owned(),
            names: self
                .nodes()
                .iter()
                .map(Node::name)
                .collect::<Vec<_>>()
                .join(", "),
        })
    }

    /// Name and status of the Ready condition ("True", "False", "Unknown") of
    /// every node, as the API server has them.
    pub fn node_statuses(&self) -> Result<Vec<(String, String)>, ClusterError> {
        ready::block_on(async { ready::list_node_statuses(&ready::client(&self.layout)?).await })
    }

    pub fn kubectl_command(&self) -> Command {
        let mut command = Command::new(&self.localkube);
        command.arg("kubectl").envs(self.environment());
        command
    }

    /// Runs kubectl and returns its standard output.
    pub fn kubectl<S: AsRef<OsStr>>(
        &self,
        arguments: impl IntoIterator<Item = S>,
    ) -> Result<String, ClusterError> {
        Ok(run(self.kubectl_command().args(arguments))?)
    }

    /// Runs kubectl with `text` on standard input.
    pub fn kubectl_with_stdin<S: AsRef<OsStr>>(
        &self,
        arguments: impl IntoIterator<Item = S>,
        text: &str,
    ) -> Result<String, ClusterError> {
        Ok(run_with_stdin(
            self.kubectl_command().args(arguments),
            text,
        )?)
    }

    /// `kubectl apply` of a manifest.
    pub fn apply(&self, manifest: &str) -> Result<String, ClusterError> {
        self.kubectl_with_stdin(["apply", "-f", "-"], manifest)
    }

    /// Evaluates an object with kstatus, the readiness library of Helm and GitOps tools. Returns
    /// JSON.
    pub fn kstatus(&self, object: &str) -> Result<String, ClusterError> {
        let mut command = Command::new(&self.localkube);
        Ok(run_with_stdin(command.arg("kstatus"), object)?)
    }

    /// A command prefix that runs a local program on the client host, where it can reach Services
    /// and Pods.
    pub fn on_client_host(&self) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", self.client_namespace().display()));
        command
    }

    /// Path of the client host's network namespace.
    pub fn client_namespace(&self) -> PathBuf {
        Path::new("/run/netns").join(CLIENT_NAMESPACE)
    }

    /// The API server's audit log.
    pub fn audit_log(&self) -> AuditLog {
        AuditLog::new(self.layout.audit_log())
    }

    /// The cluster's own logs; Pod logs are below `Node::pod_logs`.
    pub fn logs(&self) -> PathBuf {
        self.layout.logs()
    }

    /// The settings for a proxy in the control plane's network namespace.
    pub fn api_proxy_config(&self) -> ApiProxyConfig {
        ApiProxyConfig {
            namespace: Path::new("/run/netns").join(CONTROL_PLANE),
            listen: SocketAddr::new(CONTROL_PLANE_ADDRESS.into(), API_PROXY_PORT),
            api_server: format!("https://{CONTROL_PLANE_ADDRESS}:{API_PORT}"),
            certificate: self.layout.certificate(API_SERVER),
            key: self.layout.key(API_SERVER),
            authority: self.layout.certificate(CA),
        }
    }

    /// The PID of a running control plane component, such as `etcd`.
    pub fn control_plane_pid(&self, component: &str) -> Option<i32> {
        let expected = format!("{component}\0");
        let processes = process::list_in_cluster_namespaces().into_iter();
        processes.map(|process| process.pid).find(|pid| {
            let command = std::fs::read(format!("/proc/{pid}/cmdline"));
            command.is_ok_and(|command| command.starts_with(expected.as_bytes()))
        })
    }

    /// Kills the API server; undone by `api_server_start`.
    pub fn api_server_kill(&self) -> Result<(), ClusterError> {
        process::kill_recorded(&self.layout, control_plane::API_SERVER_PROCESS)
    }

    /// Starts the API server if needed and waits until it is ready.
    pub fn api_server_start(&self) -> Result<(), ClusterError> {
        if !process::is_running(&self.layout, control_plane::API_SERVER_PROCESS) {
            control_plane::start_api_server(&self.layout, &self.localkube)?;
        }
        self.wait_for_api_server()
    }

    /// Kills etcd and leaves the API server running; undone by `etcd_start`.
    pub fn etcd_kill(&self) -> Result<(), ClusterError> {
        process::kill_recorded(&self.layout, control_plane::ETCD_PROCESS)
    }

    /// Starts etcd if needed and waits until the API server is ready.
    pub fn etcd_start(&self) -> Result<(), ClusterError> {
        if !process::is_running(&self.layout, control_plane::ETCD_PROCESS) {
            control_plane::start_etcd(&self.layout, &self.localkube)?;
        }
        self.wait_for_api_server()
    }

    fn wait_for_api_server(&self) -> Result<(), ClusterError> {
        ready::block_on(async {
            let client = ready::client(&self.layout)?;
            ready::wait_for_api_server(&self.layout, &client).await
        })
    }

    /// Suspends kube-controller-manager, including the EndpointSlice controller.
    pub fn controllers_freeze(&self) -> Result<(), ClusterError> {
        process::signal_recorded(&self.layout, CONTROLLER_MANAGER, Signal::SIGSTOP)
    }

    /// Resumes kube-controller-manager.
    pub fn controllers_thaw(&self) -> Result<(), ClusterError> {
        process::signal_recorded(&self.layout, CONTROLLER_MANAGER, Signal::SIGCONT)
    }

    /// Kills CoreDNS; undone by `dns_start`.
    pub fn dns_kill(&self) -> Result<(), ClusterError> {
        process::kill_recorded(&self.layout, control_plane::DNS_PROCESS)
    }

    /// Starts CoreDNS if it is not running.
    pub fn dns_start(&self) -> Result<(), ClusterError> {
        if process::is_running(&self.layout, control_plane::DNS_PROCESS) {
            Ok(())
        } else {
            control_plane::start_dns(&self.layout, &self.localkube)
        }
    }

    pub(crate) fn images_folder(&self) -> PathBuf {
        self.layout.images()
    }

    /// Imports an image archive on every running node.
    pub fn import_image(&self, archive: &Path) -> Result<(), ClusterError> {
        self.ctr_images(&["import".as_ref(), archive.as_os_str()])
    }

    /// Tags an image on every running node.
    pub fn tag_image(&self, image: &str, tag: &str) -> Result<(), ClusterError> {
        self.ctr_images(&[
            "tag".as_ref(),
            "--force".as_ref(),
            image.as_ref(),
            tag.as_ref(),
        ])
    }

    fn ctr_images(&self, words: &[&OsStr]) -> Result<(), ClusterError> {
        up::for_each_node_in_parallel(&self.numbers, |number| {
            let node = Node::new(self, number);
            if !node.is_running() {
                return Ok(());
            }
            let mut ctr = node.nsenter_command()?;
            ctr.args([
                "ctr",
                "--address",
                "/run/containerd/containerd.sock",
                "--namespace",
                "k8s.io",
            ]);
            run(ctr.arg("images").args(words))?;
            Ok(())
        })
    }
}
