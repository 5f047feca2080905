//! A control plane on loopback ports, without nodes, for tests of CRDs and admission policies. It
//! needs no root and is independent of the local cluster.

mod processes;

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::process::Command;

use crate::host::{Progress, create_folder, local_kube, prebuilt_kubernetes, read};

use super::certificates::{self, API_SERVER, CONTROLLER_MANAGER};
use super::control_plane::{ETCD_PROCESS, common_api_server_args, etcd_args, flag};
use super::layout::Layout;
use super::{ClusterError, ready};
use processes::Processes;

/// The controllers that finish the deletion of namespaces and PVCs.
const CONTROLLERS: &str = "namespace-controller,persistentvolumeclaim-protection-controller";
const LOG_TAIL_LINES: usize = 10;

/// etcd, the API server and the controller manager. They are killed and their files are removed
/// when this value is dropped or this process ends.
#[derive(Debug)]
pub struct TemporaryControlPlane {
    layout: Layout,
    programs: Programs,
    processes: Processes,
}

#[derive(Debug)]
enum Programs {
    Directory(PathBuf),
    MultiCallBinary(PathBuf),
}

impl TemporaryControlPlane {
    /// Starts the version that `KATAZUKE_KUBERNETES` selects, and waits for the API server.
    pub fn start(progress: &Progress) -> Result<Self, ClusterError> {
        let programs = match prebuilt_kubernetes(progress)? {
            Some(directory) => Programs::Directory(directory),
            None => Programs::MultiCallBinary(local_kube(progress)?.localkube),
        };
        let directory = tempfile::Builder::new().prefix("katazuke-api-").tempdir();
        let state = directory.map_err(failed_to("create a directory"))?.keep();
        let mut control_plane = Self {
            processes: Processes::owning(&state)?,
            layout: Layout { state },
            programs,
        };
        control_plane.start_api_components()?;
        control_plane.wait_for_api_server()?;
        control_plane.start_controller_manager()?;
        Ok(control_plane)
    }

    /// The path of the admin kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.layout.kubeconfig()
    }

    pub fn kubectl_command(&self) -> Command {
        let mut command = self.command("kubectl");
        command.env("KUBECONFIG", self.kubeconfig());
        // kubectl would otherwise leave a cache for each port in the home directory.
        command.env("KUBECACHEDIR", self.layout.state.join("kubectl-cache"));
        command
    }

    /// The last lines of each component's log. A failure report needs them, because the log files
    /// are removed.
    pub fn log_tails(&self) -> Vec<String> {
        let mut tails = Vec::new();
        for name in [ETCD_PROCESS, API_SERVER, CONTROLLER_MANAGER] {
            let log = read(&self.layout.log(name)).unwrap_or_default();
            let skipped = log.lines().count().saturating_sub(LOG_TAIL_LINES);
            tails.extend(log.lines().skip(skipped).map(|it| format!("{name}: {it}")));
        }
        tails
    }

    fn start_api_components(&mut self) -> Result<(), ClusterError> {
        let [api, etcd, peer] = free_addresses().map_err(failed_to("find free ports"))?;
        certificates::generate(&self.layout, &[], &api.to_string())?;
        let (etcd_url, peer_url) = (format!("http://{etcd}"), format!("http://{peer}"));
        let mut arguments = etcd_args(&self.layout, &etcd_url, &peer_url);
        arguments.extend([
            flag("initial-advertise-peer-urls", &peer_url),
            flag("initial-cluster", format!("default={peer_url}")),
        ]);
        self.spawn(ETCD_PROCESS, &arguments)?;
        let mut arguments = common_api_server_args(&self.layout, &etcd_url);
        arguments.extend([
            flag("bind-address", api.ip().to_string()),
            flag("secure-port", api.port().to_string()),
            flag("advertise-address", api.ip().to_string()),
            // A loopback address is not a valid endpoint of the `kubernetes` Service.
            flag("endpoint-reconciler-type", "none"),
        ]);
        self.spawn(API_SERVER, &arguments)
    }

    fn wait_for_api_server(&mut self) -> Result<(), ClusterError> {
        let result = ready::block_on(async {
            let client = ready::client(&self.layout)?;
            tokio::select! {
                result = ready::wait_for_api_server(&self.layout, &client) => result,
                name = self.processes.first_exit() => {
                    Err(ClusterError::NotRunning { what: name.to_owned() })
                }
            }
        });
        result.map_err(|error| ClusterError::TemporaryStartup {
            problem: error.to_string(),
            logs: self.log_tails().join("\n"),
        })
    }

    fn start_controller_manager(&mut self) -> Result<(), ClusterError> {
        let arguments = [
            flag("kubeconfig", self.kubeconfig()),
            flag("controllers", CONTROLLERS),
            flag("leader-elect", "false"),
            flag("secure-port", "0"),
        ];
        self.spawn(CONTROLLER_MANAGER, &arguments)
    }

    fn spawn(&mut self, name: &'static str, arguments: &[OsString]) -> Result<(), ClusterError> {
        create_folder(&self.layout.logs())?;
        let mut command = self.command(name);
        let log = self.layout.log(name);
        self.processes.spawn(name, command.args(arguments), &log)
    }

    fn command(&self, name: &str) -> Command {
        match &self.programs {
            Programs::Directory(directory) => Command::new(directory.join(name)),
            Programs::MultiCallBinary(localkube) => {
                let mut command = Command::new(localkube);
                command.arg(name);
                command
            }
        }
    }
}

/// The ports differ because all listeners are open at once.
fn free_addresses() -> std::io::Result<[SocketAddr; 3]> {
    let listen = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    let (first, second, third) = (listen()?, listen()?, listen()?);
    Ok([
        first.local_addr()?,
        second.local_addr()?,
        third.local_addr()?,
    ])
}

fn failed_to(operation: &'static str) -> impl FnOnce(std::io::Error) -> ClusterError {
    move |source| ClusterError::TemporarySetup { operation, source }
}
