//! Faults of the operator and of Kubernetes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use manifests::OPERATOR_NAMESPACE;

use super::super::DrillError;
use super::super::context::DrillContext;
use super::LONGER_THAN_DETECTION_TIMEOUT;

type ScriptResult = Result<(), DrillError>;

/// The maximum number of conflicting updates.
const STORM_WRITES_MAX: usize = 1000;
/// How long a rejected eviction is retried.
const DRAIN_SECONDS: u64 = 40;
/// Longer than the operator's lease.
const LONGER_THAN_THE_LEASE: Duration = Duration::from_secs(9);

/// The leader dies in the middle of a failover.
pub(crate) fn operator_dies(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.kill_mysqld(&primary)?;
    drill.harness.kill_operator()?;
    drill.wait_for_writes()
}

/// Freezes the leader until another is elected, then resumes it.
pub(crate) fn two_operators(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.freeze_leader()?;
    drill.hold_fault(LONGER_THAN_THE_LEASE);
    drill.kill_mysqld(&primary)?;
    drill.undo_faults()?;
    drill.wait_for_failover().map(drop)
}

/// Writes must continue without an API server.
pub(crate) fn api_server_down(drill: &mut DrillContext<'_>) -> ScriptResult {
    drill.kill_api_server()?;
    drill.hold_fault(Duration::from_secs(30));
    let good = drill.has_recent_writes()?;
    drill.undo_faults()?;
    if good {
        Ok(())
    } else {
        Err(DrillError::Assertion(
            "writes stopped while the API server was down".to_owned(),
        ))
    }
}

/// Clients must reach the new primary while the EndpointSlice controller is frozen.
pub(crate) fn controllers_frozen(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.freeze_controllers()?;
    drill.kill_mysqld(&primary)?;
    drill.wait_for_failover()?;
    drill.wait_for_event("WritersLed")?;
    drill.wait_for_writes()
}

/// Deleted TLS Secrets must be recreated without replacing Pods.
pub(crate) fn secrets_deleted(drill: &mut DrillContext<'_>) -> ScriptResult {
    let uids = |drill: &DrillContext<'_>| -> Result<Vec<Option<String>>, DrillError> {
        Ok(drill
            .pods()?
            .into_iter()
            .map(|pod| pod.metadata.uid)
            .collect())
    };
    let before = uids(drill)?;
    let name = drill.name.name.clone();
    for ordinal in 0..3 {
        let secret = manifests::names::tls_secret(&name, ordinal);
        drill.kubectl(&["delete", "secret", &secret])?;
    }
    drill.wait_for_event("ObjectCreated")?;
    drill.hold_fault(LONGER_THAN_DETECTION_TIMEOUT);
    drill.wait_for_writes()?;
    if uids(drill)? == before {
        Ok(())
    } else {
        Err(DrillError::Assertion("Pods were recreated".to_owned()))
    }
}

/// Deletes the cluster's objects. The primary Service is spared because its IP would change and the
/// writer has no DNS.
pub(crate) fn children_deleted(drill: &mut DrillContext<'_>) -> ScriptResult {
    let name = drill.name.name.clone();
    let readers = manifests::names::replica_service(&name);
    drill.kubectl(&["delete", "service", &name, &readers])?;
    drill.kubectl(&["delete", "configmap,poddisruptionbudget", "--all"])?;
    drill.kubectl(&["delete", "pods", "--all", "--wait=false"])?;
    drill.wait_for_status("the failure to be reported", |snapshot| {
        !snapshot.is_condition_true("Healthy")
    })?;
    drill.wait_until_healthy()?;
    drill
        .kubectl(&["get", "service", &name, &readers])
        .map(drop)
}

