//! Derives `status.backup.series`, from which the kubectl plugin selects the image of a restore.

use api::{BackupSeries, parse_duration_seconds};
use wire::backup::CatalogStatus;

use super::plan::BackupSnapshot;
use super::report::to_time;

/// The archiver lists at most this many backups.
const CATALOG_LENGTH_MAX: usize = 100;

/// `previous` supplies what the catalog and the MySQLBackups no longer show.
pub(super) fn stored_series(
    snapshot: &BackupSnapshot,
    catalog: &CatalogStatus,
    previous: &[BackupSeries],
) -> Vec<BackupSeries> {
    let mut all = if catalog.backups.len() < CATALOG_LENGTH_MAX {
        Vec::new()
    } else {
        within_retention(snapshot, previous).to_vec()
    };
    for backup in catalog.backups.iter().rev() {
        let version = series_of(&backup.mysql_version);
        if !version.is_empty() && all.iter().all(|it| it.version != version) {
            all.push(BackupSeries {
                version,
                image: None,
                first_id: backup.id.clone(),
                first_taken_at: to_time(backup.taken_at),
            });
        }
    }
    all.sort_by(|a, b| a.first_id.cmp(&b.first_id));
    let finished = snapshot.finished();
    for series in &mut all {
        let recorded = finished.iter().find_map(|(_, status)| {
            let is_member = series_of(status.mysql_version.as_ref()?) == series.version;
            status.image.clone().filter(|_| is_member)
        });
        let known = previous.iter().find(|it| it.version == series.version);
        series.image = recorded.or_else(|| known?.image.clone());
    }
    all
}

/// Leaves out the series that had been replaced when the retention period began.
fn within_retention<'a>(snapshot: &BackupSnapshot, all: &'a [BackupSeries]) -> &'a [BackupSeries] {
    let spec = snapshot.cluster.spec.backup.as_ref();
    let keep_for = spec.and_then(|spec| parse_duration_seconds(&spec.keep_for));
    let start = to_time(
        snapshot
            .now
            .saturating_sub_unsigned(keep_for.unwrap_or_default()),
    );
    let first = all.iter().rposition(|it| it.first_taken_at <= start);
    all.get(first.unwrap_or(0)..).unwrap_or_default()
}

fn series_of(version: &str) -> String {
    version.split('.').take(2).collect::<Vec<_>>().join(".")
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use api::BackupPhase;
    use wire::backup::BackupSummary;

    use super::*;
    use crate::backup::fixtures::{HOUR, MIDNIGHT, finished, snapshot};

    #[test]
    fn series_outlast_their_records_and_the_catalog_but_not_their_backups() {
        let mut known = Vec::new();
        // The cluster is upgraded in hour 2 and takes a backup every hour.
        let mut observe = |hours: std::ops::Range<i64>, image: Option<&str>| {
            let mut snapshot = snapshot(MIDNIGHT + hours.end * HOUR);
            let mut record = finished("a", BackupPhase::Succeeded, MIDNIGHT, None);
            let status = Arc::make_mut(&mut record).status.as_mut().unwrap();
            (status.mysql_version, status.image) = (Some("8.4.6".into()), image.map(Into::into));
            snapshot.records = vec![record];
            let backups = hours.rev().map(|hour| BackupSummary {
                id: format!("{hour:03}"),
                taken_at: MIDNIGHT + hour * HOUR,
                mysql_version: if hour < 2 { "8.4.6" } else { "9.7.1" }.into(),
                ..BackupSummary::default()
            });
            let catalog = CatalogStatus {
                backups: backups.collect(),
                ..CatalogStatus::default()
            };
            known = stored_series(&snapshot, &catalog, &known);
            let describe = |it: &BackupSeries| {
                let image = it.image.as_deref().unwrap_or("-");
                format!("{} {} {image}", it.version, it.first_id)
            };
            known.iter().map(describe).collect::<Vec<_>>()
        };
        let both = ["8.4 000 mysql:8.4", "9.7 002 -"];
        assert_eq!(observe(0..4, Some("mysql:8.4")), both);
        assert_eq!(observe(100..200, None), both);
        assert_eq!(observe(300..400, None), ["9.7 002 -"]);
        assert_eq!(observe(390..400, None), ["9.7 390 -"]);
    }
}
