//! Decides which backup and segments produce a restore target. A target that the store cannot
//! reach exactly is refused; nothing is approximated.

use std::fmt;

use gtid::{Gtid, GtidSet};
use jiff::Timestamp;
use server::option_file::OptionFile;

use crate::{
    catalog::Backup,
    error::BackupError,
    format::{manifest::Series, segment::SegmentHeader},
    keys::Identities,
    transactions::Transaction,
};

/// Settings that cannot change after initialization, with their defaults.
const FIXED_SETTINGS: [(&str, u64); 2] =
    [("lower_case_table_names", 0), ("innodb_page_size", 16384)];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    Latest,
    /// Before the first transaction that was committed after this time.
    Time(Timestamp),
    BeforeGtid(Gtid),
}

impl Target {
    pub(super) fn parse(time: Option<&str>, gtid: Option<&str>) -> Result<Self, BackupError> {
        let invalid = BackupError::InvalidOption;
        match (time.map(str::trim), gtid.map(str::trim)) {
            (Some(text), _) => text.parse().map(Self::Time).map_err(|_| {
                invalid(match text.parse::<jiff::civil::DateTime>() {
                    Ok(time) => format!(
                        "the time {text:?} has no zone, so it could be off by hours. Add Z for \
                         UTC or an offset, as in {time}Z or {time}+09:00"
                    ),
                    Err(_) => format!(
                        "the time {text:?} is not in RFC 3339 format, such as 2026-12-24T10:15:00Z"
                    ),
                })
            }),
            (None, Some(text)) => text.parse().map(Self::BeforeGtid).map_err(|error| {
                invalid(format!(
                    "{text:?} is not a single GTID (UUID:NUMBER): {error}"
                ))
            }),
            (None, None) => Ok(Self::Latest),
        }
    }

    /// Whether the target is in this segment or an earlier one. True for all later segments too.
    pub(super) fn is_reached_by(&self, segment: &SegmentHeader) -> bool {
        match self {
            Self::Latest => false,
            Self::Time(time) => segment.complete_until >= *time,
            Self::BeforeGtid(gtid) => segment
                .after()
                .union(&segment.abandoned)
                .contains_gtid(gtid),
        }
    }

    /// Whether the first segment that reaches the target contains it. Otherwise, the target is in a
    /// gap or before the archive's start.
    pub(super) fn is_within(&self, segment: &SegmentHeader) -> bool {
        match self {
            Self::Latest => true,
            Self::Time(time) => segment.starts_after < *time,
            Self::BeforeGtid(gtid) => segment.gtids.contains_gtid(gtid),
        }
    }

    pub(super) fn stops_before(&self, transaction: &Transaction) -> bool {
        match self {
            Self::Latest => false,
            Self::Time(time) => transaction.committed_at > *time,
            Self::BeforeGtid(gtid) => transaction.gtid == *gtid,
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Latest => formatter.write_str("the latest transaction"),
            Self::Time(time) => write!(formatter, "the time {time}"),
            Self::BeforeGtid(gtid) => write!(formatter, "transaction {gtid}"),
        }
    }
}

/// Selects the newest backup from which the archive leads to `gtids`, which end in `segment`.
/// Avoids inexact restores, backups whose data had drifted from the binary logs, and missing keys,
/// in this order: a forgotten key must not lead to other rows.
pub(super) fn select_base<'a>(
    candidates: &[&'a Backup],
    segment: &SegmentHeader,
    gtids: &GtidSet,
    series: Series,
    identities: &Identities,
    is_exact: impl Fn(&Backup) -> bool,
) -> Option<&'a Backup> {
    let usable = candidates.iter().copied().filter(|backup| {
        let own = &backup.manifest.gtids;
        own.contains(&segment.base) && gtids.contains(own)
    });
    // A backup of another series is returned last, so that the refusal can name the right image.
    usable.max_by_key(|backup| {
        let is_same_series = Series::of(&backup.manifest.mysql_version) == series;
        (
            is_same_series,
            is_exact(backup),
            !backup.has_drifted(),
            identities.can_restore(backup, segment),
            backup.manifest.taken_at,
        )
    })
}

