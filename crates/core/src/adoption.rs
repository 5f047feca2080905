//! Reconstructs a lost or stale HA record from the state that the agents store (R4).
//!
//! Every agent must respond, because an unreachable one may have seen a newer version. The result
//! is written only with an administrator's approval.

use crate::alone::Told;
use crate::observed::{Agent, LeftVolume, Memory, Observed, Request, Seen, Volume};
use crate::reason::{AdoptionBlocker, RecordSourceGap};
use crate::record::{Acknowledge, Generation, Member, Ordinal, Record};
use crate::request;

/// Added to the newest version that any agent has seen. A later version may have been recorded and
/// lost, with its commands still in flight. Agents reject those commands once they have seen the
/// reconstructed record (R2).
const AHEAD: u64 = 1_000;

/// The parts of the HA record that were recovered from the agents.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Rebuilt {
    told: Told,
    primary: Member,
    enforce: Acknowledge,
    generations: Vec<Generation>,
}

impl Rebuilt {
    /// The newest record version that any agent has seen.
    pub(crate) fn version(&self) -> u64 {
        self.told.version
    }

    /// The primary in that version.
    pub(crate) fn primary(&self) -> &Member {
        &self.primary
    }

    /// Builds the HA record. The epoch is kept so that the agents' marks for it still apply. The
    /// record allows no failover until it is verified ([`Record::adopted`]), and states the weaker
    /// durability level until every semi-sync replica reports the stronger one (R3).
    pub(crate) fn record(&self, observed: &Observed) -> Record {
        let version = self.told.version + AHEAD;
        let lost = &observed.record;
        Record {
            version,
            epoch: self.told.epoch,
            primary: Some(self.primary.clone()),
            k: self.told.k,
            acknowledge: Acknowledge::Received,
            enforce: self.enforce,
            ackers: self.told.ackers.clone(),
            watermark: self.told.watermark.clone(),
            transition: None,
            deposed: Vec::new(),
            bootstrap: None,
            generations: self.generations.clone(),
            given_up: Vec::new(),
            // A lost version may already have handled the current request.
            handled_requests: match &observed.request {
                Some(Request { id, to }) => request::handled_with(observed, id, *to),
                None => lost.handled_requests.clone(),
            },
            handled_consents: lost.handled_consents.clone(),
            adopted: Some(version),
            // The primary's agent is reachable and will report this again.
            not_strict: None,
        }
    }
}

/// The newest record version that a reachable agent has seen, and that agent's instance.
pub(crate) fn newest(observed: &Observed) -> Option<(Ordinal, u64)> {
    let mut newest: Option<(Ordinal, u64)> = None;
    for ordinal in observed.instances.keys().copied() {
        let Some(agent) = observed.agent(ordinal) else {
            continue;
        };
        if newest.is_none_or(|(_, version)| agent.seen_version > version) {
            newest = Some((ordinal, agent.seen_version));
        }
    }
    newest
}

/// Whether `spec.adopt` is set and the HA record is still empty.
pub(crate) fn takes_over(observed: &Observed) -> bool {
    observed.spec.adopts && observed.record.version == 0
}

/// The generation of an instance's newest volume, which is the one it used last.
pub(crate) fn newest_volume(observed: &Observed, ordinal: Ordinal) -> Option<u32> {
    let instance = observed.instances.get(&ordinal);
    let claim = instance.and_then(|instance| instance.claim.present());
    let left = observed.left.present()?.iter();
    let left = left.filter(|volume| volume.ordinal == ordinal);
    left.map(|volume| volume.generation)
        .chain(claim.map(|claim| claim.generation))
        .max()
}

/// A PVC with a later generation than recorded. It shows that the record is stale, because
/// generations are recorded before their PVCs are created (R1). PVCs that are retained or pending
/// deletion are ignored.
pub(crate) fn volume_of_later(observed: &Observed) -> Option<&LeftVolume> {
    let left = observed.left.present()?;
    // An instance with a Pod will eventually report its version, which is better evidence.
    let has_pod = |ordinal: Ordinal| {
        let instance = observed.instances.get(&ordinal);
        instance.is_some_and(|instance| !instance.pod.is_absent())
    };
    left.iter().find(|volume| {
        let recorded = observed.record.generation(volume.ordinal);
        is_open(observed, volume) && volume.generation > recorded && !has_pod(volume.ordinal)
    })
}

