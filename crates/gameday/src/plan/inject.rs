//! The Injecting phase: retries each recorded fault until its effect is observed. A successful
//! response is not enough. A fault that has no effect in time makes the drill Invalid.

use api::{DrillRecord, FaultRecord, GameDayRunStatus, RunPhase, Verdict};
use jiff::SignedDuration;
use wire::{AgentFault, FaultInjection, OperatorFault};

use super::{PhasePlan, finish, recover, status_timestamp};
use crate::action::Action;
use crate::drill::{Drill, InjectionMethod};
use crate::observed::{AgentFaultStatus, Observed, ObservedCluster, ObservedInstance};
use crate::safety;

const INJECTION_TIMEOUT: SignedDuration = SignedDuration::from_secs(30);

pub(super) fn plan_injection(
    observed: &Observed,
    cluster: &ObservedCluster,
    drill: &Drill,
    mut status: GameDayRunStatus,
) -> PhasePlan {
    let Some(record) = status.drills.last_mut() else {
        return PhasePlan::requeue(status, observed);
    };
    recover::record_recovery_milestones(observed, cluster, record);
    let name = record.name.clone();
    for fault in &mut record.faults {
        let id = fault_id(observed, &name, fault);
        let took_effect = observed
            .instance(&fault.instance)
            .is_some_and(|instance| has_taken_effect(drill.method, fault, &id, instance));
        if fault.injected_at.is_none() && took_effect {
            fault.injected_at = Some(status_timestamp(observed));
        }
    }
    let Some(fault) = record.faults.iter().find(|it| it.injected_at.is_none()) else {
        status.phase = RunPhase::Recovering;
        return PhasePlan::requeue(status, observed);
    };
    if observed.now > fault.planned_at.0 + INJECTION_TIMEOUT {
        let reason = format!(
            "Drill {name} is inconclusive: its fault had no effect on {}.",
            fault.instance
        );
        return finish::end_with_verdict(observed, status, Verdict::Invalid, reason);
    }
    match detect_unrelated_failure(observed, cluster, drill, record) {
        UnrelatedFailure::Absent => {}
        UnrelatedFailure::Possible => return PhasePlan::requeue(status, observed),
        UnrelatedFailure::Detected(reason) => {
            let reason = format!("Drill {name} was aborted before fault injection. {reason}");
            return finish::abort_run(observed, status, reason);
        }
    }
    let id = fault_id(observed, &name, fault);
    let action = injection_action(drill.method, fault, id, cluster);
    PhasePlan::with_action(status, action)
}

/// Whether the cluster changed between planning a wave of faults and its first observed effect.
enum UnrelatedFailure {
    Absent,
    /// The cluster changed, but this wave may be the cause: an unreachable target may have received
    /// the request.
    Possible,
    Detected(String),
}

/// A fault on top of an unrelated failure could exceed the allowed blast class: the target replica
/// may be the primary by now. Once a wave takes effect, changes are attributed to it.
fn detect_unrelated_failure(
    observed: &Observed,
    cluster: &ObservedCluster,
    drill: &Drill,
    record: &DrillRecord,
) -> UnrelatedFailure {
    let planned = record.faults.last().map(|fault| &fault.planned_at);
    let is_injected = |fault: &FaultRecord| fault.injected_at.is_some();
    let mut wave = record
        .faults
        .iter()
        .filter(|fault| Some(&fault.planned_at) == planned);
    if wave.clone().any(is_injected) {
        return UnrelatedFailure::Absent;
    }
    let before = record.primary_before.as_str();
    let current = cluster.primary.as_deref();
    // The primary may legitimately change between the waves of a drill.
    let primary_changed = current != Some(before) && !record.faults.iter().any(is_injected);
    let primary_change = primary_changed.then(|| {
        let current = current.unwrap_or("none");
        format!("The primary changed from {before} to {current}.")
    });
    let change = primary_change
        .or_else(|| safety::instability_reason(observed, cluster))
        .or_else(|| safety::disruption_reason(observed));
    match change {
        None => UnrelatedFailure::Absent,
        Some(reason) if wave.all(|fault| is_known_not_injected(drill.method, fault, observed)) => {
            UnrelatedFailure::Detected(reason)
        }
        Some(_) => UnrelatedFailure::Possible,
    }
}

