//! Helpers for the stale cache drill: the API proxy, leader checks and deletion checks.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Event, PersistentVolumeClaim, Pod};
use kube::Api;
use kube::api::ListParams;
use manifests::{OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT};

use super::DrillError;
use super::context::{DrillContext, HEALTHY_SECONDS_MAX};
use super::undo::{Undo, undo_last};
use testbed::harness::{
    HarnessError, MysqlClusterName, OperatorDeletion, TestHarness, WaitOptions, pod_address,
    pod_is_ready,
};
use testbed::host::project_root;
use testbed::stale_api::{StaleApi, StalenessReport};

/// The replica count in `deploy/`.
pub(super) const OPERATOR_REPLICAS: usize = 2;

/// An operator Pod and its source address at the proxy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OperatorPod {
    pub(super) pod: String,
    pub(super) address: IpAddr,
}

/// The leader and the standby.
#[derive(Debug)]
pub(super) struct OperatorPair {
    pub(super) leader: OperatorPod,
    pub(super) standby: OperatorPod,
}

/// An instance whose Pod and PVC were recreated with the same names.
#[derive(Debug)]
pub(super) struct RecreatedInstance {
    pub(super) pod: String,
    pub(super) pod_uid: String,
    pub(super) pvc_uid: String,
}

impl DrillContext<'_> {
    /// Routes both operators' API requests through a proxy.
    pub(super) fn start_api_proxy(&mut self) -> Result<Arc<StaleApi>, DrillError> {
        let log = project_root().join("target/e2e/stale-api.log");
        let proxy = Arc::new(StaleApi::start(&self.harness.cluster, &log)?);
        self.undo_stack.push(Undo::RemoveProxy(proxy.clone()));
        set_api_server_address(self.harness, Some(proxy.address))?;
        Ok(proxy)
    }

    /// Waits until both operators are Ready and one is the leader.
    pub(super) fn wait_for_operators(&mut self) -> Result<OperatorPair, DrillError> {
        let wait = WaitOptions {
            what: "an operator leader and a standby",
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        let about = MysqlClusterName::new(OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT);
        let found = self.harness.wait(&wait, self.terminal, &about, |harness| {
            let all = operators(harness)?;
            let leader = leader(harness)?;
            let (mut leads, mut stands_by): (Vec<_>, Vec<_>) = all
                .into_iter()
                .partition(|operator| Some(&operator.pod) == leader.as_ref());
            let both = leads.pop().zip(stands_by.pop());
            Ok(both.map(|(leader, standby)| OperatorPair { leader, standby }))
        })?;
        Ok(found)
    }

    /// Waits until `operator` is the leader.
    pub(super) fn wait_for_leader(&mut self, operator: &OperatorPod) -> Result<(), DrillError> {
        let what = format!("{} to become the leader", operator.pod);
        let wait = WaitOptions {
            what: &what,
            seconds_max: HEALTHY_SECONDS_MAX,
        };
        let about = MysqlClusterName::new(OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT);
        self.harness.wait(&wait, self.terminal, &about, |harness| {
            let leads = leader(harness)?.as_ref() == Some(&operator.pod);
            Ok(leads.then_some(()))
        })?;
        Ok(())
    }

    /// Fails if leadership moved, which would make the drill ineffective.
    pub(super) fn check_is_leader(&self, operator: &OperatorPod) -> Result<(), DrillError> {
        let leader = leader(self.harness)?;
        if leader.as_ref() == Some(&operator.pod) {
            Ok(())
        } else {
            Err(DrillError::Assertion(format!(
                "expected leader {}, found {}",
                operator.pod,
                leader.as_deref().unwrap_or("none")
            )))
        }
    }

    pub(super) fn undo_last_fault(&mut self) -> Result<(), DrillError> {
        undo_last(self.harness, &mut self.undo_stack)
    }

    /// Deletes an instance's PVC and Pod and waits until both are recreated.
    pub(super) fn recreate_instance(&mut self, pod: &str) -> Result<RecreatedInstance, DrillError> {
        let namespace = self.name.namespace.clone();
        let uids = |harness: &TestHarness, claim: &str| -> Result<_, HarnessError> {
            let found: Pod = harness.get(&namespace, pod)?;
            let claim: PersistentVolumeClaim = harness.get(&namespace, claim)?;
            let anew = found.metadata.uid.zip(claim.metadata.uid);
            Ok(anew.map(|(pod_uid, pvc_uid)| RecreatedInstance {
                pod: pod.to_owned(),
                pod_uid,
                pvc_uid,
            }))
        };
        let found: Pod = self.harness.get(&namespace, pod)?;
        let claim =
            pvc_name(&found).ok_or_else(|| DrillError::Assertion(format!("{pod} has no PVC")))?;
        let before = uids(self.harness, &claim)?
            .ok_or_else(|| DrillError::Assertion(format!("{pod} or {claim} has no uid")))?;
        let lost = (claim.clone(), before.pvc_uid.clone());
        self.deleted_pvcs.insert(lost);
        self.kubectl(&["delete", "pvc", &claim, "--wait=false"])?;
        self.force_delete(pod)?;
        self.wait_until_healthy()?;
        let after = uids(self.harness, &claim)?;
        after
            .filter(|after| after.pod_uid != before.pod_uid && after.pvc_uid != before.pvc_uid)
            .ok_or_else(|| DrillError::Assertion(format!("{pod} and {claim} were not recreated")))
    }

    /// The UID and resource version of each event with this reason.
    pub(super) fn event_versions(
        &self,
        reason: &str,
    ) -> Result<BTreeSet<(String, String)>, DrillError> {
        let events: Api<Event> = Api::namespaced(self.harness.client(), &self.name.namespace);
        let all = ListParams::default();
        let list = self.harness.api_request("list events", events.list(&all))?;
        let told = list
            .items
            .into_iter()
            .filter(|event| event.reason.as_deref() == Some(reason));
        Ok(told
            .filter_map(|event| Some((event.metadata.uid?, event.metadata.resource_version?)))
            .collect())
    }

    /// Checks the operators' deletions since an audit log position. Each needs a UID precondition,
    /// and none may remove a PVC or an object hidden by the proxy.
    pub(super) fn check_deletions(
        &self,
        position: u64,
        untold: &StalenessReport,
    ) -> Result<(), DrillError> {
        let mut deletions = self.harness.operator_deletions(position)?;
        deletions.retain(|deletion| deletion.what.namespace == self.name.namespace);
        let wrong = deletions
            .iter()
            .find_map(|deletion| deletion_violation(deletion, untold));
        wrong.map_or(Ok(()), |why| Err(DrillError::Assertion(why)))
    }
}

