//! Unblocks commits that would otherwise wait indefinitely for an acknowledgement.
//!
//! A replica never acknowledges a transaction that it received with semi-sync off or just before a
//! disconnect. Only the acknowledgement of a later transaction covers it. If all clients are
//! waiting, there is none, so the agent writes a no-op transaction. That needs the usual
//! acknowledgements, so durability is unaffected.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use session::Columns;
use tokio::time::Instant;
use wire::{BinlogPosition, ServerState};

use crate::sql::observe::is_source_channel;
use crate::sql::session::{Session, SqlError};
use crate::state::running::RunningMysqld;
use crate::state::strictness::WritablePrimary;

/// How long commits must wait, with replicas connected and no new writes, before a no-op.
const NOOP_DELAY: Duration = Duration::from_millis(700);
const DISABLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Time allowed for a switchover to finish.
const SWITCHOVER_GRACE_PERIOD: Duration = Duration::from_millis(1500);
/// Binlogged like any transaction, but changes no data.
const NOOP_STATEMENT: &str = "FLUSH OPTIMIZER_COSTS";
/// Limit on pending no-ops. Each holds a connection until acknowledged, even after KILL (fact 6),
/// and replicas need free connections to reconnect.
const MAX_PENDING_NOOPS: u32 = 6;
/// Connection IDs increase monotonically.
const NEWEST_REPLICA_QUERY: &str = "SELECT MAX(processlist_id) AS id FROM performance_schema.threads \
     WHERE processlist_command LIKE 'Binlog Dump%'";
const DISABLE_SEMI_SYNC: &str = "SET GLOBAL rpl_semi_sync_source_enabled=OFF";

/// Detects commits that keep waiting although enough replicas are connected.
#[derive(Debug, Default)]
pub(crate) struct MissingAckDetector {
    seen: Option<(BinlogPosition, Instant)>,
}

impl MissingAckDetector {
    pub(crate) fn is_stuck(
        &mut self,
        server: &ServerState,
        serving: Option<WritablePrimary>,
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
                let stuck = since.elapsed() >= NOOP_DELAY;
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
pub(crate) struct FormerSourceTimer {
    since: Option<Instant>,
}

impl FormerSourceTimer {
    /// Whether to disable semi-sync now. This blocks every SET GLOBAL while it runs, so it is
    /// delayed until the switchover has had time to finish.
    pub(crate) fn is_due(&mut self, server: &ServerState) -> bool {
        if !(server.is_replica() && server.semi_sync.enabled) {
            self.since = None;
            return false;
        }
        self.since.get_or_insert_with(Instant::now).elapsed() >= SWITCHOVER_GRACE_PERIOD
    }
}

/// Disables source-side semi-sync on a former primary, whose applier would otherwise wait for
/// acknowledgements. This takes up to a second, so it runs in the background and the poll retries
/// it. It releases waiting commits (fact 6), which is safe on a read-only replica.
pub(crate) fn spawn_disable_semi_sync(running: &Arc<RunningMysqld>) {
    let running = Arc::clone(running);
    tokio::spawn(async move {
        // Another attempt or a promotion is running. The next poll checks again.
        let Ok(_guard) = running.semi_sync_lock.try_lock() else {
            return;
        };
        if let Err(error) = disable_source_semi_sync(&running).await {
            tracing::warn!(%error, "failed to disable source-side semi-sync on the former primary");
        }
    });
}

/// Requires the semi-sync lock. Does nothing without a replication source, which excludes a
/// promoted server: promotion resets replication before it enables semi-sync.
async fn disable_source_semi_sync(running: &RunningMysqld) -> Result<(), SqlError> {
    match Session::open(running.login.clone()).await {
        Ok(mut session) => disable_on_replica(running, &mut session).await,
        // An account statement in the applier blocks logins until semi-sync is disabled (fact 7).
        // Waiting for the command connection could deadlock with a promotion.
        Err(SqlError::LoginTimeout) => match running.command_session.try_lock() {
            Ok(mut session) => disable_on_replica(running, &mut session).await,
            Err(_) => Err(SqlError::LoginTimeout),
        },
        Err(error) => Err(error),
    }
}

async fn disable_on_replica(
    running: &RunningMysqld,
    session: &mut Session,
) -> Result<(), SqlError> {
    let channels = session.query("SHOW REPLICA STATUS").await?;
    if channels.iter().all(is_source_channel) {
        return Ok(());
    }
    let off = session
        .execute_with_timeout(DISABLE_SEMI_SYNC, DISABLE_TIMEOUT)
        .await;
    if let Err(error @ SqlError::Timeout { .. }) = &off {
        // The statement could still complete after a promotion and disable semi-sync there.
        tracing::error!(%error, "disabling semi-sync timed out; killing mysqld");
        running.child.kill().await;
    }
    off
}

/// Writes at most one pending no-op per new replica connection. A connected replica either
/// acknowledges it or is on a failed node, which its connection may not show for minutes.
pub(crate) async fn unblock_waiting_commits(
    running: &Arc<RunningMysqld>,
    session: &mut Session,
) -> Result<(), SqlError> {
    let rows = session.query_without_timeout(NEWEST_REPLICA_QUERY).await?;
    let newest: u64 = rows
        .first()
        .and_then(|row| row.parse("id"))
        .unwrap_or_default();
    let tracker = &running.noop_writes;
    let has_new_replica = tracker.newest_acker.load(Ordering::SeqCst) < newest;
    if has_new_replica && tracker.waiting.load(Ordering::SeqCst) < MAX_PENDING_NOOPS {
        tracker.waiting.fetch_add(1, Ordering::SeqCst);
        spawn_noop_write(Arc::clone(running), newest);
    }
    Ok(())
}

/// Uses a separate connection, because the no-op may itself block.
fn spawn_noop_write(running: Arc<RunningMysqld>, newest_acker: u64) {
    tokio::spawn(async move {
        let tracker = &running.noop_writes;
        let result: Result<(), SqlError> = async {
            let mut session = Session::open(running.login.clone()).await?;
            tracker.newest_acker.store(newest_acker, Ordering::SeqCst);
            session
                .query_without_timeout(NOOP_STATEMENT)
                .await
                .map(drop)
        }
        .await;
        tracker.waiting.fetch_sub(1, Ordering::SeqCst);
        match result {
            Ok(()) => {
                // Allow another no-op for the same replica connections.
                tracker.newest_acker.store(0, Ordering::SeqCst);
                tracing::info!("wrote a no-op transaction to unblock waiting commits");
            }
            Err(error) => {
                tracing::warn!(%error, "failed to write a no-op transaction to unblock waiting commits");
            }
        }
    });
}
