//! The drill in which an operator with a stale cache becomes the leader.

use std::time::Duration;

use super::super::DrillError;
use super::super::past::{MadeAnew, Operator};
use super::super::scene::Scene;
use testbed::stage::{LogScan, pod_is_ready};
use testbed::stale::{Report, StaleApi, Told};

type Done = Result<(), DrillError>;

/// Longer than failure detection plus a failover, so that unsafe actions would show.
const A_REIGN: Duration = Duration::from_secs(20);

/// Withholds watch events from the standby during a failover and the recreation of an instance.
/// Then makes it the leader and kills the primary. It must not delete or clone based on stale data,
/// and must recover the cluster once its cache catches up.
pub(crate) fn operator_sees_the_past(scene: &mut Scene<'_>) -> Done {
    let mut logs = LogScan::default();
    logs.skip(scene.stage)?;
    let proxy = scene.speak_through_a_proxy()?;
    let operators = scene.until_operators()?;
    scene.until_healthy()?;
    let began = scene.stage.cluster.audit_log().position()?;
    let blind = operators.standby;
    proxy.hold(blind.address)?;
    scene.say(&format!(
        "withholding watch events from {}; the leader is {}",
        blind.pod, operators.leader.pod
    ));
    let anew = the_world_moves_on(scene)?;
    scene.leads(&operators.leader)?;
    the_past_leads(scene, &proxy, &blind, &anew)?;
    scene.until_writes_flow()?;
    scene.until_healthy()?;
    scene.deleted_what_was_meant(began, &Report::default())?;
    // They go with the operators that speak through the proxy.
    logs.scan(scene.stage)?;
    match logs.found().is_empty() {
        true => Ok(()),
        false => Err(DrillError::Errors(logs.found().iter().cloned().collect())),
    }
}

fn the_world_moves_on(scene: &mut Scene<'_>) -> Result<MadeAnew, DrillError> {
    let former = scene.primary()?;
    scene.kill_mysqld(&former)?;
    scene.until_failed_over()?;
    scene.until_healthy()?;
    let others = scene.replicas()?.into_iter();
    let third = others.into_iter().find(|name| *name != former);
    let third = third.ok_or_else(|| DrillError::NotSo("there is no third instance".to_owned()))?;
    scene.say(&format!("deleting the Pod and PVC of {third}"));
    scene.lose_claim(&third)
}

/// Elects the stale operator, kills the primary, checks the reaction and releases the events.
fn the_past_leads(
    scene: &mut Scene<'_>,
    proxy: &StaleApi,
    blind: &Operator,
    anew: &MadeAnew,
) -> Done {
    let (claims, clones) = (scene.claims()?, scene.told("InstanceCloning")?);
    let began = scene.stage.cluster.audit_log().position()?;
    // By its own word it may soon be anybody.
    let primary = scene.primary()?;
    it_takes_over(scene, blind, anew)?;
    scene.say(&format!(
        "the leader is {}; killing mysqld on {primary}",
        blind.pod
    ));
    scene.kill_mysqld(&primary)?;
    scene.hold(A_REIGN);
    scene.leads(blind)?;
    let report = proxy.report(blind.address)?;
    scene.say(&summary(&report));
    it_was_the_past(&report, &scene.name.namespace, anew).map_err(DrillError::NotSo)?;
    scene.deleted_what_was_meant(began, &report)?;
    if scene.claims()? != claims {
        return Err(DrillError::NotSo(
            "the stale operator created or deleted PVCs".to_owned(),
        ));
    }
    if scene.told("InstanceCloning")? != clones {
        return Err(DrillError::NotSo(
            "the stale operator re-cloned an instance".to_owned(),
        ));
    }
    Ok(proxy.release()?)
}

/// Freezes the leader until the stale operator takes over. The primary must not change.
fn it_takes_over(scene: &mut Scene<'_>, blind: &Operator, anew: &MadeAnew) -> Done {
    let before = scene.look()?.epoch();
    scene.freeze_leader()?;
    scene.until_leads(blind)?;
    scene.heal_last()?;
    // It knows one by an address that is nobody's by now.
    scene.until_said("the status to reflect the stale cache", |picture| {
        picture.instance(&anew.pod) == Some("Unreachable")
    })?;
    if !scene.pods()?.iter().all(pod_is_ready) {
        let why = format!(
            "{} is reported unreachable, but not all Pods are Ready",
            anew.pod
        );
        return Err(DrillError::NotSo(why));
    }
    scene.until_writes_flow()?;
    let now = scene.look()?.epoch();
    match before == now {
        true => Ok(()),
        false => Err(DrillError::NotSo(format!(
            "a stale cache caused a change of primary (epoch {before} to {now})"
        ))),
    }
}

/// Checks that the fault took effect: events were withheld, and the operator was active but did not
/// relist.
fn it_was_the_past(report: &Report, namespace: &str, anew: &MadeAnew) -> Result<(), String> {
    let MadeAnew {
        pod: _,
        pod_uid,
        claim_uid,
    } = anew;
    let kept = |kind: &str, uid: &str| {
        let mut held = report.held.iter();
        held.any(|told| told.change == "ADDED" && told.is_of(kind, namespace, uid))
    };
    let of_record = |told: &Told| told.kind == api::KIND;
    let conditions = [
        (
            kept("Pod", pod_uid),
            "the new Pod was not hidden from the operator",
        ),
        (
            kept("PersistentVolumeClaim", claim_uid),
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

fn summary(report: &Report) -> String {
    let Report {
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

    fn told(change: &str, kind: &str, uid: &str) -> Told {
        Told {
            change: change.to_owned(),
            kind: kind.to_owned(),
            namespace: "drills".to_owned(),
            name: "shop-2".to_owned(),
            uid: uid.to_owned(),
        }
    }

    fn bitten() -> Report {
        Report {
            held: vec![
                told("MODIFIED", "MySQLCluster", "c"),
                told("ADDED", "PersistentVolumeClaim", "claim"),
                told("ADDED", "Pod", "pod"),
            ],
            gets: 1,
            writes: 1,
            ..Report::default()
        }
    }

    fn judged(report: &Report) -> Result<(), String> {
        let anew = MadeAnew {
            pod: "shop-2".to_owned(),
            pod_uid: "pod".to_owned(),
            claim_uid: "claim".to_owned(),
        };
        it_was_the_past(report, "drills", &anew)
    }

    #[test]
    fn a_past_that_did_not_bite_is_a_failure() {
        assert_eq!(judged(&bitten()), Ok(()));
        for kind in ["MySQLCluster", "PersistentVolumeClaim", "Pod"] {
            let mut told = bitten();
            told.held.retain(|told| told.kind != kind);
            assert!(judged(&told).is_err(), "{kind} was not withheld");
        }
        let listed = Report {
            lists: 1,
            ..bitten()
        };
        assert!(judged(&listed).is_err());
        let idle = Report {
            writes: 0,
            ..bitten()
        };
        assert!(judged(&idle).is_err());
        let unrecorded = Report {
            unrecorded: 1,
            ..bitten()
        };
        assert!(judged(&unrecorded).is_err());
    }
}
