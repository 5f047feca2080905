//! Unblocks commits that would otherwise wait indefinitely for an acknowledgement.
//!
//! A replica never acknowledges a transaction that it received with semi-sync off or just before a
//! disconnect. Only the acknowledgement of a later transaction covers it. If all clients are
//! waiting, there is none, so the agent writes a no-op transaction. That needs the usual
//! acknowledgements, so durability is unaffected.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::time::Instant;
use wire::{BinlogPosition, Server};

use crate::{
    agent::Running,
    sql::session::{Session, SqlError, text},
    strictness::Serving,
};

/// How long commits must wait, with replicas connected and no new writes, before a no-op.
const STUCK: Duration = Duration::from_millis(700);
const BOUND: Duration = Duration::from_secs(5);
/// Time allowed for a switchover to finish.
const HAND_OVER: Duration = Duration::from_millis(1500);
/// Binlogged like any transaction, but changes no data.
const NUDGE: &str = "FLUSH OPTIMIZER_COSTS";
/// Limit on pending no-ops. Each holds a connection until acknowledged, even after KILL (fact 6),
/// and replicas need free connections to reconnect.
const WAITING_MAX: u32 = 6;
/// Connection IDs increase monotonically.
const NEWEST_ACKER: &str = "SELECT MAX(processlist_id) AS id FROM performance_schema.threads \
     WHERE processlist_command LIKE 'Binlog Dump%'";
const OFF: &str = "SET GLOBAL rpl_semi_sync_source_enabled=OFF";

/// Detects commits that keep waiting although enough replicas are connected.
#[derive(Debug, Default)]
pub(crate) struct Wait {
    seen: Option<(BinlogPosition, Instant)>,
}

impl Wait {
    /// Whether a no-op transaction is needed.
    pub(crate) fn is_stuck(
        &mut self,
        server: &Server,
        serving: Option<Serving>,
        ackers: u32,
    ) -> bool {
        let waits = server.semi_sync.waiting > 0
            && serving.is_some_and(|serving| serving.k > 0 && ackers >= serving.k);
        if !waits {
            self.seen = None;
            return false;
        }
        match &self.seen {
            Some((end, since)) if *end == server.binlog_end => {
                let stuck = since.elapsed() >= STUCK;
                if stuck {
                    self.seen = None;
                }
                stuck
            }
            Some(_) | None => {
                self.seen = Some((server.binlog_end.clone(), Instant::now()));
                false
            }
        }
    }
}

/// Detects a replica that still has source-side semi-sync enabled.
#[derive(Debug, Default)]
pub(crate) struct FormerSource {
    since: Option<Instant>,
}

impl FormerSource {
    /// Whether to disable semi-sync now. This blocks every SET GLOBAL while it runs, so it is
    /// delayed until the switchover has had time to finish.
    pub(crate) fn is_due(&mut self, server: &Server) -> bool {
        if !(server.is_replica() && server.semi_sync.enabled) {
            self.since = None;
            return false;
        }
        self.since.get_or_insert_with(Instant::now).elapsed() >= HAND_OVER
    }
}

/// Disables source-side semi-sync on a former primary, whose applier would otherwise wait for
/// acknowledgements. This takes up to a second, so it runs in the background and the poll retries
/// it. It releases waiting commits (fact 6), which is safe on a read-only replica.
pub(crate) fn no_source_any_more(running: &Arc<Running>) {
    let running = Arc::clone(running);
    tokio::spawn(async move {
        // Another attempt or a promotion is running. The next poll checks again.
        let Ok(_switch) = running.source_switch.try_lock() else {
            return;
        };
        if let Err(error) = switch_off(&running).await {
            tracing::warn!(%error, "failed to disable source-side semi-sync on the former primary");
        }
    });
}

/// Requires the semi-sync lock. Does nothing without a replication source, which excludes a
/// promoted server: promotion resets replication before it enables semi-sync.
async fn switch_off(running: &Running) -> Result<(), SqlError> {
    let mut session = Session::open(running.login.clone()).await?;
    if session.rows("SHOW REPLICA STATUS").await?.is_empty() {
        return Ok(());
    }
    let off = session.run_within(OFF, BOUND).await;
    if let Err(error @ SqlError::Unanswered { .. }) = &off {
        // The statement could still complete after a promotion and disable semi-sync there.
        tracing::error!(%error, "disabling semi-sync timed out; killing mysqld");
        running.child.kill().await;
    }
    off
}

/// Writes at most one pending no-op per new replica connection. A connected replica either
/// acknowledges it or is on a failed node, which its connection may not show for minutes.
pub(crate) async fn nudge(running: &Arc<Running>, session: &mut Session) -> Result<(), SqlError> {
    let rows = session.rows_patiently(NEWEST_ACKER).await?;
    let newest = rows.first().and_then(|row| text(row, "id")?.parse().ok());
    let newest: u64 = newest.unwrap_or_default();
    let nudges = &running.nudges;
    let is_news = nudges.newest_acker.load(Ordering::SeqCst) < newest;
    if is_news && nudges.waiting.load(Ordering::SeqCst) < WAITING_MAX {
        nudges.waiting.fetch_add(1, Ordering::SeqCst);
        write_one(Arc::clone(running), newest);
    }
    Ok(())
}

/// Tracks pending no-op transactions.
#[derive(Debug, Default)]
pub(crate) struct Nudges {
    /// The newest replica connection ID when the last no-op was written.
    newest_acker: AtomicU64,
    waiting: AtomicU32,
}

/// Uses a separate connection, because the no-op may itself block.
fn write_one(running: Arc<Running>, newest_acker: u64) {
    tokio::spawn(async move {
        let nudges = &running.nudges;
        let nudged: Result<(), SqlError> = async {
            let mut session = Session::open(running.login.clone()).await?;
            nudges.newest_acker.store(newest_acker, Ordering::SeqCst);
            session.rows_patiently(NUDGE).await.map(drop)
        }
        .await;
        nudges.waiting.fetch_sub(1, Ordering::SeqCst);
        match nudged {
            Ok(()) => {
                // Allow another no-op for the same replica connections.
                nudges.newest_acker.store(0, Ordering::SeqCst);
                tracing::info!("wrote a no-op transaction to unblock waiting commits");
            }
            Err(error) => {
                tracing::warn!(%error, "failed to write a no-op transaction to unblock waiting commits");
            }
        }
    });
}