/// Whether the PVC is neither retained nor pending deletion.
fn is_open(observed: &Observed, volume: &LeftVolume) -> bool {
    volume.kept.is_none() && observed.record.given_up(&volume.uid).is_none()
}

/// Reconstructs the record, or returns what prevents it.
pub(crate) fn rebuilt(observed: &Observed) -> Result<Rebuilt, AdoptionBlocker> {
    for ordinal in witnesses(observed) {
        answers(observed, ordinal)?;
    }
    unheard_volumes(observed)?;
    let (witness, version) = newest(observed).ok_or(AdoptionBlocker::NoAgent)?;
    let (told, enforce) = remembered(observed, witness, version)?;
    agree(observed, witness, told)?;
    let Some(primary) = &told.primary else {
        return Err(AdoptionBlocker::NoPrimary { version });
    };
    if told.ackers.len() < told.k as usize {
        // A verified non-member could have been elected without any member knowing (fo-2).
        return Err(AdoptionBlocker::TooFewAckers {
            version,
            required: told.k,
        });
    }
    for member in told.ackers.iter().chain([primary]) {
        answers(observed, member.ordinal)?;
    }
    holds_its_server(observed, primary)?;
    if let Some(id) = &told.transition {
        nobody_has_more(observed, primary).map_err(|blocker| {
            AdoptionBlocker::Transition(id.clone(), version, Box::new(blocker))
        })?;
    }
    Ok(Rebuilt {
        told: told.clone(),
        primary: primary.clone(),
        enforce,
        generations: generations(observed)?,
    })
}

/// Every instance that is desired, recorded or has a Pod. Any of them may have the newest version.
fn witnesses(observed: &Observed) -> impl Iterator<Item = Ordinal> {
    let all = observed.instances.iter();
    all.filter(|(ordinal, instance)| observed.is_needed(**ordinal) || !instance.pod.is_absent())
        .map(|(ordinal, _)| *ordinal)
}

/// Fails if an instance beyond `spec.replicas` left a volume, which may store a newer version.
fn unheard_volumes(observed: &Observed) -> Result<(), AdoptionBlocker> {
    let left = observed.left.present().into_iter().flatten();
    let mut unheard = left.filter(|volume| {
        let is_heard = witnesses(observed).any(|ordinal| ordinal == volume.ordinal);
        !is_heard && is_open(observed, volume)
    });
    match unheard.next() {
        None => Ok(()),
        Some(volume) => Err(AdoptionBlocker::UnreadVolume(volume.clone())),
    }
}

/// Fails unless the instance's agent reports a record version.
fn answers(observed: &Observed, ordinal: Ordinal) -> Result<(), AdoptionBlocker> {
    let result = match observed.instances.get(&ordinal).map(|seen| &seen.agent) {
        Some(Seen::Present(agent)) => has_seen(agent),
        Some(Seen::Unknown(silence)) => Err(RecordSourceGap::Unreachable(silence.why.clone())),
        Some(Seen::Absent) | None if newest_volume(observed, ordinal).is_none() => {
            Err(RecordSourceGap::NoVolume)
        }
        Some(Seen::Absent) | None => Err(RecordSourceGap::NoPod),
    };
    result.map_err(|gap| AdoptionBlocker::Instance(ordinal, gap))
}

/// Fails if the volume is locked, new or from another cluster, because the agent then cannot report
/// the versions it has seen.
fn has_seen(agent: &Agent) -> Result<(), RecordSourceGap> {
    if agent.memory == Memory::OfAnotherResource {
        return Err(RecordSourceGap::OtherCluster);
    }
    match (&agent.volume, agent.seen_version) {
        (Volume::Locked, _) => Err(RecordSourceGap::VolumeLocked),
        (_, 0) => Err(RecordSourceGap::NoRecord),
        (_, _) => Ok(()),
    }
}

fn remembered(
    observed: &Observed,
    witness: Ordinal,
    version: u64,
) -> Result<(&Told, Acknowledge), AdoptionBlocker> {
    let blocked = |gap| Err(AdoptionBlocker::Instance(witness, gap));
    match observed.agent(witness).map(|agent| &agent.memory) {
        Some(Memory::Record { told, enforce }) if told.version == version => Ok((told, *enforce)),
        Some(Memory::Record { .. } | Memory::Nothing) | None => {
            blocked(RecordSourceGap::VersionNotStored(version))
        }
        Some(Memory::OfAnotherResource) => blocked(RecordSourceGap::OtherCluster),
    }
}