/// Updates the resource continuously during a failover, so that HA record writes conflict.
pub(crate) fn conflict_storm(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let name = drill.name.clone();
    let cluster = &drill.harness.cluster;
    let storms = AtomicBool::new(true);
    let result = std::thread::scope(|scope| {
        let storm = scope.spawn(|| {
            // Bounded, whatever becomes of the other thread.
            for number in 0..STORM_WRITES_MAX {
                if !storms.load(Ordering::Relaxed) {
                    break;
                }
                let mark = format!("example.com/storm={number}");
                cluster.kubectl([
                    "--namespace",
                    &name.namespace,
                    "annotate",
                    "--overwrite",
                    "mysqlcluster",
                    &name.name,
                    &mark,
                ])?;
            }
            Ok::<(), DrillError>(())
        });
        let result = drill
            .kill_mysqld(&primary)
            .and_then(|()| drill.wait_for_failover().map(drop))
            .and_then(|()| drill.wait_for_writes());
        storms.store(false, Ordering::Relaxed);
        let stormed = storm
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        result.and(stormed)
    });
    drill.kubectl(&["annotate", "mysqlcluster", &name.name, "example.com/storm-"])?;
    result
}

/// Drains both replica nodes. Local volumes prevent rescheduling, so the PodDisruptionBudget must
/// block the second eviction.
pub(crate) fn two_nodes_drained(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let mut nodes = Vec::new();
    for replica in drill.replicas()? {
        nodes.push(drill.node_of(&replica)?.name());
    }
    if drill.drain(&nodes, DRAIN_SECONDS).is_ok() {
        return Err(DrillError::Assertion(format!(
            "both nodes {} were drained, leaving {primary} without a semi-sync replica",
            nodes.join(" and ")
        )));
    }
    drill.wait_for_status("the drained instance to be reported", |snapshot| {
        !snapshot.is_condition_true("Healthy")
    })?;
    drill.wait_for_writes()
}

/// Established replication connections must survive a DNS outage.
pub(crate) fn no_dns(drill: &mut DrillContext<'_>) -> ScriptResult {
    drill.kill_dns()?;
    drill.hold_fault(LONGER_THAN_DETECTION_TIMEOUT);
    drill.wait_for_writes()
}

/// Writes must continue with the operator scaled to zero.
pub(crate) fn no_operator(drill: &mut DrillContext<'_>) -> ScriptResult {
    drill.scale(OPERATOR_NAMESPACE, "katazuke-operator", (0, 2))?;
    drill.hold_fault(Duration::from_secs(20));
    drill.wait_for_writes()
}

/// Force-deletes each Pod in turn, the primary last.
pub(crate) fn pods_move(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replicas = drill.replicas()?;
    for replica in replicas {
        drill.force_delete(&replica)?;
        drill.wait_until_healthy()?;
    }
    let primary = drill.primary()?;
    drill.force_delete(&primary)?;
    drill.wait_for_failover().map(drop)
}

/// Restores a status from before a failover. Writes must continue, and the suggested adopt command
/// must rebuild the HA record from the agents' state.
pub(crate) fn status_restored(drill: &mut DrillContext<'_>) -> ScriptResult {
    let older = drill.snapshot()?;
    let primary = drill.primary()?;
    drill.kill_mysqld(&primary)?;
    drill.wait_for_failover()?;
    let newer = drill.wait_until_healthy()?;
    drill.restore_record(&older)?;
    let snapshot = drill.wait_for_status("StatusBehind, with a command", |snapshot| {
        snapshot.situation() == "StatusBehind" && snapshot.message().contains("/adopt='")
    })?;
    drill.wait_for_writes()?;
    drill.approve(&snapshot, "adopt")?;
    let now = drill.wait_until_healthy()?;
    match (
        now.primary() == newer.primary(),
        now.version() > newer.version(),
    ) {
        (true, true) => Ok(()),
        (false, _) | (_, false) => Err(DrillError::Assertion(format!(
            "the adopted HA record has version {} and primary {}; expected a version above {} and primary {}",
            now.version(),
            now.primary().unwrap_or("none"),
            newer.version(),
            newer.primary().unwrap_or("none")
        ))),
    }
}
