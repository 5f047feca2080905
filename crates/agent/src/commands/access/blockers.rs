//! Finds and ends the sessions for which `super_read_only` would wait. Looking takes no lock, so it
//! does not delay any client.

use std::{convert::Infallible, sync::Mutex, time::Duration};

use tokio::time::{Instant, sleep};

use crate::error::CommandError;
use crate::operations::CommandSession;
use crate::sql::accounts::kill_connection;
use crate::sql::session::{Session, SqlError, column_text, first_text};
use crate::state::notices::Notices;
use crate::util::lock;

/// How long a statement may continue on a server that must stop, before its session is ended.
pub(crate) const STATEMENT_GRACE_PERIOD: Duration = Duration::from_millis(500);
/// The same while all other writes wait for it.
const FREEZE_GRACE_PERIOD: Duration = Duration::from_millis(200);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const NAMED_SESSIONS_MAX: usize = 3;

/// Writing statements, DDL and `LOCK TABLES … WRITE` hold the global lock, and commits hold the
/// commit lock. An idle transaction holds neither. The event ID tells a session's statements apart.
/// Appliers are stopped separately.
const HOLDERS_QUERY: &str = "SELECT processlist_id AS id, processlist_user AS user, \
     processlist_time AS seconds, MIN(owner_event_id) AS event, \
     MAX(object_type = 'COMMIT' OR processlist_state LIKE '%handler commit' \
     OR processlist_state LIKE '%semi-sync ACK%') AS is_committing \
     FROM performance_schema.metadata_locks \
     STRAIGHT_JOIN performance_schema.threads ON thread_id = owner_thread_id \
     WHERE object_type IN ('GLOBAL', 'COMMIT') AND lock_type = 'INTENTION_EXCLUSIVE' \
     AND lock_status = 'GRANTED' AND processlist_id <> CONNECTION_ID() \
     AND name NOT LIKE 'thread/sql/replica%' AND name <> 'thread/sql/compress_gtid_table' \
     GROUP BY processlist_id, processlist_user, processlist_time ORDER BY processlist_time DESC";

/// A statement that holds a lock which `super_read_only` needs.
#[derive(Debug)]
pub(crate) struct Blocker {
    session_id: String,
    event_id: Option<String>,
    user: String,
    seconds: String,
    pub(crate) is_committing: bool,
}

impl Blocker {
    fn is_among(&self, others: &[Self]) -> bool {
        others
            .iter()
            .any(|other| other.session_id == self.session_id && other.event_id == self.event_id)
    }
}

/// Names the oldest sessions. Their statements could contain secrets.
pub(crate) fn describe<'a>(blockers: impl IntoIterator<Item = &'a Blocker>) -> String {
    let mut blockers = blockers.into_iter();
    let name = |it: &Blocker| {
        let activity = if it.is_committing { "committing, " } else { "" };
        format!(
            "session {} of {} ({activity}{} s)",
            it.session_id, it.user, it.seconds
        )
    };
    let named: Vec<_> = blockers
        .by_ref()
        .take(NAMED_SESSIONS_MAX)
        .map(name)
        .collect();
    match blockers.count() {
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}

async fn current_holders(session: &mut Session) -> Result<Vec<Blocker>, SqlError> {
    let rows = session.query(HOLDERS_QUERY).await?;
    let parse = |row| {
        Some(Blocker {
            session_id: column_text(row, "id")?,
            event_id: column_text(row, "event"),
            user: column_text(row, "user").unwrap_or_else(|| "the server".to_owned()),
            seconds: column_text(row, "seconds").unwrap_or_else(|| "0".to_owned()),
            is_committing: column_text(row, "is_committing").as_deref() == Some("1"),
        })
    };
    Ok(rows.iter().filter_map(parse).collect())
}

/// Returns the statements that run now and have not finished at `deadline`. Their age would not
/// reveal a long one that has just begun. Later statements are ignored, because on a busy server
/// some statement always holds the lock.
pub(crate) async fn find(
    session: &mut Session,
    deadline: Instant,
) -> Result<Vec<Blocker>, SqlError> {
    let mut remaining = current_holders(session).await?;
    while !remaining.is_empty() && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        remaining = still_running(session, &remaining).await?;
    }
    Ok(remaining)
}

