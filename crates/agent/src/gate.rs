//! Starts mysqld on the data directory and monitors it until it exits. There is no automatic
//! restart: after an exit, the instance waits at the start gate.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::time::{sleep, timeout};
use wire::{Exit, Mysqld};

use crate::{
    acts::{ActError, settings::wanted, trim},
    agent::{Agent, Running},
    life, lock,
    mysqld::{child::Ended, init_file, my_cnf, settings},
    nudge::{FormerSource, Wait, no_source_any_more, nudge},
    options::ADMINISTRATOR_FILE,
    outsiders,
    sql::{
        accounts::{self, AGENT_USER, password},
        observe::{self, Patience, observe},
        session::{Login, Session, SqlError, text},
    },
    stall::Stall,
};

const POLL: Duration = Duration::from_millis(150);
const KNOCK: Duration = Duration::from_millis(20);
/// Number of polls between checks of the forced variables.
const ROUNDS_PER_DRIFT: u64 = 32;

/// Starts mysqld. The caller must have checked the preconditions under `version`.
pub(crate) fn open(agent: &Arc<Agent>, version: u64) -> Result<(), ActError> {
    let _gate = lock(&agent.gate);
    let record = agent.record().ok_or_else(ActError::volume_not_ours)?;
    if record.seen.version != version {
        return Err(ActError::overtaken(record.seen.version));
    }
    let login = Login {
        socket: agent.options.socket(),
        user: AGENT_USER.to_owned(),
        password: password(),
    };
    let mut statements = init_file::statements(&login.password, &agent.accounts(&record.peers));
    let administrator = password();
    statements.extend(init_file::administrator(&administrator));
    let file = agent.options.run_dir.join("init.sql");
    let written = init_file::write(&file, &statements).and_then(|()| {
        let file = agent.options.run_dir.join(ADMINISTRATOR_FILE);
        init_file::write_secret(&file, &administrator)
    });
    written.map_err(|source| ActError::Io {
        doing: "write the init file",
        source,
    })?;
    let my_cnf = my_cnf::to_serve(&agent.options).map_err(|source| ActError::Io {
        doing: "read my.cnf",
        source,
    })?;
    let child = agent
        .children
        .serve(
            &login.socket,
            &mut settings::server(&agent.options, my_cnf.as_deref(), record.acknowledge, &file),
        )
        .map_err(|source| ActError::Io {
            doing: "start mysqld",
            source,
        })?;
    tracing::info!(pid = child.pid(), version, "mysqld started");
    let running = Arc::new(Running::new(child, login, record.peers));
    agent.set_running(Some(Arc::clone(&running)));
    agent.publish(|state| state.mysqld = Mysqld::Starting);
    tokio::spawn(stay_with(Arc::clone(agent), running));
    Ok(())
}

async fn stay_with(agent: Arc<Agent>, running: Arc<Running>) {
    let ended = tokio::select! {
        ended = running.child.wait() => ended,
        () = poll(&agent, &running) => running.child.wait().await,
        () = note_shutdown(&agent, &running) => running.child.wait().await,
    };
    close(&agent, &running, ended).await;
}

/// Marks the epoch as not strict as soon as a shutdown begins. An interrupted shutdown leaves no
/// Stop event, but may already have confirmed waiting commits.
async fn note_shutdown(agent: &Agent, running: &Running) {
    running.child.log.shutdown_begins().await;
    if let Some(serving) = lock(&running.facts).serving {
        agent.mark_not_strict(serving);
    }
}

/// Rescans the volume and publishes the exit.
async fn close(agent: &Arc<Agent>, running: &Running, ended: Ended) {
    let Ended { code, signal } = ended;
    let (answered, serving) = {
        let facts = lock(&running.facts);
        (facts.answered, facts.serving)
    };
    let failed_starts = if answered {
        0
    } else {
        agent.failed_starts.fetch_add(1, Ordering::Relaxed) + 1
    };
    running.child.log.read_to_end().await;
    // Even an interrupted shutdown confirms waiting commits (fact 5).
    let shut_down = code == Some(0) || running.child.log.shutdown_has_begun();
    if let Some(serving) = serving.filter(|_| shut_down) {
        agent.mark_not_strict(serving);
    }
    let exit = Exit {
        code,
        signal,
        message: running.child.log.last_error(),
        failed_starts,
    };
    tracing::info!(
        exit_code = code,
        signal,
        last_error = exit.message,
        failed_starts,
        "mysqld exited"
    );
    let reader = Arc::clone(agent);
    let known = std::mem::take(&mut *lock(&running.binlog));
    if let Err(error) = tokio::task::spawn_blocking(move || reader.refresh_volume(&known)).await {
        tracing::error!(%error, "failed to scan the volume after mysqld exited");
    }
    agent.set_running(None);
    agent.publish(|state| {
        state.mysqld = Mysqld::Gated {
            last_exit: Some(exit),
        }
    });
}

