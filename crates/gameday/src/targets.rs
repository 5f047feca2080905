//! Selects the next targets of a drill. A wave is a set of faults injected together; a rolling
//! restart has one wave per instance. Each instance is targeted at most once per drill.

use api::{DrillTarget, FaultRecord, RestartOrder};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use wire::FaultStatus;

use crate::drill::{Drill, FaultScope, InjectionMethod};
use crate::observed::{AgentFaultStatus, Observed, ObservedCluster, ObservedInstance};

/// Plans the next wave of faults, which is empty once the drill is complete. The error explains why
/// a target is not ready.
pub(crate) fn plan_next_faults(
    drill: &Drill,
    before: &[FaultRecord],
    observed: &Observed,
    cluster: &ObservedCluster,
) -> Result<Vec<FaultRecord>, String> {
    let primary = cluster.primary.as_deref();
    let is_remaining =
        |instance: &&ObservedInstance| !before.iter().any(|fault| fault.instance == instance.name);
    let remaining: Vec<&ObservedInstance> = cluster.instances.iter().filter(is_remaining).collect();
    let (primaries, replicas): (Vec<&ObservedInstance>, Vec<&ObservedInstance>) = remaining
        .iter()
        .copied()
        .partition(|instance| Some(instance.name.as_str()) == primary);
    let wave = match drill.scope {
        FaultScope::One(_) | FaultScope::All(RestartOrder::AllAtOnce) | FaultScope::Operator
            if !before.is_empty() =>
        {
            Vec::new()
        }
        FaultScope::One(DrillTarget::Primary) => primaries,
        FaultScope::One(DrillTarget::Replica) => pick_replica(&replicas, observed),
        FaultScope::Operator => {
            let replica = pick_replica(&replicas, observed);
            observed.operator.iter().chain(replica).collect()
        }
        FaultScope::All(RestartOrder::AllAtOnce) => remaining,
        FaultScope::All(RestartOrder::PrimaryFirst) if before.is_empty() => primaries,
        // An instance that was promoted meanwhile is restarted too.
        FaultScope::All(RestartOrder::ReplicasFirst | RestartOrder::PrimaryFirst) => {
            replicas.into_iter().chain(primaries).take(1).collect()
        }
    };
    wave.into_iter()
        .map(|instance| plan_fault(instance, drill.method.for_target(&instance.name), observed))
        .collect()
}

/// Picks a replica reproducibly: seed plus drill index, modulo the number of replicas.
fn pick_replica<'i>(
    replicas: &[&'i ObservedInstance],
    observed: &Observed,
) -> Vec<&'i ObservedInstance> {
    let offset = observed.run.spec.seed.unsigned_abs() + observed.run.status.drills.len() as u64;
    let count = replicas.len().max(1) as u64;
    let chosen = usize::try_from(offset % count).unwrap_or_default();
    replicas.get(chosen).copied().into_iter().collect()
}

/// Builds a fault record that identifies the exact Pod or process.
fn plan_fault(
    instance: &ObservedInstance,
    method: InjectionMethod,
    observed: &Observed,
) -> Result<FaultRecord, String> {
    let name = &instance.name;
    let hits = match method {
        InjectionMethod::DeletePod | InjectionMethod::EvictPod => match &instance.pod {
            Some(pod) if !pod.is_deleted => pod.uid.clone(),
            Some(_) | None => return Err(format!("Pod {name} is missing or already terminating.")),
        },
        InjectionMethod::Agent(_) | InjectionMethod::Operator(_) => match &instance.agent {
            AgentFaultStatus::Reachable(faults) if !faults.active.is_empty() => {
                return Err(format!(
                    "A fault from another game day is still active on {name}."
                ));
            }
            AgentFaultStatus::Reachable(FaultStatus {
                blocked_reason: Some(reason),
                ..
            }) => return Err(reason.clone()),
            AgentFaultStatus::Reachable(faults) => faults
                .server
                .clone()
                .ok_or_else(|| format!("The mysqld process of {name} is not running."))?,
            AgentFaultStatus::Unreachable => {
                return Err(format!(
                    "The agent of {name} is unreachable or has fault injection disabled."
                ));
            }
        },
    };
    Ok(FaultRecord {
        instance: name.clone(),
        hits,
        planned_at: Time(observed.now),
        injected_at: None,
        undone_at: None,
    })
}