/// What is wrong with a deletion, if anything.
fn deletion_violation(deletion: &OperatorDeletion, untold: &StalenessReport) -> Option<String> {
    let OperatorDeletion { what, uid, done } = deletion;
    let Some(uid) = uid else {
        return Some(format!(
            "operator request \"{what}\" has no UID precondition"
        ));
    };
    let mut new = untold.held.iter().filter(|told| told.change == "ADDED");
    match (done, what.resource.as_str()) {
        (false, _) => None,
        (true, "persistentvolumeclaims") => Some(format!("the operator deleted a PVC: {what}")),
        (true, _) => new
            .any(|told| told.uid == *uid)
            .then(|| format!("the operator deleted {uid}, which was not in its cache: {what}")),
    }
}

/// Sets the operators' API server address. `None` restores the in-cluster default.
pub(super) fn set_api_server_address(
    harness: &TestHarness,
    address: Option<SocketAddr>,
) -> Result<(), DrillError> {
    let [host, port] = ["KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"];
    let (host, port) = match address {
        Some(address) => (
            format!("{host}={}", address.ip()),
            format!("{port}={}", address.port()),
        ),
        None => (format!("{host}-"), format!("{port}-")),
    };
    let deployment = format!("deployment/{OPERATOR_SERVICE_ACCOUNT}");
    let here = ["--namespace", OPERATOR_NAMESPACE];
    let change = ["set", "env", &deployment, &host, &port];
    harness.cluster.kubectl(here.iter().chain(&change))?;
    let bound = format!("--timeout={HEALTHY_SECONDS_MAX}s");
    let done = ["rollout", "status", &deployment, &bound];
    harness.cluster.kubectl(here.iter().chain(&done))?;
    Ok(())
}

/// Returns an empty list unless exactly two operator Pods exist and both are Ready.
fn operators(harness: &TestHarness) -> Result<Vec<OperatorPod>, HarnessError> {
    let list = harness.operator_pods()?;
    if list.len() != OPERATOR_REPLICAS || !list.iter().all(pod_is_ready) {
        return Ok(Vec::new());
    }
    let operator = |pod: Pod| {
        let address = pod_address(&pod)?.into();
        let pod = pod.metadata.name?;
        Some(OperatorPod { pod, address })
    };
    Ok(list.into_iter().filter_map(operator).collect())
}

/// The name of the Pod that leads.
fn leader(harness: &TestHarness) -> Result<Option<String>, HarnessError> {
    let leader = harness.find_leader()?;
    Ok(leader.and_then(|pod| pod.metadata.name))
}

fn pvc_name(pod: &Pod) -> Option<String> {
    let mut volumes = pod.spec.as_ref()?.volumes.iter().flatten();
    volumes.find_map(|volume| Some(volume.persistent_volume_claim.as_ref()?.claim_name.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use testbed::harness::OperatorWrite;
    use testbed::stale_api::WatchEventSummary;

    fn deletion(resource: &str, uid: Option<&str>, done: bool) -> OperatorDeletion {
        OperatorDeletion {
            what: OperatorWrite {
                resource: resource.to_owned(),
                namespace: "drills".to_owned(),
                name: "shop-2".to_owned(),
                verb: "delete".to_owned(),
            },
            uid: uid.map(str::to_owned),
            done,
        }
    }

    fn withheld_report(change: &str, uid: &str) -> StalenessReport {
        let told = WatchEventSummary {
            change: change.to_owned(),
            kind: "Pod".to_owned(),
            namespace: "drills".to_owned(),
            name: "shop-2".to_owned(),
            uid: uid.to_owned(),
        };
        StalenessReport {
            held: vec![told],
            ..StalenessReport::default()
        }
    }

    #[test]
    fn accepts_deletion_of_known_uid() {
        let report = withheld_report("ADDED", "new");
        let old = deletion("pods", Some("old"), true);
        assert_eq!(deletion_violation(&old, &report), None);
        let refused = deletion("persistentvolumeclaims", Some("old"), false);
        assert_eq!(deletion_violation(&refused, &report), None);
        let changed = withheld_report("MODIFIED", "old");
        assert_eq!(
            deletion_violation(&old, &changed),
            None,
            "it was known before"
        );
    }

    #[test]
    fn rejects_unsafe_deletions() {
        let report = withheld_report("ADDED", "new");
        for deletion in [
            deletion("pods", None, false),
            deletion("persistentvolumeclaims", Some("old"), true),
            deletion("pods", Some("new"), true),
        ] {
            assert!(
                deletion_violation(&deletion, &report).is_some(),
                "{deletion:?}"
            );
        }
    }
}
