//! Protects the data on terminating PVCs.
//!
//! A PVC deletion cannot be canceled, and completes when the last Pod that uses the PVC is gone.
//! The operator therefore keeps that Pod until other instances have all its data and the instance
//! is scaled down or moved with `kubectl katazuke rebuild`. It does not block a user's deletion of
//! the Pod, cluster or namespace.

use gtid::GtidSet;

use crate::by_hand;
use crate::observed::{
    Access, Agent, Claim, Mode, Mysqld, Observed, PutOff, Seen, Server, Spec, Volume,
};
use crate::plan::others_are_well;
use crate::record::Ordinal;
use crate::semisync::acknowledging;
use crate::standing::{Standing, standing};

/// With fewer instances, no replica can acknowledge during a rebuild.
const REPLICAS_MIN: u32 = 3;

/// Whether deleting this instance's Pod would delete its data. False once the HA record assigns the
/// instance a newer volume.
pub fn is_last_use(observed: &Observed, ordinal: Ordinal) -> bool {
    let Some(instance) = observed.instances.get(&ordinal) else {
        return false;
    };
    let (Seen::Present(pod), Seen::Present(claim)) = (&instance.pod, &instance.claim) else {
        return false;
    };
    claim.deleting
        && !pod.deleting
        && claim.generation >= observed.record.generation(ordinal)
        && holds_data(observed, ordinal, claim)
}

fn holds_data(observed: &Observed, ordinal: Ordinal, claim: &Claim) -> bool {
    let is_empty = |agent: &Agent| {
        matches!(agent.mysqld, Mysqld::Gated { .. })
            && matches!(
                agent.volume,
                Volume::Empty | Volume::PartialInitialise | Volume::PartialClone
            )
            && agent.archives.is_empty()
    };
    let record = &observed.record;
    let is_member = record.primary_ordinal() == Some(ordinal) || record.acker(ordinal).is_some();
    (claim.served || is_member) && !observed.agent(ordinal).is_some_and(is_empty)
}

fn all(observed: &Observed) -> impl Iterator<Item = Ordinal> {
    let ordinals = observed.instances.keys().copied();
    ordinals.filter(|ordinal| is_last_use(observed, *ordinal))
}

/// Defers `spec.offline` and a scale-down while the instances are needed to copy the data off a
/// terminating PVC.
#[must_use]
pub fn put_off(mut observed: Observed) -> Observed {
    let there: Vec<Ordinal> = all(&observed).collect();
    if observed.record.primary.is_none() || there.is_empty() {
        return observed;
    }
    if observed.spec.mode == Mode::Offline {
        observed.spec.mode = Mode::Run;
        observed.put_off.offline = true;
    }
    let instances = observed.instances.iter();
    let most = instances
        .filter(|(_, instance)| instance.pod.present().is_some())
        .map(|(ordinal, _)| ordinal.0 + 1)
        .max();
    let replicas = observed.spec.replicas;
    // A surplus instance needs no replacement volume.
    if let Some(most) = most.filter(|most| *most > replicas)
        && there.iter().any(|ordinal| !observed.is_extra(*ordinal))
    {
        observed.put_off.replicas = Some(replicas);
        observed.spec.replicas = most;
    }
    observed
}

/// The spec as the user wrote it, including deferred changes.
pub fn asked(observed: &Observed) -> Spec {
    let PutOff { offline, replicas } = observed.put_off;
    let spec = observed.spec.clone();
    Spec {
        mode: if offline { Mode::Offline } else { spec.mode },
        replicas: replicas.unwrap_or(spec.replicas),
        ..spec
    }
}

/// The GTIDs that the instance has and the primary lacks; `None` if empty or unknown.
pub(crate) fn held_alone(observed: &Observed, ordinal: Ordinal) -> Option<GtidSet> {
    let primary = observed.primary_server()?;
    let received = observed.agent(ordinal)?.received()?;
    let more = received.subtract(&primary.written());
    // The primary's own transactions may be newer than its last report.
    let alone = more.subtract(&more.only(primary.uuid));
    (!alone.is_empty()).then_some(alone)
}

