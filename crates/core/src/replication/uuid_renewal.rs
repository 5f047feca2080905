//! Gives a force-promoted primary a new UUID before it accepts writes, so that it cannot reuse the
//! GTIDs of lost transactions (section 1, fact 21). A `deposed` entry for the primary's own UUID
//! triggers this.

use crate::observed::{Agent, Mysqld, Observed};
use crate::record::{Member, Record, TransitionPhase};

/// The next step of a UUID renewal.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum UuidRenewalStep {
    /// Stop mysqld, which is running with the old UUID.
    Stop,
    /// Wait for mysqld to start.
    Wait,
    /// Remove the old UUID and start mysqld.
    Renew,
    /// Start mysqld, which already has a new UUID.
    Boot,
    /// Record the new UUID.
    Record(Box<Record>),
}

/// The next step; `None` if no renewal is due or the server's GTIDs differ from the watermark.
pub(crate) fn uuid_renewal_step(observed: &Observed) -> Option<UuidRenewalStep> {
    let record = &observed.record;
    let transition = record.transition.as_ref()?;
    let primary = record.primary.as_ref()?;
    if transition.step != TransitionPhase::Promoting
        || record.former_primary(primary.uuid).is_none()
    {
        return None;
    }
    let agent = observed.agent(primary.ordinal)?;
    if matches!(agent.mysqld, Mysqld::Starting | Mysqld::Dying(_)) {
        return Some(UuidRenewalStep::Wait);
    }
    let is_same_data = agent
        .received()
        .is_some_and(|received| received == record.watermark);
    if !is_same_data {
        return None;
    }
    match (&agent.mysqld, agent.uuid()) {
        (Mysqld::Running(_), Some(uuid)) if uuid == primary.uuid => Some(UuidRenewalStep::Stop),
        (Mysqld::Running(_), Some(uuid)) => {
            let is_new = record.former_primary(uuid).is_none();
            is_new.then(|| {
                UuidRenewalStep::Record(Box::new(record_with_uuid(record, primary, agent, uuid)))
            })
        }
        (Mysqld::Stopped { .. }, Some(uuid)) if uuid != primary.uuid => Some(UuidRenewalStep::Boot),
        (Mysqld::Stopped { .. }, Some(_) | None) => Some(UuidRenewalStep::Renew),
        (Mysqld::Running(_), None) | (Mysqld::Starting | Mysqld::Dying(_), _) => None,
    }
}

fn record_with_uuid(record: &Record, primary: &Member, agent: &Agent, uuid: gtid::Uuid) -> Record {
    Record {
        primary: Some(Member {
            ordinal: primary.ordinal,
            uuid,
            incarnation: agent.incarnation.clone(),
        }),
        ..record.next()
    }
}
