//! What the test harness needs from its Kubernetes cluster besides the API.

use crate::cluster::Cluster;

/// The local cluster, or an existing one.
pub trait Environment {
    /// Where to find logs on this machine, as lines for a failure report.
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
