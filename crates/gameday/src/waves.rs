//! Selects the next targets of a drill. A wave is a set of faults injected together; a rolling
//! restart has one wave per instance. Each instance is targeted at most once per drill.

use api::{FaultRecord, RestartOrder, Target};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use wire::Faults;

use crate::drill::{Drill, How, Whom};
use crate::observed::{Agent, Cluster, Instance, Observed};

/// Plans the next wave of faults, which is empty once the drill is complete. The error explains why
/// a target is not ready.
pub(crate) fn next(
    drill: &Drill,
    before: &[FaultRecord],
    seen: &Observed,
    cluster: &Cluster,
) -> Result<Vec<FaultRecord>, String> {
    let primary = cluster.primary.as_deref();
    let is_left = |instance: &&Instance| !before.iter().any(|hit| hit.instance == instance.name);
    let left: Vec<&Instance> = cluster.instances.iter().filter(is_left).collect();
    let (of_primary, replicas): (Vec<&Instance>, Vec<&Instance>) = left
        .iter()
        .copied()
        .partition(|instance| Some(instance.name.as_str()) == primary);
    let wave = match drill.whom {
        Whom::One(_) | Whom::All(RestartOrder::AllAtOnce) | Whom::Operator
            if !before.is_empty() =>
        {
            Vec::new()
        }
        Whom::One(Target::Primary) => of_primary,
        Whom::One(Target::Replica) => one_of(&replicas, seen),
        Whom::Operator => {
            let replica = one_of(&replicas, seen);
            seen.operator.iter().chain(replica).collect()
        }
        Whom::All(RestartOrder::AllAtOnce) => left,
        Whom::All(RestartOrder::PrimaryFirst) if before.is_empty() => of_primary,
        // An instance that was promoted meanwhile is restarted too.
        Whom::All(RestartOrder::ReplicasFirst | RestartOrder::PrimaryFirst) => {
            first(&replicas, &of_primary)
        }
    };
    wave.into_iter()
        .map(|instance| planned(instance, drill.how.of(&instance.name), seen))
        .collect()
}

/// Picks a replica reproducibly: seed plus drill index, modulo the number of replicas.
fn one_of<'i>(replicas: &[&'i Instance], seen: &Observed) -> Vec<&'i Instance> {
    let turn = seen.run.spec.seed.unsigned_abs() + seen.run.status.drills.len() as u64;
    let count = replicas.len().max(1) as u64;
    let chosen = usize::try_from(turn % count).unwrap_or_default();
    replicas.get(chosen).copied().into_iter().collect()
}

fn first<'i>(some: &[&'i Instance], others: &[&'i Instance]) -> Vec<&'i Instance> {
    some.iter().chain(others).take(1).copied().collect()
}

/// Builds a fault record that identifies the exact Pod or process.
fn planned(instance: &Instance, how: How, seen: &Observed) -> Result<FaultRecord, String> {
    let name = &instance.name;
    let hits = match how {
        How::DeletePod | How::EvictPod => match &instance.pod {
            Some(pod) if !pod.is_deleted => pod.uid.clone(),
            Some(_) | None => return Err(format!("Pod {name} is missing or already terminating.")),
        },
        How::Agent(_) | How::Operator(_) => match &instance.agent {
            Agent::Says(faults) if !faults.active.is_empty() => {
                return Err(format!(
                    "A fault from another game day is still active on {name}."
                ));
            }
            Agent::Says(Faults {
                unwilling: Some(why),
                ..
            }) => return Err(why.clone()),
            Agent::Says(faults) => faults
                .server
                .clone()
                .ok_or_else(|| format!("The mysqld process of {name} is not running."))?,
            Agent::Silent => {
                return Err(format!(
                    "The agent of {name} is unreachable or has fault injection disabled."
                ));
            }
        },
    };
    Ok(FaultRecord {
        instance: name.clone(),
        hits,
        planned_at: Time(seen.now),
        injected_at: None,
        undone_at: None,
    })
}
