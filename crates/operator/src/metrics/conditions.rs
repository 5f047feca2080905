//! Exports conditions from the status being written, so that alerts agree with `kubectl get`.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::{ClusterLabels, ConditionLabels, Metrics};

/// The possible values of a condition's `status`.
const STATUSES: [&str; 3] = ["True", "False", "Unknown"];

impl Metrics {
    /// Sets three series per condition, one of them 1, like kube-state-metrics. Alert rules can
    /// match a value of 0, but not a missing series.
    pub fn set_conditions(&self, cluster: &ClusterLabels, conditions: &[Condition]) {
        let mut series = BTreeMap::new();
        for condition in conditions {
            for status in STATUSES {
                let labels = ConditionLabels {
                    condition: condition.type_.clone(),
                    status,
                };
                series.insert(labels, i64::from(condition.status == status));
            }
        }
        self.condition.set_all(cluster, series);
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use k8s_openapi::jiff::Timestamp;

    use super::*;

    fn condition(kind: &str, status: &str) -> Condition {
        Condition {
            type_: kind.to_owned(),
            status: status.to_owned(),
            reason: "R".to_owned(),
            message: String::new(),
            last_transition_time: Time(Timestamp::UNIX_EPOCH),
            observed_generation: None,
        }
    }

    #[test]
    fn sets_current_status_and_removes_stale_conditions() {
        let metrics = Metrics::new();
        let shop = ClusterLabels {
            namespace: "db".into(),
            cluster: "shop".into(),
        };
        let export = |conditions: &[Condition]| {
            metrics.set_conditions(&shop, conditions);
            metrics.encode()
        };
        let first = export(&[condition("Ready", "Unknown"), condition("Durable", "True")]);
        let then = export(&[condition("Ready", "False")]);
        let line = |condition: &str, status: &str, value: u8| {
            format!(
                r#"katazuke_cluster_condition{{namespace="db",cluster="shop",condition="{condition}",status="{status}"}} {value}"#
            )
        };
        assert!(first.contains(&line("Ready", "Unknown", 1)), "{first}");
        assert!(first.contains(&line("Durable", "True", 1)), "{first}");
        assert!(then.contains(&line("Ready", "Unknown", 0)), "{then}");
        assert!(then.contains(&line("Ready", "False", 1)), "{then}");
        assert!(!then.contains("Durable"), "{then}");
    }
}
