//! Deletes expired rolled-back transactions, oldest first. This runs only while the cluster is
//! healthy, because an administrator may need them for recovery.

use super::Steps;
use crate::action::Directive;
use crate::observed::{Archive, Observed};
use crate::record::Ordinal;

/// The margin for clock skew, because the agent rechecks the age by its own clock.
const CLOCKS_DIFFER_SECONDS: u64 = 60;

/// Deletes the oldest expired directory, if any.
pub(super) fn expired(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    if let Some((of, archive)) = oldest_due(observed) {
        let directive = Directive::DropArchive {
            name: archive.name.clone(),
            gtids: archive.gtids.clone(),
            older_than_seconds: observed.spec.keep_archive_seconds,
        };
        steps.order(observed, of, directive);
    }
    steps
}

fn oldest_due(observed: &Observed) -> Option<(Ordinal, &Archive)> {
    let keep = observed.spec.keep_archive_seconds;
    if keep == 0 {
        return None;
    }
    let due = |archive: &Archive| {
        archive
            .age_seconds
            .is_some_and(|age| age >= keep.saturating_add(CLOCKS_DIFFER_SECONDS))
    };
    let instances = observed.instances.iter().filter(|(_, instance)| {
        let refused = instance.refusal.as_ref();
        refused.is_none_or(|refusal| refusal.act != "DropArchive")
    });
    instances
        .filter_map(|(of, instance)| Some((*of, instance.agent.present()?)))
        .flat_map(|(of, agent)| agent.archives.iter().map(move |archive| (of, archive)))
        .filter(|(_, archive)| due(archive))
        .max_by_key(|(of, archive)| (archive.age_seconds, std::cmp::Reverse(*of)))
}
