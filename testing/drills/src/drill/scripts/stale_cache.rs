//! The drill in which an operator with a stale cache becomes the leader.

use std::time::Duration;

use super::super::DrillError;
use super::super::context::DrillContext;
use super::super::stale_cache::{OperatorPod, RecreatedInstance};
use testbed::harness::{LogScan, pod_is_ready};
use testbed::stale_api::{StaleApi, StalenessReport, WatchEventSummary};

type ScriptResult = Result<(), DrillError>;

/// Longer than failure detection plus a failover, so that unsafe actions would show.
const STALE_LEADER_DURATION: Duration = Duration::from_secs(20);

/// Withholds watch events from the standby during a failover and the recreation of an instance.
/// Then makes it the leader and kills the primary. It must not delete or clone based on stale data,
/// and must recover the cluster once its cache catches up.
pub(crate) fn operator_with_stale_cache(drill: &mut DrillContext<'_>) -> ScriptResult {
    let mut logs = LogScan::default();
    logs.skip_existing(drill.harness)?;
    let proxy = drill.start_api_proxy()?;
    let operators = drill.wait_for_operators()?;
    drill.wait_until_healthy()?;
    let began = drill.harness.cluster.audit_log().position()?;
    let stale = operators.standby;
    proxy.freeze(stale.address)?;
    drill.print_progress(&format!(
        "withholding watch events from {}; the leader is {}",
        stale.pod, operators.leader.pod
    ));
    let recreated = fail_over_and_recreate_replica(drill)?;
    drill.check_is_leader(&operators.leader)?;
    run_stale_leader(drill, &proxy, &stale, &recreated)?;
    drill.wait_for_writes()?;
    drill.wait_until_healthy()?;
    drill.check_deletions(began, &StalenessReport::default())?;
    // They go with the operators that speak through the proxy.
    logs.scan(drill.harness)?;
    if logs.errors().is_empty() {
        Ok(())
    } else {
        Err(DrillError::LogErrors(
            logs.errors().iter().cloned().collect(),
        ))
    }
}

fn fail_over_and_recreate_replica(
    drill: &mut DrillContext<'_>,
) -> Result<RecreatedInstance, DrillError> {
    let former = drill.primary()?;
    drill.kill_mysqld(&former)?;
    drill.wait_for_failover()?;
    drill.wait_until_healthy()?;
    let others = drill.replicas()?.into_iter();
    let third = others.into_iter().find(|name| *name != former);
    let third =
        third.ok_or_else(|| DrillError::Assertion("there is no third instance".to_owned()))?;
    drill.print_progress(&format!("deleting the Pod and PVC of {third}"));
    drill.recreate_instance(&third)
}

/// Elects the stale operator, kills the primary, checks the reaction and releases the events.
fn run_stale_leader(
    drill: &mut DrillContext<'_>,
    proxy: &StaleApi,
    stale: &OperatorPod,
    recreated: &RecreatedInstance,
) -> ScriptResult {
    let claims = drill.pvcs()?;
    let clones = drill.event_versions("InstanceCloning")?;
    let began = drill.harness.cluster.audit_log().position()?;
    // By its own word it may soon be anybody.
    let primary = drill.primary()?;
    elect_stale_operator(drill, stale, recreated)?;
    drill.print_progress(&format!(
        "the leader is {}; killing mysqld on {primary}",
        stale.pod
    ));
    drill.kill_mysqld(&primary)?;
    drill.hold_fault(STALE_LEADER_DURATION);
    drill.check_is_leader(stale)?;
    let report = proxy.report(stale.address)?;
    drill.print_progress(&summary(&report));
    check_cache_was_stale(&report, &drill.name.namespace, recreated)
        .map_err(DrillError::Assertion)?;
    drill.check_deletions(began, &report)?;
    if drill.pvcs()? != claims {
        return Err(DrillError::Assertion(
            "the stale operator created or deleted PVCs".to_owned(),
        ));
    }
    if drill.event_versions("InstanceCloning")? != clones {
        return Err(DrillError::Assertion(
            "the stale operator re-cloned an instance".to_owned(),
        ));
    }
    Ok(proxy.unfreeze_all()?)
}