/// Whether a fault with no observed effect is certain not to have been injected.
fn is_known_not_injected(
    method: InjectionMethod,
    fault: &FaultRecord,
    observed: &Observed,
) -> bool {
    match method.for_target(&fault.instance) {
        InjectionMethod::DeletePod | InjectionMethod::EvictPod => true,
        InjectionMethod::Operator(_) => !observed.is_operator_fault_requested,
        InjectionMethod::Agent(_) => {
            let instance = observed.instance(&fault.instance);
            instance.is_some_and(|instance| instance.agent != AgentFaultStatus::Unreachable)
        }
    }
}

/// Returns a fault's ID, which is stable across retries.
pub(super) fn fault_id(observed: &Observed, drill: &str, fault: &FaultRecord) -> String {
    format!("{}/{drill}/{}", observed.run.uid, fault.instance)
}

/// Whether a fault ID belongs to the run with this UID. Another run may be active on the same
/// cluster while this one ends.
pub fn fault_belongs_to_run(run: &str, id: &str) -> bool {
    let rest = id.strip_prefix(run);
    rest.is_some_and(|rest| rest.starts_with('/'))
}

fn injection_action(
    method: InjectionMethod,
    fault: &FaultRecord,
    id: String,
    cluster: &ObservedCluster,
) -> Action {
    let instance = fault.instance.clone();
    let uid = fault.hits.clone();
    let cluster_uid = cluster.uid.clone();
    match method.for_target(&instance) {
        InjectionMethod::DeletePod => Action::DeletePod { instance, uid },
        InjectionMethod::EvictPod => Action::EvictPod { instance, uid },
        InjectionMethod::Agent(fault) => Action::InjectFault {
            instance,
            injection: FaultInjection {
                id,
                cluster_uid,
                server: uid,
                fault: with_volume_size(fault, cluster.volume_bytes),
            },
        },
        InjectionMethod::Operator(fault) => Action::RequestOperatorFault(FaultInjection {
            id,
            cluster_uid,
            server: uid,
            fault,
        }),
    }
}

/// Adds the cluster's volume size, which the drill does not specify, to a disk fill fault.
const fn with_volume_size(mut fault: AgentFault, size: u64) -> AgentFault {
    if let AgentFault::Fill { volume_bytes, .. } = &mut fault {
        *volume_bytes = size;
    }
    fault
}

/// Whether the fault's effect is visible, regardless of its cause. A process that is still shutting
/// down counts.
fn has_taken_effect(
    method: InjectionMethod,
    fault: &FaultRecord,
    id: &str,
    instance: &ObservedInstance,
) -> bool {
    let method = method.for_target(&fault.instance);
    if let InjectionMethod::DeletePod | InjectionMethod::EvictPod = method {
        let pod = instance.pod.as_ref();
        return pod.is_none_or(|pod| pod.uid != fault.hits || pod.is_deleted);
    }
    let AgentFaultStatus::Reachable(faults) = &instance.agent else {
        return false;
    };
    let is_active = faults.active.iter().any(|active| active == id);
    let has_ended = faults.finished.iter().any(|over| over == id);
    let process_exited = faults.server.as_deref() != Some(&fault.hits);
    is_active || has_ended || (terminates_process(method) && process_exited)
}

/// Whether the fault is no longer active, or the targeted Pod or process has been replaced.
pub(super) fn has_fault_ended(
    method: InjectionMethod,
    fault: &FaultRecord,
    id: &str,
    instance: &ObservedInstance,
) -> bool {
    let method = method.for_target(&fault.instance);
    if let InjectionMethod::DeletePod | InjectionMethod::EvictPod = method {
        let pod = instance.pod.as_ref();
        return pod.is_some_and(|pod| pod.uid != fault.hits);
    }
    let AgentFaultStatus::Reachable(faults) = &instance.agent else {
        return false;
    };
    if terminates_process(method) {
        let server = faults.server.as_ref();
        return server.is_some_and(|server| *server != fault.hits);
    }
    !faults.active.iter().any(|active| active == id)
}

/// Such a fault ends when a replacement process is running.
const fn terminates_process(method: InjectionMethod) -> bool {
    matches!(
        method,
        InjectionMethod::Agent(AgentFault::Kill | AgentFault::Stop)
            | InjectionMethod::Operator(
                OperatorFault::CrashBeforeWrite | OperatorFault::CrashAfterWrite
            )
    )
}

/// Whether the operator failed to revert changed settings before the fault expired.
pub(super) fn has_unreverted_settings(id: &str, instance: &ObservedInstance) -> bool {
    match &instance.agent {
        AgentFaultStatus::Reachable(faults) => {
            faults.self_reverted.iter().any(|neglected| neglected == id)
        }
        AgentFaultStatus::Unreachable => false,
    }
}
