//! What is told of archived tails: in the status, a bounded list that changes
//! only when an archive comes or goes; in events, each one that came, with the
//! command that reads it, and each one that went. Only words. An instance that
//! does not answer is not taken for one without archives.

use std::collections::{BTreeMap, BTreeSet};

use api::{Archives, InstanceStatus};
use gtid::GtidSet;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use katazuke_core::Observed;
use katazuke_core::record::Ordinal;

use super::{Told, instance};
use crate::agents::Said;
use crate::events::Reason;

/// So many are in the status.
const LISTED_MAX: usize = 5;
/// A longer set is cut short in status and events: the manifest has it whole.
const GTIDS_BYTES_MAX: usize = 400;

/// The archives of each instance that answers and has its volume.
pub(in super::super) fn known(
    said: &BTreeMap<Ordinal, Said>,
) -> BTreeMap<Ordinal, Vec<wire::Archive>> {
    said.iter()
        .filter_map(|(of, said)| match said {
            Said::Silent { .. } => None,
            Said::Fresh(fresh) => match &fresh.state.volume {
                wire::Volume::Locked | wire::Volume::Unreadable { .. } => None,
                wire::Volume::Empty | wire::Volume::Partial { .. } | wire::Volume::Data { .. } => {
                    Some((*of, fresh.state.archives.clone()))
                }
            },
        })
        .collect()
}

/// What the status said of an instance.
pub(in super::super) fn former<'a>(
    instances: &'a [InstanceStatus],
    name: &str,
) -> Option<&'a Archives> {
    let instance = instances.iter().find(|instance| instance.name == name)?;
    instance.archives.as_ref()
}

/// What it should say now; what it said before where that is not known.
pub(in super::super) fn status(
    former: Option<&Archives>,
    kept: Option<&[wire::Archive]>,
) -> Option<Archives> {
    let Some(kept) = kept else {
        return former.cloned();
    };
    (!kept.is_empty()).then(|| Archives {
        count: u32::try_from(kept.len()).unwrap_or(u32::MAX),
        bytes: kept.iter().map(|archive| archive.bytes).sum(),
        newest: newest(kept).into_iter().map(listed).collect(),
    })
}

fn newest(kept: &[wire::Archive]) -> Vec<&wire::Archive> {
    let mut newest: Vec<&wire::Archive> = kept.iter().collect();
    newest.sort_by_key(|archive| {
        let at = archive.at_seconds.unwrap_or_default();
        (std::cmp::Reverse(at), archive.name.clone())
    });
    newest.truncate(LISTED_MAX);
    newest
}

fn listed(archive: &wire::Archive) -> api::Archive {
    let at = archive
        .at_seconds
        .and_then(|at| i64::try_from(at).ok())
        .and_then(|at| Timestamp::from_second(at).ok());
    api::Archive {
        name: archive.name.clone(),
        at: at.map(Time),
        gtids: short(&archive.gtids),
        bytes: archive.bytes,
        reason: archive.reason.to_string(),
    }
}

fn short(gtids: &GtidSet) -> String {
    let mut text = gtids.to_string();
    if text.len() > GTIDS_BYTES_MAX {
        text.truncate(GTIDS_BYTES_MAX);
        text.push('…');
    }
    text
}

/// An archive that came or went, and is not in the status yet.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(in super::super) struct Telling {
    of: Ordinal,
    name: String,
    came: bool,
}

/// Where it is told.
pub(in super::super) struct Scene<'a> {
    pub observed: &'a Observed,
    pub namespace: &'a str,
    /// Seconds since 1970.
    pub now_seconds: u64,
    /// As the status has them.
    pub former: &'a [InstanceStatus],
}

/// Each once: `told` is what this life has told since the status was written.
pub(in super::super) fn changes(
    scene: &Scene<'_>,
    kept: &BTreeMap<Ordinal, Vec<wire::Archive>>,
    told: &mut BTreeSet<Telling>,
) -> Vec<Told> {
    let mut pending = BTreeMap::new();
    for (of, kept) in kept {
        let name = scene.observed.name(*of);
        let before = former(scene.former, &name);
        for archive in newest(kept).into_iter().filter(|new| is_new(before, new)) {
            let telling = Telling {
                of: *of,
                name: archive.name.clone(),
                came: true,
            };
            pending.insert(telling, came(scene, &name, archive));
        }
        for archive in gone(scene, *of, before, kept) {
            let telling = Telling {
                of: *of,
                name: archive.name.clone(),
                came: false,
            };
            pending.insert(telling, went(&name, archive));
        }
    }
    let events = pending
        .iter()
        .filter(|(telling, _)| !told.contains(telling))
        .map(|(telling, note)| {
            let reason = match telling.came {
                true => Reason::TailKept,
                false => Reason::TailDropped,
            };
            instance(telling.of, reason, note.clone())
        })
        .collect();
    *told = pending.into_keys().collect();
    events
}

