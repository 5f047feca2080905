//! Tracks the position and GTIDs of a running server's last binlog, including commits that await
//! acknowledgement (fact 24). Reads the files directly, because the equivalent SQL can block behind
//! a stalled rotation (fact 8).

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use gtid::{GtidSet, Uuid};
use wire::{BinlogPosition, VolumeState, layout};

use super::binlog::no_op::NoOpGtids;
use super::binlog::{BinlogError, BinlogScan};
use super::on_disk::{VolumeScanError, read_log_index_tail};
use super::scan_checkpoint::{self, Scans};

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
#[derive(Debug, Clone, Default)]
pub(crate) struct LiveBinlog {
    scans: Scans,
    /// Includes files that are no longer scanned.
    no_ops: NoOpGtids,
    /// The index and the last binlog, as they were just before they were last read.
    read_files: Vec<(PathBuf, Option<FileVersion>)>,
    /// The last binlog at the previous check for growth.
    checked: Option<FileVersion>,
}

/// A file's length and modification time.
type FileVersion = (u64, SystemTime);

fn file_version(path: &Path) -> Option<FileVersion> {
    let metadata = fs::metadata(path).ok()?;
    Some((metadata.len(), metadata.modified().ok()?))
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

    /// Starts from the saved scans, unless there are newer ones.
    pub(crate) fn with_checkpoint(mut self, datadir: &Path, agent_dir: &Path) -> Self {
        if self.scans.is_empty() {
            self.scans = scan_checkpoint::load(datadir, agent_dir);
        }
        self
    }

    /// Saves the scans for [`Self::with_checkpoint`]. Performs blocking I/O.
    pub(crate) fn save_checkpoint(self, agent_dir: &Path) -> io::Result<()> {
        scan_checkpoint::save(agent_dir, self.scans)
    }

    pub(crate) fn has_unread_changes(&self) -> bool {
        let mut files = self.read_files.iter();
        files.any(|(path, version)| file_version(path) != *version)
    }

    pub(crate) fn has_grown_since_last_check(&mut self) -> bool {
        let last = self.read_files.last();
        let version = last.and_then(|(path, _)| file_version(path));
        std::mem::replace(&mut self.checked, version) != version
    }

    /// Returns the newest transactions of server `uuid` that change no data.
    pub(crate) fn no_op_gtids(&self, uuid: Uuid) -> GtidSet {
        self.no_ops.to_set().only(uuid)
    }

    /// The same, for every server.
    pub(crate) fn all_no_op_gtids(&self) -> GtidSet {
        self.no_ops.to_set()
    }

    /// The number of the newest scanned file that has a transaction without a GTID.
    pub(crate) fn file_with_anonymous(&self) -> Option<u64> {
        let affected = self.scans.iter().filter(|(_, scan)| scan.has_anonymous);
        affected.map(|(path, _)| file_number(path)).max()
    }

    pub(crate) fn cached_scan(&self, path: &Path) -> BinlogScan {
        self.scans.get(path).cloned().unwrap_or_default()
    }

    /// Scans new events and returns the end position and GTIDs of the last binlog.
    pub(crate) fn read(
        &mut self,
        datadir: &Path,
    ) -> Result<(BinlogPosition, GtidSet), LiveBinlogError> {
        let with_version = |path: &PathBuf| (path.clone(), file_version(path));
        let index = with_version(&datadir.join(format!("{}.index", layout::BINLOG_BASENAME)));
        // A replica can have tens of thousands of files, and this runs at every poll.
        let files = read_log_index_tail(
            datadir,
            layout::BINLOG_BASENAME,
            |files| matches!(files, [_, .., oldest] if self.scans.contains_key(oldest)),
        )?;
        let read_files = [index]
            .into_iter()
            .chain(files.last().map(with_version))
            .collect();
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
        self.read_files = read_files;
        found.ok_or(LiveBinlogError::NoFile)
    }
}

/// `binlog.000012` is 12.
pub(crate) fn file_number(path: &Path) -> u64 {
    path.extension()
        .and_then(|extension| extension.to_str())
        .and_then(|extension| extension.parse().ok())
        .unwrap_or_default()
}
