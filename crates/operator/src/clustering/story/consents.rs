//! Events for applied approvals, rejected annotations and adoption.

use katazuke_core::Observed;
use katazuke_core::consent::{Asked, Refused};
use katazuke_core::record::Record;

use super::{Told, cluster};
use crate::events::Reason;

/// Reports the approvals that this HA record update consumed.
pub(super) fn handled(before: &Record, after: &Record) -> Vec<Told> {
    let newly = after.handled_consents.iter();
    newly
        .filter(|handled| !before.handled_consents.contains(*handled))
        .map(|handled| {
            cluster(
                Reason::ConsentHandled,
                format!("Approval \"{handled}\" was applied. Applying it again has no effect."),
            )
        })
        .collect()
}

/// Reports a rebuilt HA record, caused by an approval or by `spec.adopt`.
pub(super) fn rebuilt(observed: &Observed, before: &Record, after: &Record) -> Vec<Told> {
    let mut told = handled(before, after);
    if told.is_empty() {
        let primary = after.primary_ordinal().map(|of| observed.name(of));
        let note = format!(
            "Adopted the volumes selected by spec.adopt. {} is the primary (epoch {}, HA record \
             version {}).",
            primary.unwrap_or_default(),
            after.epoch,
            after.version
        );
        told.push(cluster(Reason::ClusterBootstrapped, note));
    }
    told
}

/// Reports an annotation that is invalid or does not match the cluster's state.
pub(crate) fn rejected_annotation_event(refused: &Refused) -> Told {
    let reason = match refused.asked {
        Asked::Consent(_) => Reason::ConsentRefused,
        Asked::Fence => Reason::FenceRefused,
        Asked::Switchover => Reason::SwitchoverRefused,
        Asked::Unknown => Reason::AnnotationUnknown,
    };
    cluster(reason, refused.why.clone())
}

/// Whether this update rebuilt a lost or outdated HA record (R4). Its differences from the old copy
/// are past changes and must not be reported as new.
pub(crate) fn is_rebuilt(before: &Record, after: &Record) -> bool {
    after.adopted.is_some() && before.adopted != after.adopted
}