/// An older one that moves up in a list that was full is not new.
fn is_new(before: Option<&Archives>, archive: &wire::Archive) -> bool {
    let Some(before) = before else { return true };
    if before.newest.iter().any(|known| known.name == archive.name) {
        return false;
    }
    let all_were_listed = usize::try_from(before.count) == Ok(before.newest.len());
    let oldest = before.newest.iter().map(seconds).min();
    all_were_listed || archive.at_seconds > oldest.flatten()
}

fn seconds(archive: &api::Archive) -> Option<u64> {
    let at = archive.at.as_ref()?;
    u64::try_from(at.0.as_second()).ok()
}

/// Those that nobody ordered away: an order is told when it is done. On another
/// volume than before there is nothing to miss: the former one is kept.
fn gone<'a>(
    scene: &Scene<'_>,
    of: Ordinal,
    before: Option<&'a Archives>,
    kept: &[wire::Archive],
) -> Vec<&'a api::Archive> {
    let name = scene.observed.name(of);
    let volume = scene.former.iter().find(|former| former.name == name);
    let volume = volume.and_then(|former| former.volume.clone());
    let generation = scene.observed.record.generation(of);
    if volume.is_some_and(|volume| volume != format!("data-{name}-{generation}")) {
        return Vec::new();
    }
    let keep = scene.observed.spec.keep_archive_seconds;
    let was_due = |archive: &&api::Archive| {
        keep > 0 && seconds(archive).is_some_and(|at| at.saturating_add(keep) <= scene.now_seconds)
    };
    let listed = before.map(|before| before.newest.as_slice());
    listed
        .unwrap_or_default()
        .iter()
        .filter(|former| kept.iter().all(|now| now.name != former.name))
        .filter(|former| !was_due(former))
        .collect()
}

fn came(scene: &Scene<'_>, name: &str, archive: &wire::Archive) -> String {
    let (cluster, namespace) = (&scene.observed.cluster, scene.namespace);
    let what = match (archive.gtids.is_empty(), archive.reason) {
        (true, _) => "the last logs of data that went, of which nothing was undone".to_owned(),
        (false, wire::ArchiveReason::Trim) => {
            format!("{}, cut off its binlog", short(&archive.gtids))
        }
        (false, wire::ArchiveReason::Reclone) => {
            format!("{}, undone with all data", short(&archive.gtids))
        }
        (false, wire::ArchiveReason::Discard) => {
            format!(
                "{}, which was in its relay logs alone",
                short(&archive.gtids)
            )
        }
        (false, wire::ArchiveReason::Unknown) => short(&archive.gtids),
    };
    let how_long = match scene.observed.spec.keep_archive_seconds {
        0 => "for ever".to_owned(),
        seconds => format!("for {}", period(seconds)),
    };
    format!(
        "{name} keeps {what}, in archive {} ({} bytes) {how_long}; read it with: \
         kubectl katazuke tail show {cluster} {name} {} --namespace {namespace}",
        archive.name, archive.bytes, archive.name
    )
}

fn went(name: &str, archive: &api::Archive) -> String {
    format!(
        "{name} does not list archive {} any more, which held {}: the instance is on another volume now, somebody dropped it by hand, or its manifest cannot be read",
        archive.name, archive.gtids
    )
}

/// As told when the order was done.
pub(super) fn expired(name: &str, gtids: &GtidSet, older_than_seconds: u64) -> String {
    format!(
        "archive {name}, which held {}, was dropped: it was kept for {} (spec.rebuild.keepArchiveFor)",
        short(gtids),
        period(older_than_seconds)
    )
}

/// `30d`, `90m`.
pub(super) fn period(seconds: u64) -> String {
    for (unit, length) in [('d', 86_400), ('h', 3_600), ('m', 60)] {
        if seconds.is_multiple_of(length) {
            return format!("{}{unit}", seconds / length);
        }
    }
    format!("{seconds}s")
}

#[cfg(test)]
mod tests;
