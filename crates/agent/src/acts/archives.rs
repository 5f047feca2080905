//! `DropArchive`: deletes a rollback archive after its retention period. The GTIDs must match the
//! command, and the archive must also have expired by the agent's clock.

use std::{sync::Arc, time::Duration};

use gtid::GtidSet;
use wire::Outcome;

use super::ActError;
use crate::{
    agent::Agent,
    volume::archive::removal::{RemovalError, remove},
};

/// Also succeeds if the archive does not exist.
pub(crate) async fn drop(
    agent: &Arc<Agent>,
    name: &str,
    gtids: &GtidSet,
    older_than_seconds: u64,
) -> Result<Outcome, ActError> {
    let worker = Arc::clone(agent);
    let (name, gtids) = (name.to_owned(), gtids.clone());
    let removed = tokio::task::spawn_blocking(move || {
        let options = &worker.options;
        let older_than = Duration::from_secs(older_than_seconds);
        let removed = remove(
            &options.agent_dir,
            &options.archive(),
            (&name, &gtids),
            Some(older_than),
        );
        worker.refresh_archives();
        worker.refresh_disk();
        removed
    });
    let removed = removed
        .await
        .map_err(|error| ActError::NotReached(error.to_string()))?;
    match removed {
        Ok(Some(archive)) => {
            tracing::info!(name = archive.name, gtids = %archive.gtids, "deleted expired rollback archive");
            Ok(Outcome::Done)
        }
        Ok(None) => Ok(Outcome::Done),
        Err(
            error @ (RemovalError::UnderWay { .. }
            | RemovalError::Another { .. }
            | RemovalError::TooYoung { .. }),
        ) => Err(ActError::wrong_state(error.to_string())),
        Err(RemovalError::Archive(error)) => Err(error.into()),
        Err(RemovalError::Record(error)) => Err(error.into()),
        Err(RemovalError::Io { path: _, source }) => Err(ActError::Io {
            doing: "delete the rollback archive",
            source,
        }),
    }
}
