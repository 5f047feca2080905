//! One step of a test run, and how it is executed.

use std::process::{Command, Stdio};

use crate::process::{StepError, cargo, run_with_timeout, with_mysqld, with_seaweedfs, xtask};
use testbed::cluster;
use testbed::host::{
    KUBERNETES_VARIABLE, OLDEST_KUBERNETES, Progress, go_command, local_kube, node_modules, run,
};
use testbed::image::{MysqlImage, mysql_root};
use testbed::profile::Profile;

/// A named action with a time limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) title: &'static str,
    /// Ends a hanging step. Several times the expected duration.
    pub(super) timeout_minutes: u64,
    pub(super) action: Action,
}

/// Arguments are separated by spaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Cargo(&'static str),
    Xtask(&'static str),
    /// A `go` subcommand on all packages of hack/local-cluster.
    Go(&'static str),
    Tests(Tests),
    /// Like `Xtask`, on the oldest Kubernetes version that Katazuke supports.
    OnOldestKubernetes(&'static str),
}

/// Tests from one integration test target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Tests {
    pub(super) target: &'static str,
    /// Parts of test names. Each must match a test; an empty list selects all tests.
    pub(super) filters: &'static [&'static str],
    pub(super) threads: u8,
    pub(super) fixture: Fixture,
}

/// What the runner provides to the tests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fixture {
    None,
    /// The root file system of the MySQL image.
    Mysqld,
    /// The same, both MySQL series for upgrades, and the programs of SeaweedFS and Azurite.
    MysqldAndStores,
    /// A new local cluster, so that a failed step cannot affect the next one.
    Cluster(Profile),
}

/// Allows for compiling Kubernetes where no prebuilt binaries are available.
const CLUSTER_UP_TIMEOUT_MINUTES: u64 = 60;
const AZURITE_PACKAGE: &str = "azurite@3.35.0";

impl Step {
    pub(super) fn run(&self, mysql: MysqlImage) -> Result<(), StepError> {
        let minutes = self.timeout_minutes;
        match self.action {
            Action::Cargo(arguments) => run_with_timeout(&mut cargo(arguments), minutes),
            Action::Xtask(arguments) => run_with_timeout(&mut xtask(arguments)?, minutes),
            Action::Go(subcommand) => {
                // Downloads the modules and fills Go's build cache.
                local_kube(&Progress::stderr())?;
                run_with_timeout(go_command(subcommand).arg("./..."), minutes)
            }
            Action::OnOldestKubernetes(arguments) => {
                let mut command = xtask(arguments)?;
                run_with_timeout(command.env(KUBERNETES_VARIABLE, OLDEST_KUBERNETES), minutes)
            }
            Action::Tests(tests) => tests.run(mysql, minutes),
        }
    }
}

impl Tests {
    fn run(&self, mysql: MysqlImage, minutes: u64) -> Result<(), StepError> {
        let listing = run(self.command().arg("--list").stderr(Stdio::inherit()))?;
        check_filters(self.filters, &listing)?;
        let mut command = self.command();
        command.args(self.filters);
        command.arg(format!("--test-threads={}", self.threads));
        match self.fixture {
            Fixture::None => run_with_timeout(&mut command, minutes),
            Fixture::Mysqld => run_with_timeout(with_mysqld(&mut command, mysql)?, minutes),
            Fixture::MysqldAndStores => {
                let modules = node_modules(AZURITE_PACKAGE, &Progress::stderr())?;
                with_seaweedfs(&mut command)?.env("KATAZUKE_NODE_MODULES", modules);
                for (variable, image) in [
                    ("KATAZUKE_MYSQL_8_4_ROOT", MysqlImage::V8_4),
                    ("KATAZUKE_MYSQL_9_7_ROOT", MysqlImage::V9_7),
                ] {
                    command.env(variable, mysql_root(image, &Progress::stderr())?);
                }
                run_with_timeout(with_mysqld(&mut command, mysql)?, minutes)
            }
            Fixture::Cluster(profile) => {
                mysql.check_available()?;
                command.env(MysqlImage::ENV_VAR, mysql.series());
                command.env(Profile::ENV_VAR, profile.name());
                let mut up = xtask("cluster up --fresh")?;
                run_with_timeout(&mut up, CLUSTER_UP_TIMEOUT_MINUTES)?;
                let result = run_with_timeout(command.arg("--nocapture"), minutes);
                result.and(cluster::down().map_err(StepError::from))
            }
        }
    }

    /// Selects the whole workspace: `--package` would resolve different features and
    /// rebuild the dependencies.
    fn command(&self) -> Command {
        cargo(&format!("test --workspace --test {} --", self.target))
    }
}

/// The test harness reports success for a filter that matches nothing.
fn check_filters(filters: &[&'static str], listing: &str) -> Result<(), StepError> {
    match filters.iter().find(|filter| !listing.contains(**filter)) {
        Some(filter) => Err(StepError::UnmatchedFilter(filter)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_without_a_matching_test_is_an_error() {
        let listing = "failover::kill: test\ntrim::rejoin: test\n";
        assert!(check_filters(&["failover::", "trim::rejoin"], listing).is_ok());
        assert!(matches!(
            check_filters(&["failover::", "trim::renamed"], listing),
            Err(StepError::UnmatchedFilter("trim::renamed"))
        ));
    }
}
