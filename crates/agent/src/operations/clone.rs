//! Copies the donor's data into a staging directory, fsyncs it and renames it.
//!
//! The recipient is a temporary, empty server without networking. A partial clone therefore never
//! becomes the data directory, and mysqld does not restart itself (exit code 16), which would
//! bypass the start gate.

use std::{path::PathBuf, time::Duration};

use gtid::GtidSet;
use session::Columns;
use tokio::time::sleep;

use crate::error::{CommandError, failed_to};
use crate::mysqld::settings::set_global;
use crate::mysqld::temporary::TemporaryServer;
use crate::operations::datadir::{ensure_preinitialized_dir, install_datadir};
use crate::operations::renew_incarnation;
use crate::sql::quote;
use crate::sql::session::Session;
use crate::state::Agent;
use crate::state::job_slot::JobSlot;
use crate::volume::durable;

const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

const DONOR_RETRY_INTERVAL: Duration = Duration::from_millis(250);

/// A clone that makes no progress for this long fails and is retried.
const STALL_TIMEOUT: Duration = Duration::from_mins(10);

const PROGRESS_QUERY: &str = "SELECT stage AS stage, state AS state, CAST(IF(estimate>0, 100*data/estimate, 0) \
     AS UNSIGNED) AS percent, data AS data FROM performance_schema.clone_progress \
     WHERE state='In Progress'";

pub(crate) struct Donor {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) user: String,
    pub(crate) password: String,
    pub(crate) requires_tls: bool,
    /// The values of `clone_ssl_ca`, `clone_ssl_cert` and `clone_ssl_key`, by suffix.
    pub(crate) tls_files: Vec<(&'static str, PathBuf)>,
    pub(crate) character_sets: CharacterSets,
    /// Limits the load on the donor.
    pub(crate) bytes_per_second: Option<u64>,
}

/// Makes a clone of `donor` the data directory. The volume must be empty.
pub(crate) async fn clone_and_install(agent: &Agent, donor: &Donor) -> Result<(), CommandError> {
    ensure_preinitialized_dir(agent).await?;
    // The recipient modifies the directory, so it cannot be reused even if the clone fails.
    let mut preinitialized = agent.preinitialized.lock().await;
    *preinitialized = false;
    let incoming = agent.options.clone_staging_dir();
    durable::remove_directory(&incoming).map_err(failed_to("remove an incomplete clone"))?;
    agent
        .job_slot
        .set_stage("starting the clone recipient", None);
    let argument = |(name, path): &(_, PathBuf)| format!("--clone-ssl-{name}={}", path.display());
    let mut arguments: Vec<String> = donor.tls_files.iter().map(argument).collect();
    let limit = |bytes: u64| format!("--clone-max-data-bandwidth={}", bytes >> 20);
    arguments.extend(donor.bytes_per_second.map(limit));
    // For the clone's progress.
    arguments.push("--performance-schema=ON".to_owned());
    let recipient = TemporaryServer::start(&agent.options, &agent.children, &arguments)?;
    let received = clone_into_directory(&agent.job_slot, &recipient, donor, &incoming).await;
    // SIGKILL is safe: the recipient's own data directory is disposable.
    recipient.child.kill().await;
    received?;
    agent
        .job_slot
        .set_stage("syncing cloned data to disk", None);
    renew_incarnation(&agent.record_store)?;
    agent.record_store.update(|record| {
        record.cloned = true;
        record.unlogged = GtidSet::default();
        record.filtered = None;
        record.binlog_filter = None;
    })?;
    install_datadir(agent, &incoming)?;
    durable::remove_directory(&agent.options.preinitialized_dir())
        .map_err(failed_to("remove the clone recipient's data directory"))
}

/// The donor's values of variables that `CLONE` requires to be equal on the recipient.
pub(crate) struct CharacterSets {
    pub(crate) collation_server: String,
    pub(crate) filesystem: String,
}

async fn clone_into_directory(
    job_slot: &JobSlot,
    recipient: &TemporaryServer,
    donor: &Donor,
    incoming: &std::path::Path,
) -> Result<(), CommandError> {
    let mut session = recipient.connect().await?;
    let mut progress = Session::open(recipient.login.clone()).await?;
    let character_sets = &donor.character_sets;
    let address = format!("{}:{}", donor.host, donor.port);
    for (name, value) in [
        ("clone_valid_donor_list", &address),
        ("collation_server", &character_sets.collation_server),
        ("character_set_filesystem", &character_sets.filesystem),
    ] {
        set_global(&mut session, name, Some(value)).await?;
    }
    let statement = format!(
        "CLONE INSTANCE FROM {}:{} IDENTIFIED BY {} DATA DIRECTORY={} REQUIRE {}",
        quote::account(&donor.user, &donor.host),
        donor.port,
        quote::literal(&donor.password),
        quote::literal(&incoming.to_string_lossy()),
        if donor.requires_tls { "SSL" } else { "NO SSL" }
    );
    tokio::select! {
        done = clone_with_retry(job_slot, &mut session, &statement) => done,
        stalled = watch_progress(job_slot, &mut progress) => Err(stalled),
        _ = recipient.child.wait() => Err(recipient.failure().await),
    }
}

/// Runs `CLONE`, retrying while the donor is busy. A donor serves one clone at a time.
async fn clone_with_retry(
    job_slot: &JobSlot,
    session: &mut Session,
    statement: &str,
) -> Result<(), CommandError> {
    loop {
        job_slot.set_stage("cloning", None);
        match session.query_without_timeout(statement).await {
            Err(error)
                if error
                    .to_string()
                    .contains("Too many concurrent clone operations") =>
            {
                job_slot.set_stage(wire::backup::STAGE_DONOR_BUSY, None);
                sleep(DONOR_RETRY_INTERVAL).await;
            }
            other => return Ok(other.map(drop)?),
        }
    }
}

/// Publishes clone progress. Returns only if the clone stalls.
async fn watch_progress(job_slot: &JobSlot, session: &mut Session) -> CommandError {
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
        let stage = row.text("stage").to_lowercase();
        let percent = row.parse("percent");
        job_slot.set_stage(&format!("cloning: {stage}"), percent);
        let now = Some((stage, row.optional_text("data")));
        if now != before {
            before = now;
            last_progress = tokio::time::Instant::now();
        } else if last_progress.elapsed() > STALL_TIMEOUT {
            return CommandError::failed("the clone stopped making progress");
        }
    }
}
