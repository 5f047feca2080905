//! Safety checks: whether a run is permitted and the cluster is steady. They run before every
//! fault, and the first check that fails is reported.

use api::{Approval, Phase};
use jiff::{SignedDuration, Timestamp};
use wire::operator_fault::VARIABLE;

use crate::catalogue::{INSTANCES_MIN, USUAL_SILENCE, blast_class};
use crate::drill::{Drill, Template, Whom};
use crate::observed::{Cluster, Consent, Mode, Observed, Run, Tally, Writer};

/// The cluster counts as writable if a write was acknowledged within this time.
const FRESH: SignedDuration = SignedDuration::from_secs(5);
/// The time in which a run without `endBy` must start. It equals a GameDay's default window.
const WINDOW: SignedDuration = SignedDuration::from_hours(1);

/// The cluster and template of a run that passed the safety checks.
pub(crate) struct Permit<'s> {
    pub(crate) cluster: &'s Cluster,
    pub(crate) template: Template,
}

/// Checks whether the run may inject faults, regardless of cluster health. The error is a status
/// message.
pub(crate) fn permit(seen: &Observed) -> Result<Permit<'_>, String> {
    let run = &seen.run;
    let name = &run.spec.run.cluster;
    let template = Template::read(&run.spec.run, silence(seen))?;
    if run.is_deleted {
        return Err("The run was deleted.".to_owned());
    }
    if run.spec.stop {
        return Err("The run was stopped by spec.stop.".to_owned());
    }
    if let Some(end) = window_end(run)
        && seen.now >= end
    {
        let before = run.status.why.as_ref();
        let before = before.map(|why| format!(" Last status: {why}"));
        return Err(format!(
            "The run's window ended at {end}.{}",
            before.unwrap_or_default()
        ));
    }
    if !seen.allowed.anywhere {
        return Err(
            "All game days are disabled. To enable them, delete ConfigMap katazuke-game-days in \
             the game day controller's namespace."
                .to_owned(),
        );
    }
    let Some(cluster) = &seen.cluster else {
        return Err(format!("MySQLCluster {name} was not found."));
    };
    check_opt_ins(seen, &template)?;
    let instances = cluster.instances.len();
    if instances < INSTANCES_MIN {
        return Err(format!(
            "Cluster {name} has {instances} instances. A game day requires {INSTANCES_MIN}, so \
             that a replica can acknowledge writes while one instance is down."
        ));
    }
    // A run that has not started waits for maintenance to end instead.
    let has_begun = !matches!(seen.run.status.phase, Phase::Unseen | Phase::Waiting);
    if let Some(why) = by_hand(seen).filter(|_| has_begun) {
        return Err(format!("{why} Start a new run after the maintenance."));
    }
    Ok(Permit { cluster, template })
}

/// Checks that the namespace, cluster and operator allow every drill in the template.
fn check_opt_ins(seen: &Observed, template: &Template) -> Result<(), String> {
    let name = &seen.run.spec.run.cluster;
    match seen.allowed.in_namespace {
        Consent::Given => {}
        Consent::NoLabel => {
            return Err(
                "This namespace does not allow game days. To allow them, label it with \
                 mysql.katazuke.dev/game-days=allowed."
                    .to_owned(),
            );
        }
        Consent::NoRights => {
            return Err(format!(
                "The game day controller lacks RBAC permissions in this namespace. Apply the \
                 output of `kubectl katazuke gameday allow {name}` and label the namespace with \
                 mysql.katazuke.dev/game-days=allowed."
            ));
        }
    }
    let most = seen.allowed.blast_class_max;
    if most == 0 {
        return Err(format!(
            "Cluster {name} does not allow game days. Set its spec.gameDays.blastClassMax. If \
             that is already set, check its GameDaysAllowed condition."
        ));
    }
    let class = |drill: &Drill| blast_class(drill.whom);
    if let Some(drill) = template.drills.iter().find(|drill| class(drill) > most) {
        return Err(format!(
            "Cluster {name} allows blast class {most} at most, but drill {} has class {}. \
             Remove the drill or raise the cluster's spec.gameDays.blastClassMax.",
            drill.name,
            class(drill)
        ));
    }
    let hits_operator = |drill: &&Drill| drill.whom == Whom::Operator;
    if let Some(drill) = template.drills.iter().find(hits_operator)
        && seen.operator.is_none()
    {
        return Err(format!(
            "Drill {} targets the operator, which affects every cluster. To allow this, list \
             {name} in {VARIABLE} in the operator's environment.",
            drill.name
        ));
    }
    Ok(())
}

