//! The test tiers, cheapest first. See docs/internals/testing.md.

use clap::ValueEnum;

/// A group of tests with the same prerequisites.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Tier {
    /// rustfmt, clippy, tidy and plain `cargo test`.
    Pure,
    /// The failover logic in the simulator.
    Sim,
    /// The agent and `katazuke verify` against real mysqld processes.
    Mysqld,
    /// The simulator's MySQL model, compared with real mysqld processes.
    Conformance,
    /// Alert rules and the dashboard, with promtool and Prometheus.
    Alerts,
    /// The rendered Helm chart and kustomization, dependency licenses and GitHub workflows.
    Packaging,
    /// The local Kubernetes cluster itself, and its Go code.
    LocalCluster,
    /// CRD validation and admission policies on a real API server.
    Apiserver,
    /// The operator and MySQL on the local cluster.
    Cluster,
    /// Installation from the release artifacts, with Helm, Flux and Argo CD.
    Install,
    /// `cargo xtask demo`.
    Demo,
    /// Injected faults under write load.
    Drills,
    /// An upgrade from the latest release.
    Upgrade,
    /// The local cluster, the operator and mysqld on cgroup v2, in a virtual machine.
    CgroupV2,
    /// Long-running tests: idle behaviour, every alert, complete game days.
    Nightly,
}

impl Tier {
    pub(super) fn needs_only_rust(self) -> bool {
        matches!(self, Self::Pure | Self::Sim)
    }

    /// Whether the tier needs the local cluster, and so root.
    pub(super) fn needs_kubernetes(self) -> bool {
        !matches!(
            self,
            Self::Pure
                | Self::Sim
                | Self::Mysqld
                | Self::Conformance
                | Self::Alerts
                | Self::Packaging
                | Self::Apiserver
        )
    }
}

impl std::fmt::Display for Tier {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let value = self.to_possible_value().ok_or(std::fmt::Error)?;
        formatter.write_str(value.get_name())
    }
}

/// Decides whether the default selection includes real servers, which come from conda-forge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Machine {
    WithMicromamba,
    WithoutMicromamba,
    /// Not x86-64 Linux.
    OtherPlatform,
}

/// How much of each tier to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// One representative path per capability, as in CI.
    Quick,
    /// Every test.
    Full,
}