/// Checks that the other instances have all the data and stay healthy without this one.
fn is_needless(observed: &Observed, ordinal: Ordinal) -> Result<(), String> {
    let record = &observed.record;
    let name = observed.name(ordinal);
    if record.primary_ordinal() == Some(ordinal) {
        return Err(format!(
            "{name} is the primary. Hand over first: kubectl katazuke switchover {} --id <an id of your own> --namespace {}",
            observed.cluster, observed.namespace
        ));
    }
    if observed.is_fenced_by_hand(ordinal) {
        return Err(format!("{name} is fenced by hand"));
    }
    let is_open = |server: &Server| server.access == Access::Writes;
    if !observed.primary_server().is_some_and(is_open) {
        return Err("the primary is not open".to_owned());
    }
    let Some(agent) = observed.agent(ordinal) else {
        return Err(format!(
            "the agent of {name} does not answer, so what is on its volume is not known. Where nobody needs it: {}",
            observed.rebuild_command(ordinal)
        ));
    };
    if agent.received().is_none() && agent.volume != Volume::Empty {
        return Err(format!("what is on the volume of {name} is not known yet"));
    }
    if let Some(alone) = held_alone(observed, ordinal) {
        return Err(format!("{name} holds {alone}, which the primary has not"));
    }
    if let Some(archive) = agent.archives.first() {
        return Err(format!(
            "the volume of {name} holds the archived tail {}",
            archive.gtids
        ));
    }
    let k = by_hand::k_to_keep(observed) as usize;
    let ackers = acknowledging(observed).into_iter();
    let others = ackers.filter(|acker| *acker != ordinal).count();
    if others < k {
        return Err(format!(
            "without {name} {k} have to acknowledge, and {others} do"
        ));
    }
    match others_are_well(observed, ordinal) {
        true => Ok(()),
        false => Err("another instance is not well, or about to restart".to_owned()),
    }
}

/// Whether the operator must keep this instance's Pod.
pub(crate) fn is_held(observed: &Observed, ordinal: Ordinal) -> bool {
    is_last_use(observed, ordinal) && may_go(observed, ordinal).is_err()
}

/// Checks that the Pod, and so its data, may be deleted. Unless the instance is surplus, that is a
/// rebuild and needs approval.
fn may_go(observed: &Observed, ordinal: Ordinal) -> Result<(), String> {
    is_needless(observed, ordinal)?;
    // Wait until the instance has joined, because a command may be in flight.
    if !observed.is_extra(ordinal) && standing(observed, ordinal) != Standing::Acker {
        return Err(format!("{} is no acker yet", observed.name(ordinal)));
    }
    match observed.is_extra(ordinal) {
        true => Ok(()),
        false => Err(format!(
            "the others hold everything, so: {}",
            observed.rebuild_command(ordinal)
        )),
    }
}

/// Reports the terminating PVCs and the next step; `None` if there are none.
pub fn sentence(observed: &Observed) -> Option<String> {
    let there: Vec<Ordinal> = all(observed).collect();
    let primary = observed.record.primary_ordinal();
    let replicas = there.iter().find(|ordinal| Some(**ordinal) != primary);
    let next = *replicas.or(there.first())?;
    let claims: Vec<String> = there.iter().map(|of| observed.claim_of(*of)).collect();
    let PutOff { offline, replicas } = &observed.put_off;
    let offline = match offline {
        true => "; spec.offline waits for that",
        false => "",
    };
    let replicas = replicas.map_or_else(String::new, |replicas| {
        format!("; spec.replicas={replicas} waits for that")
    });
    Some(format!(
        "somebody deleted {}, which cannot be taken back: the volume goes with the last Pod that uses it, and with it the data. \
         Katazuke ends no such Pod before others hold everything. {}{offline}{replicas}",
        claims.join(", "),
        what_is_next(observed, next)
    ))
}

/// The command that sets the reclaim policy of a PVC's PersistentVolume to `Retain`.
#[must_use]
pub fn keep_disk(namespace: &str, claim: &str) -> String {
    format!(
        "kubectl patch pv $(kubectl -n {namespace} get pvc {claim} -o jsonpath='{{.spec.volumeName}}') \
         -p '{{\"spec\":{{\"persistentVolumeReclaimPolicy\":\"Retain\"}}}}'"
    )
}

fn what_is_next(observed: &Observed, next: Ordinal) -> String {
    let name = observed.name(next);
    let replicas = observed.spec.replicas;
    if observed.primary_server().is_none() {
        return format!(
            "Nothing can be copied before the primary answers. To keep the disk of {name}, whatever comes: {}",
            keep_disk(&observed.namespace, &observed.claim_of(next))
        );
    }
    if observed.is_extra(next) {
        return match may_go(observed, next) {
            Ok(()) => format!("{name} leaves, and is not needed"),
            Err(why) => format!("{name} is to leave, and waits: {why}"),
        };
    }
    if replicas < REPLICAS_MIN {
        return format!(
            "Write {REPLICAS_MIN} into spec.replicas, so that the data is copied; then this says how {name} gets another volume"
        );
    }
    let why = may_go(observed, next).err().unwrap_or_default();
    format!("{name} needs another volume: {why}")
}

/// The scale-down progress of a surplus non-member; `None` unless its PVC is terminating.
pub(crate) fn leaves_when(observed: &Observed, ordinal: Ordinal) -> Option<String> {
    is_last_use(observed, ordinal).then(|| match may_go(observed, ordinal) {
        Ok(()) => ": it is stopped, and its volume goes, for somebody deleted the claim".to_owned(),
        Err(why) => format!(": its Pod stays, for somebody deleted its claim, and {why}"),
    })
}
