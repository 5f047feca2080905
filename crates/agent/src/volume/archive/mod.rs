//! Rollback archives: transactions saved before a rollback, in files that mysqlbinlog can read.
//!
//! Logs that will be deleted are hard-linked, which needs no space. Transactions in a binlog that
//! will be truncated are copied, because a link would be truncated too. See [`removal`] for
//! deletion.

mod manifest;
pub(crate) mod removal;
mod rows;
pub(crate) mod text;

use std::{
    fs::{self, File},
    io::{self, BufReader, Read, Seek, SeekFrom},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use gtid::{GtidSet, Uuid};
use wire::{DataDirState, RollbackArchive, RollbackArchiveReason, layout};

use super::binlog::truncation_range::TruncationRange;
use super::durable;
use super::on_disk::{VolumeScanError, read_log_index};
use manifest::{ArchiveLock, MANIFEST_FILE, write_manifest};
pub(crate) use manifest::{list, list_with_files};

#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveError {
    #[error(transparent)]
    Index(#[from] VolumeScanError),
    #[error("failed to archive {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
    #[error("failed to encode the archive manifest: {0}")]
    Encode(#[from] serde_json::Error),
}

fn io_error(path: &Path) -> impl Fn(io::Error) -> ArchiveError + Copy {
    move |source| ArchiveError::Io {
        path: path.to_owned(),
        source,
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct RollbackMetadata<'a> {
    pub(crate) uuid: Uuid,
    pub(crate) epoch: u64,
    pub(crate) kept: &'a GtidSet,
    pub(crate) reason: RollbackArchiveReason,
}

impl RollbackMetadata<'_> {
    fn manifest(&self, name: String, rolled_back: &GtidSet, bytes: u64) -> RollbackArchive {
        RollbackArchive {
            name,
            uuid: self.uuid,
            epoch: self.epoch,
            gtids: rolled_back.clone(),
            bytes,
            at_seconds: None,
            kept: self.kept.clone(),
            reason: self.reason,
        }
    }

    fn archive_name(&self) -> String {
        format!("{}-{}", self.uuid, self.epoch)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LogSelection {
    /// Binlogs and relay logs.
    All,
    Relay,
}

/// Hard-links and fsyncs the logs that hold the transactions to roll back. Idempotent.
pub(crate) fn archive_logs(
    datadir: &Path,
    archive_dir: &Path,
    on_disk: &DataDirState,
    metadata: RollbackMetadata<'_>,
    rolled_back: &GtidSet,
    logs: LogSelection,
) -> Result<(), ArchiveError> {
    let _lock = ArchiveLock::acquire(archive_dir)?;
    let files = logs_to_archive(datadir, on_disk, rolled_back, logs)?;
    let (name, directory) = choose_directory(
        archive_dir,
        &metadata.archive_name(),
        rolled_back,
        |directory| are_absent_or_linked(directory, &files),
    )?;
    fs::create_dir_all(&directory).map_err(io_error(&directory))?;
    let mut bytes = 0;
    for path in files {
        let target = destination_path(&directory, &path);
        match fs::hard_link(&path, &target) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(source) => return Err(io_error(&path)(source)),
        }
        bytes += fs::metadata(&target).map_err(io_error(&target))?.size();
    }
    write_manifest(archive_dir, metadata.manifest(name, rolled_back, bytes))
}

/// Copies the binlog header and the range to truncate into a new, fsynced binlog. Idempotent.
pub(crate) fn archive_binlog_range(
    binlog: &Path,
    archive_dir: &Path,
    metadata: RollbackMetadata<'_>,
    range: &TruncationRange,
) -> Result<(), ArchiveError> {
    let _lock = ArchiveLock::acquire(archive_dir)?;
    let (name, directory) = choose_directory(
        archive_dir,
        &metadata.archive_name(),
        &range.gtids,
        |directory| is_absent_or_a_copy(binlog, range, &destination_path(directory, binlog)),
    )?;
    fs::create_dir_all(&directory).map_err(io_error(&directory))?;
    let target = destination_path(&directory, binlog);
    if !target.exists() {
        let copy = read_binlog_range(binlog, range).map_err(io_error(binlog))?;
        durable::write_from(&target, copy).map_err(io_error(&target))?;
    }
    let bytes = fs::metadata(&target).map_err(io_error(&target))?.size();
    write_manifest(archive_dir, metadata.manifest(name, &range.gtids, bytes))
}

fn read_binlog_range(binlog: &Path, range: &TruncationRange) -> io::Result<impl Read + use<>> {
    let head = File::open(binlog)?.take(range.header_end);
    let mut body = File::open(binlog)?;
    body.seek(SeekFrom::Start(range.start))?;
    Ok(head.chain(body.take(range.end - range.start)))
}

fn is_absent_or_a_copy(
    binlog: &Path,
    range: &TruncationRange,
    target: &Path,
) -> Result<bool, ArchiveError> {
    let failed = io_error(target);
    let existing = match File::open(target) {
        Ok(existing) => existing,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        Err(source) => return Err(failed(source)),
    };
    let expected = read_binlog_range(binlog, range).map_err(failed)?;
    let mut existing = BufReader::new(existing).bytes();
    let mut expected = BufReader::new(expected).bytes();
    loop {
        let left = existing.next().transpose();
        let right = expected.next().transpose();
        match (left.map_err(failed)?, right.map_err(failed)?) {
            (None, None) => return Ok(true),
            (left, right) if left != right => return Ok(false),
            (_, _) => {}
        }
    }
}

fn destination_path(directory: &Path, path: &Path) -> PathBuf {
    directory.join(path.file_name().unwrap_or(path.as_os_str()))
}

/// Picks the first directory `name`, `name-2`, … without a conflicting manifest or file.
fn choose_directory(
    archive_dir: &Path,
    name: &str,
    rolled_back: &GtidSet,
    fits: impl Fn(&Path) -> Result<bool, ArchiveError>,
) -> Result<(String, PathBuf), ArchiveError> {
    let mut suffix = 1_u64;
    loop {
        let name = match suffix {
            1 => name.to_owned(),
            _ => format!("{name}-{suffix}"),
        };
        let directory = archive_dir.join(&name);
        if has_compatible_manifest(&directory, rolled_back)? && fits(&directory)? {
            return Ok((name, directory));
        }
        suffix += 1;
    }
}

fn has_compatible_manifest(directory: &Path, rolled_back: &GtidSet) -> Result<bool, ArchiveError> {
    let manifest = directory.join(MANIFEST_FILE);
    match fs::read(&manifest) {
        // Treat an unparsable manifest as belonging to another archive.
        Ok(content) => Ok(serde_json::from_slice::<RollbackArchive>(&content)
            .is_ok_and(|archive| archive.gtids == *rolled_back)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(source) => Err(io_error(&manifest)(source)),
    }
}

fn are_absent_or_linked(directory: &Path, files: &[PathBuf]) -> Result<bool, ArchiveError> {
    for path in files {
        let target = destination_path(directory, path);
        match fs::symlink_metadata(&target) {
            Ok(existing) => {
                let original = fs::metadata(path).map_err(io_error(path))?;
                if (existing.dev(), existing.ino()) != (original.dev(), original.ino()) {
                    return Ok(false);
                }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(source) => return Err(io_error(&target)(source)),
        }
    }
    Ok(true)
}

/// Returns all relay logs and, if requested, the last two binlogs. Includes all binlogs if the
/// transactions to roll back are older.
fn logs_to_archive(
    datadir: &Path,
    on_disk: &DataDirState,
    rolled_back: &GtidSet,
    logs: LogSelection,
) -> Result<Vec<PathBuf>, VolumeScanError> {
    let mut files = read_log_index(datadir, layout::RELAY_LOG_BASENAME)?;
    if logs == LogSelection::All {
        let binlogs = read_log_index(datadir, layout::BINLOG_BASENAME)?;
        let held = on_disk
            .last_binlogs
            .iter()
            .fold(on_disk.relay.clone(), |held, file| held.union(&file.gtids));
        let old = if held.contains(rolled_back) {
            binlogs.len().saturating_sub(2)
        } else {
            0
        };
        files.extend(binlogs.into_iter().skip(old));
    }
    Ok(files)
}

#[cfg(test)]
mod tests;
