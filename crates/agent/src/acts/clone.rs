//! `Clone`: copies the donor's data into a staging directory, fsyncs it and renames it.
//!
//! The recipient is a temporary, empty server without networking. A partial clone therefore never
//! becomes the data directory, and mysqld does not restart itself (exit code 16), which would
//! bypass the start gate.

use std::{fs, path::PathBuf, sync::Arc, time::Duration};

use gtid::GtidSet;
use mysql_async::{Conn, OptsBuilder, prelude::Queryable};
use tokio::time::{sleep, timeout};
use wire::{Endpoint, JobKind, Outcome};

use super::{
    ActError, gated,
    initialise::{empty, place, pristine},
    renew_incarnation, under_way,
};
use crate::{
    agent::Agent,
    mysqld::{child::Child, init_file, settings},
    sql::{
        accounts::{AGENT_USER, password},
        session::{Login, Session, SqlError, text},
    },
    volume::{durable, live_binlog::LiveBinlog},
};

const KNOCK: Duration = Duration::from_millis(50);
const PROGRESS: Duration = Duration::from_millis(500);
/// The recipient is empty, so its startup involves no crash recovery.
const RECIPIENT_BOUND: Duration = Duration::from_mins(2);
/// Retry interval while the donor is serving another clone.
const DONOR_BUSY: Duration = Duration::from_millis(250);
const DONOR_BOUND: Duration = Duration::from_secs(5);
/// A clone that makes no progress for this long fails and is retried.
const STALLED: Duration = Duration::from_mins(10);
const STAGES: &str = "SELECT stage AS stage, state AS state, CAST(IF(estimate>0, 100*data/estimate, 0) \
     AS UNSIGNED) AS percent, data AS data FROM performance_schema.clone_progress \
     WHERE state='In Progress'";

/// Starts the clone as a background job.
pub(crate) fn clone(agent: &Arc<Agent>, donor: &Endpoint) -> Result<Outcome, ActError> {
    gated(agent)?;
    if under_way(agent, JobKind::Clone)? {
        return Ok(Outcome::Started);
    }
    empty(agent)?;
    agent.begin_job(JobKind::Clone, "initializing the clone recipient");
    let agent = Arc::clone(agent);
    let donor = donor.clone();
    tokio::spawn(async move {
        let failure = receive(&agent, &donor)
            .await
            .err()
            .map(|error| error.to_string());
        agent.refresh_volume(&LiveBinlog::default());
        agent.end_job(failure);
    });
    Ok(Outcome::Started)
}

async fn receive(agent: &Agent, donor: &Endpoint) -> Result<(), ActError> {
    pristine(agent).await?;
    // The recipient modifies the directory, so it cannot be reused even if the clone fails.
    let mut made = agent.pristine.lock().await;
    *made = false;
    agent.job_stage("verifying the donor's server UUID", None);
    is_donor(agent, donor).await?;
    let io = |doing| move |source| ActError::Io { doing, source };
    let incoming = agent.options.incoming();
    durable::remove_directory(&incoming).map_err(io("remove an incomplete clone"))?;
    agent.job_stage("starting the clone recipient", None);
    let (child, login) = recipient(agent)?;
    let received = receive_into(agent, &child, &login, donor, &incoming).await;
    // SIGKILL is safe: the recipient's own data directory is disposable.
    child.kill().await;
    received?;
    agent.job_stage("syncing cloned data to disk", None);
    renew_incarnation(agent)?;
    agent.amend_record(|record| {
        record.cloned = true;
        record.unlogged = GtidSet::default();
        record.filtered = None;
    })?;
    place(agent, &incoming)?;
    durable::remove_directory(&agent.options.pristine())
        .map_err(io("remove the clone recipient's data directory"))
}

/// Checks that the donor has the server UUID given in the command.
async fn is_donor(agent: &Agent, donor: &Endpoint) -> Result<(), ActError> {
    let options = OptsBuilder::default()
        .ip_or_hostname(donor.host.clone())
        .tcp_port(donor.port)
        .user(Some(agent.options.replicates_as()))
        .pass(Some(""))
        .prefer_socket(false)
        .ssl_opts(Some(agent.options.client_tls()));
    let ask = async {
        let mut conn = Conn::new(options).await?;
        let uuid: Option<String> = conn.query_first("SELECT @@global.server_uuid").await?;
        conn.disconnect().await?;
        Ok::<_, mysql_async::Error>(uuid)
    };
    let who = format!("donor {}:{}", donor.host, donor.port);
    let uuid = match timeout(DONOR_BOUND, ask).await {
        Ok(Ok(uuid)) => uuid.unwrap_or_default(),
        Ok(Err(error)) => {
            return Err(ActError::NotReached(format!(
                "failed to query {who}: {error}"
            )));
        }
        Err(_) => return Err(ActError::NotReached(format!("{who} did not respond"))),
    };
    if uuid == donor.uuid.to_string() {
        return Ok(());
    }
    Err(ActError::NotReached(format!(
        "{who} has server UUID {uuid}, expected {}",
        donor.uuid
    )))
}

