//! The Injecting phase: retries each recorded fault until its effect is observed. A successful
//! response is not enough. A fault that has no effect in time makes the drill Invalid.

use api::{DrillRecord, FaultRecord, GameDayRunStatus, Phase, Verdict};
use jiff::SignedDuration;
use wire::{Fault, Injection, OperatorFault};

use super::{Next, end, now, recover};
use crate::action::Action;
use crate::drill::{Drill, How};
use crate::guards;
use crate::observed::{Agent, Cluster, Instance, Observed};

/// How long to retry an injection.
const BITES_WITHIN: SignedDuration = SignedDuration::from_secs(30);

pub(super) fn inject(
    seen: &Observed,
    cluster: &Cluster,
    drill: &Drill,
    mut status: GameDayRunStatus,
) -> Next {
    let Some(record) = status.drills.last_mut() else {
        return Next::look_again(status, seen);
    };
    recover::mark(seen, cluster, record);
    let name = record.name.clone();
    for fault in &mut record.faults {
        let id = id(seen, &name, fault);
        let bites = seen
            .instance(&fault.instance)
            .is_some_and(|instance| bites(drill.how, fault, &id, instance));
        if fault.injected_at.is_none() && bites {
            fault.injected_at = Some(now(seen));
        }
    }
    let missing = record
        .faults
        .iter()
        .find(|fault| fault.injected_at.is_none());
    let Some(fault) = missing else {
        status.phase = Phase::Recovering;
        return Next::look_again(status, seen);
    };
    if seen.now > fault.planned_at.0 + BITES_WITHIN {
        let why = format!(
            "Drill {name} is inconclusive: its fault had no effect on {}.",
            fault.instance
        );
        return end::because(seen, status, Verdict::Invalid, why);
    }
    match overtaken(seen, cluster, drill, record) {
        Overtaken::No => {}
        Overtaken::Unclear => return Next::look_again(status, seen),
        Overtaken::By(why) => {
            return end::early(
                seen,
                status,
                format!("Drill {name} was aborted before fault injection. {why}"),
            );
        }
    }
    let action = action(drill.how, fault, id(seen, &name, fault), cluster);
    Next::act(status, action)
}

/// Whether the cluster changed between planning a wave of faults and its first observed effect.
enum Overtaken {
    No,
    /// The cluster changed, but this wave may be the cause: an unreachable target may have received
    /// the request.
    Unclear,
    By(String),
}

/// A fault on top of an unrelated failure could exceed the allowed blast class: the target replica
/// may be the primary by now. Once a wave takes effect, changes are attributed to it.
fn overtaken(seen: &Observed, cluster: &Cluster, drill: &Drill, record: &DrillRecord) -> Overtaken {
    let planned = record.faults.last().map(|fault| &fault.planned_at);
    let is_hit = |fault: &FaultRecord| fault.injected_at.is_some();
    let wave = record.faults.iter();
    let mut wave = wave.filter(|fault| Some(&fault.planned_at) == planned);
    if wave.clone().any(is_hit) {
        return Overtaken::No;
    }
    let (before, now) = (record.primary_before.as_str(), cluster.primary.as_deref());
    // The primary may legitimately change between the waves of a drill.
    let is_another = now != Some(before) && !record.faults.iter().any(is_hit);
    let another = is_another.then(|| {
        let now = now.unwrap_or("none");
        format!("The primary changed from {before} to {now}.")
    });
    match another.or_else(|| guards::unsteady(seen, cluster)) {
        None => Overtaken::No,
        Some(why) if wave.all(|fault| is_untouched(drill.how, fault, seen)) => Overtaken::By(why),
        Some(_) => Overtaken::Unclear,
    }
}

/// Whether a fault with no observed effect is certain not to have been injected.
fn is_untouched(how: How, fault: &FaultRecord, seen: &Observed) -> bool {
    match how.of(&fault.instance) {
        How::DeletePod | How::EvictPod => true,
        How::Operator(_) => !seen.is_operator_asked,
        How::Agent(_) => {
            let instance = seen.instance(&fault.instance);
            instance.is_some_and(|instance| instance.agent != Agent::Silent)
        }
    }
}

/// Returns a fault's ID, which is stable across retries.
pub(super) fn id(seen: &Observed, drill: &str, fault: &FaultRecord) -> String {
    format!("{}/{drill}/{}", seen.run.uid, fault.instance)
}

