//! Samples MySQL statistics on demand, independently of polling and commands.
//!
//! Scrapes are unauthenticated, so they share one connection, one query at a time and a cached
//! result. A hanging query is not abandoned, because each retry would leak a server thread.

use std::{
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use mysql_async::Row;
use tokio::{
    sync::{Mutex, OwnedMutexGuard, watch},
    time::timeout,
};

use super::exporter::{Answers, Pairs};
use crate::{
    agent::Running,
    sql::session::{Login, Session, SqlError, text},
};

const PAUSE: Duration = Duration::from_secs(5);
/// How long a scrape waits for a sample.
const PATIENCE: Duration = Duration::from_secs(2);

/// Caches samples. One sampler is used across mysqld restarts.
#[derive(Debug)]
pub(crate) struct Sampler {
    /// Locked while a sample is being collected.
    kept: Arc<Mutex<Option<Kept>>>,
    last: watch::Sender<Option<Round>>,
}

/// The connection reused between samples.
#[derive(Debug)]
struct Kept {
    server: Weak<Running>,
    session: Session,
}

#[derive(Debug)]
struct Round {
    server: Weak<Running>,
    ended: Instant,
    answers: Option<Arc<Answers>>,
}

impl Sampler {
    pub(crate) fn new() -> Self {
        Self {
            kept: Arc::default(),
            last: watch::Sender::new(None),
        }
    }

    /// Returns a sample at most a few seconds old, or `None` if mysqld does not respond in time.
    pub(super) async fn answers(&self, running: &Arc<Running>) -> Option<Arc<Answers>> {
        let server = Arc::downgrade(running);
        let is_recent = |last: &Option<Round>| {
            last.as_ref()
                .is_some_and(|last| last.server.ptr_eq(&server) && last.ended.elapsed() < PAUSE)
        };
        let mut rounds = self.last.subscribe();
        if let Ok(kept) = Arc::clone(&self.kept).try_lock_owned()
            && !is_recent(&self.last.borrow())
        {
            let login = running.login.clone();
            tokio::spawn(round(kept, server.clone(), login, self.last.clone()));
        }
        let last = timeout(PATIENCE, rounds.wait_for(is_recent)).await;
        last.ok()?.ok()?.as_ref()?.answers.clone()
    }
}

/// Has no timeout, but returns when mysqld exits.
async fn round(
    mut kept: OwnedMutexGuard<Option<Kept>>,
    server: Weak<Running>,
    login: Login,
    last: watch::Sender<Option<Round>>,
) {
    let former = kept.take().filter(|kept| kept.server.ptr_eq(&server));
    let answers = match ask(former.map(|kept| kept.session), login).await {
        Ok((session, answers)) => {
            *kept = Some(Kept {
                server: server.clone(),
                session,
            });
            Some(Arc::new(answers))
        }
        Err(error) => {
            tracing::debug!(%error, "failed to collect MySQL metrics");
            None
        }
    };
    last.send_replace(Some(Round {
        server,
        ended: Instant::now(),
        answers,
    }));
}

/// Uses only statements that do not block behind stalled commits (fact 8).
async fn ask(session: Option<Session>, login: Login) -> Result<(Session, Answers), SqlError> {
    let mut session = match session {
        Some(session) => session,
        None => Session::open_patiently(login).await?,
    };
    let status = session.rows_patiently("SHOW GLOBAL STATUS").await?;
    let variables = session.rows_patiently("SHOW GLOBAL VARIABLES").await?;
    let channels = session.rows_patiently("SHOW REPLICA STATUS").await?;
    let ours = |row: &&Row| text(row, "Channel_Name").is_none_or(|name| name.is_empty());
    let answers = Answers {
        status: variables_of(&status),
        variables: variables_of(&variables),
        replica: channels.iter().find(ours).map(columns_of),
    };
    Ok((session, answers))
}

fn variables_of(rows: &[Row]) -> Pairs {
    rows.iter()
        .filter_map(|row| Some((text(row, "Variable_name")?, text(row, "Value")?)))
        .collect()
}

fn columns_of(row: &Row) -> Pairs {
    let columns = row.columns_ref().iter();
    columns
        .filter_map(|column| {
            let name = column.name_str().into_owned();
            let value = text(row, &name)?;
            Some((name, value))
        })
        .collect()
}
