//! Truncation tests on synthetic volumes. The mysqld test tier covers crash recovery.

use std::fs;

use binlog::kind::{ANONYMOUS_GTID, PREVIOUS_GTIDS, ROTATE, STOP};
use gtid::Uuid;
use tempfile::TempDir;
use wire::{RollbackArchive, RollbackArchiveReason, RollbackMethod, VolumeState};

use super::*;
use crate::volume::archive;
use crate::volume::binlog::BinlogScan;
use crate::volume::binlog::tests::{event, file, gtid, gtid_set, query};
use crate::volume::live_binlog::LiveBinlog;
use crate::volume::on_disk::scan_volume;
use crate::volume::record::{read_rollback_marker, write_rollback_marker};

const OLD: &str = "11111111-1111-1111-1111-111111111111";

fn ddl(number: u64) -> Vec<u8> {
    [gtid(number), query("CREATE TABLE t (id INT)")].concat()
}

fn binlog(in_use: bool, events: &[Vec<u8>]) -> Vec<u8> {
    let previous = event(PREVIOUS_GTIDS, 0, &0_u64.to_le_bytes());
    file(in_use, &[vec![previous], events.to_vec()].concat())
}

/// A crashed server whose last binlog has transactions 1 to 5 and part of 6.
struct CrashedVolume {
    _directory: TempDir,
    datadir: PathBuf,
    agent_dir: PathBuf,
    archive: PathBuf,
    undo: RollbackMarker,
}

impl CrashedVolume {
    fn new() -> Self {
        let torn = gtid(6)[..30].to_vec();
        Self::with_binlog(&binlog(
            true,
            &[ddl(1), ddl(2), ddl(3), ddl(4), ddl(5), torn],
        ))
    }

    fn with_binlog(last: &[u8]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        fs::create_dir_all(at("data")).unwrap();
        fs::create_dir_all(at("katazuke")).unwrap();
        fs::write(at("data/auto.cnf"), format!("[auto]\nserver-uuid={OLD}\n")).unwrap();
        fs::write(at("data/binlog.000001"), binlog(false, &[])).unwrap();
        fs::write(at("data/binlog.000002"), last).unwrap();
        let index = "./binlog.000001\n./binlog.000002\n";
        fs::write(at("data/binlog.index"), index).unwrap();
        Self {
            datadir: at("data"),
            agent_dir: at("katazuke"),
            archive: at("katazuke/archive"),
            undo: RollbackMarker {
                uuid: OLD.parse().unwrap(),
                epoch: 7,
                kept: gtid_set(&format!("{OLD}:1-3")),
                method: RollbackMethod::Trim,
                fallback_reason: String::new(),
            },
            _directory: directory,
        }
    }

    fn on_disk(&self) -> DataDirState {
        let known = LiveBinlog::default();
        let volume =
            scan_volume(&self.datadir, &self.agent_dir, &known, &GtidSet::default()).volume;
        let VolumeState::Data { on_disk } = volume else {
            panic!("{volume:?}")
        };
        on_disk
    }

    /// Runs a limited number of steps to simulate an agent crash.
    fn run_steps(&self, limit: usize) -> usize {
        let trim = BinlogTruncator {
            datadir: &self.datadir,
            archive: &self.archive,
            marker: &self.undo,
        };
        let steps = trim.remaining_steps().unwrap();
        for step in steps.iter().take(limit) {
            trim.execute_step(step).unwrap();
        }
        steps.len().min(limit)
    }

    fn assert_truncated(&self) {
        let on_disk = self.on_disk();
        assert_eq!(on_disk.binlog, self.undo.kept);
        assert_eq!(on_disk.uuid, None, "the next start generates a new UUID");
        let whole = binlog(true, &[ddl(1), ddl(2), ddl(3)]);
        assert_eq!(fs::read(self.datadir.join("binlog.000002")).unwrap(), whole);
        let archives = archive::list(&self.archive).unwrap();
        let [
            RollbackArchive {
                name,
                uuid,
                epoch,
                gtids,
                bytes,
                at_seconds,
                kept,
                reason,
            },
        ] = archives.as_slice()
        else {
            panic!("{archives:?}")
        };
        assert_eq!((uuid.to_string().as_str(), *epoch), (OLD, 7));
        assert_eq!(*gtids, gtid_set(&format!("{OLD}:4-5")));
        assert!(at_seconds.is_some(), "the archive has a timestamp");
        assert_eq!(
            (kept, *reason),
            (&self.undo.kept, RollbackArchiveReason::Trim)
        );
        let file = fs::read(self.archive.join(name).join("binlog.000002")).unwrap();
        assert_eq!(file, binlog(true, &[ddl(4), ddl(5)]), "a standalone binlog");
        assert_eq!(*bytes, file.len() as u64);
        assert_eq!(
            BinlogScan::from_file(std::io::Cursor::new(file))
                .unwrap()
                .gtids,
            *gtids
        );
    }
}

#[test]
fn resumes_after_crash_at_any_step() {
    for died_after in 0..=2 {
        let crashed = CrashedVolume::new();
        assert_eq!(crashed.run_steps(died_after), died_after);
        assert_eq!(crashed.run_steps(9), 2 - died_after);
        crashed.assert_truncated();
    }
}

