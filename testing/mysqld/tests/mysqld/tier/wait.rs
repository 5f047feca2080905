//! Waits for conditions. All but `eventually` fail the test after [`WAIT_TIMEOUT`].

use std::time::{Duration, Instant};

use gtid::GtidSet;
use mysql_async::{Conn, prelude::Queryable};
use wire::{AgentState, MysqldExit, MysqldState, ServerState, VolumeState};

use super::state::{exit_of, is_locked_out, is_receiver_connected};
use super::{Cluster, WAIT_TIMEOUT, received_gtids};

/// Waits until `is_done` returns true, and returns false if it does not within `patience`.
pub async fn eventually(patience: Duration, mut is_done: impl AsyncFnMut() -> bool) -> bool {
    let deadline = Instant::now() + patience;
    while !is_done().await {
        if Instant::now() > deadline {
            return false;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    true
}

pub async fn wait_until(what: &str, condition: impl AsyncFnMut() -> bool) {
    let is_met = eventually(WAIT_TIMEOUT, condition).await;
    assert!(is_met, "timed out waiting for {what}");
}

/// Repeats an attempt until it succeeds. A timeout prints the last error.
pub async fn retry<T>(mut attempt: impl AsyncFnMut() -> Result<T, String>) -> T {
    let mut last = Err(String::new());
    eventually(WAIT_TIMEOUT, async || {
        last = attempt().await;
        last.is_ok()
    })
    .await;
    last.unwrap_or_else(|error| panic!("timed out: {error}"))
}

/// Repeats the query, also after an error, until it returns these rows.
pub async fn wait_for_rows(session: &mut Conn, query: &str, expected: &[&str]) {
    retry(async || match session.query::<String, _>(query).await {
        Ok(rows) if rows == expected => Ok(()),
        other => Err(format!("{query}: {other:?}")),
    })
    .await;
}

/// Returns the message of the warning.
pub async fn wait_for_warning(cluster: &Cluster, ordinal: usize, reason: &str) -> String {
    let find = |it: &AgentState| it.warnings.iter().find(|w| w.reason == reason).cloned();
    let state = cluster.wait_for_state(ordinal, reason, |it| find(it).is_some());
    find(&state.await).unwrap().message
}

/// Also asserts that the replica reports no applier error meanwhile.
pub async fn wait_until_applied(cluster: &Cluster, replica: usize, primary: usize) {
    let written = cluster.query_server(primary).await.executed;
    let has_applied = |server: &ServerState| {
        assert_eq!(server.replication.as_ref().unwrap().applier_error, None);
        server.executed.contains(&written)
    };
    cluster
        .wait_for_server(replica, "applied writes", has_applied)
        .await;
}

impl Cluster {
    pub async fn wait_for_empty_volume(&self, ordinal: usize) -> AgentState {
        let is_empty = |it: &AgentState| it.volume == VolumeState::Empty;
        self.wait_for_state(ordinal, "empty volume", is_empty).await
    }

    pub async fn wait_for_data(&self, ordinal: usize) -> AgentState {
        let has_data = |it: &AgentState| matches!(it.volume, VolumeState::Data { .. });
        self.wait_for_state(ordinal, "data", has_data).await
    }

    pub async fn wait_until_running(&self, ordinal: usize) -> AgentState {
        let runs = |it: &AgentState| matches!(it.mysqld, MysqldState::Running { .. });
        self.wait_for_state(ordinal, "running mysqld", runs).await
    }

    /// Waits until mysqld is stopped, and the agent waits for a command to start it.
    pub async fn wait_until_gated(&self, ordinal: usize) -> AgentState {
        let is_gated = |it: &AgentState| matches!(it.mysqld, MysqldState::Gated { .. });
        self.wait_for_state(ordinal, "mysqld exit", is_gated).await
    }

    /// Waits until this many starts of mysqld have failed in a row.
    pub async fn wait_for_failed_start(&self, ordinal: usize, count: u32) -> MysqldExit {
        let has_failed = |it: &AgentState| matches!(&it.mysqld, MysqldState::Gated { last_exit: Some(exit) } if exit.failed_starts == count);
        let state = self.wait_for_state(ordinal, "failed start", has_failed);
        exit_of(&state.await)
    }

    /// Waits until the agent has received SIGTERM.
    pub async fn wait_for_termination(&self, ordinal: usize) -> AgentState {
        let terminates = |it: &AgentState| it.terminating;
        self.wait_for_state(ordinal, "SIGTERM", terminates).await
    }

    pub async fn wait_for_job_end(&self, ordinal: usize) -> AgentState {
        let has_ended = |it: &AgentState| it.job.is_none();
        self.wait_for_state(ordinal, "job end", has_ended).await
    }

    pub async fn wait_for_executed(&self, ordinal: usize, gtids: &GtidSet) -> ServerState {
        let what = format!("execution of {gtids}");
        let has_all = |it: &ServerState| it.executed.contains(gtids);
        self.wait_for_server(ordinal, &what, has_all).await
    }

    pub async fn wait_for_received(&self, ordinal: usize, gtids: &GtidSet) -> ServerState {
        let what = format!("receipt of {gtids}");
        let has_all = |it: &ServerState| received_gtids(it).contains(gtids);
        self.wait_for_server(ordinal, &what, has_all).await
    }

    /// Waits until a commit waits for a semi-sync acknowledgement.
    pub async fn wait_for_blocked_commit(&self, ordinal: usize) -> ServerState {
        let waits = |it: &ServerState| it.semi_sync.waiting > 0;
        self.wait_for_server(ordinal, "blocked commit", waits).await
    }

    pub async fn wait_for_app_ready(&self, ordinal: usize) {
        let is_ready = |it: &ServerState| it.app_ready;
        self.wait_for_server(ordinal, "app account", is_ready).await;
    }

    /// Waits until the agent reports that the application's account needs an update.
    pub async fn wait_for_app_not_ready(&self, ordinal: usize) {
        let is_stale = |it: &ServerState| !it.app_ready;
        self.wait_for_server(ordinal, "failed login", is_stale)
            .await;
    }

    pub async fn wait_for_receiver(&self, ordinal: usize) -> ServerState {
        self.wait_for_server(ordinal, "connected receiver", is_receiver_connected)
            .await
    }

    pub async fn wait_until_locked_out(&self, ordinal: usize) -> ServerState {
        self.wait_for_server(ordinal, "lockout", is_locked_out)
            .await
    }
}
