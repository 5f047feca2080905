//! Faults for one MySQLCluster or the operator. Node faults are in `cluster`.

use std::collections::BTreeMap;

use api::MySQLCluster;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use manifests::OPERATOR_NAMESPACE;
use manifests::labels::SWITCHOVER;
use nix::sys::signal::Signal;
use serde_json::json;

use super::process::{KATAZUKE, MYSQLD, pids_by_pod, send_signal};
use super::{HarnessError, MysqlClusterName, StatusSnapshot, TestHarness};

const LEASE: &str = "katazuke-operator";

impl<C> TestHarness<C> {
    /// Deletes a Pod with a zero grace period, without waiting for its processes to exit.
    pub fn force_delete(&self, namespace: &str, pod: &str) -> Result<(), HarnessError> {
        let found: Pod = self.get(namespace, pod)?;
        let only_this = Preconditions {
            uid: found.metadata.uid,
            ..Preconditions::default()
        };
        let parameters = DeleteParams {
            preconditions: Some(only_this),
            ..DeleteParams::default()
        }
        .grace_period(0);
        let pods = self.api::<Pod>(namespace);
        self.api_request(format!("delete Pod {pod}"), pods.delete(pod, &parameters))
            .map(drop)
    }

    /// Requests a switchover.
    pub fn switch_over(
        &self,
        name: &MysqlClusterName,
        id: &str,
        to: Option<&str>,
    ) -> Result<(), HarnessError> {
        let request = to.map_or_else(|| id.to_owned(), |to| format!("{id} to={to}"));
        let patch = json!({"metadata": {"annotations": {SWITCHOVER: request}}});
        self.patch_cluster(name, patch)
    }

    /// Applies a JSON merge patch to the MySQLCluster.
    pub fn patch_cluster(
        &self,
        name: &MysqlClusterName,
        patch: serde_json::Value,
    ) -> Result<(), HarnessError> {
        let clusters = self.api::<MySQLCluster>(&name.namespace);
        let parameters = PatchParams::default();
        let patch = Patch::Merge(patch);
        let patched = clusters.patch(&name.name, &parameters, &patch);
        self.api_request("patch the MySQLCluster", patched)
            .map(drop)
    }
}

impl TestHarness {
    /// SIGKILL to the mysqld of a Pod, from outside.
    pub fn kill_mysqld(&self, namespace: &str, pod: &str) -> Result<(), HarnessError> {
        self.processes(namespace, pod)?
            .signal_mysqld(Signal::SIGKILL)
    }

    /// SIGKILL to the agent of a Pod. It is PID 1, so the kernel kills mysqld too.
    pub fn kill_container(&self, namespace: &str, pod: &str) -> Result<(), HarnessError> {
        self.processes(namespace, pod)?
            .signal_agent(Signal::SIGKILL)
    }

    /// Kills the leader with SIGKILL, so that it cannot release its Lease. Also deletes its Pod to
    /// avoid the kubelet's restart backoff.
    pub fn kill_operator(&self) -> Result<(), HarnessError> {
        let pod = self.leader()?;
        let uid = pod.metadata.uid.clone().unwrap_or_default();
        if let Some(pid) = pids_by_pod(KATAZUKE).remove(&uid) {
            send_signal(pid, Signal::SIGKILL)?;
        }
        let name = pod.metadata.name.unwrap_or_default();
        self.force_delete(OPERATOR_NAMESPACE, &name)
    }

    /// Overwrites `status.ha` with an older record, as a restore from backup would.
    pub fn restore_ha_record(
        &self,
        name: &MysqlClusterName,
        older: &StatusSnapshot,
    ) -> Result<(), HarnessError> {
        let status = older.resource.status.as_ref();
        let record = json!(status.and_then(|status| status.ha.as_ref()));
        let patch = json!([{"op": "replace", "path": "/status/ha", "value": record}]);
        let namespace = name.namespace.as_str();
        let name = name.name.as_str();
        let patch = format!("--patch={patch}");
        let which = ["--namespace", namespace, "patch", "mysqlcluster", name];
        let how = ["--subresource=status", "--type=json", &patch];
        self.cluster.kubectl(which.iter().chain(&how))?;
        Ok(())
    }

    /// The node that a Pod runs on.
    pub fn node_of(&self, pod: &Pod) -> Result<String, HarnessError> {
        let name = pod.metadata.name.clone().unwrap_or_default();
        let node = pod.spec.as_ref().and_then(|spec| spec.node_name.clone());
        node.ok_or(HarnessError::MissingField {
            what: format!("Pod {name}"),
            field: "node",
        })
    }

    /// The operator Pod that holds the Lease.
    pub fn leader(&self) -> Result<Pod, HarnessError> {
        self.find_leader()?
            .ok_or_else(|| HarnessError::MissingField {
                what: format!("Lease {LEASE}"),
                field: "existing holder",
            })
    }

    /// The leader's Pod, or `None` if the Lease was released or its holder was deleted.
    pub fn find_leader(&self) -> Result<Option<Pod>, HarnessError> {
        let lease: Lease = self.get(OPERATOR_NAMESPACE, LEASE)?;
        let holder = lease.spec.and_then(|spec| spec.holder_identity);
        let Some(holder) = holder else {
            return Ok(None);
        };
        // The identity begins with the Pod's name.
        let pod = holder.split(['/', '_']).next().unwrap_or(&holder);
        let pods = self.api::<Pod>(OPERATOR_NAMESPACE);
        self.api_request("read the leader Pod", pods.get_opt(pod))
    }
}

/// Every mysqld that runs in a Pod on this machine, by the uid of its Pod.
pub fn mysqld_processes() -> BTreeMap<String, i32> {
    pids_by_pod(MYSQLD)
}
