//! Deletes expired rolled-back transactions, oldest first. This runs only while the cluster is
//! healthy, because an administrator may need them for recovery.

use super::PlanBuilder;
use crate::action::AgentCommand;
use crate::observed::{Observed, RejectedKind, RollbackArchive};
use crate::record::Ordinal;

/// The margin for clock skew, because the agent rechecks the age by its own clock.
const CLOCK_SKEW_SECONDS: u64 = 60;

/// Deletes the oldest expired directory, if any.
pub(super) fn delete_expired(observed: &Observed) -> PlanBuilder {
    let mut steps = PlanBuilder::default();
    if let Some((ordinal, archive)) = oldest_expired(observed) {
        let command = AgentCommand::DropArchive {
            name: archive.name.clone(),
            gtids: archive.gtids.clone(),
            older_than_seconds: observed.spec.keep_archive_seconds,
        };
        steps.send(observed, ordinal, command);
    }
    steps
}

fn oldest_expired(observed: &Observed) -> Option<(Ordinal, &RollbackArchive)> {
    let keep = observed.spec.keep_archive_seconds;
    if keep == 0 {
        return None;
    }
    let due = |archive: &RollbackArchive| {
        archive
            .age_seconds
            .is_some_and(|age| age >= keep.saturating_add(CLOCK_SKEW_SECONDS))
    };
    let instances = observed.instances.iter().filter(|(_, instance)| {
        instance
            .rejection
            .as_ref()
            .is_none_or(|rejection| rejection.kind != RejectedKind::DropArchive)
    });
    instances
        .filter_map(|(ordinal, instance)| Some((*ordinal, instance.agent.present()?)))
        .flat_map(|(ordinal, agent)| agent.archives.iter().map(move |archive| (ordinal, archive)))
        .filter(|(_, archive)| due(archive))
        .max_by_key(|(ordinal, archive)| (archive.age_seconds, std::cmp::Reverse(*ordinal)))
}
