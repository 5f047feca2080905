//! Deletes expired backups and the binary logs that only they need. Runs only after a successful
//! verification.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};

use crate::{
    BackupError,
    catalog::Catalog,
    format::{
        manifest::{DATA_DIR, MANIFEST_DIR, VERIFICATION_DIR, id_prefix},
        segment::{LARGE_DIR, LOG_DIR, parse_sequence},
    },
    store::Store,
};

/// Pieces without a manifest may belong to a running backup until they have this age.
const ORPHAN_AGE: SignedDuration = SignedDuration::from_hours(48);

#[derive(Debug, Default, PartialEq, Eq)]
struct RetentionPlan {
    expired: BTreeSet<String>,
    /// Includes backups with an unreadable manifest.
    kept: BTreeSet<String>,
    first_kept_segment: u64,
}

/// Keeps the newest verified backup from before `cutoff` and all later ones, so that every time
/// since `cutoff` stays restorable.
fn plan_retention(catalog: &Catalog, cutoff: Timestamp) -> RetentionPlan {
    let mut backups = catalog.backups.iter();
    let anchor = backups.rposition(|it| it.is_verified() && it.manifest.taken_at <= cutoff);
    let (expired, kept) = catalog.backups.split_at(anchor.unwrap_or(0));
    let first_kept_segment = kept.iter().map(|it| it.manifest.first_segment).min();
    let kept_ids = kept.iter().map(|it| &it.manifest.id);
    RetentionPlan {
        expired: expired.iter().map(|it| it.manifest.id.clone()).collect(),
        kept: kept_ids.chain(catalog.damaged.keys()).cloned().collect(),
        first_kept_segment: anchor.and(first_kept_segment).unwrap_or(0),
    }
}

pub(super) async fn prune(store: &Store, keep_for: SignedDuration) -> Result<(), BackupError> {
    let now = Timestamp::now();
    let plan = plan_retention(&Catalog::read(store).await?, now - keep_for);
    let id_of = |name: &str| name.split(['/', '.']).next().unwrap_or_default().to_owned();
    // Manifests go first, so that an interrupted run leaves no backup without its data.
    let is_expired = |name: &str| plan.expired.contains(&id_of(name));
    let backups = store.delete_matching(MANIFEST_DIR, is_expired).await?;
    let orphan_cutoff = id_prefix(now - ORPHAN_AGE);
    for directory in [VERIFICATION_DIR, DATA_DIR] {
        let is_orphan = |name: &str| *name < *orphan_cutoff && !plan.kept.contains(&id_of(name));
        let is_unused = |name: &str| is_expired(name) || is_orphan(name);
        store.delete_matching(directory, is_unused).await?;
    }
    let is_old = |name: &str| parse_sequence(name).is_some_and(|it| it < plan.first_kept_segment);
    let segments = store.delete_matching(LOG_DIR, is_old).await?;
    store.delete_matching(LARGE_DIR, is_old).await?;
    tracing::info!(backups, segments, "deleted expired backups and segments");
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{
        catalog::Backup,
        format::tests::seeded,
        restore::plan::tests::{at, backup},
    };

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn exactly_the_backups_before_the_last_verified_one_at_the_cutoff_expire(
            backups in prop::collection::vec((any::<bool>(), 0_u64..50), 0..8),
            cutoff in -1_i64..9,
        ) {
            let mut catalog = Catalog::default();
            catalog.damaged.insert("damaged".to_owned(), String::new());
            for (time, (is_verified, first_segment)) in (0..).zip(backups) {
                let mut backup = backup(&time.to_string(), time, "a:1", first_segment);
                backup.verification.take_if(|_| !is_verified);
                catalog.backups.push(backup);
            }
            let plan = plan_retention(&catalog, at(cutoff));
            prop_assert!(plan.kept.contains("damaged"));
            for Backup { manifest, .. } in &catalog.backups {
                let is_replaced = catalog.backups.iter().any(|later| {
                    let time = later.manifest.taken_at;
                    later.is_verified() && manifest.taken_at < time && time <= at(cutoff)
                });
                prop_assert_eq!(plan.expired.contains(&manifest.id), is_replaced);
                prop_assert_eq!(plan.kept.contains(&manifest.id), !is_replaced);
                prop_assert!(is_replaced || plan.first_kept_segment <= manifest.first_segment);
            }
        }
    }
}
