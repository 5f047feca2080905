//! Instances that have the primary's GTIDs but other rows (section 19). Findings become marks in
//! the HA record, and a marked replica is cloned again if the primary is shown to be correct.

pub(crate) mod marking;
pub(crate) mod repair;
mod witnesses;

use gtid::Uuid;

use crate::message::Render;
use crate::observed::{Agent, Mysqld, Observed};
use crate::reason::{DifferenceReason, Reason, RepairStep};
use crate::record::{Mark, Ordinal};
use crate::replication::classified::Classified;

/// The marks of the existing instances. That of a removed instance applies again if a scale-up
/// reuses its volume.
pub fn marks(observed: &Observed) -> impl Iterator<Item = &Mark> {
    let instances = observed.instances.keys();
    instances.filter_map(|ordinal| observed.record.mark(*ordinal))
}

/// Describes every mark and its next step; `None` without marks.
pub fn summary(observed: &Observed) -> Option<String> {
    let reasons = reasons(&Classified::new(observed));
    (!reasons.is_empty()).then(|| reasons.render(observed))
}

/// Whether a mark stays until an administrator acts.
pub fn needs_decision(observed: &Observed) -> bool {
    let observed = &Classified::new(observed);
    marks(observed).any(|mark| {
        matches!(
            repair::next_step(observed, mark),
            RepairStep::Ask(_) | RepairStep::AskAboutPrimary
        )
    })
}

/// One reason per mark, the primary's first.
pub(crate) fn reasons(observed: &Classified<'_>) -> Vec<Reason> {
    let mut marked: Vec<Ordinal> = marks(observed).map(|mark| mark.ordinal).collect();
    marked.sort_by_key(|it| Some(*it) != observed.record.primary_ordinal());
    marked
        .into_iter()
        .filter_map(|it| reason(observed, it))
        .collect()
}

pub(crate) fn reason(observed: &Classified<'_>, instance: Ordinal) -> Option<Reason> {
    let mark = observed.record.mark(instance)?;
    Some(Reason::from(DifferenceReason {
        instance,
        object: mark.evidence.object.clone(),
        step: repair::next_step(observed, mark),
    }))
}

pub(crate) fn is_marked(observed: &Observed, ordinal: Ordinal) -> bool {
    observed.record.mark(ordinal).is_some()
}

pub(crate) fn primary_mark(observed: &Observed) -> Option<&Mark> {
    observed.record.mark(observed.record.primary_ordinal()?)
}

/// The server UUID that the agent reports or, if it cannot tell, the recorded one.
fn server_uuid(observed: &Observed, ordinal: Ordinal) -> Option<Uuid> {
    let mut members = observed
        .record
        .primary
        .iter()
        .chain(&observed.record.ackers);
    let recorded = members.find(|it| it.ordinal == ordinal).map(|it| it.uuid);
    let agent = observed
        .agent(ordinal)
        .filter(|it| it.mysqld != Mysqld::Starting);
    agent.map_or(recorded, Agent::uuid)
}