async fn still_running(
    session: &mut Session,
    earlier: &[Blocker],
) -> Result<Vec<Blocker>, SqlError> {
    let mut holders = current_holders(session).await?;
    holders.retain(|holder| holder.is_among(earlier));
    Ok(holders)
}

/// Ends the sessions of `blockers`, and returns those that are still rolling back or committing at
/// `deadline`. Only for a server that must stop, which disconnects them in any case.
pub(crate) async fn end(
    context: &mut CommandSession<'_>,
    blockers: &[Blocker],
    deadline: Instant,
) -> Result<Vec<Blocker>, SqlError> {
    let (notices, session) = (&context.agent.notices, &mut *context.session);
    let mut remaining = still_running(session, blockers).await?;
    kill_unless_committing(notices, session, &remaining).await?;
    let mut holders = Vec::new();
    let mut next_sweep = Instant::now();
    while !remaining.is_empty() && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        if Instant::now() >= next_sweep {
            // A job that repeats its statement must not build up another long rollback meanwhile.
            let long = still_running(session, &holders).await?;
            kill_unless_committing(notices, session, &long).await?;
            holders = current_holders(session).await?;
            holders.retain(|holder| !holder.is_among(blockers));
            next_sweep = Instant::now() + STATEMENT_GRACE_PERIOD;
        }
        remaining = still_running(session, &remaining).await?;
    }
    Ok(remaining)
}

/// Returns a future that ends blocking sessions until it is dropped, to run beside
/// `SET GLOBAL super_read_only`. A job that reconnects at once then queues behind that statement.
pub(crate) async fn end_continuously(
    context: &mut CommandSession<'_>,
) -> Result<impl Future<Output = Infallible> + use<>, CommandError> {
    let rows = context
        .session
        .query("SELECT CONNECTION_ID() AS id")
        .await?;
    let command_id = first_text(&rows, "id");
    let notices = context.agent.notices.clone();
    let mut session = Session::lazy(context.running.login.clone());
    Ok(async move {
        loop {
            // Most freezes finish before this connection is needed.
            sleep(POLL_INTERVAL).await;
            let sweep = async {
                let mut blockers = find(&mut session, Instant::now() + FREEZE_GRACE_PERIOD).await?;
                blockers.retain(|it| Some(&it.session_id) != command_id.as_ref());
                kill_unless_committing(&notices, &mut session, &blockers).await
            };
            if let Err(error) = sweep.await {
                tracing::warn!(%error, "failed to end the sessions that block super_read_only");
                sleep(STATEMENT_GRACE_PERIOD).await;
            }
        }
    })
}

/// Killing a commit would not shorten it, and would hide its result from the client. If one begins
/// just before the `KILL`, it still waits for its acknowledgements (fact 6).
async fn kill_unless_committing(
    notices: &Notices,
    session: &mut Session,
    blockers: &[Blocker],
) -> Result<(), SqlError> {
    let ended: Vec<_> = blockers.iter().filter(|it| !it.is_committing).collect();
    if ended.is_empty() {
        return Ok(());
    }
    for blocker in &ended {
        kill_connection(session, &blocker.session_id).await?;
    }
    let message = format!(
        "The instance is stopping and ended {}, which kept it from becoming read-only. The \
         unfinished transactions are rolled back. Run them again.",
        describe(ended)
    );
    report(notices, &message);
    Ok(())
}

/// A job that keeps reconnecting causes one Event per minute, not one per attempt.
fn report(notices: &Notices, message: &str) {
    static LAST_EVENT: Mutex<Option<Instant>> = Mutex::new(None);
    let mut last_event = lock(&LAST_EVENT);
    if last_event.is_some_and(|at| at.elapsed() < Duration::from_mins(1)) {
        tracing::info!(detail = message, "ended blocking sessions");
    } else {
        *last_event = Some(Instant::now());
        notices.record_repair("BlockingSessionsEnded", message);
    }
}