/// Freezes the leader until the stale operator takes over. The primary must not change.
fn elect_stale_operator(
    drill: &mut DrillContext<'_>,
    stale: &OperatorPod,
    recreated: &RecreatedInstance,
) -> ScriptResult {
    let before = drill.snapshot()?.epoch();
    drill.freeze_leader()?;
    drill.wait_for_leader(stale)?;
    drill.undo_last_fault()?;
    // The stale operator uses the previous IP address of the recreated Pod.
    drill.wait_for_status("the status to reflect the stale cache", |snapshot| {
        snapshot.instance_situation(&recreated.pod) == Some("Unreachable")
    })?;
    if !drill.pods()?.iter().all(pod_is_ready) {
        let why = format!(
            "{} is reported unreachable, but not all Pods are Ready",
            recreated.pod
        );
        return Err(DrillError::Assertion(why));
    }
    drill.wait_for_writes()?;
    let now = drill.snapshot()?.epoch();
    if before == now {
        Ok(())
    } else {
        Err(DrillError::Assertion(format!(
            "a stale cache caused a change of primary (epoch {before} to {now})"
        )))
    }
}

/// Checks that the fault took effect: events were withheld, and the operator was active but did not
/// relist.
fn check_cache_was_stale(
    report: &StalenessReport,
    namespace: &str,
    recreated: &RecreatedInstance,
) -> Result<(), String> {
    let RecreatedInstance {
        pod: _,
        pod_uid,
        pvc_uid,
    } = recreated;
    let kept = |kind: &str, uid: &str| {
        let mut held = report.held.iter();
        held.any(|told| told.change == "ADDED" && told.matches_object(kind, namespace, uid))
    };
    let of_record = |told: &WatchEventSummary| told.kind == api::KIND;
    let conditions = [
        (
            kept("Pod", pod_uid),
            "the new Pod was not hidden from the operator",
        ),
        (
            kept("PersistentVolumeClaim", pvc_uid),
            "the new PVC was not hidden from the operator",
        ),
        (
            report.held.iter().any(of_record),
            "no MySQLCluster update was hidden from the operator",
        ),
        (
            report.lists == 0,
            "the operator relisted, so its cache was not stale",
        ),
        (
            report.unrecorded == 0,
            "the proxy had no recorded response for a stale read",
        ),
        (
            report.gets > 0 && report.writes > 0,
            "the operator did not both read and write while its cache was stale",
        ),
    ];
    let unmet = conditions.iter().find(|(holds, _)| !holds);
    unmet.map_or(Ok(()), |(_, why)| {
        Err(format!("{why}: {}", summary(report)))
    })
}

fn summary(report: &StalenessReport) -> String {
    let StalenessReport {
        held,
        from_the_past,
        unrecorded,
        lists,
        gets,
        writes,
    } = report;
    format!(
        "{} watch events withheld, {from_the_past} stale reads served, {unrecorded} unrecorded; \
         forwarded {lists} lists, {gets} reads and {writes} writes",
        held.len()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn watch_event(change: &str, kind: &str, uid: &str) -> WatchEventSummary {
        WatchEventSummary {
            change: change.to_owned(),
            kind: kind.to_owned(),
            namespace: "drills".to_owned(),
            name: "shop-2".to_owned(),
            uid: uid.to_owned(),
        }
    }

    fn stale_report() -> StalenessReport {
        StalenessReport {
            held: vec![
                watch_event("MODIFIED", "MySQLCluster", "c"),
                watch_event("ADDED", "PersistentVolumeClaim", "claim"),
                watch_event("ADDED", "Pod", "pod"),
            ],
            gets: 1,
            writes: 1,
            ..StalenessReport::default()
        }
    }

    fn check_report(report: &StalenessReport) -> Result<(), String> {
        let recreated = RecreatedInstance {
            pod: "shop-2".to_owned(),
            pod_uid: "pod".to_owned(),
            pvc_uid: "claim".to_owned(),
        };
        check_cache_was_stale(report, "drills", &recreated)
    }

    #[test]
    fn fails_if_cache_was_not_stale() {
        assert_eq!(check_report(&stale_report()), Ok(()));
        for kind in ["MySQLCluster", "PersistentVolumeClaim", "Pod"] {
            let mut told = stale_report();
            told.held.retain(|told| told.kind != kind);
            assert!(check_report(&told).is_err(), "{kind} was not withheld");
        }
        let listed = StalenessReport {
            lists: 1,
            ..stale_report()
        };
        assert!(check_report(&listed).is_err());
        let idle = StalenessReport {
            writes: 0,
            ..stale_report()
        };
        assert!(check_report(&idle).is_err());
        let unrecorded = StalenessReport {
            unrecorded: 1,
            ..stale_report()
        };
        assert!(check_report(&unrecorded).is_err());
    }
}
