//! Rollback archives: transactions saved before a rollback, in files that mysqlbinlog can read.
//!
//! Logs that will be deleted are hard-linked, which needs no space. Transactions in a binlog that
//! will be truncated are copied, because a link would be truncated too. See [`removal`] for
//! deletion.

mod manifest;
pub(crate) mod removal;

use std::{
    fs::{self, File},
    io::{self, BufReader, Read, Seek, SeekFrom},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use gtid::{GtidSet, Uuid};
use wire::{Archive, ArchiveReason, OnDisk, layout};

pub(crate) use manifest::{list, listings};

use super::{
    binlog::cut::Cut,
    durable,
    on_disk::{OnDiskError, index},
};
use manifest::{Lock, MANIFEST, describe};

/// A rollback archive could not be written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveError {
    #[error(transparent)]
    Index(#[from] OnDiskError),
    #[error("failed to archive {path}: {source}")]
    Keep { path: PathBuf, source: io::Error },
    #[error("failed to encode the archive manifest: {0}")]
    Encode(#[from] serde_json::Error),
}

/// The server, retained GTIDs and method of a rollback.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Undone<'a> {
    pub(crate) uuid: Uuid,
    pub(crate) epoch: u64,
    pub(crate) kept: &'a GtidSet,
    pub(crate) reason: ArchiveReason,
}

impl Undone<'_> {
    fn manifest(&self, name: String, tail: &GtidSet, bytes: u64) -> Archive {
        let Self {
            uuid,
            epoch,
            kept,
            reason,
        } = *self;
        Archive {
            name,
            uuid,
            epoch,
            gtids: tail.clone(),
            bytes,
            at_seconds: None,
            kept: kept.clone(),
            reason,
        }
    }

    fn name(&self) -> String {
        format!("{}-{}", self.uuid, self.epoch)
    }
}

/// The logs to include in an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Logs {
    /// Binlogs and relay logs.
    All,
    /// Relay logs.
    Relay,
}

/// Hard-links and fsyncs the logs that hold the transactions to roll back. Idempotent.
pub(crate) fn keep(
    datadir: &Path,
    archive_dir: &Path,
    on_disk: &OnDisk,
    (undone, tail): (Undone<'_>, &GtidSet),
    logs: Logs,
) -> Result<(), ArchiveError> {
    let _lock = Lock::take(archive_dir)?;
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| ArchiveError::Keep { path, source }
    };
    let files = files(datadir, on_disk, tail, logs)?;
    let (name, directory) = place(archive_dir, &undone.name(), tail, |directory| {
        are_absent_or_linked(directory, &files)
    })?;
    fs::create_dir_all(&directory).map_err(failed(&directory))?;
    let mut bytes = 0;
    for path in files {
        let target = within(&directory, &path);
        match fs::hard_link(&path, &target) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(source) => return Err(failed(&path)(source)),
        }
        bytes += fs::metadata(&target).map_err(failed(&target))?.size();
    }
    describe(archive_dir, undone.manifest(name, tail, bytes))
}

/// Copies the binlog header and the range to truncate into a new, fsynced binlog. Idempotent.
pub(crate) fn keep_cut(
    binlog: &Path,
    archive_dir: &Path,
    (undone, cut): (Undone<'_>, &Cut),
) -> Result<(), ArchiveError> {
    let _lock = Lock::take(archive_dir)?;
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| ArchiveError::Keep { path, source }
    };
    let (name, directory) = place(archive_dir, &undone.name(), &cut.gtids, |directory| {
        is_absent_or_a_copy(binlog, cut, &within(directory, binlog))
    })?;
    fs::create_dir_all(&directory).map_err(failed(&directory))?;
    let target = within(&directory, binlog);
    if !target.exists() {
        let copy = tail(binlog, cut).map_err(failed(binlog))?;
        durable::write_from(&target, copy).map_err(failed(&target))?;
    }
    let bytes = fs::metadata(&target).map_err(failed(&target))?.size();
    describe(archive_dir, undone.manifest(name, &cut.gtids, bytes))
}

