//! Truncation tests on synthetic volumes. The mysqld test tier covers crash recovery.

use std::fs;

use gtid::Uuid;
use tempfile::TempDir;
use wire::{Archive, ArchiveReason, Undoing, Volume};

use super::*;
use crate::volume::{
    archive,
    binlog::Scan,
    binlog::tests::{event, file, gtid, query, set},
    live_binlog::LiveBinlog,
    on_disk::volume,
    record::{read_undo, write_undo},
};

const OLD: &str = "11111111-1111-1111-1111-111111111111";
/// Binlog event type codes.
const PREVIOUS_GTIDS: u8 = 35;
const STOP: u8 = 3;
const ROTATE: u8 = 4;

fn ddl(number: u64) -> Vec<u8> {
    [gtid(number), query("CREATE TABLE t (id INT)")].concat()
}

fn binlog(in_use: bool, events: &[Vec<u8>]) -> Vec<u8> {
    let previous = event(PREVIOUS_GTIDS, 0, &0_u64.to_le_bytes());
    file(in_use, &[vec![previous], events.to_vec()].concat())
}

/// A crashed server whose last binlog has transactions 1 to 5 and part of 6.
struct Crashed {
    _directory: TempDir,
    datadir: PathBuf,
    agent_dir: PathBuf,
    archive: PathBuf,
    undo: Undo,
}

impl Crashed {
    fn new() -> Self {
        let torn = gtid(6)[..30].to_vec();
        Self::with(&binlog(
            true,
            &[ddl(1), ddl(2), ddl(3), ddl(4), ddl(5), torn],
        ))
    }

    fn with(last: &[u8]) -> Self {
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
            undo: Undo {
                uuid: OLD.parse().unwrap(),
                epoch: 7,
                kept: set(&format!("{OLD}:1-3")),
                how: Undoing::Trim,
                why: String::new(),
            },
            _directory: directory,
        }
    }

    fn on_disk(&self) -> OnDisk {
        let known = LiveBinlog::default();
        let volume = volume(&self.datadir, &self.agent_dir, &known, &GtidSet::default()).volume;
        let Volume::Data { on_disk } = volume else {
            panic!("{volume:?}")
        };
        on_disk
    }

    /// Runs a limited number of steps to simulate an agent crash.
    fn steps(&self, most: usize) -> usize {
        let trim = Trim {
            datadir: &self.datadir,
            archive: &self.archive,
            undo: &self.undo,
        };
        let steps = trim.steps().unwrap();
        for step in steps.iter().take(most) {
            trim.take(step).unwrap();
        }
        steps.len().min(most)
    }

    fn assert_trimmed(&self) {
        let on_disk = self.on_disk();
        assert_eq!(on_disk.binlog, self.undo.kept);
        assert_eq!(on_disk.uuid, None, "the next start generates a new UUID");
        let whole = binlog(true, &[ddl(1), ddl(2), ddl(3)]);
        assert_eq!(fs::read(self.datadir.join("binlog.000002")).unwrap(), whole);
        let archives = archive::list(&self.archive).unwrap();
        let [
            Archive {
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
        assert_eq!(*gtids, set(&format!("{OLD}:4-5")));
        assert!(at_seconds.is_some(), "the archive has a timestamp");
        assert_eq!((kept, *reason), (&self.undo.kept, ArchiveReason::Trim));
        let file = fs::read(self.archive.join(name).join("binlog.000002")).unwrap();
        assert_eq!(file, binlog(true, &[ddl(4), ddl(5)]), "a standalone binlog");
        assert_eq!(*bytes, file.len() as u64);
        assert_eq!(Scan::of(std::io::Cursor::new(file)).unwrap().gtids, *gtids);
    }
}

#[test]
fn a_tail_is_archived_and_cut_off_whenever_the_agent_died_meanwhile() {
    for died_after in 0..=2 {
        let crashed = Crashed::new();
        assert_eq!(crashed.steps(died_after), died_after);
        assert_eq!(crashed.steps(9), 2 - died_after);
        crashed.assert_trimmed();
    }
}

#[test]
fn an_agent_that_died_between_the_archive_and_auto_cnf_archives_once() {
    let crashed = Crashed::new();
    let auto_cnf = fs::read(crashed.datadir.join("auto.cnf")).unwrap();
    crashed.steps(1);
    fs::write(crashed.datadir.join("auto.cnf"), auto_cnf).unwrap();
    crashed.steps(9);
    crashed.assert_trimmed();
}

#[test]
fn half_an_archive_is_made_whole_and_another_tail_is_left_alone() {
    let crashed = Crashed::new();
    let other = crashed.archive.join(format!("{OLD}-7"));
    fs::create_dir_all(&other).unwrap();
    fs::write(other.join("binlog.tmp"), "half").unwrap();
    crashed.steps(9);
    crashed.assert_trimmed();

    let crashed = Crashed::new();
    let other = crashed.archive.join(format!("{OLD}-7"));
    fs::create_dir_all(&other).unwrap();
    fs::write(other.join("binlog.000002"), "of another time").unwrap();
    crashed.steps(9);
    assert_eq!(
        archive::list(&crashed.archive).unwrap()[0].name,
        format!("{OLD}-7-2")
    );
    let left = fs::read_to_string(other.join("binlog.000002")).unwrap();
    assert_eq!(left, "of another time");
}

#[test]
fn a_volume_whose_uuid_is_new_already_is_not_given_another() {
    let crashed = Crashed::new();
    crashed.steps(9);
    let new = format!(
        "[auto]\nserver-uuid={}\n",
        "2".repeat(8) + "-2222-2222-2222-222222222222"
    );
    fs::write(crashed.datadir.join("auto.cnf"), &new).unwrap();
    assert_eq!(crashed.steps(9), 0);
    assert_eq!(
        fs::read_to_string(crashed.datadir.join("auto.cnf")).unwrap(),
        new
    );
}

#[test]
fn what_cannot_be_cut_is_said_and_left_as_it_is() {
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
            binlog(true, &all(&[event(34, 0, &[0; 44]), query("DROP TABLE t")])),
            "without GTIDs",
        ),
        (b"\xfdbin".to_vec(), "encrypted"),
    ];
    for (bytes, why) in cases {
        let crashed = Crashed::with(&bytes);
        let error = tail(&crashed.datadir, &crashed.undo.kept).unwrap_err();
        assert!(error.is_lasting(), "{error}");
        assert!(error.to_string().contains(why), "{error}");
    }
    let crashed = Crashed::new();
    let other = crashed.agent_dir.join("another-name");
    fs::hard_link(crashed.datadir.join("binlog.000002"), other).unwrap();
    let error = tail(&crashed.datadir, &crashed.undo.kept).unwrap_err();
    assert!(matches!(error, TrimError::Linked { .. }), "{error}");
    assert!(error.is_lasting());
}

