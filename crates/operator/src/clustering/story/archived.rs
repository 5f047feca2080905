//! Status entries and events for archives of rolled-back transactions.
//!
//! The status lists the newest archives and changes only when one is added or removed. An
//! unreachable instance keeps its last known list.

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

/// The maximum number of archives per instance in the status.
const LISTED_MAX: usize = 5;
/// Longer GTID sets are truncated in status and events. The archive manifest has the full set.
const GTIDS_BYTES_MAX: usize = 400;

/// Returns the archives of each reachable instance with a readable volume.
pub(crate) fn known(said: &BTreeMap<Ordinal, Said>) -> BTreeMap<Ordinal, Vec<wire::Archive>> {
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

/// Returns the archives that the status lists for an instance.
pub(crate) fn former<'a>(instances: &'a [InstanceStatus], name: &str) -> Option<&'a Archives> {
    let instance = instances.iter().find(|instance| instance.name == name)?;
    instance.archives.as_ref()
}

/// Builds an instance's archive status, keeping the previous one if the archives are unknown.
pub(crate) fn status(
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

/// The addition or removal of an archive that the status does not reflect yet.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Telling {
    of: Ordinal,
    name: String,
    came: bool,
}

/// The inputs for archive events.
pub(crate) struct Scene<'a> {
    pub observed: &'a Observed,
    pub namespace: &'a str,
    /// The current Unix time.
    pub now_seconds: u64,
    /// The instances in the stored status.
    pub former: &'a [InstanceStatus],
}

/// Returns events for added and removed archives. `reported` suppresses duplicates until the status
/// is updated.
pub(crate) fn changes(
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

/// Whether the archive is new, as opposed to an older one moving up into the truncated list.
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

/// Returns the archives that disappeared unexpectedly. Expired ones are reported with their
/// `DropArchive` command. After a volume change, the archives are still on the retained PVC.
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
        (true, _) => {
            "the last logs of its deleted data (no transactions were rolled back)".to_owned()
        }
        (false, wire::ArchiveReason::Trim) => {
            format!(
                "rolled-back transactions {} (binary log truncation)",
                short(&archive.gtids)
            )
        }
        (false, wire::ArchiveReason::Reclone) => {
            format!(
                "rolled-back transactions {} (re-clone)",
                short(&archive.gtids)
            )
        }
        (false, wire::ArchiveReason::Discard) => {
            format!(
                "rolled-back transactions {} (found only in its relay logs)",
                short(&archive.gtids)
            )
        }
        (false, wire::ArchiveReason::Unknown) => {
            format!("rolled-back transactions {}", short(&archive.gtids))
        }
    };
    let how_long = match scene.observed.spec.keep_archive_seconds {
        0 => "indefinitely".to_owned(),
        seconds => format!("for {}", period(seconds)),
    };
    format!(
        "{name} saved {what} to archive {} ({} bytes), retained {how_long}. To inspect it, run: \
         kubectl katazuke rolled-back show {cluster} {name} {} --namespace {namespace}",
        archive.name, archive.bytes, archive.name
    )
}

fn went(name: &str, archive: &api::Archive) -> String {
    format!(
        "{name} no longer has archive {} of rolled-back transactions {}. The volume was \
         replaced, the archive was deleted manually, or its manifest is unreadable.",
        archive.name, archive.gtids
    )
}

/// Returns the event message for a completed `DropArchive` command.
pub(super) fn expired(name: &str, gtids: &GtidSet, older_than_seconds: u64) -> String {
    format!(
        "Archive {name} of rolled-back transactions {} was deleted after {} \
         (spec.rebuild.keepArchiveFor).",
        short(gtids),
        period(older_than_seconds)
    )
}

/// Formats a period in the largest exact unit, such as `30d` or `90m`.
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
