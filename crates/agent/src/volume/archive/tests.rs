//! Tests for creating, reading and deleting rollback archives.

use super::*;

const UUID: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

fn rollback_metadata(kept: &GtidSet) -> RollbackMetadata<'_> {
    RollbackMetadata {
        uuid: UUID.parse().unwrap(),
        epoch: 3,
        kept,
        reason: RollbackArchiveReason::Discard,
    }
}

#[test]
fn archiving_is_idempotent_and_never_overwrites() {
    let volume = tempfile::tempdir().unwrap();
    let datadir = volume.path().join("data");
    let archive = volume.path().join("archive");
    fs::create_dir_all(&datadir).unwrap();
    let log = datadir.join("relay.000001");
    let write = |content: &str| {
        let _absent = fs::remove_file(&log);
        fs::write(&log, content).unwrap();
        let index = datadir.join(format!("{}.index", layout::RELAY_LOG_BASENAME));
        fs::write(index, "./relay.000001\n").unwrap();
    };
    let retained = GtidSet::default();
    let kept = |tail: &str| {
        let on_disk = DataDirState {
            no_op_gtids: GtidSet::default(),
            uuid: None,
            binlog: GtidSet::default(),
            relay: GtidSet::default(),
            last_binlogs: Vec::new(),
            rollback: None,
        };
        let tail = format!("{UUID}:{tail}").parse().unwrap();
        let metadata = rollback_metadata(&retained);
        archive_logs(
            &datadir,
            &archive,
            &on_disk,
            metadata,
            &tail,
            LogSelection::Relay,
        )
        .unwrap();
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
struct ArchiveFixture {
    volume: tempfile::TempDir,
    archive: RollbackArchive,
}

impl ArchiveFixture {
    fn new() -> Self {
        let volume = tempfile::tempdir().unwrap();
        let kept = GtidSet::default();
        let name = rollback_metadata(&kept).archive_name();
        let directory = volume.path().join("archive").join(&name);
        fs::create_dir_all(&directory).unwrap();
        fs::write(directory.join("relay.000001"), "five").unwrap();
        let tail = format!("{UUID}:5").parse().unwrap();
        let manifest = rollback_metadata(&kept).manifest(name, &tail, 4);
        write_manifest(&volume.path().join("archive"), manifest).unwrap();
        let archive = list(&volume.path().join("archive")).unwrap().remove(0);
        Self { volume, archive }
    }

    fn archive_dir(&self) -> PathBuf {
        self.volume.path().join("archive")
    }

    fn manifest(&self) -> PathBuf {
        self.archive_dir()
            .join(&self.archive.name)
            .join(MANIFEST_FILE)
    }

    fn remove(
        &self,
        gtids: &str,
        older_than: Option<u64>,
    ) -> Result<Option<RollbackArchive>, String> {
        let gtids = gtids.parse().unwrap();
        let older_than = older_than.map(std::time::Duration::from_secs);
        removal::remove_archive(
            self.volume.path(),
            &self.archive_dir(),
            &self.archive.name,
            &gtids,
            older_than,
        )
        .map_err(|error| error.to_string())
    }

    fn is_listed(&self) -> bool {
        list(&self.archive_dir()).unwrap().contains(&self.archive)
    }
}

#[test]
fn rewriting_manifest_keeps_timestamp() {
    let kept = ArchiveFixture::new();
    assert!(kept.archive.at_seconds.is_some());
    let early = RollbackArchive {
        at_seconds: Some(7),
        ..kept.archive.clone()
    };
    fs::write(kept.manifest(), serde_json::to_vec(&early).unwrap()).unwrap();
    write_manifest(&kept.archive_dir(), kept.archive.clone()).unwrap();
    assert_eq!(list(&kept.archive_dir()).unwrap()[0].at_seconds, Some(7));
}

#[test]
fn reads_older_and_newer_manifests() {
    let kept = ArchiveFixture::new();
    let name = &kept.archive.name;
    let old =
        format!(r#"{{"name":"{name}","uuid":"{UUID}","epoch":3,"gtids":"{UUID}:5","bytes":4}}"#);
    fs::write(kept.manifest(), &old).unwrap();
    let written = fs::metadata(kept.manifest()).unwrap().mtime();
    let read = list(&kept.archive_dir()).unwrap().remove(0);
    assert_eq!(read.at_seconds, u64::try_from(written).ok());
    assert_eq!(
        (read.reason, read.kept.is_empty()),
        (RollbackArchiveReason::Unknown, true)
    );
    let new = old.replace('}', r#","reason":"Buried","colour":"red"}"#);
    fs::write(kept.manifest(), new).unwrap();
    assert_eq!(
        list(&kept.archive_dir()).unwrap()[0].reason,
        RollbackArchiveReason::Unknown
    );
}

#[test]
fn deletion_checks_gtids_age_and_rollback_marker() {
    let kept = ArchiveFixture::new();
    let five = format!("{UUID}:5");
    let refused = |removed: Result<Option<RollbackArchive>, String>, reason: &str| {
        let error = removed.unwrap_err();
        assert!(error.contains(reason), "{error}");
        assert!(kept.is_listed(), "{reason}");
    };
    refused(kept.remove(&format!("{UUID}:5-6"), None), "holds");
    refused(
        kept.remove(&five, Some(3600)),
        "is less than 3600 s old according to the agent's clock",
    );
    let undo = wire::RollbackMarker {
        uuid: UUID.parse().unwrap(),
        epoch: 3,
        kept: GtidSet::default(),
        method: wire::RollbackMethod::Trim,
        fallback_reason: String::new(),
    };
    crate::volume::record::write_rollback_marker(kept.volume.path(), &undo).unwrap();
    refused(kept.remove(&five, None), "a rollback is in progress");
    crate::volume::record::remove_rollback_marker(kept.volume.path()).unwrap();

    // Simulate a deletion that was interrupted after the rename.
    let leftover = kept.volume.path().join(removal::DELETING_DIR);
    fs::create_dir_all(leftover.join("rest")).unwrap();
    assert_eq!(kept.remove(&five, None), Ok(Some(kept.archive.clone())));
    assert!(!kept.is_listed() && !leftover.exists());
    assert_eq!(kept.remove(&five, None), Ok(None), "already deleted");

    // A path is not accepted as an archive name.
    fs::create_dir_all(kept.volume.path().join("data")).unwrap();
    let gtids = GtidSet::default();
    let result = removal::remove_archive(
        kept.volume.path(),
        &kept.archive_dir(),
        "../data",
        &gtids,
        None,
    );
    assert_eq!(result.unwrap(), None);
    assert!(kept.volume.path().join("data").exists());
}

#[test]
fn future_timestamp_is_not_expired() {
    let kept = ArchiveFixture::new();
    let future = RollbackArchive {
        at_seconds: Some(u64::from(u32::MAX)),
        ..kept.archive.clone()
    };
    fs::write(kept.manifest(), serde_json::to_vec(&future).unwrap()).unwrap();
    let removed = kept.remove(&format!("{UUID}:5"), Some(0));
    assert!(removed.unwrap_err().contains("0 s old"));
}
