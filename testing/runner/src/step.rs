//! One step of a test run, and how it is executed.

use std::collections::BTreeSet;
use std::process::{Command, Stdio};

use cargo_metadata::MetadataCommand;
use host::{
    DEFAULT_TIMERS_VARIABLE, KUBERNETES_VARIABLE, OLDEST_KUBERNETES, Progress, conda_mysql,
    go_command, project_root, run,
};

use crate::MYSQL_VARIABLE;
use crate::process::{
    StepError, built_xtask, cargo, mysql_root, run_with_timeout, with_mysqld, xtask,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OnFailure {
    Stop,
    Continue,
}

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
    CargoTest(Part),
    Xtask(&'static str),
    /// A `go` subcommand on all packages of hack/local-cluster.
    Go(&'static str),
    Tests(Tests),
    /// Like `Xtask`, on the oldest Kubernetes version that Katazuke supports.
    OnOldestKubernetes(&'static str),
}

/// A part of plain `cargo test`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// These integration test targets.
    Targets(&'static [&'static str]),
    /// The unit tests, and all integration test targets but these. A new target thus runs here.
    AllTargetsBut(&'static [&'static [&'static str]]),
    /// The tests of one target whose names contain none of these parts.
    AllTestsBut(&'static str, &'static [&'static str]),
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
    /// mysqld from conda-forge, which installs without root.
    CondaMysqld,
    /// The root file system of the MySQL image.
    Mysqld,
    /// The same, and both MySQL series for upgrades.
    BothSeries,
    /// A new local cluster, so that a failed step cannot affect the next one. The tests run under
    /// this value of `KATAZUKE_PROFILE`.
    Cluster(&'static str),
    /// A new local cluster with the default timers of Kubernetes, under the production profile.
    ClusterWithDefaultTimers,
}

pub(super) const BUILD_TIMEOUT_MINUTES: u64 = 40;
const CLUSTER_TIMEOUT_MINUTES: u64 = 20;
const PROFILE_VARIABLE: &str = "KATAZUKE_PROFILE";

impl Step {
    pub(super) fn run(&self, mysql: &str, on_failure: OnFailure) -> Result<(), StepError> {
        let minutes = self.timeout_minutes;
        match self.action {
            Action::Cargo(arguments) => run_with_timeout(&mut cargo(arguments), minutes),
            Action::CargoTest(part) => {
                let mut command = cargo("test --workspace");
                command.args((on_failure == OnFailure::Continue).then_some("--no-fail-fast"));
                run_with_timeout(command.args(part.arguments()?), minutes)
            }
            Action::Xtask(arguments) => run_with_timeout(&mut xtask(arguments)?, minutes),
            Action::Go(subcommand) => {
                run_with_timeout(go_command(subcommand)?.arg("./..."), minutes)
            }
            Action::OnOldestKubernetes(arguments) => {
                let mut command = xtask(arguments)?;
                run_with_timeout(command.env(KUBERNETES_VARIABLE, OLDEST_KUBERNETES), minutes)
            }
            Action::Tests(tests) => tests.run(mysql, minutes),
        }
    }
}

impl Part {
    fn arguments(self) -> Result<Vec<String>, StepError> {
        let select = |target: &str| format!("--test={target}");
        Ok(match self {
            Self::Targets(targets) => targets.iter().copied().map(select).collect(),
            Self::AllTargetsBut(omitted) => {
                let metadata = MetadataCommand::new()
                    .current_dir(project_root())
                    .no_deps()
                    .exec()?;
                let targets = metadata
                    .packages
                    .iter()
                    .flat_map(|package| &package.targets);
                // One option selects the targets of that name in all packages.
                let options: BTreeSet<String> = targets
                    .filter(|it| {
                        it.is_test() && it.test && !omitted.concat().contains(&it.name.as_str())
                    })
                    .map(|it| select(&it.name))
                    .collect();
                ["--lib".into(), "--bins".into()]
                    .into_iter()
                    .chain(options)
                    .collect()
            }
            Self::AllTestsBut(target, filters) => {
                let skipped = filters.iter().map(|filter| format!("--skip={filter}"));
                [select(target), "--".into()]
                    .into_iter()
                    .chain(skipped)
                    .collect()
            }
        })
    }
}

impl Tests {
    fn run(&self, mysql: &str, minutes: u64) -> Result<(), StepError> {
        let listing = run(self.command().arg("--list").stderr(Stdio::inherit()))?;
        check_filters(self.filters, &listing)?;
        let mut command = self.command();
        command.args(self.filters);
        command.arg(format!("--test-threads={}", self.threads));
        match self.fixture {
            Fixture::None => run_with_timeout(&mut command, minutes),
            Fixture::Mysqld => run_with_timeout(with_mysqld(&mut command, mysql)?, minutes),
            Fixture::CondaMysqld => {
                let root = conda_mysql(mysql, &Progress::stderr())?;
                // The test would otherwise compile the program within its own time limit.
                let mut build = cargo("build --workspace --bin katazuke");
                run_with_timeout(&mut build, BUILD_TIMEOUT_MINUTES)?;
                run_with_timeout(command.env("KATAZUKE_MYSQL_ROOT", root), minutes)
            }
            Fixture::BothSeries => {
                command.env("KATAZUKE_MYSQL_8_4_ROOT", mysql_root("8.4")?);
                command.env("KATAZUKE_MYSQL_9_7_ROOT", mysql_root("9.7")?);
                run_with_timeout(with_mysqld(&mut command, mysql)?, minutes)
            }
            Fixture::Cluster(profile) => run_on_cluster(
                &mut command,
                &[(MYSQL_VARIABLE, mysql), (PROFILE_VARIABLE, profile)],
                minutes,
            ),
            Fixture::ClusterWithDefaultTimers => {
                let variables = [
                    (MYSQL_VARIABLE, mysql),
                    (PROFILE_VARIABLE, "production"),
                    (DEFAULT_TIMERS_VARIABLE, "1"),
                ];
                run_on_cluster(&mut command, &variables, minutes)
            }
        }
    }

    /// Selects the whole workspace: `--package` would resolve different features and
    /// rebuild the dependencies.
    fn command(&self) -> Command {
        cargo(&format!("test --workspace --test {} --", self.target))
    }
}

fn run_on_cluster(
    tests: &mut Command,
    variables: &[(&str, &str)],
    minutes: u64,
) -> Result<(), StepError> {
    let mut up = xtask("cluster up --fresh")?;
    run_with_timeout(up.envs(variables.iter().copied()), CLUSTER_TIMEOUT_MINUTES)?;
    tests.envs(variables.iter().copied()).arg("--nocapture");
    run_with_timeout(tests, minutes).and(cluster_down())
}

/// Builds nothing, so that it also works when the source tree no longer compiles.
pub(super) fn cluster_down() -> Result<(), StepError> {
    run_with_timeout(&mut built_xtask("cluster down")?, CLUSTER_TIMEOUT_MINUTES)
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