/// Whether a fault ID belongs to the run with this UID. Another run may be active on the same
/// cluster while this one ends.
pub fn is_of(run: &str, id: &str) -> bool {
    let rest = id.strip_prefix(run);
    rest.is_some_and(|rest| rest.starts_with('/'))
}

fn action(how: How, fault: &FaultRecord, id: String, cluster: &Cluster) -> Action {
    let (instance, hits) = (fault.instance.clone(), fault.hits.clone());
    let cluster_uid = cluster.uid.clone();
    match how.of(&instance) {
        How::DeletePod => Action::DeletePod {
            instance,
            uid: hits,
        },
        How::EvictPod => Action::EvictPod {
            instance,
            uid: hits,
        },
        How::Agent(fault) => Action::Inject {
            instance,
            injection: Injection {
                id,
                cluster_uid,
                server: hits,
                fault: of_size(fault, cluster.volume_bytes),
            },
        },
        How::Operator(fault) => Action::AskOperator(Injection {
            id,
            cluster_uid,
            server: hits,
            fault,
        }),
    }
}

/// Adds the cluster's volume size, which the drill does not specify, to a disk fill fault.
const fn of_size(mut fault: Fault, size: u64) -> Fault {
    if let Fault::Fill { volume_bytes, .. } = &mut fault {
        *volume_bytes = size;
    }
    fault
}

/// Whether the fault's effect is visible, regardless of its cause. A process that is still shutting
/// down counts.
fn bites(how: How, fault: &FaultRecord, id: &str, instance: &Instance) -> bool {
    let how = how.of(&fault.instance);
    match (how, &instance.agent) {
        (How::DeletePod | How::EvictPod, _) => {
            let pod = instance.pod.as_ref();
            pod.is_none_or(|pod| pod.uid != fault.hits || pod.is_deleted)
        }
        (How::Agent(_) | How::Operator(_), Agent::Says(faults)) => {
            let is_active = faults.active.iter().any(|active| active == id);
            let is_over = faults.over.iter().any(|over| over == id);
            let is_gone = faults.server.as_deref() != Some(&fault.hits);
            is_active || is_over || (ends_a_process(how) && is_gone)
        }
        (How::Agent(_) | How::Operator(_), Agent::Silent) => false,
    }
}

/// Whether the fault is no longer active, or the targeted Pod or process has been replaced.
pub(super) fn is_over(how: How, fault: &FaultRecord, id: &str, instance: &Instance) -> bool {
    let how = how.of(&fault.instance);
    match (how, &instance.agent) {
        (How::DeletePod | How::EvictPod, _) => {
            let pod = instance.pod.as_ref();
            pod.is_some_and(|pod| pod.uid != fault.hits)
        }
        (How::Agent(_) | How::Operator(_), Agent::Says(faults)) if ends_a_process(how) => {
            let server = faults.server.as_ref();
            server.is_some_and(|server| *server != fault.hits)
        }
        (How::Agent(_) | How::Operator(_), Agent::Says(faults)) => {
            !faults.active.iter().any(|active| active == id)
        }
        (How::Agent(_) | How::Operator(_), Agent::Silent) => false,
    }
}

/// Such a fault ends when a replacement process is running.
const fn ends_a_process(how: How) -> bool {
    match how {
        How::Agent(Fault::Kill | Fault::Stop)
        | How::Operator(OperatorFault::CrashBeforeWrite | OperatorFault::CrashAfterWrite) => true,
        How::DeletePod
        | How::EvictPod
        | How::Agent(
            Fault::Freeze { .. }
            | Fault::Slow { .. }
            | Fault::Fill { .. }
            | Fault::Silence { .. }
            | Fault::Cut { .. }
            | Fault::Change { .. },
        )
        | How::Operator(
            OperatorFault::FailApi { .. }
            | OperatorFault::SlowApi { .. }
            | OperatorFault::ConflictApi { .. }
            | OperatorFault::LoseLease,
        ) => false,
    }
}

/// Whether the operator failed to revert changed settings before the fault expired.
pub(super) fn is_neglected(id: &str, instance: &Instance) -> bool {
    match &instance.agent {
        Agent::Says(faults) => faults.neglected.iter().any(|neglected| neglected == id),
        Agent::Silent => false,
    }
}