/// Fails if two agents report different records for the same version.
fn agree(observed: &Observed, witness: Ordinal, told: &Told) -> Result<(), AdoptionBlocker> {
    for ordinal in witnesses(observed).filter(|ordinal| *ordinal != witness) {
        let Some(Memory::Record { told: other, .. }) =
            observed.agent(ordinal).map(|agent| &agent.memory)
        else {
            continue;
        };
        // The desired instance count is not part of the record.
        let same = Told {
            instances: told.instances,
            ..(**other).clone()
        };
        if other.version == told.version && same != *told {
            return Err(AdoptionBlocker::Conflict {
                instances: vec![witness, ordinal],
                version: told.version,
            });
        }
    }
    Ok(())
}

/// The outcome of an interrupted transition is unknown. That is safe only if no mysqld is running
/// and the primary has every transaction that any instance has.
fn nobody_has_more(observed: &Observed, primary: &Member) -> Result<(), AdoptionBlocker> {
    let held = |of: Ordinal| {
        let agent = observed
            .agent(of)
            .filter(|agent| agent.gated_data().is_some());
        let held = agent.and_then(Agent::received);
        held.ok_or(AdoptionBlocker::ProgressUnknown)
    };
    let there = held(primary.ordinal)?;
    for other in witnesses(observed) {
        let more = held(other)?.subtract(&there);
        if !more.is_empty() {
            return Err(AdoptionBlocker::ReplicaAhead {
                replica: other,
                primary: primary.ordinal,
                gtids: more,
            });
        }
    }
    Ok(())
}

fn holds_its_server(observed: &Observed, primary: &Member) -> Result<(), AdoptionBlocker> {
    match observed.agent(primary.ordinal).and_then(Agent::uuid) {
        Some(uuid) if uuid == primary.uuid => Ok(()),
        Some(uuid) => Err(AdoptionBlocker::PrimaryReplaced(primary.clone(), uuid)),
        None => Err(AdoptionBlocker::PrimaryUuidUnknown(primary.clone())),
    }
}

/// The volume generation of each instance: the one its Pod uses or, for a removed instance, the
/// newest. Fails if a rebuild has already created a newer PVC than the Pod uses.
fn generations(observed: &Observed) -> Result<Vec<Generation>, AdoptionBlocker> {
    let Some(left) = observed.left.present() else {
        return Err(AdoptionBlocker::PvcsUnknown);
    };
    let newest_left = |of: Ordinal| {
        let all = left.iter().filter(|volume| volume.ordinal == of);
        all.map(|volume| volume.generation).max()
    };
    let mut generations: Vec<Generation> = Vec::new();
    for ordinal in witnesses(observed) {
        let used = used_generation(observed, ordinal)?;
        let open = left.iter().filter(|volume| is_open(observed, volume));
        let newer = open.filter(|volume| volume.ordinal == ordinal && volume.generation > used);
        if let Some(newer) = newer.map(|volume| volume.generation).max() {
            return Err(AdoptionBlocker::NewerVolume {
                instance: ordinal,
                used,
                newer,
            });
        }
        generations.push(Generation {
            ordinal,
            generation: used,
        });
    }
    for volume in left {
        let known = generations
            .iter()
            .any(|entry| entry.ordinal == volume.ordinal);
        if let Some(generation) = newest_left(volume.ordinal).filter(|_| !known) {
            generations.push(Generation {
                ordinal: volume.ordinal,
                generation,
            });
        }
    }
    generations.retain(|entry| entry.generation > 0);
    Ok(generations)
}

fn used_generation(observed: &Observed, ordinal: Ordinal) -> Result<u32, AdoptionBlocker> {
    let instance = observed.instances.get(&ordinal);
    let claim = instance
        .filter(|instance| instance.pod.present().is_some())
        .and_then(|instance| instance.claim.present());
    let unknown = AdoptionBlocker::Instance(ordinal, RecordSourceGap::VolumeUnknown);
    claim.map(|claim| claim.generation).ok_or(unknown)
}
