//! Faults of the operator and of Kubernetes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use manifests::OPERATOR_NAMESPACE;

use super::super::DrillError;
use super::super::scene::Scene;
use super::LONGER_THAN_SILENCE;

type Done = Result<(), DrillError>;

/// The maximum number of conflicting updates.
const STORM_WRITES_MAX: usize = 1000;
/// How long a rejected eviction is retried.
const DRAIN_SECONDS: u64 = 40;
/// Longer than the operator's lease.
const LONGER_THAN_THE_LEASE: Duration = Duration::from_secs(9);

/// The leader dies in the middle of a failover.
pub(crate) fn operator_dies(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.kill_mysqld(&primary)?;
    scene.stage.kill_operator()?;
    scene.until_writes_flow()
}

/// Freezes the leader until another is elected, then resumes it.
pub(crate) fn two_operators(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.freeze_leader()?;
    scene.hold(LONGER_THAN_THE_LEASE);
    scene.kill_mysqld(&primary)?;
    scene.heal()?;
    scene.until_failed_over().map(drop)
}

/// Writes must continue without an API server.
pub(crate) fn api_server_down(scene: &mut Scene<'_>) -> Done {
    scene.kill_api_server()?;
    scene.hold(Duration::from_secs(30));
    let good = scene.writer_is_well()?;
    scene.heal()?;
    match good {
        true => Ok(()),
        false => Err(DrillError::NotSo(
            "writes stopped while the API server was down".to_owned(),
        )),
    }
}

/// Clients must reach the new primary while the EndpointSlice controller is frozen.
pub(crate) fn controllers_away(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.freeze_controllers()?;
    scene.kill_mysqld(&primary)?;
    scene.until_failed_over()?;
    scene.until_event("WritersLed")?;
    scene.until_writes_flow()
}

/// Deleted TLS Secrets must be recreated without replacing Pods.
pub(crate) fn secrets_deleted(scene: &mut Scene<'_>) -> Done {
    let uids = |scene: &Scene<'_>| -> Result<Vec<Option<String>>, DrillError> {
        Ok(scene
            .pods()?
            .into_iter()
            .map(|pod| pod.metadata.uid)
            .collect())
    };
    let before = uids(scene)?;
    let name = scene.name.name.clone();
    for ordinal in 0..3 {
        let secret = manifests::names::tls_secret(&name, ordinal);
        scene.kubectl(&["delete", "secret", &secret])?;
    }
    scene.until_event("ObjectCreated")?;
    scene.hold(LONGER_THAN_SILENCE);
    scene.until_writes_flow()?;
    match uids(scene)? == before {
        true => Ok(()),
        false => Err(DrillError::NotSo("Pods were recreated".to_owned())),
    }
}

/// Deletes the cluster's objects. The primary Service is spared because its IP would change and the
/// writer has no DNS.
pub(crate) fn children_deleted(scene: &mut Scene<'_>) -> Done {
    let name = scene.name.name.clone();
    let readers = manifests::names::replica_service(&name);
    scene.kubectl(&["delete", "service", &name, &readers])?;
    scene.kubectl(&["delete", "configmap,poddisruptionbudget", "--all"])?;
    scene.kubectl(&["delete", "pods", "--all", "--wait=false"])?;
    scene.until_said("the failure to be reported", |picture| {
        !picture.is("Healthy")
    })?;
    scene.until_healthy()?;
    scene
        .kubectl(&["get", "service", &name, &readers])
        .map(drop)
}

/// Updates the resource continuously during a failover, so that HA record writes conflict.
pub(crate) fn conflict_storm(scene: &mut Scene<'_>) -> Done {
    let (primary, name) = (scene.primary()?, scene.name.clone());
    let cluster = &scene.stage.cluster;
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
        let result = scene
            .kill_mysqld(&primary)
            .and_then(|()| scene.until_failed_over().map(drop))
            .and_then(|()| scene.until_writes_flow());
        storms.store(false, Ordering::Relaxed);
        let stormed = storm
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        result.and(stormed)
    });
    scene.kubectl(&["annotate", "mysqlcluster", &name.name, "example.com/storm-"])?;
    result
}

/// Drains both replica nodes. Local volumes prevent rescheduling, so the PodDisruptionBudget must
/// block the second eviction.
pub(crate) fn two_nodes_drained(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    let mut nodes = Vec::new();
    for replica in scene.replicas()? {
        nodes.push(scene.node_of(&replica)?.name());
    }
    if scene.drain(&nodes, DRAIN_SECONDS).is_ok() {
        return Err(DrillError::NotSo(format!(
            "both nodes {} were drained, leaving {primary} without a semi-sync replica",
            nodes.join(" and ")
        )));
    }
    scene.until_said("the drained instance to be reported", |picture| {
        !picture.is("Healthy")
    })?;
    scene.until_writes_flow()
}

/// Established replication connections must survive a DNS outage.
pub(crate) fn no_dns(scene: &mut Scene<'_>) -> Done {
    scene.kill_dns()?;
    scene.hold(LONGER_THAN_SILENCE);
    scene.until_writes_flow()
}

/// Writes must continue with the operator scaled to zero.
pub(crate) fn no_operator(scene: &mut Scene<'_>) -> Done {
    scene.scale(OPERATOR_NAMESPACE, "katazuke-operator", (0, 2))?;
    scene.hold(Duration::from_secs(20));
    scene.until_writes_flow()
}

/// Force-deletes each Pod in turn, the primary last.
pub(crate) fn pods_move(scene: &mut Scene<'_>) -> Done {
    let replicas = scene.replicas()?;
    for replica in replicas {
        scene.force_delete(&replica)?;
        scene.until_healthy()?;
    }
    let primary = scene.primary()?;
    scene.force_delete(&primary)?;
    scene.until_failed_over().map(drop)
}

/// Restores a status from before a failover. Writes must continue, and the suggested adopt command
/// must rebuild the HA record from the agents' state.
pub(crate) fn status_restored(scene: &mut Scene<'_>) -> Done {
    let older = scene.look()?;
    let primary = scene.primary()?;
    scene.kill_mysqld(&primary)?;
    scene.until_failed_over()?;
    let newer = scene.until_healthy()?;
    scene.restore_record(&older)?;
    let picture = scene.until_said("StatusBehind, with a command", |picture| {
        picture.situation() == "StatusBehind" && picture.why().contains("/adopt='")
    })?;
    scene.until_writes_flow()?;
    scene.consent(&picture, "adopt")?;
    let now = scene.until_healthy()?;
    match (
        now.primary() == newer.primary(),
        now.version() > newer.version(),
    ) {
        (true, true) => Ok(()),
        (false, _) | (_, false) => Err(DrillError::NotSo(format!(
            "the adopted HA record has version {} and primary {}; expected a version above {} and primary {}",
            now.version(),
            now.primary().unwrap_or("none"),
            newer.version(),
            newer.primary().unwrap_or("none")
        ))),
    }
}
