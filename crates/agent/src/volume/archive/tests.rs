//! Tests for creating, reading and deleting rollback archives.

use super::*;

const UUID: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

fn undone(kept: &GtidSet) -> Undone<'_> {
    Undone {
        uuid: UUID.parse().unwrap(),
        epoch: 3,
        kept,
        reason: ArchiveReason::Discard,
    }
}

#[test]
fn the_same_tail_is_kept_once_and_nothing_that_was_kept_is_overwritten() {
    let volume = tempfile::tempdir().unwrap();
    let (datadir, archive) = (volume.path().join("data"), volume.path().join("archive"));
    fs::create_dir_all(&datadir).unwrap();
    let log = datadir.join("relay.000001");
    let write = |content: &str| {
        let _absent = fs::remove_file(&log);
        fs::write(&log, content).unwrap();
        let index = datadir.join(format!("{}.index", layout::RELAY_LOG_BASENAME));
        fs::write(index, "./relay.000001\n").unwrap();
    };
    let stays = GtidSet::default();
    let kept = |tail: &str| {
        let on_disk = OnDisk {
            uuid: None,
            binlog: GtidSet::default(),
            relay: GtidSet::default(),
            tail: Vec::new(),
            undo: None,
        };
        let tail = format!("{UUID}:{tail}").parse().unwrap();
        let undone = undone(&stays);
        keep(&datadir, &archive, &on_disk, (undone, &tail), Logs::Relay).unwrap();
    };
    write("one");
    kept("5");
    kept("5");
    assert_eq!(list(&archive).unwrap().len(), 1);
    // A different file with the same name, then a different GTID set.
    write("two");
    kept("5");
    kept("6");
    let content = |suffix: &str| {
        let directory = archive.join(format!("{UUID}-3{suffix}"));
        fs::read_to_string(directory.join("relay.000001")).unwrap()
    };
    assert_eq!(list(&archive).unwrap().len(), 3);
    assert_eq!(
        [content(""), content("-2"), content("-3")],
        ["one", "two", "two"]
    );
}

/// A volume with one archive, which holds transaction 5.
struct Kept {
    volume: tempfile::TempDir,
    archive: Archive,
}

impl Kept {
    fn one() -> Self {
        let volume = tempfile::tempdir().unwrap();
        let kept = GtidSet::default();
        let name = undone(&kept).name();
        let directory = volume.path().join("archive").join(&name);
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("relay.000001"), "five").unwrap();
        let tail = format!("{UUID}:5").parse().unwrap();
        let manifest = undone(&kept).manifest(name, &tail, 4);
        describe(&volume.path().join("archive"), manifest).unwrap();
        let archive = list(&volume.path().join("archive")).unwrap().remove(0);
        Self { volume, archive }
    }

    fn at(&self) -> PathBuf {
        self.volume.path().join("archive")
    }

    fn manifest(&self) -> PathBuf {
        self.at().join(&self.archive.name).join(MANIFEST)
    }

    fn remove(&self, gtids: &str, older_than: Option<u64>) -> Result<Option<Archive>, String> {
        let gtids = gtids.parse().unwrap();
        let older_than = older_than.map(std::time::Duration::from_secs);
        let named = (self.archive.name.as_str(), &gtids);
        removal::remove(self.volume.path(), &self.at(), named, older_than)
            .map_err(|error| error.to_string())
    }

    fn is_listed(&self) -> bool {
        list(&self.at()).unwrap().contains(&self.archive)
    }
}

#[test]
fn an_archive_keeps_its_time_however_often_it_is_described() {
    let kept = Kept::one();
    assert!(kept.archive.at_seconds.is_some());
    let early = Archive {
        at_seconds: Some(7),
        ..kept.archive.clone()
    };
    fs::write(kept.manifest(), serde_json::to_vec(&early).unwrap()).unwrap();
    describe(&kept.at(), kept.archive.clone()).unwrap();
    assert_eq!(list(&kept.at()).unwrap()[0].at_seconds, Some(7));
}

#[test]
fn an_archive_of_an_older_or_a_newer_agent_is_read() {
    let kept = Kept::one();
    let name = &kept.archive.name;
    let old =
        format!(r#"{{"name":"{name}","uuid":"{UUID}","epoch":3,"gtids":"{UUID}:5","bytes":4}}"#);
    fs::write(kept.manifest(), &old).unwrap();
    let written = fs::metadata(kept.manifest()).unwrap().mtime();
    let read = list(&kept.at()).unwrap().remove(0);
    assert_eq!(read.at_seconds, u64::try_from(written).ok());
    assert_eq!(
        (read.reason, read.kept.is_empty()),
        (ArchiveReason::Unknown, true)
    );
    let new = old.replace('}', r#","reason":"Buried","colour":"red"}"#);
    fs::write(kept.manifest(), new).unwrap();
    assert_eq!(list(&kept.at()).unwrap()[0].reason, ArchiveReason::Unknown);
}

#[test]
fn only_what_is_named_and_old_enough_is_dropped_and_nothing_while_a_tail_is_undone() {
    let kept = Kept::one();
    let five = format!("{UUID}:5");
    let refused = |removed: Result<Option<Archive>, String>, why: &str| {
        let error = removed.unwrap_err();
        assert!(error.contains(why), "{error}");
        assert!(kept.is_listed(), "{why}");
    };
    refused(kept.remove(&format!("{UUID}:5-6"), None), "holds");
    refused(
        kept.remove(&five, Some(3600)),
        "is less than 3600 s old according to the agent's clock",
    );
    let undo = wire::Undo {
        uuid: UUID.parse().unwrap(),
        epoch: 3,
        kept: GtidSet::default(),
        how: wire::Undoing::Trim,
        why: String::new(),
    };
    crate::volume::record::write_undo(kept.volume.path(), &undo).unwrap();
    refused(kept.remove(&five, None), "a rollback is in progress");
    crate::volume::record::remove_undo(kept.volume.path()).unwrap();

    // Simulate a deletion that was interrupted after the rename.
    let half = kept.volume.path().join(removal::DROPPED);
    fs::create_dir_all(half.join("rest")).unwrap();
    assert_eq!(kept.remove(&five, None), Ok(Some(kept.archive.clone())));
    assert!(!kept.is_listed() && !half.exists());
    assert_eq!(kept.remove(&five, None), Ok(None), "already deleted");

    // A path is not accepted as an archive name.
    fs::create_dir_all(kept.volume.path().join("data")).unwrap();
    let gtids = GtidSet::default();
    let away = removal::remove(kept.volume.path(), &kept.at(), ("../data", &gtids), None);
    assert_eq!(away.unwrap(), None);
    assert!(kept.volume.path().join("data").exists());
}

#[test]
fn an_archive_from_the_future_is_not_old() {
    let kept = Kept::one();
    let future = Archive {
        at_seconds: Some(u64::from(u32::MAX)),
        ..kept.archive.clone()
    };
    fs::write(kept.manifest(), serde_json::to_vec(&future).unwrap()).unwrap();
    let removed = kept.remove(&format!("{UUID}:5"), Some(0));
    assert!(removed.unwrap_err().contains("0 s old"));
}
