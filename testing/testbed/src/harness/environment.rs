//! What the test harness needs from its Kubernetes cluster besides the API.

use crate::cluster::{Cluster, TemporaryControlPlane};

/// The local cluster, a temporary control plane, or an existing cluster.
pub trait Environment {
    /// Lines for a failure report: where to find the logs, or their ends if they are not kept.
    fn log_locations(&self) -> Vec<String> {
        Vec::new()
    }

    /// Whether the user asked to stop, which fails every wait.
    fn is_interrupted(&self) -> bool {
        false
    }
}

impl Environment for Cluster {
    fn log_locations(&self) -> Vec<String> {
        let mut lines = vec![format!("logs of the cluster: {}", self.logs().display())];
        for node in self.nodes() {
            lines.push(format!("logs of Pods: {}", node.pod_logs().display()));
        }
        lines
    }
}

impl Environment for TemporaryControlPlane {
    fn log_locations(&self) -> Vec<String> {
        self.log_tails()
    }
}
