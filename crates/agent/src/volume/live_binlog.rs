//! Tracks the position and GTIDs of a running server's last binlog, including commits that await
//! acknowledgement (fact 24). Reads the files directly, because the equivalent SQL can block behind
//! a stalled rotation (fact 8).

use std::{
    collections::BTreeMap,
    fs::File,
    path::{Path, PathBuf},
};

use gtid::{GtidSet, Uuid};
use wire::{BinlogPosition, VolumeState, layout};

use super::{
    binlog::{BinlogError, BinlogScan, no_op::NoOpGtids},
    on_disk::{VolumeScanError, read_log_index},
};

/// The current binlog could not be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LiveBinlogError {
    #[error(transparent)]
    Index(#[from] VolumeScanError),
    #[error("the binlog index is empty")]
    NoFile,
    #[error("failed to read {path}: {source}")]
    Scan { path: PathBuf, source: BinlogError },
}

/// Scan state of the last two binlogs. Reusing it lets the agent report an exit of mysqld quickly,
/// regardless of file size.
#[derive(Debug, Default)]
pub(crate) struct LiveBinlog {
    scans: BTreeMap<PathBuf, BinlogScan>,
    /// Includes files that are no longer scanned.
    no_ops: NoOpGtids,
}

impl LiveBinlog {
    /// Keeps the no-op transactions found before a start, which rotates the binlog.
    pub(crate) fn from_volume(volume: &VolumeState) -> Self {
        let mut binlog = Self::default();
        if let VolumeState::Data { on_disk } = volume {
            binlog.no_ops = NoOpGtids::from_set(&on_disk.no_op_gtids);
        }
        binlog
    }

    /// Returns the newest transactions of server `uuid` that change no data.
    pub(crate) fn no_op_gtids(&self, uuid: Uuid) -> GtidSet {
        self.no_ops.to_set().only(uuid)
    }

    /// Returns the cached scan of a file, or an empty one.
    pub(crate) fn cached_scan(&self, path: &Path) -> BinlogScan {
        self.scans.get(path).cloned().unwrap_or_default()
    }

    /// Scans new events and returns the end position and GTIDs of the last binlog.
    pub(crate) fn read(
        &mut self,
        datadir: &Path,
    ) -> Result<(BinlogPosition, GtidSet), LiveBinlogError> {
        let files = read_log_index(datadir, layout::BINLOG_BASENAME)?;
        let last_two = &files[files.len().saturating_sub(2)..];
        // Include the files that several rotations since the last call have left behind.
        let known = files.iter().rposition(|path| self.scans.contains_key(path));
        let first = known
            .unwrap_or(usize::MAX)
            .min(files.len() - last_two.len());
        let mut found = None;
        for path in &files[first..] {
            let failed = |source| LiveBinlogError::Scan {
                path: path.clone(),
                source,
            };
            let file = File::open(path).map_err(|error| failed(BinlogError::Io(error)))?;
            let scan = self.scans.entry(path.clone()).or_default();
            if let Err(source) = scan.resume(file) {
                self.scans.remove(path);
                return Err(failed(source));
            }
            self.no_ops = NoOpGtids::from_set(&scan.extend_no_ops(&self.no_ops.to_set()));
            let position = BinlogPosition {
                file: file_number(path),
                offset: scan.complete,
            };
            found = Some((position, scan.gtids.clone()));
        }
        self.scans.retain(|path, _| last_two.contains(path));
        found.ok_or(LiveBinlogError::NoFile)
    }
}

/// `binlog.000012` is 12.
pub(super) fn file_number(path: &Path) -> u64 {
    path.extension()
        .and_then(|extension| extension.to_str())
        .and_then(|extension| extension.parse().ok())
        .unwrap_or_default()
}
