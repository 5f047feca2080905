//! `cargo xtask cluster …`

use std::process::ExitCode;

use clap::{Args, Subcommand, ValueEnum};
use testbed::cluster::{self, Cluster, ClusterError, ExistingClusterPolicy, UpOptions};
use testbed::host::Progress;
use testbed::image::{BuildProfile, ImageError, MysqlImage, load_katazuke, load_program};

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Start the cluster, or reuse a running one.
    Up {
        /// Number of nodes.
        #[arg(long, default_value_t = 3)]
        nodes: u8,
        /// Remove a running cluster first.
        #[arg(long)]
        fresh: bool,
    },
    /// Remove the cluster and its data.
    Down,
    /// Show the nodes, API server address and kubeconfig path.
    Status,
    /// Inject or revert a node fault.
    Node {
        /// Node name, such as kz-1.
        name: String,
        /// The action to perform.
        fault: NodeFault,
    },
    /// Kill the API server, or start it again.
    ApiServer {
        /// The action to perform.
        fault: ProcessFault,
    },
    /// Kill etcd, or start it again.
    Etcd {
        /// The action to perform.
        fault: ProcessFault,
    },
    /// Run kubectl against the cluster.
    #[command(trailing_var_arg = true)]
    Kubectl {
        /// Arguments of kubectl.
        #[arg(allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
    /// Run a local program with network access to Services and Pods.
    #[command(trailing_var_arg = true)]
    Client {
        /// The program and its arguments.
        #[arg(required = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum NodeFault {
    /// Kill all processes; undone by start.
    Crash,
    /// Crash and discard unsynced writes; undone by start.
    PowerLoss,
    /// Stop the kubelet, send SIGTERM to all processes of all containers, and power off within
    /// 90 s; undone by start.
    Shutdown,
    /// Boot a node that is down.
    Start,
    /// Suspend all processes; undone by thaw.
    Freeze,
    /// Resume a frozen node.
    Thaw,
    /// Drop all network traffic; undone by heal.
    Partition,
    /// End a partition.
    Heal,
    /// Delay traffic to the node's Pods by 100 ms; undone by fast.
    Slow,
    /// Remove the delay.
    Fast,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum ProcessFault {
    /// SIGKILL; undone by start.
    Kill,
    /// Start the process and wait until the API server is ready.
    Start,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    match &arguments.action {
        Action::Up { nodes, fresh } => up(
            *nodes,
            if *fresh {
                ExistingClusterPolicy::Replace
            } else {
                ExistingClusterPolicy::Keep
            },
        ),
        Action::Down => to_task_result(cluster::down()),
        Action::Status => status(),
        Action::Node { name, fault } => to_task_result(apply_node_fault(name, *fault)),
        Action::ApiServer { fault } => to_task_result(apply_api_server_fault(*fault)),
        Action::Etcd { fault } => to_task_result(apply_etcd_fault(*fault)),
        Action::Kubectl { arguments } => {
            run_in_foreground(Cluster::attach()?.kubectl_command().args(arguments))
        }
        Action::Client { command } => {
            run_in_foreground(Cluster::attach()?.on_client_host().args(command))
        }
    }
}

fn to_task_result(result: Result<(), ClusterError>) -> TaskResult {
    result?;
    Ok(ExitCode::SUCCESS)
}

fn up(nodes: u8, existing: ExistingClusterPolicy) -> TaskResult {
    let progress = Progress::stderr();
    let cluster = cluster::up(&UpOptions {
        nodes,
        mysql: MysqlImage::available(&progress),
        existing,
        progress,
    })?;
    if let Some(binary) = std::env::var_os("KATAZUKE_BINARY") {
        load_program(&cluster, binary.as_ref())?;
    } else {
        match load_katazuke(&cluster, BuildProfile::Debug) {
            Ok(()) => progress.step("katazuke image loaded"),
            // A cluster is of use before the product compiles.
            Err(error @ ImageError::NoBinary { .. }) => {
                progress.step(&format!("no katazuke image yet: {error}"));
            }
            Err(error) => return Err(error.into()),
        }
    }
    eprintln!("export KUBECONFIG={}", cluster.kubeconfig().display());
    Ok(ExitCode::SUCCESS)
}

fn status() -> TaskResult {
    let cluster = Cluster::attach()?;
    println!("API server  {}", cluster.api_url());
    println!("kubeconfig  {}", cluster.kubeconfig().display());
    println!("logs        {}", cluster.logs().display());
    let statuses = cluster.node_statuses()?;
    for node in cluster.nodes() {
        let ready = statuses
            .iter()
            .find(|(name, _)| *name == node.name())
            .map_or("none", |(_, ready)| ready);
        let running = if node.is_running() { "running" } else { "down" };
        println!(
            "{:<11} {} {running}, Ready={ready}",
            node.name(),
            node.address()
        );
    }
    Ok(ExitCode::SUCCESS)
}

fn apply_node_fault(name: &str, fault: NodeFault) -> Result<(), ClusterError> {
    let node = Cluster::attach()?.node(name)?;
    match fault {
        NodeFault::Crash => node.crash(),
        NodeFault::PowerLoss => node.power_loss(),
        NodeFault::Shutdown => node.shut_down(cluster::SYSTEMD_STOP_TIMEOUT),
        NodeFault::Start => node.start(),
        NodeFault::Freeze => node.freeze(),
        NodeFault::Thaw => node.thaw(),
        NodeFault::Partition => node.partition(),
        NodeFault::Heal => node.heal(),
        NodeFault::Slow => node.add_latency(),
        NodeFault::Fast => node.remove_latency(),
    }
}

fn apply_api_server_fault(fault: ProcessFault) -> Result<(), ClusterError> {
    let cluster = Cluster::attach()?;
    match fault {
        ProcessFault::Kill => cluster.api_server_kill(),
        ProcessFault::Start => cluster.api_server_start(),
    }
}

fn apply_etcd_fault(fault: ProcessFault) -> Result<(), ClusterError> {
    let cluster = Cluster::attach()?;
    match fault {
        ProcessFault::Kill => cluster.etcd_kill(),
        ProcessFault::Start => cluster.etcd_start(),
    }
}

/// The hidden command behind `node … slow`.
pub(crate) fn latency() -> TaskResult {
    cluster::delay_packets()?;
    Ok(ExitCode::SUCCESS)
}

/// Runs a command with inherited standard streams and returns its exit code.
fn run_in_foreground(command: &mut std::process::Command) -> TaskResult {
    let status = command.status()?;
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Ok(code.map_or(ExitCode::FAILURE, ExitCode::from))
}
