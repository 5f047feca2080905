//! Events for the start and end of a manual fence.

use std::collections::BTreeMap;

use api::InstanceStatus;
use katazuke_core::Observed;
use katazuke_core::conditions::InstanceReport;
use katazuke_core::record::Ordinal;

use super::{Former, Told, instance};
use crate::clustering::ordinal;
use crate::events::Reason;

/// The situation of a manually fenced instance in `status.instances`.
pub(crate) const FENCED: &str = "Fenced";

/// Restores the fenced instances from the status, so that a new leader does not repeat events.
pub(crate) fn told_before(
    cluster: &str,
    instances: &[InstanceStatus],
) -> BTreeMap<Ordinal, Former> {
    let fenced = instances.iter().filter(|one| one.situation == FENCED);
    let former = |one: &InstanceStatus| {
        let former = Former {
            situation: FENCED,
            cloning: false,
            failure: None,
            trouble: None,
            resumed_alone: None,
            leaves: false,
            fenced: true,
            loses_volume: false,
        };
        Some((ordinal(cluster, &one.name)?, former))
    };
    fenced.filter_map(former).collect()
}

/// Whether the fence has taken effect. It then holds until the user lifts it.
pub(super) fn is_fenced(observed: &Observed, report: &InstanceReport, was: &Former) -> bool {
    let wanted = observed.is_fenced_by_hand(report.ordinal);
    wanted && (was.fenced || report.situation == FENCED)
}

pub(super) fn changed(
    name: &str,
    report: &InstanceReport,
    now: &Former,
    was: &Former,
) -> Option<Told> {
    let (reason, what) = match (was.fenced, now.fenced) {
        (false, true) => (Reason::InstanceFenced, report.message.as_str()),
        (true, false) => (
            Reason::InstanceUnfenced,
            "The manual fence was removed. The instance will rejoin the cluster.",
        ),
        (false, false) | (true, true) => return None,
    };
    Some(instance(report.ordinal, reason, format!("{name}: {what}")))
}
