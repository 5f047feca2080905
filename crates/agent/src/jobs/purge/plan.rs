//! Decides which binlogs to purge. The limits are relative to the free space, so binlogs yield to
//! growing data, and a volume with room keeps the configured retention.

use gtid::GtidSet;
use server::option_file::OptionFile;
use wire::variables::parse_size;

/// Rollbacks and their proofs read the last two binlogs (re-0).
const RETAINED_FILES: usize = 2;

/// How much of the volume's remaining space the binlogs use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pressure {
    /// More than the free space.
    High,
    /// More than three times the free space.
    Critical,
}

/// What the instances have applied. Received transactions do not count, because a replica fetches
/// them again if it loses its relay logs.
#[derive(Debug, Clone)]
pub(super) struct AppliedGtids {
    /// `None` if unknown.
    pub(super) primary: Option<GtidSet>,
    /// The names and GTIDs of the semi-sync replicas that responded.
    pub(super) replicas: Vec<(String, GtidSet)>,
    /// The number of replicas, including absent and joining ones.
    pub(super) expected_replicas: usize,
    pub(super) required_acks: usize,
    /// `None` if binlogs are not archived. Empty if the archiver does not respond.
    pub(super) archived: Option<GtidSet>,
}

/// Why a binlog must be kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Hold {
    /// It may contain errant or unacknowledged transactions.
    NotOnPrimary,
    /// A replica needs it from the primary, or from this instance after a failover.
    NotOnReplicas,
    /// Point-in-time recovery needs it. Ignored under critical pressure.
    Unarchived,
}

/// Every reason to keep the binlogs that contain `gtids` belongs here. mysqld's own expiry
/// ignores these holds.
fn find_hold(gtids: &GtidSet, applied: &AppliedGtids, pressure: Pressure) -> Option<Hold> {
    if !applied
        .primary
        .as_ref()
        .is_some_and(|set| set.contains(gtids))
    {
        return Some(Hold::NotOnPrimary);
    }
    let is_archived = applied
        .archived
        .as_ref()
        .is_none_or(|set| set.contains(gtids));
    if pressure == Pressure::High && !is_archived {
        return Some(Hold::Unarchived);
    }
    let required = match pressure {
        Pressure::High => applied.expected_replicas.max(applied.required_acks),
        // Re-cloning the other replicas is better than a full volume.
        Pressure::Critical => applied.required_acks,
    };
    (applied.replicas_with(gtids).count() < required).then_some(Hold::NotOnReplicas)
}

impl AppliedGtids {
    pub(super) fn replicas_with(&self, gtids: &GtidSet) -> impl Iterator<Item = &str> {
        let replicas = self.replicas.iter().filter(|(_, set)| set.contains(gtids));
        replicas.map(|(name, _)| name.as_str())
    }
}

/// Returns how many of the oldest files must go to end `pressure`.
pub(super) fn excess_files(sizes: &[u64], free_bytes: u64, pressure: Pressure) -> usize {
    let used: u64 = sizes.iter().sum();
    let space = used.saturating_add(free_bytes);
    let limit = match pressure {
        Pressure::High => space / 2,
        Pressure::Critical => space / 4 * 3,
    };
    files_above(sizes, limit)
}

/// Whether the settings ask mysqld to keep every binlog.
pub(super) fn is_expiry_disabled(file: &OptionFile) -> bool {
    file.get("binlog_expire_logs_auto_purge") == Some("0")
        || file.is_enabled("skip_binlog_expire_logs_auto_purge")
        || file.is_enabled("disable_binlog_expire_logs_auto_purge")
        || file.get("binlog_expire_logs_seconds").and_then(parse_size) == Some(0)
}

/// Returns how many files must go although expiry is disabled: those that cause critical pressure
/// and also use the last tenth of the volume. That tenth is three files of the default size.
pub(super) fn emergency_files(sizes: &[u64], free_bytes: u64, total_bytes: u64) -> usize {
    let space = free_bytes.saturating_add(sizes.iter().sum());
    let critical = excess_files(sizes, free_bytes, Pressure::Critical);
    critical.min(files_above(sizes, space.saturating_sub(total_bytes / 10)))
}

fn files_above(sizes: &[u64], limit: u64) -> usize {
    let mut used: u64 = sizes.iter().sum();
    let older = &sizes[..sizes.len().saturating_sub(RETAINED_FILES)];
    let excess = older.iter().take_while(|size| {
        let is_excess = used > limit;
        used -= **size;
        is_excess
    });
    excess.count()
}