/// Polls mysqld indefinitely, reconnecting as needed.
async fn poll(agent: &Arc<Agent>, running: &Arc<Running>) {
    loop {
        let mut session = knock(running).await;
        if let Err(error) = first_answer(agent, running).await {
            tracing::warn!(%error, "mysqld startup checks failed; retrying");
            sleep(KNOCK).await;
            continue;
        }
        if let Err(error) = ask(agent, running, &mut session).await {
            tracing::warn!(%error, "failed to poll mysqld; reconnecting");
        }
    }
}

async fn knock(running: &Running) -> Session {
    loop {
        match Session::open(running.login.clone()).await {
            Ok(session) => return session,
            Err(error) => tracing::debug!(%error, "mysqld is not accepting connections yet"),
        }
        sleep(KNOCK).await;
    }
}

/// Enough for eight replicas, their clones and the agent.
const RESERVED_CONNECTIONS: u64 = 16;

/// Computes a `max_user_connections` that leaves connections for replicas and the agent.
///
/// A client that times out on a commit leaves its session waiting. Retries could use up all
/// connections and lock out the semi-sync replicas that would end the wait; mysqld itself reserves
/// only one. A `limit` of zero means unlimited. A lower user-defined limit is kept.
fn connections_of_one_account(connections: u64, limit: u64) -> u64 {
    let most = connections - RESERVED_CONNECTIONS.min(connections / 2);
    match limit {
        0 => most.max(1),
        limit => limit.min(most.max(1)),
    }
}

async fn reserve_connections(session: &mut Session) -> Result<(), SqlError> {
    let statement = "SELECT @@GLOBAL.max_connections AS most, @@GLOBAL.max_user_connections AS one";
    let rows = session.rows(statement).await?;
    let number = |name| rows.first().and_then(|row| text(row, name)?.parse().ok());
    let (Some(most), Some(limit)) = (number("most"), number("one")) else {
        return Err(SqlError::Answer {
            statement: statement.to_owned(),
            what: "the connection limits are not numeric".to_owned(),
        });
    };
    let limit = connections_of_one_account(most, limit);
    session
        .run(&format!("SET GLOBAL max_user_connections={limit}"))
        .await
}

/// Runs once per start, before the server state is published.
async fn first_answer(agent: &Arc<Agent>, running: &Running) -> Result<(), SqlError> {
    if lock(&running.facts).answered {
        return Ok(());
    }
    let mut session = running.orders.lock().await;
    session.run("DO 1").await?;
    // Detect lost transactions before recording or publishing anything.
    life::compare_with_the_files(agent, &mut session).await?;
    trim::verify(agent, running, &mut session).await?;
    if agent.record().is_some_and(|record| record.cloned) {
        // A clone copies the donor's replication settings but not its relay logs.
        session.run("RESET REPLICA ALL").await?;
        // This must be persisted before continuing. Otherwise the next start would reset relay logs
        // that hold acknowledged transactions.
        let amended = agent.amend_record(|record| record.cloned = false);
        amended.map_err(|error| SqlError::Answer {
            statement: "RESET REPLICA ALL".to_owned(),
            what: error.to_string(),
        })?;
    }
    remember_unlogged(agent, &mut session).await?;
    lock(&running.facts).outsiders = outsiders::locked(&mut session).await?;
    reserve_connections(&mut session).await?;
    // Verify the accounts, because mysqld starts even if an init file statement fails.
    let accounts = agent.accounts(&running.booted_with);
    if accounts::open_to_only(&mut session, &accounts).await? {
        lock(&running.facts).peers = Some(running.booted_with.clone());
    } else {
        tracing::warn!("unlocked replication accounts do not match the init file");
    }
    drop(session);
    let file = agent.options.run_dir.join("init.sql");
    if let Err(error) = std::fs::remove_file(&file) {
        tracing::debug!(%error, "failed to remove the init file");
    }
    if let Err(error) = my_cnf::worked(&agent.options) {
        tracing::warn!(%error, "failed to save the working my.cnf; the next start will use the mounted file");
    }
    lock(&running.facts).answered = true;
    agent.forget_failed_starts();
    Ok(())
}

