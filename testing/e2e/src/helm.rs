//! Runs Helm and the other packaging tools, and checks that an installation step restarts nothing.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;

use serde_json::json;
use testbed::harness::mysqld_processes;
use testbed::host::{HostError, Progress, project_root, run};
use testbed::tools::{self, Tool};
use testbed::workload::Writer;

use crate::{ClusterFixture, test_bed};

/// Acknowledged writes required between two steps.
const WRITES_PER_STEP: usize = 110;

/// A command for `program` from a conda-forge package.
pub fn conda_program(program: &str, package: Tool) -> Command {
    let prefix = package.install(&Progress::stderr()).unwrap();
    Command::new(prefix.join("bin").join(program))
}

/// A major version of Helm.
#[derive(Debug, Clone, Copy)]
pub enum Helm {
    V3,
    V4,
}

impl Helm {
    pub const ALL: [Self; 2] = [Self::V3, Self::V4];

    /// A command without a Kubernetes cluster.
    pub fn command(self) -> Command {
        let package = match self {
            Self::V3 => tools::HELM_3,
            Self::V4 => tools::HELM_4,
        };
        let mut helm = conda_program("helm", package);
        helm.env("KUBECONFIG", "/dev/null");
        helm
    }
}

/// A command for the `kubectl` that users install.
pub fn standalone_kubectl() -> Command {
    conda_program("kubectl", tools::KUBECTL)
}

/// The chart in this checkout.
pub fn chart_directory() -> PathBuf {
    project_root().join("charts/katazuke")
}

/// A Helm release on the local cluster. Helm runs outside the checkout.
#[derive(Debug)]
pub struct HelmRelease {
    pub helm: Helm,
    pub name: &'static str,
    pub namespace: &'static str,
    /// A chart directory or package.
    pub chart: PathBuf,
}

impl HelmRelease {
    /// Installs or upgrades the release and waits for it. Arguments are separated by spaces.
    pub fn apply(&self, arguments: &str) -> Result<String, HostError> {
        let mut helm = self.command();
        helm.args([
            "upgrade",
            "--install",
            "--create-namespace",
            "--wait",
            self.name,
        ]);
        run(helm.arg(&self.chart).args(arguments.split_whitespace()))
    }

    /// Uninstalls the release if it exists.
    pub fn uninstall(&self) {
        run(self
            .command()
            .args(["uninstall", "--ignore-not-found", "--wait", self.name]))
        .unwrap();
    }

    /// Runs kubectl in the release namespace. Arguments are separated by spaces.
    pub fn kubectl(&self, arguments: &str) -> String {
        let all = ["--namespace", self.namespace]
            .into_iter()
            .chain(arguments.split(' '));
        test_bed().cluster.kubectl(all).unwrap()
    }

    fn command(&self) -> Command {
        let mut helm = self.helm.command();
        helm.current_dir(std::env::temp_dir())
            .envs(test_bed().cluster.environment())
            .args(["--namespace", self.namespace]);
        helm
    }
}

impl ClusterFixture {
    /// The Pod UID and mysqld PID of each instance that is not terminating.
    pub fn running_instances(&self) -> BTreeMap<String, i32> {
        let processes = mysqld_processes();
        let pods = test_bed()
            .pods(&self.name)
            .unwrap()
            .into_iter()
            .filter(|pod| pod.metadata.deletion_timestamp.is_none());
        let uids = pods.filter_map(|pod| pod.metadata.uid);
        uids.filter_map(|uid| processes.get(&uid).map(|pid| (uid.clone(), *pid)))
            .collect()
    }

    /// Waits until the writer has more acknowledged writes.
    pub fn wait_for_writes(&self, writer: &mut Writer) {
        let mut acknowledged = || writer.history().unwrap().acknowledged_writes().count();
        let target = acknowledged() + WRITES_PER_STEP;
        self.poll_until("writes to be acknowledged", || acknowledged() >= target);
    }

    /// Waits until the release's current Pods have reconciled a change that needs no restart.
    pub fn wait_for_reconciliation(&self, release: &HelmRelease, marker: &str) {
        let pods = "get pods --selector app.kubernetes.io/component=operator \
                    --output jsonpath={.items[*].metadata.deletionTimestamp}";
        self.poll_until("the previous operator Pods to exit", || {
            release.kubectl(pods).is_empty()
        });
        let patch = json!({"spec": {"primaryService": {"labels": {"step": marker}}}}).to_string();
        self.kubectl(&[
            "patch",
            "mysqlcluster/shop",
            "--type=merge",
            "--patch",
            &patch,
        ]);
        self.wait_until("the operator to reconcile the spec", |status| {
            status.is_ready_and_healthy()
                && self.field("service/shop-primary", "/metadata/labels/step") == marker
        });
    }

    /// Kills the primary's mysqld and waits until a replica has replaced it.
    pub fn fail_over(&self) {
        let status = self.wait_until_healthy();
        let old = status.primary().unwrap();
        test_bed().kill_mysqld(&self.name.namespace, old).unwrap();
        self.wait_until("a replica to be promoted", |status| {
            status.is_ready_and_healthy() && status.primary().is_some_and(|name| name != old)
        });
    }

    /// Runs a kubectl plugin binary for this namespace. Arguments are separated by spaces.
    pub fn run_plugin_binary(&self, plugin: &std::path::Path, arguments: &str) -> String {
        let mut command = Command::new(plugin);
        command.envs(test_bed().cluster.environment());
        command.args(["--namespace", &self.name.namespace]);
        run(command.args(arguments.split(' '))).unwrap()
    }
}