#[test]
fn only_a_tail_of_its_own_in_the_last_binlog_is_trimmable() {
    let crashed = Crashed::new();
    let on_disk = crashed.on_disk();
    let own = set(&format!("{OLD}:4-5"));
    assert_eq!(trimmable(&on_disk, &own), Ok(()));
    let relayed = OnDisk {
        relay: set(&format!("{OLD}:5")),
        ..on_disk.clone()
    };
    let foreign: Uuid = "33333333-3333-3333-3333-333333333333".parse().unwrap();
    let of_another = OnDisk {
        uuid: Some(foreign),
        ..on_disk.clone()
    };
    let no_binlog = OnDisk {
        tail: Vec::new(),
        ..on_disk.clone()
    };
    for (on_disk, tail, why) in [
        (relayed, own.clone(), "not confined to the last binlog"),
        (
            on_disk,
            set(&format!("{OLD}:4-9")),
            "6-9 is not confined to the last binlog",
        ),
        (of_another, own.clone(), "originated on another server"),
        (no_binlog, own, "no binlog"),
    ] {
        let error = trimmable(&on_disk, &tail).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_marker_of_an_older_agent_is_one_of_a_discard() {
    let crashed = Crashed::new();
    write_undo(&crashed.agent_dir, &crashed.undo).unwrap();
    assert_eq!(
        read_undo(&crashed.agent_dir).unwrap(),
        Some(crashed.undo.clone())
    );
    let path = crashed.agent_dir.join("undo.json");
    let old = format!("{{\"uuid\":\"{OLD}\",\"epoch\":7,\"kept\":\"\"}}");
    fs::write(path, old).unwrap();
    let how = read_undo(&crashed.agent_dir).unwrap().unwrap().how;
    assert_eq!(how, Undoing::Discard);
}
