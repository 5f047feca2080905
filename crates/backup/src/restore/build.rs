//! Turns a backup and archive segments into a data directory. Restores and verifications both run
//! this code, so a verified backup is restorable.

use std::ops::RangeInclusive;

use gtid::GtidSet;
use jiff::Timestamp;
use vocabulary::Reason;

use super::{finish, replay};
use crate::{
    datadir::Download,
    error::BackupError,
    format::manifest::Manifest,
    mysqld::{Server, Workspace},
    progress::Progress,
    segments::SegmentSizes,
    store::Store,
};

pub(crate) struct Build<'a> {
    pub(crate) store: &'a Store,
    /// The manifest must list its pieces.
    pub(crate) backup: &'a Manifest,
    /// `None` if the backup is the target.
    pub(crate) segments: Option<RangeInclusive<u64>>,
    pub(crate) sizes: &'a SegmentSizes,
    pub(crate) gtids: &'a GtidSet,
    /// The databases to keep. Empty keeps all.
    pub(crate) databases: &'a [String],
    /// Leaves scheduled events to the agent, which enables them as it does after a failover.
    pub(crate) keeps_events: bool,
}

/// The finished data, on a server that the caller must shut down.
pub(crate) struct Built {
    pub(crate) server: Server,
    /// The commit time of the last replayed transaction.
    pub(crate) last_commit: Option<Timestamp>,
    /// Former MEMORY tables, which lack the rows that they had before their conversion.
    pub(crate) incomplete_tables: Vec<String>,
    pub(crate) warnings: Vec<String>,
    pub(crate) effort: replay::ReplayEffort,
}

impl Build<'_> {
    pub(crate) async fn run(
        &self,
        workspace: &Workspace<'_>,
        progress: &Progress,
    ) -> Result<Built, BackupError> {
        progress.begin(Reason::Downloading);
        self.download(workspace, progress)
            .unpack(&workspace.datadir())
            .await?;
        self.complete(workspace, progress).await
    }

    pub(crate) fn download<'a>(
        &'a self,
        workspace: &Workspace<'_>,
        progress: &'a Progress,
    ) -> Download<'a> {
        Download {
            store: self.store,
            manifest: self.backup,
            memory_bytes: workspace.options.memory_bytes,
            progress,
        }
    }

    /// All that follows the download.
    pub(crate) async fn complete(
        &self,
        workspace: &Workspace<'_>,
        progress: &Progress,
    ) -> Result<Built, BackupError> {
        let workspace = Workspace {
            settings: self.backup.settings.clone(),
            origin: None,
            ..workspace.clone()
        };
        if self.segments.is_some() {
            progress.begin(Reason::Replaying);
        }
        let sessions = workspace.options.sessions();
        let mut replayer = replay::Replayer::new(self, workspace, progress);
        while let Some(segment) = replayer.next_segment().await? {
            replayer.append_segment(segment).await?;
        }
        let replayed = replayer.finish().await?;
        progress.begin(Reason::Finishing);
        let mut server = replayed.server;
        let finished = async {
            let converted = finish::find_converted(&mut server, &replayed.memory_tables).await?;
            finish::keep_only(&mut server, self.databases, sessions).await?;
            let disabled = if self.keeps_events {
                None
            } else {
                finish::disable_events(&mut server).await?
            };
            let warnings = [finish::describe_converted(&converted), disabled];
            Ok((converted, warnings.into_iter().flatten().collect()))
        };
        let (incomplete_tables, warnings) = finished.await.map_err(finish::classify)?;
        Ok(Built {
            server,
            last_commit: replayed.last_commit,
            effort: replayed.effort,
            incomplete_tables,
            warnings,
        })
    }
}
