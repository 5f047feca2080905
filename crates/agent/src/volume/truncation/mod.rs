//! The file operations of a binlog truncation (clustering.md, re-3). Transactions are saved before
//! they are removed. Each step is fsynced, and the remaining steps are derived from the volume, so
//! truncation can resume after a crash.

use std::{
    fs::File,
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use gtid::GtidSet;
use wire::{DataDirState, RollbackArchiveReason, RollbackMarker, layout};

use super::archive::{ArchiveError, RollbackMetadata, archive_binlog_range};
use super::binlog::truncation_range::{TruncationRange, TruncationRangeError};
use super::durable;
use super::on_disk::{VolumeScanError, read_log_index, read_server_uuid};

#[derive(Debug, thiserror::Error)]
pub(crate) enum TruncationError {
    #[error(transparent)]
    Files(#[from] VolumeScanError),
    #[error("cannot truncate {path}: {source}")]
    Range {
        path: PathBuf,
        source: TruncationRangeError,
    },
    #[error("cannot truncate {path}: it has another hard link, which would also be truncated")]
    HardLinked { path: PathBuf },
    #[error("failed to {operation} {path}: {source}")]
    Io {
        operation: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error(transparent)]
    Archive(#[from] ArchiveError),
}

fn io_error(operation: &'static str, path: &Path) -> impl Fn(io::Error) -> TruncationError + Copy {
    move |source| TruncationError::Io {
        operation,
        path: path.to_owned(),
        source,
    }
}

impl TruncationError {
    /// Whether a retry would fail in the same way.
    pub(crate) fn is_permanent(&self) -> bool {
        match self {
            Self::Range {
                source: TruncationRangeError::Binlog(super::binlog::BinlogError::Io(_)),
                ..
            }
            | Self::Files(_)
            | Self::Io { .. }
            | Self::Archive(_) => false,
            Self::Range { .. } | Self::HardLinked { .. } => true,
        }
    }
}

/// A truncation step. mysqld is started after the last one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum TruncationStep {
    /// Saves the transactions and deletes auto.cnf. With its old UUID, the server would reuse their
    /// GTIDs (fact 21).
    Archive(TruncationRange),
    Truncate(TruncationRange),
}

impl std::fmt::Display for TruncationStep {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Archive(range) => write!(formatter, "save {}", range.gtids),
            Self::Truncate(range) => write!(formatter, "truncate at offset {}", range.start),
        }
    }
}

pub(crate) struct BinlogTruncator<'a> {
    pub(crate) datadir: &'a Path,
    pub(crate) archive: &'a Path,
    pub(crate) marker: &'a RollbackMarker,
}

impl BinlogTruncator<'_> {
    fn rollback_metadata(&self) -> RollbackMetadata<'_> {
        RollbackMetadata {
            uuid: self.marker.uuid,
            epoch: self.marker.epoch,
            kept: &self.marker.kept,
            reason: RollbackArchiveReason::Trim,
        }
    }

    /// Returns all remaining steps from a single scan, because the binlog may be large.
    pub(crate) fn remaining_steps(&self) -> Result<Vec<TruncationStep>, TruncationError> {
        let (_, range) = find_truncation_range(self.datadir, &self.marker.kept)?;
        let has_old_uuid = read_server_uuid(self.datadir)? == Some(self.marker.uuid);
        Ok(match range {
            Some(range) if has_old_uuid => vec![
                TruncationStep::Archive(range.clone()),
                TruncationStep::Truncate(range),
            ],
            Some(range) => vec![TruncationStep::Truncate(range)],
            None => Vec::new(),
        })
    }

    pub(crate) fn execute_step(&self, step: &TruncationStep) -> Result<(), TruncationError> {
        let binlog = last_binlog(self.datadir)?;
        match step {
            TruncationStep::Archive(range) => {
                archive_binlog_range(&binlog, self.archive, self.rollback_metadata(), range)?;
                let path = self.datadir.join("auto.cnf");
                durable::remove_file(&path).map_err(io_error("remove", &path))
            }
            TruncationStep::Truncate(range) => {
                durable::truncate(&binlog, range.start).map_err(io_error("truncate", &binlog))
            }
        }
    }
}

/// Returns the last binlog and the range to truncate from it, if any.
pub(crate) fn find_truncation_range(
    datadir: &Path,
    kept: &GtidSet,
) -> Result<(PathBuf, Option<TruncationRange>), TruncationError> {
    let path = last_binlog(datadir)?;
    let io = io_error("read", &path);
    let file = File::open(&path).map_err(io)?;
    let linked = file.metadata().map_err(io)?.nlink() > 1;
    let range = TruncationRange::find(file, kept).map_err(|source| TruncationError::Range {
        path: path.clone(),
        source,
    })?;
    if linked && range.is_some() {
        Err(TruncationError::HardLinked { path })
    } else {
        Ok((path, range))
    }
}

fn last_binlog(datadir: &Path) -> Result<PathBuf, TruncationError> {
    let files = read_log_index(datadir, layout::BINLOG_BASENAME)?;
    files.into_iter().next_back().ok_or_else(|| {
        let path = datadir.join(format!("{}.index", layout::BINLOG_BASENAME));
        io_error("read", &path)(io::ErrorKind::NotFound.into())
    })
}

/// Checks against the volume scan that truncation can remove the given transactions.
pub(crate) fn check_truncatable(on_disk: &DataDirState, errant: &GtidSet) -> Result<(), String> {
    let Some(last) = on_disk.last_binlogs.last() else {
        return Err("the instance has no binlog".to_owned());
    };
    let elsewhere = errant
        .subtract(&last.gtids)
        .union(&errant.intersect(&on_disk.relay));
    if !elsewhere.is_empty() {
        return Err(format!(
            "GTID set {elsewhere} is not confined to the last binlog"
        ));
    }
    let foreign = on_disk
        .uuid
        .map_or_else(|| errant.clone(), |own| errant.subtract(&errant.only(own)));
    if !foreign.is_empty() {
        return Err(format!(
            "GTID set {foreign} originated on another server and is already committed here"
        ));
    }
    Ok(())
}

pub(crate) fn required_archive_bytes(range: &TruncationRange) -> u64 {
    range.header_end + (range.end - range.start) + 1024 * 1024
}

#[cfg(test)]
mod tests;