/// Reads the binlog header followed by the range to truncate.
fn tail(binlog: &Path, cut: &Cut) -> io::Result<impl Read + use<>> {
    let head = File::open(binlog)?.take(cut.head);
    let mut tail = File::open(binlog)?;
    tail.seek(SeekFrom::Start(cut.at))?;
    Ok(head.chain(tail.take(cut.end - cut.at)))
}

fn is_absent_or_a_copy(binlog: &Path, cut: &Cut, target: &Path) -> Result<bool, ArchiveError> {
    let failed = |source| ArchiveError::Keep {
        path: target.to_owned(),
        source,
    };
    let there = match File::open(target) {
        Ok(there) => there,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        Err(source) => return Err(failed(source)),
    };
    let wanted = tail(binlog, cut).map_err(failed)?;
    let (mut there, mut wanted) = (
        BufReader::new(there).bytes(),
        BufReader::new(wanted).bytes(),
    );
    loop {
        let (one, other) = (there.next().transpose(), wanted.next().transpose());
        match (one.map_err(failed)?, other.map_err(failed)?) {
            (None, None) => return Ok(true),
            (one, other) if one != other => return Ok(false),
            (_, _) => {}
        }
    }
}

fn within(directory: &Path, path: &Path) -> PathBuf {
    directory.join(path.file_name().unwrap_or(path.as_os_str()))
}

/// Picks the first directory `name`, `name-2`, … without a conflicting manifest or file.
fn place(
    archive_dir: &Path,
    name: &str,
    tail: &GtidSet,
    fits: impl Fn(&Path) -> Result<bool, ArchiveError>,
) -> Result<(String, PathBuf), ArchiveError> {
    let mut suffix = 1_u64;
    loop {
        let name = match suffix {
            1 => name.to_owned(),
            _ => format!("{name}-{suffix}"),
        };
        let directory = archive_dir.join(&name);
        if is_of(&directory, tail)? && fits(&directory)? {
            return Ok((name, directory));
        }
        suffix += 1;
    }
}

/// Whether the directory has no manifest, or one for the same GTIDs.
fn is_of(directory: &Path, tail: &GtidSet) -> Result<bool, ArchiveError> {
    let manifest = directory.join(MANIFEST);
    match fs::read(&manifest) {
        // Treat an unparsable manifest as belonging to another archive.
        Ok(content) => {
            Ok(serde_json::from_slice::<Archive>(&content)
                .is_ok_and(|archive| archive.gtids == *tail))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(source) => Err(ArchiveError::Keep {
            path: manifest,
            source,
        }),
    }
}

fn are_absent_or_linked(directory: &Path, files: &[PathBuf]) -> Result<bool, ArchiveError> {
    let keep = |path: &Path, source| ArchiveError::Keep {
        path: path.to_owned(),
        source,
    };
    for path in files {
        let target = within(directory, path);
        match fs::symlink_metadata(&target) {
            Ok(there) => {
                let here = fs::metadata(path).map_err(|source| keep(path, source))?;
                if (there.dev(), there.ino()) != (here.dev(), here.ino()) {
                    return Ok(false);
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(source) => return Err(keep(&target, source)),
        }
    }
    Ok(true)
}

/// Returns all relay logs and, if requested, the last two binlogs. Includes all binlogs if the
/// transactions to roll back are older.
fn files(
    datadir: &Path,
    on_disk: &OnDisk,
    tail: &GtidSet,
    logs: Logs,
) -> Result<Vec<PathBuf>, OnDiskError> {
    let mut files = index(datadir, layout::RELAY_LOG_BASENAME)?;
    match logs {
        Logs::Relay => {}
        Logs::All => {
            let binlogs = index(datadir, layout::BINLOG_BASENAME)?;
            let held = on_disk
                .tail
                .iter()
                .fold(on_disk.relay.clone(), |held, file| held.union(&file.gtids));
            let old = if held.contains(tail) {
                binlogs.len().saturating_sub(2)
            } else {
                0
            };
            files.extend(binlogs.into_iter().skip(old));
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests;