#[test]
fn crash_before_uuid_removal_archives_once() {
    let crashed = CrashedVolume::new();
    let auto_cnf = fs::read(crashed.datadir.join("auto.cnf")).unwrap();
    crashed.run_steps(1);
    fs::write(crashed.datadir.join("auto.cnf"), auto_cnf).unwrap();
    crashed.run_steps(9);
    crashed.assert_truncated();
}

#[test]
fn completes_partial_archive_and_preserves_others() {
    let crashed = CrashedVolume::new();
    let other = crashed.archive.join(format!("{OLD}-7"));
    fs::create_dir_all(&other).unwrap();
    fs::write(other.join("binlog.tmp"), "half").unwrap();
    crashed.run_steps(9);
    crashed.assert_truncated();

    let crashed = CrashedVolume::new();
    let other = crashed.archive.join(format!("{OLD}-7"));
    fs::create_dir_all(&other).unwrap();
    fs::write(other.join("binlog.000002"), "of another time").unwrap();
    crashed.run_steps(9);
    assert_eq!(
        archive::list(&crashed.archive).unwrap()[0].name,
        format!("{OLD}-7-2")
    );
    let left = fs::read_to_string(other.join("binlog.000002")).unwrap();
    assert_eq!(left, "of another time");
}

#[test]
fn keeps_already_renewed_uuid() {
    let crashed = CrashedVolume::new();
    crashed.run_steps(9);
    let new = format!(
        "[auto]\nserver-uuid={}\n",
        "2".repeat(8) + "-2222-2222-2222-222222222222"
    );
    fs::write(crashed.datadir.join("auto.cnf"), &new).unwrap();
    assert_eq!(crashed.run_steps(9), 0);
    assert_eq!(
        fs::read_to_string(crashed.datadir.join("auto.cnf")).unwrap(),
        new
    );
}

#[test]
fn rejects_unsupported_binlogs() {
    let all = |more: &[Vec<u8>]| [vec![ddl(1), ddl(2), ddl(3), ddl(4)], more.to_vec()].concat();
    let cases = [
        (binlog(false, &all(&[])), "in-use flag"),
        (binlog(true, &all(&[event(STOP, 0, &[])])), "Stop"),
        (binlog(true, &all(&[event(ROTATE, 0, &[0; 20])])), "Rotate"),
        (
            binlog(true, &[ddl(1), ddl(4), ddl(2)]),
            "must be kept but follows",
        ),
        (
            binlog(
                true,
                &all(&[event(ANONYMOUS_GTID, 0, &[0; 44]), query("DROP TABLE t")]),
            ),
            "without GTIDs",
        ),
        (b"\xfdbin".to_vec(), "encrypted"),
    ];
    for (bytes, reason) in cases {
        let crashed = CrashedVolume::with_binlog(&bytes);
        let error = find_truncation_range(&crashed.datadir, &crashed.undo.kept).unwrap_err();
        assert!(error.is_permanent(), "{error}");
        assert!(error.to_string().contains(reason), "{error}");
    }
    let crashed = CrashedVolume::new();
    let other = crashed.agent_dir.join("another-name");
    fs::hard_link(crashed.datadir.join("binlog.000002"), other).unwrap();
    let error = find_truncation_range(&crashed.datadir, &crashed.undo.kept).unwrap_err();
    assert!(
        matches!(error, TruncationError::HardLinked { .. }),
        "{error}"
    );
    assert!(error.is_permanent());
}

#[test]
fn truncates_only_own_transactions_in_last_binlog() {
    let crashed = CrashedVolume::new();
    let on_disk = crashed.on_disk();
    let own = gtid_set(&format!("{OLD}:4-5"));
    assert_eq!(check_truncatable(&on_disk, &own), Ok(()));
    let relayed = DataDirState {
        relay: gtid_set(&format!("{OLD}:5")),
        ..on_disk.clone()
    };
    let foreign: Uuid = "33333333-3333-3333-3333-333333333333".parse().unwrap();
    let of_another = DataDirState {
        uuid: Some(foreign),
        ..on_disk.clone()
    };
    let no_binlog = DataDirState {
        last_binlogs: Vec::new(),
        ..on_disk.clone()
    };
    for (on_disk, tail, reason) in [
        (relayed, own.clone(), "not confined to the last binlog"),
        (
            on_disk,
            gtid_set(&format!("{OLD}:4-9")),
            "6-9 is not confined to the last binlog",
        ),
        (of_another, own.clone(), "originated on another server"),
        (no_binlog, own, "no binlog"),
    ] {
        let error = check_truncatable(&on_disk, &tail).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn legacy_marker_defaults_to_discard() {
    let crashed = CrashedVolume::new();
    write_rollback_marker(&crashed.agent_dir, &crashed.undo).unwrap();
    assert_eq!(
        read_rollback_marker(&crashed.agent_dir).unwrap(),
        Some(crashed.undo.clone())
    );
    let path = crashed.agent_dir.join("undo.json");
    let old = format!("{{\"uuid\":\"{OLD}\",\"epoch\":7,\"kept\":\"\"}}");
    fs::write(path, old).unwrap();
    let how = read_rollback_marker(&crashed.agent_dir)
        .unwrap()
        .unwrap()
        .method;
    assert_eq!(how, RollbackMethod::Discard);
}