/// The cluster's `spec.failover.silenceSeconds`, or its default.
pub(crate) fn silence(seen: &Observed) -> SignedDuration {
    let cluster = seen.cluster.as_ref();
    cluster.map_or(USUAL_SILENCE, |cluster| cluster.silence)
}

/// Returns the run's deadline. A run without `endBy` gets a start deadline, so that a forgotten run
/// cannot inject faults days later. With manual approval, the approver chooses the time.
pub(crate) fn window_end(run: &Run) -> Option<Timestamp> {
    if let Some(end) = &run.spec.end_by {
        return Some(end.0);
    }
    let begins_by_itself = matches!(run.status.phase, Phase::Unseen | Phase::Waiting)
        && run.spec.run.approval == Approval::Automatic;
    let created = run.created.filter(|_| begins_by_itself);
    created.map(|created| created + WINDOW)
}

/// Describes any user change to the cluster that a run must not interfere with.
pub(crate) fn by_hand(seen: &Observed) -> Option<String> {
    let (name, cluster) = (&seen.run.spec.run.cluster, seen.cluster.as_ref()?);
    match cluster.mode {
        Mode::Run => {}
        Mode::Paused => {
            return Some(format!(
                "Cluster {name} has spec.paused set, so the operator would not repair it."
            ));
        }
        Mode::Offline => return Some(format!("Cluster {name} has spec.offline set.")),
    }
    if cluster.is_account_changed {
        return Some(format!(
            "The application credentials of cluster {name} changed, and this run still uses the \
             old ones."
        ));
    }
    let leaves = &cluster.leaving.first()?.name;
    Some(format!(
        "Instance {leaves} is being removed from cluster {name} while it has an active fault."
    ))
}

/// Returns the reason a run started now would be refused.
pub fn refusal(seen: &Observed) -> Option<String> {
    permit(seen).err()
}

/// Returns the reason the cluster is not steady. The message omits values that change on every
/// pass, which would cause constant status updates.
pub(crate) fn unsteady(seen: &Observed, cluster: &Cluster) -> Option<String> {
    let name = &seen.run.spec.run.cluster;
    if !seen.is_led {
        return Some(format!(
            "No operator has renewed its Lease recently, so cluster {name} would not be \
             repaired. Check Deployment katazuke-operator."
        ));
    }
    if cluster.situation != HEALTHY {
        return Some(format!(
            "Cluster {name} is {}: {}",
            cluster.situation, cluster.why
        ));
    }
    if !cluster.is_ready || cluster.is_changing {
        return Some(format!(
            "Cluster {name} is Healthy but does not match its spec yet."
        ));
    }
    match &seen.writer {
        Writer::Writes(tally) if writes_go_through(seen, tally) => None,
        Writer::Writes(_) => Some(format!("Test writes to cluster {name} are not succeeding.")),
        Writer::Begins(Some(why)) => Some(format!(
            "Cannot create the test tables in cluster {name} yet: {why}"
        )),
        Writer::Begins(None) | Writer::Absent | Writer::Compared(_) => {
            Some("Test writes have not started yet.".to_owned())
        }
    }
}

/// Reports another run's operator fault. It delays recovery in every cluster, so problems seen
/// meanwhile may not be caused by this run.
pub(crate) fn left_alone(seen: &Observed) -> Option<String> {
    let mut others = seen.elsewhere.iter();
    let other = others.find(|other| other.breaks_operator)?;
    let name = &seen.run.spec.run.cluster;
    Some(format!(
        "Run {} is injecting a fault into the operator, which cluster {name} depends on.",
        other.run
    ))
}

/// Reports another run that must end before this run starts its next drill or finishes.
pub(crate) fn must_wait(seen: &Observed, next: Option<&Drill>) -> Option<String> {
    let hits_operator = next.is_some_and(|drill| drill.whom == Whom::Operator);
    let needs_it = || {
        let other = seen.elsewhere.first().filter(|_| hits_operator)?;
        Some(format!(
            "Waiting for run {}, which needs the operator to recover from a fault.",
            other.run
        ))
    };
    left_alone(seen).or_else(needs_it)
}

pub(crate) const HEALTHY: &str = "Healthy";

fn writes_go_through(seen: &Observed, tally: &Tally) -> bool {
    tally
        .last_acknowledged
        .is_some_and(|last| seen.now.duration_since(last) <= FRESH)
}
