//! Prepares a data directory under a temporary name, then fsyncs and renames it, so that a partial
//! directory is never used.

use std::fs;

use crate::error::{CommandError, failed_to};
use crate::mysqld::{my_cnf, settings};
use crate::state::Agent;
use crate::volume::durable;
use crate::volume::on_disk::write_new_server_uuid;

/// Assigns a new server UUID to a complete directory and makes it the data directory.
pub(crate) fn install_datadir(agent: &Agent, from: &std::path::Path) -> Result<(), CommandError> {
    let options = &agent.options;
    agent.mysqld_slot.forget_failed_starts();
    write_new_server_uuid(from).map_err(failed_to("write auto.cnf"))?;
    fs::write(from.join(my_cnf::DATA_OPTIONS_FILE), "")
        .map_err(failed_to("record the default file locations"))?;
    durable::sync_tree(from).map_err(failed_to("fsync the new data directory"))?;
    // The image or a user may have created an empty directory there.
    if let Err(error) = fs::remove_dir(&options.datadir)
        && error.kind() != std::io::ErrorKind::NotFound
    {
        return Err(failed_to("remove the empty data directory")(error));
    }
    durable::rename(from, &options.datadir).map_err(failed_to("rename the new data directory"))
}

/// Creates the pre-initialized directory if needed. This takes seconds and every empty volume needs
/// one. It holds no user data, so it can be created without waiting for a command.
pub(crate) async fn ensure_preinitialized_dir(agent: &Agent) -> Result<(), CommandError> {
    let mut preinitialized = agent.preinitialized.lock().await;
    let path = agent.options.temporary_cnf_path();
    let inherited = my_cnf::read_selected(&agent.options).map_err(failed_to("read my.cnf"))?;
    let text = server::temporary::render(&inherited);
    if *preinitialized && fs::read_to_string(&path).is_ok_and(|used| used == text) {
        return Ok(());
    }
    *preinitialized = false;
    fs::write(path, text).map_err(failed_to("write the option file for initialization"))?;
    let directory = agent.options.preinitialized_dir();
    durable::remove_directory(&directory)
        .map_err(failed_to("remove an incomplete data directory"))?;
    fs::create_dir_all(&agent.options.agent_dir)
        .map_err(failed_to("create the agent directory"))?;
    let started = std::time::Instant::now();
    let mut command = settings::initialize_command(&agent.options, &directory);
    let child = agent
        .children
        .spawn(&mut command)
        .map_err(failed_to("start mysqld --initialize-insecure"))?;
    if child.wait().await.code != Some(0) {
        return Err(child.failure("mysqld --initialize-insecure").await);
    }
    tracing::info!(
        milliseconds = started.elapsed().as_millis(),
        "initialized an empty data directory"
    );
    *preinitialized = true;
    Ok(())
}
