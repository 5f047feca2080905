//! Publishes the contents and disk usage of the data volume.

use wire::{Undo, Volume};

use super::Agent;
use crate::{
    options::Options,
    volume::{archive, live_binlog::LiveBinlog, on_disk, room},
};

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
        let found = on_disk::volume(datadir, agent_dir, known, &unlogged);
        let volume = self.as_far_as_it_lives(found);
        let archives = self.archives();
        let disk = room::on_volume(&self.options.agent_dir);
        self.publish(|state| {
            state.volume = volume;
            state.archives = archives.unwrap_or(std::mem::take(&mut state.archives));
            state.disk = disk;
        });
    }

    /// Publishes the rollback marker without rescanning the binlogs, which may be large.
    pub(crate) fn undo_began(&self, undo: &Undo) {
        let archives = self.archives();
        self.publish(|state| {
            state.archives = archives.unwrap_or(std::mem::take(&mut state.archives));
            if let Volume::Data { on_disk } = &mut state.volume {
                on_disk.undo = Some(undo.clone());
            }
        });
    }

    /// Reloads the rollback archives, which a user may have deleted with the CLI.
    pub(crate) fn refresh_archives(&self) {
        if let Some(archives) = self.archives() {
            self.publish(|state| state.archives = archives);
        }
    }

    /// Returns `None` on error, so that callers keep the previous list.
    fn archives(&self) -> Option<Vec<wire::Archive>> {
        archive::list(&self.options.archive())
            .inspect_err(|error| tracing::warn!(%error, "failed to list rollback archives"))
            .ok()
    }

    pub(crate) fn refresh_disk(&self) {
        let disk = room::on_volume(&self.options.agent_dir);
        self.publish(|state| state.disk = disk);
    }
}
