//! `Initialise`: creates a new data directory. Data from a restore Job or from a standby's source
//! takes its place.

use std::{fs, sync::Arc};

use wire::{CommandOutcome, JobKind, backup::RESTORE_FILE};

use super::{data_on, is_job_running, require_stopped};
use crate::error::{CommandError, failed_to};
use crate::jobs::standby;
use crate::operations::datadir::{ensure_preinitialized_dir, install_datadir};
use crate::state::Agent;
use crate::state::published::PublishedState;
use crate::volume::durable;
use crate::volume::live_binlog::LiveBinlog;

pub(crate) fn start_initialization(agent: &Arc<Agent>) -> Result<CommandOutcome, CommandError> {
    require_stopped(&agent.published, &agent.mysqld_slot)?;
    if is_job_running(&agent.published, JobKind::Initialise)? {
        return Ok(CommandOutcome::Started);
    }
    require_empty_volume(&agent.published)?;
    agent
        .job_slot
        .begin(JobKind::Initialise, "initializing the data directory");
    let agent = Arc::clone(agent);
    tokio::spawn(async move {
        agent.job_slot.pause_after_failure().await;
        let result = initialize_datadir(&agent).await;
        agent.volume_status.refresh(&LiveBinlog::default());
        agent.job_slot.end(result);
    });
    Ok(CommandOutcome::Started)
}

pub(crate) fn require_empty_volume(published: &PublishedState) -> Result<(), CommandError> {
    match data_on(published.get().volume)? {
        None => Ok(()),
        Some(_) => Err(CommandError::wrong_state(
            "the volume already contains data",
        )),
    }
}

async fn initialize_datadir(agent: &Agent) -> Result<(), CommandError> {
    let restored = agent.options.restored_dir();
    if fs::exists(&restored).map_err(failed_to("look for restored data"))? {
        let mut preinitialized = agent.preinitialized.lock().await;
        *preinitialized = false;
        install_datadir(agent, &restored)?;
        return durable::remove_directory(&agent.options.preinitialized_dir())
            .map_err(failed_to("remove the unused empty data directory"));
    }
    let marker = agent.options.config_dir.join(RESTORE_FILE);
    if fs::exists(marker).map_err(failed_to("read the configuration"))? {
        return Err(CommandError::failed(
            "spec.restore is set, but this volume has no restored data, so it is not initialized. \
             Delete the MySQLCluster and its PVCs, and create it again",
        ));
    }
    if agent.published.is_standby() {
        standby::seed::seed(agent).await;
        return Ok(());
    }
    ensure_preinitialized_dir(agent).await?;
    let mut preinitialized = agent.preinitialized.lock().await;
    *preinitialized = false;
    let directory = agent.options.preinitialized_dir();
    install_datadir(agent, &directory)
}
