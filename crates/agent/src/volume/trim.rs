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
use wire::{ArchiveReason, OnDisk, Undo, layout};

use super::{
    archive::{ArchiveError, Undone, keep_cut},
    binlog::cut::{Cut, CutError},
    durable,
    on_disk::{OnDiskError, index, uuid},
};

/// A truncation step failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TrimError {
    #[error(transparent)]
    Files(#[from] OnDiskError),
    #[error("cannot truncate {path}: {source}")]
    Cut { path: PathBuf, source: CutError },
    #[error("cannot truncate {path}: it has another hard link, which would also be truncated")]
    Linked { path: PathBuf },
    #[error("failed to {doing} {path}: {source}")]
    Io {
        doing: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    #[error(transparent)]
    Archive(#[from] ArchiveError),
}

impl TrimError {
    /// Whether a retry would fail in the same way.
    pub(crate) fn is_lasting(&self) -> bool {
        match self {
            Self::Cut {
                source: CutError::Binlog(super::binlog::BinlogError::Io(_)),
                ..
            }
            | Self::Files(_)
            | Self::Io { .. }
            | Self::Archive(_) => false,
            Self::Cut { .. } | Self::Linked { .. } => true,
        }
    }
}

/// A truncation step. mysqld is started after the last one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// Saves the transactions and deletes auto.cnf. With its old UUID, the server would reuse their
    /// GTIDs (fact 21).
    Keep(Cut),
    /// Truncates the last binlog.
    Cut(Cut),
}

impl std::fmt::Display for Step {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Keep(range) => write!(formatter, "save {}", range.gtids),
            Self::Cut(range) => write!(formatter, "truncate at offset {}", range.at),
        }
    }
}

/// A binlog truncation in progress.
pub(crate) struct Trim<'a> {
    pub(crate) datadir: &'a Path,
    pub(crate) archive: &'a Path,
    pub(crate) undo: &'a Undo,
}

impl Trim<'_> {
    fn undone(&self) -> Undone<'_> {
        Undone {
            uuid: self.undo.uuid,
            epoch: self.undo.epoch,
            kept: &self.undo.kept,
            reason: ArchiveReason::Trim,
        }
    }

    /// Returns all remaining steps from a single scan, because the binlog may be large.
    pub(crate) fn steps(&self) -> Result<Vec<Step>, TrimError> {
        let (_, cut) = tail(self.datadir, &self.undo.kept)?;
        let is_old = uuid(self.datadir)? == Some(self.undo.uuid);
        Ok(match cut {
            Some(cut) if is_old => vec![Step::Keep(cut.clone()), Step::Cut(cut)],
            Some(cut) => vec![Step::Cut(cut)],
            None => Vec::new(),
        })
    }

    pub(crate) fn take(&self, step: &Step) -> Result<(), TrimError> {
        let binlog = last_binlog(self.datadir)?;
        match step {
            Step::Keep(cut) => {
                keep_cut(&binlog, self.archive, (self.undone(), cut))?;
                let path = self.datadir.join("auto.cnf");
                durable::remove_file(&path).map_err(|source| TrimError::Io {
                    doing: "remove",
                    path,
                    source,
                })
            }
            Step::Cut(cut) => durable::truncate(&binlog, cut.at).map_err(|source| TrimError::Io {
                doing: "truncate",
                path: binlog,
                source,
            }),
        }
    }
}

/// Returns the last binlog and the range to truncate from it, if any.
pub(crate) fn tail(datadir: &Path, kept: &GtidSet) -> Result<(PathBuf, Option<Cut>), TrimError> {
    let path = last_binlog(datadir)?;
    let io = |source| TrimError::Io {
        doing: "read",
        path: path.clone(),
        source,
    };
    let file = File::open(&path).map_err(io)?;
    let linked = file.metadata().map_err(io)?.nlink() > 1;
    let cut = Cut::of(file, kept).map_err(|source| TrimError::Cut {
        path: path.clone(),
        source,
    })?;
    match linked && cut.is_some() {
        true => Err(TrimError::Linked { path }),
        false => Ok((path, cut)),
    }
}

fn last_binlog(datadir: &Path) -> Result<PathBuf, TrimError> {
    let files = index(datadir, layout::BINLOG_BASENAME)?;
    files.into_iter().next_back().ok_or_else(|| {
        let path = datadir.join(format!("{}.index", layout::BINLOG_BASENAME));
        TrimError::Io {
            doing: "read",
            path,
            source: io::ErrorKind::NotFound.into(),
        }
    })
}

/// Checks against the volume scan that truncation can remove the given transactions.
pub(crate) fn trimmable(on_disk: &OnDisk, tail: &GtidSet) -> Result<(), String> {
    let Some(last) = on_disk.tail.last() else {
        return Err("the instance has no binlog".to_owned());
    };
    let elsewhere = tail
        .subtract(&last.gtids)
        .union(&tail.intersect(&on_disk.relay));
    if !elsewhere.is_empty() {
        return Err(format!(
            "GTID set {elsewhere} is not confined to the last binlog"
        ));
    }
    let foreign = on_disk
        .uuid
        .map_or_else(|| tail.clone(), |own| tail.subtract(&tail.only(own)));
    if !foreign.is_empty() {
        return Err(format!(
            "GTID set {foreign} originated on another server and is already committed here"
        ));
    }
    Ok(())
}

/// Estimates the disk space needed for the rollback archive.
pub(crate) fn needed_bytes(cut: &Cut) -> u64 {
    cut.head + (cut.end - cut.at) + 1024 * 1024
}

#[cfg(test)]
mod tests;
