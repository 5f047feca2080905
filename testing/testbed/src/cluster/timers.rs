//! The settings that make the local cluster react sooner than Kubernetes does by default.

use crate::host::DEFAULT_TIMERS_VARIABLE;

#[derive(Default)]
pub(super) struct Timers {
    pub(super) api_server_flags: &'static [&'static str],
    pub(super) controller_manager_flags: &'static [&'static str],
    pub(super) kubelet_config: &'static str,
}

const SHORTENED: Timers = Timers {
    api_server_flags: &[
        "--default-not-ready-toleration-seconds=30",
        "--default-unreachable-toleration-seconds=30",
    ],
    // With a shorter grace period, an API server restart on a loaded machine would mark all nodes
    // NotReady.
    controller_manager_flags: &[
        "--node-monitor-period=2s",
        "--node-monitor-grace-period=20s",
    ],
    // Heartbeats every 5 s suit that grace period. The Pod sync speeds up volume expansion.
    kubelet_config: "nodeLeaseDurationSeconds: 20\nsyncFrequency: 5s",
};

impl Timers {
    pub(super) fn from_env() -> Self {
        std::env::var_os(DEFAULT_TIMERS_VARIABLE).map_or(SHORTENED, |_| Self::default())
    }
}
