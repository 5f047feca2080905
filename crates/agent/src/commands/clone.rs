//! `Clone`: copies the donor's data into a staging directory, fsyncs it and renames it.
//!
//! The recipient is a temporary, empty server without networking. A partial clone therefore never
//! becomes the data directory, and mysqld does not restart itself (exit code 16), which would
//! bypass the start gate.

use std::{fs, path::PathBuf, sync::Arc, time::Duration};

use gtid::GtidSet;
use mysql_async::{Conn, OptsBuilder, prelude::Queryable};
use tokio::time::{sleep, timeout};
use wire::{CommandOutcome, JobKind, MysqlEndpoint};

use super::initialize::{ensure_preinitialized_dir, install_datadir, require_empty_volume};
use super::{CommandError, is_job_running, renew_incarnation, require_stopped};
use crate::{
    agent::Agent,
    mysqld::{
        child::ChildProcess, init_file, my_cnf, option_file::OptionFile, server_config::set_global,
        settings,
    },
    sql::{
        accounts::{AGENT_USER, generate_password},
        quote,
        session::{Login, Session, SqlError, column_text},
    },
    volume::{durable, live_binlog::LiveBinlog},
};

const CONNECT_RETRY_INTERVAL: Duration = Duration::from_millis(50);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);
/// The recipient is empty, so its startup involves no crash recovery.
const RECIPIENT_START_TIMEOUT: Duration = Duration::from_mins(2);
/// Retry interval while the donor is serving another clone.
const DONOR_RETRY_INTERVAL: Duration = Duration::from_millis(250);
const DONOR_QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// A clone that makes no progress for this long fails and is retried.
const STALL_TIMEOUT: Duration = Duration::from_mins(10);
/// The LIMIT overrides `sql_select_limit`.
const DONOR_QUERY: &str = "SELECT @@global.server_uuid, @@global.collation_server, \
     @@global.character_set_filesystem LIMIT 1";
const PROGRESS_QUERY: &str = "SELECT stage AS stage, state AS state, CAST(IF(estimate>0, 100*data/estimate, 0) \
     AS UNSIGNED) AS percent, data AS data FROM performance_schema.clone_progress \
     WHERE state='In Progress'";

/// Starts the clone as a background job.
pub(crate) fn start_clone(
    agent: &Arc<Agent>,
    donor: &MysqlEndpoint,
) -> Result<CommandOutcome, CommandError> {
    require_stopped(agent)?;
    if is_job_running(agent, JobKind::Clone)? {
        return Ok(CommandOutcome::Started);
    }
    require_empty_volume(agent)?;
    agent.begin_job(JobKind::Clone, "initializing the clone recipient");
    let agent = Arc::clone(agent);
    let donor = donor.clone();
    tokio::spawn(async move {
        let failure = run_clone_job(&agent, &donor)
            .await
            .err()
            .map(|error| error.to_string());
        agent.refresh_volume(&LiveBinlog::default());
        agent.end_job(failure);
    });
    Ok(CommandOutcome::Started)
}

async fn run_clone_job(agent: &Agent, donor: &MysqlEndpoint) -> Result<(), CommandError> {
    ensure_preinitialized_dir(agent).await?;
    // The recipient modifies the directory, so it cannot be reused even if the clone fails.
    let mut preinitialized = agent.preinitialized.lock().await;
    *preinitialized = false;
    agent.set_job_stage("verifying the donor's server UUID", None);
    let character_sets = verify_donor(agent, donor).await?;
    let io = |operation| move |source| CommandError::Io { operation, source };
    let incoming = agent.options.clone_staging_dir();
    durable::remove_directory(&incoming).map_err(io("remove an incomplete clone"))?;
    agent.set_job_stage("starting the clone recipient", None);
    let (child, login) = start_recipient(agent)?;
    let received =
        clone_into_directory(agent, &child, &login, donor, &character_sets, &incoming).await;
    // SIGKILL is safe: the recipient's own data directory is disposable.
    child.kill().await;
    received?;
    agent.set_job_stage("syncing cloned data to disk", None);
    renew_incarnation(agent)?;
    agent.update_record(|record| {
        record.cloned = true;
        record.unlogged = GtidSet::default();
        record.filtered = None;
    })?;
    install_datadir(agent, &incoming)?;
    durable::remove_directory(&agent.options.preinitialized_dir())
        .map_err(io("remove the clone recipient's data directory"))
}

/// The donor's values of variables that `CLONE` requires to be equal on the recipient.
struct CharacterSets {
    collation_server: String,
    filesystem: String,
}

/// Checks that the donor has the server UUID given in the command.
async fn verify_donor(agent: &Agent, donor: &MysqlEndpoint) -> Result<CharacterSets, CommandError> {
    let options = OptsBuilder::default()
        .ip_or_hostname(donor.host.clone())
        .tcp_port(donor.port)
        .user(Some(agent.options.replication_user()))
        .pass(Some(""))
        .prefer_socket(false)
        .ssl_opts(Some(agent.options.client_tls()));
    let query = async {
        let mut conn = Conn::new(options).await?;
        let row: Option<(String, String, String)> = conn.query_first(DONOR_QUERY).await?;
        conn.disconnect().await?;
        Ok::<_, mysql_async::Error>(row)
    };
    let donor_name = format!("donor {}:{}", donor.host, donor.port);
    let (uuid, collation_server, filesystem) = match timeout(DONOR_QUERY_TIMEOUT, query).await {
        Ok(Ok(row)) => row.unwrap_or_default(),
        Ok(Err(error)) => {
            return Err(CommandError::Failed(format!(
                "failed to query {donor_name}: {error}"
            )));
        }
        Err(_) => {
            return Err(CommandError::Failed(format!(
                "{donor_name} did not respond"
            )));
        }
    };
    if uuid == donor.uuid.to_string() {
        return Ok(CharacterSets {
            collation_server,
            filesystem,
        });
    }
    Err(CommandError::Failed(format!(
        "{donor_name} has server UUID {uuid}, expected {}",
        donor.uuid
    )))
}