/// Takes the GTIDs of the excess files, oldest first, of which the first `critical` cause critical
/// pressure. Returns how many to purge, and the hold if that pressure remains.
pub(super) fn plan_purge(
    files: &[GtidSet],
    critical: usize,
    applied: &AppliedGtids,
) -> (usize, Option<Hold>) {
    for (index, gtids) in files.iter().enumerate() {
        let pressure = if index < critical {
            Pressure::Critical
        } else {
            Pressure::High
        };
        if let Some(hold) = find_hold(gtids, applied, pressure) {
            return (index, (pressure == Pressure::Critical).then_some(hold));
        }
    }
    (files.len(), None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_follow_free_space_and_spare_the_last_two_files() {
        let excess = |sizes: &[u64], free| {
            [Pressure::High, Pressure::Critical].map(|pressure| excess_files(sizes, free, pressure))
        };
        assert_eq!(excess(&[10; 10], 100), [0, 0]);
        assert_eq!(excess(&[10; 10], 60), [2, 0]);
        assert_eq!(excess(&[10; 10], 20), [4, 1]);
        assert_eq!(excess(&[1, 500, 500], 0), [1, 1]);
        assert_eq!(excess(&[], 0), [0, 0]);
    }

    #[test]
    fn without_expiry_only_a_nearly_full_volume_costs_files() {
        let counts = [60, 20, 19, 5].map(|free| emergency_files(&[10; 10], free, 200));
        assert_eq!(counts, [0, 0, 1, 2]);
        // The data fills this volume, and not the binlogs.
        assert_eq!(emergency_files(&[10; 10], 60, 1000), 0);
    }

    #[test]
    fn recognizes_each_way_to_disable_expiry() {
        for (my_cnf, expected) in [
            ("binlog_expire_logs_seconds=604800", false),
            ("binlog_expire_logs_auto_purge=ON", false),
            ("loose-binlog-expire-logs-auto-purge=OFF", true),
            ("skip-binlog-expire-logs-auto-purge", true),
            ("binlog_expire_logs_seconds=0", true),
        ] {
            let file = OptionFile::parse(my_cnf);
            assert_eq!(is_expiry_disabled(&file), expected, "{my_cnf}");
        }
    }

    fn through(last: u32) -> GtidSet {
        format!("11111111-1111-1111-1111-111111111111:1-{last}")
            .parse()
            .unwrap()
    }

    #[test]
    fn keeps_unarchived_binlogs_until_the_pressure_is_critical() {
        let applied = AppliedGtids {
            primary: Some(through(9)),
            replicas: Vec::new(),
            expected_replicas: 0,
            required_acks: 0,
            archived: Some(through(1)),
        };
        let plan = |critical| plan_purge(&[1, 2, 3, 4].map(through), critical, &applied);
        assert_eq!([plan(0), plan(3)], [(1, None), (3, None)]);
    }

    #[test]
    fn purges_only_what_enough_instances_have_applied() {
        let plan = |critical, primary: Option<u32>, replicas: &[u32]| {
            let applied = AppliedGtids {
                primary: primary.map(through),
                replicas: replicas
                    .iter()
                    .map(|last| (String::new(), through(*last)))
                    .collect(),
                expected_replicas: 2,
                required_acks: 1,
                archived: None,
            };
            plan_purge(&[1, 2, 3, 4].map(through), critical, &applied)
        };
        assert_eq!(plan(0, Some(9), &[9, 9]), (4, None));
        // A lagging or absent replica loses only the files that cause critical pressure.
        assert_eq!(plan(0, Some(9), &[9, 1]), (1, None));
        assert_eq!(plan(0, Some(9), &[9]), (0, None));
        assert_eq!(plan(3, Some(9), &[9, 1]), (3, None));
        assert_eq!(plan(3, Some(9), &[2, 1]), (2, Some(Hold::NotOnReplicas)));
        assert_eq!(plan(3, Some(9), &[]), (0, Some(Hold::NotOnReplicas)));
        assert_eq!(plan(3, Some(1), &[9, 9]), (1, Some(Hold::NotOnPrimary)));
        assert_eq!(plan(3, None, &[9, 9]), (0, Some(Hold::NotOnPrimary)));
    }
}
