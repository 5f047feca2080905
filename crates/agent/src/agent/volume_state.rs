//! Publishes the contents and disk usage of the data volume.

use wire::{RollbackMarker, VolumeState};

use super::Agent;
use crate::options::Options;
use crate::volume::live_binlog::LiveBinlog;
use crate::volume::{archive, disk_space, on_disk};

impl Agent {
    /// Rescans the volume and publishes the result. Performs blocking I/O.
    pub(crate) fn refresh_volume(&self, known: &LiveBinlog) {
        let Options {
            datadir, agent_dir, ..
        } = &self.options;
        let unlogged = self
            .record()
            .map(|record| record.unlogged)
            .unwrap_or_default();
        let found = on_disk::scan_volume(datadir, agent_dir, known, &unlogged);
        let volume = self.check_scan_for_loss(found);
        let archives = self.list_archives();
        let disk = disk_space::read_disk_space(&self.options.agent_dir);
        self.publish(|state| {
            state.volume = volume;
            state.archives = archives.unwrap_or(std::mem::take(&mut state.archives));
            state.disk = disk;
        });
    }

    /// Publishes the rollback marker without rescanning the binlogs, which may be large.
    pub(crate) fn publish_rollback_start(&self, undo: &RollbackMarker) {
        let archives = self.list_archives();
        self.publish(|state| {
            state.archives = archives.unwrap_or(std::mem::take(&mut state.archives));
            if let VolumeState::Data { on_disk } = &mut state.volume {
                on_disk.rollback = Some(undo.clone());
            }
        });
    }

    /// Reloads the rollback archives, which a user may have deleted with the CLI.
    pub(crate) fn refresh_archives(&self) {
        if let Some(archives) = self.list_archives() {
            self.publish(|state| state.archives = archives);
        }
    }

    /// Returns `None` on error, so that callers keep the previous list.
    fn list_archives(&self) -> Option<Vec<wire::RollbackArchive>> {
        archive::list(&self.options.archive_dir())
            .inspect_err(|error| tracing::warn!(%error, "failed to list rollback archives"))
            .ok()
    }

    pub(crate) fn refresh_disk(&self) {
        let disk = disk_space::read_disk_space(&self.options.agent_dir);
        self.publish(|state| state.disk = disk);
    }
}