/// Refuses a backup that the new cluster's mysqld could not open.
pub(super) fn check_compatible(
    backup: &Backup,
    series: Series,
    my_cnf: &OptionFile,
) -> Result<(), BackupError> {
    let manifest = &backup.manifest;
    let id = &manifest.id;
    let needed = Series::of(&manifest.mysql_version);
    if needed != series {
        return Err(BackupError::Unrestorable(format!(
            "backup {id} is from MySQL {}, but the image has {series}. Restore with a MySQL \
             {needed} image, and upgrade afterwards",
            manifest.mysql_version
        )));
    }
    for (name, default) in FIXED_SETTINGS {
        let number = |text: Option<&str>| text.map_or(Some(default), wire::variables::parse_size);
        let stored = number(manifest.settings.get(name).map(String::as_str));
        if let (Some(stored), Some(new)) = (stored, number(my_cnf.get(name)))
            && stored != new
        {
            return Err(BackupError::Unrestorable(format!(
                "backup {id} has {name}={stored}, but the new cluster has {new}. MySQL cannot \
                 change it for existing data. Set {name}: {stored} in spec.config"
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        catalog::tests::backup,
        format::tests::{at, set},
    };

    #[test]
    fn a_time_needs_a_zone() {
        let parse = |text| Target::parse(Some(text), None).map_err(|error| error.to_string());
        for text in ["1970-01-01T09:00:05+09:00", "1970-01-01 00:00:05z "] {
            assert_eq!(parse(text), Ok(Target::Time(at(5))));
        }
        assert!(
            parse("2026-12-24 10:15:00")
                .unwrap_err()
                .contains("has no zone")
        );
        assert!(parse("yesterday").unwrap_err().contains("RFC 3339"));
    }

    #[test]
    fn the_base_is_the_newest_backup_between_the_last_gap_and_the_target() {
        let backups = [
            backup("before-gap", 1, "a:1-2", 0),
            backup("old", 2, "a:1-5", 1),
            backup("abandoned", 3, "a:1-9", 2),
            backup("new", 4, "a:1-7,b:1-2", 3),
        ];
        let segment = SegmentHeader {
            base: set("a:1-4"),
            ..SegmentHeader::default()
        };
        let select = |target| {
            let all: Vec<&Backup> = backups.iter().collect();
            let (series, keys) = (Series::of("8.4.0"), Identities::default());
            select_base(&all, &segment, &set(target), series, &keys, |_| true)
                .map(|backup| backup.manifest.id.as_str())
        };
        assert_eq!(select("a:1-7,b:1-3"), Some("new"));
        assert_eq!(select("a:1-7,b:1"), Some("old"));
        assert_eq!(select("a:1-9"), Some("abandoned"));
        assert_eq!(select("a:1-4"), None);
    }

    #[test]
    fn a_base_that_can_be_decrypted_is_preferred() {
        let [old, mut new] = [backup("old", 1, "a:1", 0), backup("new", 2, "a:1", 0)];
        new.manifest.keys.0.push("A".to_owned());
        let (end, series) = (SegmentHeader::default(), Series::of("8.4.0"));
        for (key, expected) in [("A", &new), ("B", &old)] {
            let keys = Identities(vec![key.to_owned()]);
            let base = select_base(&[&old, &new], &end, &set("a:1"), series, &keys, |_| true);
            assert_eq!(base, Some(expected));
        }
    }

    #[test]
    fn another_series_or_data_format_is_refused_with_the_needed_value() {
        let mut backup = backup("one", 0, "a:1", 0);
        let name = "lower_case_table_names".to_owned();
        backup.manifest.settings.insert(name, "1".to_owned());
        let check = |version, my_cnf| {
            check_compatible(&backup, Series::of(version), &OptionFile::parse(my_cnf))
                .map_err(|it| it.to_string())
        };
        let matching = "[mysqld]\nlower-case-table-names = 1\ninnodb_page_size = 16K\n";
        assert_eq!(check("8.4.7", matching), Ok(()));
        assert!(
            check("9.7.0", matching)
                .unwrap_err()
                .contains("Restore with a MySQL 8.4 image")
        );
        assert!(
            check("8.4.7", "")
                .unwrap_err()
                .contains("Set lower_case_table_names: 1")
        );
    }
}
