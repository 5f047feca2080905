//! Samples MySQL statistics on demand, independently of polling and commands.
//!
//! Scrapes are unauthenticated, so they share one connection, one query at a time and a cached
//! result. A hanging query is not abandoned, because each retry would leak a server thread.

use std::{
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use mysql_async::Row;
use session::{Columns, variables_of};
use tokio::{
    sync::{Mutex, OwnedMutexGuard, watch},
    time::timeout,
};

use super::exporter::{MysqlStats, NameValuePairs};
use crate::sql::session::{Login, Session, SqlError};
use crate::state::running::RunningMysqld;

const CACHE_TTL: Duration = Duration::from_secs(5);
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(2);

/// Caches samples. One sampler is used across mysqld restarts.
#[derive(Debug)]
pub(crate) struct StatsSampler {
    /// Locked while a sample is being collected.
    connection: Arc<Mutex<Option<CachedConnection>>>,
    last: watch::Sender<Option<StatsSample>>,
}

#[derive(Debug)]
struct CachedConnection {
    server: Weak<RunningMysqld>,
    session: Session,
}

#[derive(Debug)]
struct StatsSample {
    server: Weak<RunningMysqld>,
    collected_at: Instant,
    stats: Option<Arc<MysqlStats>>,
}

impl StatsSampler {
    pub(crate) fn new() -> Self {
        Self {
            connection: Arc::default(),
            last: watch::Sender::new(None),
        }
    }

    /// Returns a sample at most a few seconds old, or `None` if mysqld does not respond in time.
    pub(super) async fn stats(&self, running: &Arc<RunningMysqld>) -> Option<Arc<MysqlStats>> {
        let server = Arc::downgrade(running);
        let is_recent = |last: &Option<StatsSample>| {
            last.as_ref().is_some_and(|last| {
                last.server.ptr_eq(&server) && last.collected_at.elapsed() < CACHE_TTL
            })
        };
        let mut samples = self.last.subscribe();
        if let Ok(connection) = Arc::clone(&self.connection).try_lock_owned()
            && !is_recent(&self.last.borrow())
        {
            let login = running.login.clone();
            tokio::spawn(collect_sample(
                connection,
                server.clone(),
                login,
                self.last.clone(),
            ));
        }
        let last = timeout(SCRAPE_TIMEOUT, samples.wait_for(is_recent)).await;
        last.ok()?.ok()?.as_ref()?.stats.clone()
    }
}

/// Has no timeout, but returns when mysqld exits.
async fn collect_sample(
    mut connection: OwnedMutexGuard<Option<CachedConnection>>,
    server: Weak<RunningMysqld>,
    login: Login,
    last: watch::Sender<Option<StatsSample>>,
) {
    let previous = connection
        .take()
        .filter(|connection| connection.server.ptr_eq(&server));
    let stats = match query_stats(previous.map(|connection| connection.session), login).await {
        Ok((session, stats)) => {
            *connection = Some(CachedConnection {
                server: server.clone(),
                session,
            });
            Some(Arc::new(stats))
        }
        Err(error) => {
            tracing::debug!(%error, "failed to collect MySQL metrics");
            None
        }
    };
    last.send_replace(Some(StatsSample {
        server,
        collected_at: Instant::now(),
        stats,
    }));
}

/// Uses only statements that do not block behind stalled commits (fact 8).
async fn query_stats(
    session: Option<Session>,
    login: Login,
) -> Result<(Session, MysqlStats), SqlError> {
    let mut session = match session {
        Some(session) => session,
        None => Session::open_without_timeout(login).await?,
    };
    let status = session.query_without_timeout("SHOW GLOBAL STATUS").await?;
    let variables = session
        .query_without_timeout("SHOW GLOBAL VARIABLES")
        .await?;
    let channels = session.query_without_timeout("SHOW REPLICA STATUS").await?;
    let is_default_channel = |row: &&Row| row.text("Channel_Name").is_empty();
    let stats = MysqlStats {
        status: variables_of(&status),
        variables: variables_of(&variables),
        replica: channels.iter().find(is_default_channel).map(columns_of),
    };
    Ok((session, stats))
}

fn columns_of(row: &Row) -> NameValuePairs {
    let columns = row.columns_ref().iter();
    columns
        .filter_map(|column| {
            let name = column.name_str().into_owned();
            let value = row.optional_text(name.as_str())?;
            Some((name, value))
        })
        .collect()
}