fn start_recipient(agent: &Agent) -> Result<(ChildProcess, Login), CommandError> {
    let io = |operation| move |source| CommandError::Io { operation, source };
    let login = Login {
        socket: agent.options.run_dir.join("recipient.sock"),
        user: AGENT_USER.to_owned(),
        password: generate_password(),
    };
    let file: PathBuf = agent.options.run_dir.join("recipient.sql");
    init_file::write(&file, &init_file::account_statements(&login.password, &[]))
        .map_err(io("write the init file"))?;
    let mut command = settings::clone_recipient_command(&agent.options, &login.socket, &file);
    let child = agent
        .children
        .spawn_server(&login.socket, &mut command)
        .map_err(io("start the clone recipient"))?;
    Ok((child, login))
}

async fn clone_into_directory(
    agent: &Agent,
    child: &ChildProcess,
    login: &Login,
    donor: &MysqlEndpoint,
    character_sets: &CharacterSets,
    incoming: &std::path::Path,
) -> Result<(), CommandError> {
    let mut session = connect_to_recipient(child, login).await?;
    let mut progress = Session::open(login.clone()).await?;
    fs::remove_file(agent.options.run_dir.join("recipient.sql")).map_err(|source| {
        CommandError::Io {
            operation: "remove the init file",
            source,
        }
    })?;
    let address = format!("{}:{}", donor.host, donor.port);
    for (name, value) in [
        ("clone_valid_donor_list", &address),
        ("collation_server", &character_sets.collation_server),
        ("character_set_filesystem", &character_sets.filesystem),
    ] {
        set_global(&mut session, name, Some(value)).await?;
    }
    apply_clone_settings(agent, &mut session).await;
    let statement = format!(
        "CLONE INSTANCE FROM {}:{} IDENTIFIED BY '' DATA DIRECTORY={} REQUIRE SSL",
        quote::account(&agent.options.replication_user(), &donor.host),
        donor.port,
        quote::literal(&incoming.to_string_lossy())
    );
    tokio::select! {
        done = clone_with_retry(agent, &mut session, &statement) => done,
        stalled = watch_progress(agent, &mut progress) => Err(stalled),
        exit_status = child.wait() => Err(CommandError::Failed(format!(
            "the clone recipient exited ({exit_status}): {}",
            child.log.last_error().unwrap_or_default()
        ))),
    }
}

/// Applies the user's `clone_*` variables, such as bandwidth limits. None is required.
async fn apply_clone_settings(agent: &Agent, session: &mut Session) {
    let Ok(Some(text)) = my_cnf::read_mounted(&agent.options) else {
        return;
    };
    for (name, value) in OptionFile::parse(&text).dynamic_values() {
        if name.starts_with("clone_")
            && let Err(error) = set_global(session, &name, Some(&value)).await
        {
            tracing::warn!(%error, "the clone recipient rejected a setting");
        }
    }
}

/// Runs `CLONE`, retrying while the donor is busy. A donor serves one clone at a time.
async fn clone_with_retry(
    agent: &Agent,
    session: &mut Session,
    statement: &str,
) -> Result<(), CommandError> {
    loop {
        agent.set_job_stage("cloning", None);
        match session.query_without_timeout(statement).await {
            Err(error)
                if error
                    .to_string()
                    .contains("Too many concurrent clone operations") =>
            {
                agent.set_job_stage("waiting for the donor to finish another clone", None);
                sleep(DONOR_RETRY_INTERVAL).await;
            }
            other => return Ok(other.map(drop)?),
        }
    }
}

async fn connect_to_recipient(
    child: &ChildProcess,
    login: &Login,
) -> Result<Session, CommandError> {
    let connecting = async {
        loop {
            match Session::open(login.clone()).await {
                Ok(session) => return session,
                Err(_) => sleep(CONNECT_RETRY_INTERVAL).await,
            }
        }
    };
    tokio::select! {
        session = connecting => Ok(session),
        exit_status = child.wait() => Err(CommandError::Failed(format!(
            "the clone recipient exited ({exit_status}): {}",
            child.log.last_error().unwrap_or_default()
        ))),
        () = sleep(RECIPIENT_START_TIMEOUT) => Err(SqlError::LoginTimeout.into()),
    }
}

/// Publishes clone progress. Returns only if the clone stalls.
async fn watch_progress(agent: &Agent, session: &mut Session) -> CommandError {
    let mut before = None;
    let mut last_progress = tokio::time::Instant::now();
    loop {
        sleep(PROGRESS_INTERVAL).await;
        let rows = match session.query(PROGRESS_QUERY).await {
            Ok(rows) => rows,
            Err(error) => {
                tracing::debug!(%error, "failed to read clone progress");
                continue;
            }
        };
        let Some(row) = rows.first() else { continue };
        let stage = column_text(row, "stage").unwrap_or_default().to_lowercase();
        let percent = column_text(row, "percent").and_then(|percent| percent.parse().ok());
        agent.set_job_stage(&format!("cloning: {stage}"), percent);
        let now = Some((stage, column_text(row, "data")));
        if now != before {
            before = now;
            last_progress = tokio::time::Instant::now();
        } else if last_progress.elapsed() > STALL_TIMEOUT {
            return CommandError::Failed("the clone stopped making progress".to_owned());
        }
    }
}
