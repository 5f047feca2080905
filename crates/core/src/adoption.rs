//! Reconstructs a lost or stale HA record from the state that the agents store (R4).
//!
//! Every agent must respond, because an unreachable one may have seen a newer version. The result
//! is written only with an administrator's approval.

use crate::alone::Told;
use crate::observed::{Agent, LeftVolume, Memory, Mode, Observed, Request, Seen, Volume};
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
pub(crate) fn rebuilt(observed: &Observed) -> Result<Rebuilt, String> {
    for ordinal in witnesses(observed) {
        answers(observed, ordinal)?;
    }
    unheard_volumes(observed)?;
    let (witness, version) = newest(observed).ok_or("no agent answers")?;
    let (told, enforce) = remembered(observed, witness, version)?;
    agree(observed, witness, told)?;
    let Some(primary) = &told.primary else {
        return Err(format!("version {version} names no primary"));
    };
    if told.ackers.len() < told.k as usize {
        // A verified non-member could have been elected without any member knowing (fo-2).
        return Err(format!(
            "version {version} names fewer ackers than the {} that a commit waits for, so that another one may have been made primary by nobody's word but its own",
            told.k
        ));
    }
    for member in told.ackers.iter().chain([primary]) {
        answers(observed, member.ordinal)?;
    }
    holds_its_server(observed, primary)?;
    if let Some(id) = &told.transition {
        nobody_has_more(observed, primary).map_err(|why| {
            format!("the change {id} was under way in version {version}, and {why}")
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
fn unheard_volumes(observed: &Observed) -> Result<(), String> {
    let left = observed.left.present().into_iter().flatten();
    let mut unheard = left.filter(|volume| {
        let is_heard = witnesses(observed).any(|ordinal| ordinal == volume.ordinal);
        !is_heard && is_open(observed, volume)
    });
    match unheard.next() {
        None => Ok(()),
        Some(volume) => Err(format!(
            "the volume {} may have seen a newer version, and spec.replicas is {}: write {} into it, and lower it again afterwards; \
             where nobody needs what is on that volume, delete the claim",
            observed.claim_name(volume),
            observed.spec.replicas,
            volume.ordinal.0 + 1,
        )),
    }
}

/// Fails unless the instance's agent reports a record version.
fn answers(observed: &Observed, ordinal: Ordinal) -> Result<(), String> {
    let name = observed.name(ordinal);
    let silent = |why: &str| {
        format!(
            "the agent of {name} does not answer ({why}) and may have seen a newer version: bring {name} back"
        )
    };
    match observed.instances.get(&ordinal).map(|seen| &seen.agent) {
        Some(Seen::Present(agent)) => has_seen(&name, agent),
        Some(Seen::Unknown(silence)) => Err(silent(&silence.why)),
        Some(Seen::Absent) | None if newest_volume(observed, ordinal).is_none() => Err(format!(
            "{name} has neither a Pod nor a volume, and may have seen a newer version"
        )),
        Some(Seen::Absent) | None => Err(format!(
            "{name} has no Pod, and may have seen a newer version; {}",
            made_to_be_heard(observed, ordinal)
        )),
    }
}

/// Explains when an instance without a Pod gets one while the HA record is stale.
pub(crate) fn made_to_be_heard(observed: &Observed, ordinal: Ordinal) -> String {
    let name = observed.name(ordinal);
    match observed.spec.mode {
        Mode::Run => format!("{name} is made on its newest volume, to be heard"),
        Mode::Paused | Mode::Offline | Mode::Deleting => format!(
            "{name} is made on its newest volume, to be heard, when neither spec.paused nor spec.offline is true"
        ),
    }
}

/// Fails if the volume is locked, new or from another cluster, because the agent then cannot report
/// the versions it has seen.
fn has_seen(name: &str, agent: &Agent) -> Result<(), String> {
    if agent.memory == Memory::OfAnotherResource {
        return Err(of_another(name));
    }
    match (&agent.volume, agent.seen_version) {
        (Volume::Locked, _) => Err(format!(
            "the volume of {name} is held by another process, and what {name} has seen is on it: wait for that one to end"
        )),
        (_, 0) => Err(format!(
            "the volume of {name} says of no version, and what {name} had seen may have been lost with another volume: bring that one back"
        )),
        (_, _) => Ok(()),
    }
}

fn remembered(
    observed: &Observed,
    witness: Ordinal,
    version: u64,
) -> Result<(&Told, Acknowledge), String> {
    let name = observed.name(witness);
    let nothing = || format!("the agent of {name} does not tell what stood in version {version}");
    match observed.agent(witness).map(|agent| &agent.memory) {
        Some(Memory::Record { told, enforce }) if told.version == version => Ok((told, *enforce)),
        Some(Memory::Record { .. } | Memory::Nothing) | None => Err(nothing()),
        Some(Memory::OfAnotherResource) => Err(of_another(&name)),
    }
}

fn of_another(name: &str) -> String {
    format!("what {name} has seen is of another resource, whose volume was kept")
}

/// Fails if two agents report different records for the same version.
fn agree(observed: &Observed, witness: Ordinal, told: &Told) -> Result<(), String> {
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
            return Err(format!(
                "{} and {} tell different records of version {}",
                observed.name(witness),
                observed.name(ordinal),
                told.version
            ));
        }
    }
    Ok(())
}

/// The outcome of an interrupted transition is unknown. That is safe only if no mysqld is running
/// and the primary has every transaction that any instance has.
fn nobody_has_more(observed: &Observed, primary: &Member) -> Result<(), String> {
    let held = |of: Ordinal| {
        let agent = observed
            .agent(of)
            .filter(|agent| agent.gated_data().is_some());
        let held = agent.and_then(Agent::received);
        held.ok_or("how far it came is not known")
    };
    let there = held(primary.ordinal)?;
    for other in witnesses(observed) {
        let more = held(other)?.subtract(&there);
        if !more.is_empty() {
            return Err(format!(
                "{} holds {more}, which its primary {} does not: which of the two took the last writes is not known",
                observed.name(other),
                observed.name(primary.ordinal)
            ));
        }
    }
    Ok(())
}

fn holds_its_server(observed: &Observed, primary: &Member) -> Result<(), String> {
    let name = observed.name(primary.ordinal);
    match observed.agent(primary.ordinal).and_then(Agent::uuid) {
        Some(uuid) if uuid == primary.uuid => Ok(()),
        Some(uuid) => Err(format!(
            "{name} is its primary as server {}, and holds server {uuid} now: bring back the volume of that one",
            primary.uuid
        )),
        None => Err(format!(
            "{name} is its primary as server {}, and which server it holds is not known yet",
            primary.uuid
        )),
    }
}

/// The volume generation of each instance: the one its Pod uses or, for a removed instance, the
/// newest. Fails if a rebuild has already created a newer PVC than the Pod uses.
fn generations(observed: &Observed) -> Result<Vec<Generation>, String> {
    let Some(left) = observed.left.present() else {
        return Err("which volumes no instance uses is not known yet".to_owned());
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
            return Err(format!(
                "{name} is on volume generation {used}, and was given generation {newer} already, which no Pod uses: delete the Pod {name}, and it is made again on that one; where nobody needs what is on it, delete the claim data-{name}-{newer}",
                name = observed.name(ordinal)
            ));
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

fn used_generation(observed: &Observed, ordinal: Ordinal) -> Result<u32, String> {
    let instance = observed.instances.get(&ordinal);
    let claim = instance
        .filter(|instance| instance.pod.present().is_some())
        .and_then(|instance| instance.claim.present());
    claim.map(|claim| claim.generation).ok_or_else(|| {
        format!(
            "which volume {} uses is not known: its Pod or its claim was not seen",
            observed.name(ordinal)
        )
    })
}