fn recipient(agent: &Agent) -> Result<(Child, Login), ActError> {
    let io = |doing| move |source| ActError::Io { doing, source };
    let login = Login {
        socket: agent.options.run_dir.join("recipient.sock"),
        user: AGENT_USER.to_owned(),
        password: password(),
    };
    let file: PathBuf = agent.options.run_dir.join("recipient.sql");
    init_file::write(&file, &init_file::statements(&login.password, &[]))
        .map_err(io("write the init file"))?;
    let mut command = settings::recipient(&agent.options, &login.socket, &file);
    let child = agent
        .children
        .serve(&login.socket, &mut command)
        .map_err(io("start the clone recipient"))?;
    Ok((child, login))
}

async fn receive_into(
    agent: &Agent,
    child: &Child,
    login: &Login,
    donor: &Endpoint,
    incoming: &std::path::Path,
) -> Result<(), ActError> {
    let mut session = answers(child, login).await?;
    let mut progress = Session::open(login.clone()).await?;
    fs::remove_file(agent.options.run_dir.join("recipient.sql")).map_err(|source| {
        ActError::Io {
            doing: "remove the init file",
            source,
        }
    })?;
    let donors = format!(
        "SET GLOBAL clone_valid_donor_list='{}:{}'",
        donor.host, donor.port
    );
    session.run(&donors).await?;
    let statement = format!(
        "CLONE INSTANCE FROM '{}'@'{}':{} IDENTIFIED BY '' DATA DIRECTORY='{}' REQUIRE SSL",
        agent.options.replicates_as(),
        donor.host,
        donor.port,
        incoming.display()
    );
    tokio::select! {
        done = in_turn(agent, &mut session, &statement) => done,
        stalled = watch_progress(agent, &mut progress) => Err(stalled),
        ended = child.wait() => Err(ActError::NotReached(format!(
            "the clone recipient exited ({ended}): {}",
            child.log.last_error().unwrap_or_default()
        ))),
    }
}

/// Runs `CLONE`, retrying while the donor is busy. A donor serves one clone at a time.
async fn in_turn(agent: &Agent, session: &mut Session, statement: &str) -> Result<(), ActError> {
    loop {
        agent.job_stage("cloning", None);
        match session.rows_patiently(statement).await {
            Err(error)
                if error
                    .to_string()
                    .contains("Too many concurrent clone operations") =>
            {
                agent.job_stage("waiting for the donor to finish another clone", None);
                sleep(DONOR_BUSY).await;
            }
            other => return Ok(other.map(drop)?),
        }
    }
}

async fn answers(child: &Child, login: &Login) -> Result<Session, ActError> {
    let knocking = async {
        loop {
            match Session::open(login.clone()).await {
                Ok(session) => return session,
                Err(_) => sleep(KNOCK).await,
            }
        }
    };
    tokio::select! {
        session = knocking => Ok(session),
        ended = child.wait() => Err(ActError::NotReached(format!(
            "the clone recipient exited ({ended}): {}",
            child.log.last_error().unwrap_or_default()
        ))),
        () = sleep(RECIPIENT_BOUND) => Err(SqlError::LoginUnanswered.into()),
    }
}

/// Publishes clone progress. Returns only if the clone stalls.
async fn watch_progress(agent: &Agent, session: &mut Session) -> ActError {
    let mut before = None;
    let mut moved = tokio::time::Instant::now();
    loop {
        sleep(PROGRESS).await;
        let rows = match session.rows(STAGES).await {
            Ok(rows) => rows,
            Err(error) => {
                tracing::debug!(%error, "failed to read clone progress");
                continue;
            }
        };
        let Some(row) = rows.first() else { continue };
        let stage = text(row, "stage").unwrap_or_default().to_lowercase();
        let percent = text(row, "percent").and_then(|percent| percent.parse().ok());
        agent.job_stage(&format!("cloning: {stage}"), percent);
        let now = Some((stage, text(row, "data")));
        if now != before {
            before = now;
            moved = tokio::time::Instant::now();
        } else if moved.elapsed() > STALLED {
            return ActError::NotReached("the clone stopped making progress".to_owned());
        }
    }
}
