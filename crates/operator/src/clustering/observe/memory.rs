//! Converts the topology that an agent has stored to core types.
//!
//! A partly invalid topology is ignored entirely, because the HA record may be rebuilt from it.

use katazuke_core::alone::Told;
use katazuke_core::observed::Memory;
use katazuke_core::record::Member;

use super::super::record::read_told_acknowledge;
use super::ordinal;

/// Converts the stored topology if it belongs to one of `uids`: this cluster or the adopted one.
pub(super) fn memory(cluster: &str, uids: &[&str], state: &wire::AgentState) -> Memory {
    let Some(remembered) = &state.told else {
        return Memory::Nothing;
    };
    if !uids.contains(&remembered.cluster_uid.as_str()) {
        return Memory::OfAnotherResource;
    }
    match told(cluster, state.seen, &remembered.topology) {
        Some(told) => Memory::Record {
            told: Box::new(told),
            enforce: read_told_acknowledge(remembered.acknowledge),
        },
        None => Memory::Nothing,
    }
}

fn told(cluster: &str, seen: wire::Stamp, topology: &wire::Topology) -> Option<Told> {
    let wire::Topology {
        instances,
        primary,
        k,
        ackers,
        watermark,
        transition,
    } = topology;
    let member = |member: &wire::Member| {
        Some(Member {
            ordinal: ordinal(cluster, &member.instance)?,
            uuid: member.uuid,
            incarnation: member.incarnation.clone(),
        })
    };
    let primary = match primary {
        Some(primary) => Some(member(primary)?),
        None => None,
    };
    Some(Told {
        version: seen.version,
        epoch: seen.epoch,
        instances: *instances,
        primary,
        k: *k,
        ackers: ackers.iter().map(member).collect::<Option<_>>()?,
        watermark: watermark.clone(),
        transition: transition.clone(),
    })
}
