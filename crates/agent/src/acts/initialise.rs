//! Creates a new data directory. It is initialized in advance under a temporary name, fsynced and
//! then renamed, so a partial directory is never used.

use std::{fs, sync::Arc};

use wire::{JobKind, Outcome, Volume};

use super::{ActError, gated, under_way};
use crate::{
    agent::Agent,
    mysqld::settings,
    volume::{durable, live_binlog::LiveBinlog, on_disk::write_uuid},
};

/// Starts initialization as a background job.
pub(crate) fn initialise(agent: &Arc<Agent>) -> Result<Outcome, ActError> {
    gated(agent)?;
    if under_way(agent, JobKind::Initialise)? {
        return Ok(Outcome::Started);
    }
    empty(agent)?;
    agent.begin_job(JobKind::Initialise, "initializing the data directory");
    let agent = Arc::clone(agent);
    tokio::spawn(async move {
        let failure = take_into_use(&agent)
            .await
            .err()
            .map(|error| error.to_string());
        agent.refresh_volume(&LiveBinlog::default());
        agent.end_job(failure);
    });
    Ok(Outcome::Started)
}

pub(crate) fn empty(agent: &Agent) -> Result<(), ActError> {
    match agent.state().volume {
        Volume::Empty | Volume::Partial { .. } => Ok(()),
        Volume::Data { .. } => Err(ActError::wrong_state("the volume already contains data")),
        Volume::Unreadable { message } => Err(ActError::wrong_state(message)),
        Volume::Locked => Err(ActError::volume_not_ours()),
    }
}

async fn take_into_use(agent: &Agent) -> Result<(), ActError> {
    pristine(agent).await?;
    let mut made = agent.pristine.lock().await;
    *made = false;
    let pristine = agent.options.pristine();
    place(agent, &pristine)
}

/// Assigns a new server UUID to a complete directory and makes it the data directory.
pub(crate) fn place(agent: &Agent, from: &std::path::Path) -> Result<(), ActError> {
    let io = |doing| move |source| ActError::Io { doing, source };
    write_uuid(from).map_err(io("write auto.cnf"))?;
    durable::sync_tree(from).map_err(io("fsync the new data directory"))?;
    // The image or a user may have created an empty directory there.
    match fs::remove_dir(&agent.options.datadir) {
        Ok(()) => {}
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
        Err(source) => return Err(io("remove the empty data directory")(source)),
    }
    durable::rename(from, &agent.options.datadir).map_err(io("rename the new data directory"))
}

/// Creates the pre-initialized directory if needed. This takes seconds and every empty volume needs
/// one. It holds no user data, so it can be created without waiting for a command.
pub(crate) async fn pristine(agent: &Agent) -> Result<(), ActError> {
    let mut made = agent.pristine.lock().await;
    if *made {
        return Ok(());
    }
    let io = |doing| move |source| ActError::Io { doing, source };
    let directory = agent.options.pristine();
    durable::remove_directory(&directory).map_err(io("remove an incomplete data directory"))?;
    fs::create_dir_all(&agent.options.agent_dir).map_err(io("create the agent directory"))?;
    let started = std::time::Instant::now();
    let mut command = settings::initialise(&agent.options, &directory);
    let child = agent
        .children
        .start(&mut command)
        .map_err(io("start mysqld --initialize-insecure"))?;
    let ended = child.wait().await;
    if ended.code != Some(0) {
        child.log.read_to_end().await;
        let why = child
            .log
            .last_error()
            .unwrap_or_else(|| "no error was logged".to_owned());
        return Err(ActError::NotReached(format!(
            "mysqld --initialize-insecure failed ({ended}): {why}"
        )));
    }
    tracing::info!(
        milliseconds = started.elapsed().as_millis(),
        "initialized an empty data directory"
    );
    *made = true;
    Ok(())
}