/// Persists `gtid_purged`, which cannot always be derived from the binlogs once mysqld stops.
async fn remember_unlogged(agent: &Agent, session: &mut Session) -> Result<(), SqlError> {
    let statement = "SELECT @@global.gtid_purged AS purged";
    let purged = session
        .gtids(statement, "purged")
        .await?
        .unwrap_or_default();
    let known = agent
        .record()
        .is_some_and(|record| record.unlogged.contains(&purged));
    if known {
        return Ok(());
    }
    let remembered = agent.amend_record(|record| record.unlogged = record.unlogged.union(&purged));
    remembered.map(drop).map_err(|error| SqlError::Answer {
        statement: statement.to_owned(),
        what: error.to_string(),
    })
}

async fn ask(agent: &Agent, running: &Arc<Running>, session: &mut Session) -> Result<(), SqlError> {
    let mut wait = Wait::default();
    let mut stall = Stall::default();
    let mut former = FormerSource::default();
    for round in 0_u64.. {
        let begun = agent.begin_observation(running);
        let datadir = &agent.options.datadir;
        let observed = observe(session, Patience::Endless, begun, datadir, &running.binlog).await;
        let mut observation = match observed {
            Ok(observation) => observation,
            Err(error @ SqlError::Binlog(_)) => {
                // Keep the connection. The published state is stale until a read succeeds.
                tracing::warn!(%error, "failed to read the current binlog");
                sleep(POLL).await;
                continue;
            }
            Err(error) => return Err(error),
        };
        observation.server.semi_sync.stalled = stall.is_long(&observation.server);
        let (serving, is_open) = {
            let facts = lock(&running.facts);
            // The variable reads as ON before the SET has taken effect (fact 9).
            observation.server.read_only &= facts.read_only;
            (facts.serving, facts.is_open())
        };
        let at_once = !observation.commits_are_synced || (is_open && observation.refuses_writes);
        if wait.is_stuck(&observation.server, serving, observation.ackers) {
            nudge(running, session).await?;
        }
        if former.is_due(&observation.server) {
            no_source_any_more(running);
        }
        let (patience, server) = (Patience::Endless, &observation.server);
        life::compare_with_before(agent, session, patience, server).await?;
        agent.publish_observation(running, observation);
        if let Some(serving) = serving.filter(|serving| serving.k > 0) {
            outsiders::cut_off(agent, running, session, serving).await?;
        }
        if at_once || round % ROUNDS_PER_DRIFT == 0 {
            read_back(agent, running).await;
        }
        // Poll again after the interval or a notification, whichever is first.
        let _poked = timeout(POLL, running.poke.notified()).await;
    }
    Ok(())
}

/// Checks the forced variables on the command connection, unless it is in use.
async fn read_back(agent: &Agent, running: &Arc<Running>) {
    let Ok(mut session) = running.orders.try_lock() else {
        return;
    };
    let Some(level) = agent.record().map(|record| record.acknowledge) else {
        return;
    };
    match observe::drift(&mut session, &wanted(running, level)).await {
        Ok(drift) => lock(&running.facts).drift = drift,
        Err(error) => tracing::warn!(%error, "failed to check MySQL variables for drift"),
    }
    drop(session);
    if !lock(&running.facts).outsiders.is_empty() {
        outsiders::look_after(agent, running, Vec::new());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_account_gets_the_last_connections_and_a_lower_limit_stays() {
        assert_eq!(connections_of_one_account(151, 0), 135);
        assert_eq!(connections_of_one_account(151, 20), 20);
        assert_eq!(connections_of_one_account(151, 151), 135);
        assert_eq!(connections_of_one_account(10, 0), 5);
        assert_eq!(connections_of_one_account(1, 0), 1);
    }
}
