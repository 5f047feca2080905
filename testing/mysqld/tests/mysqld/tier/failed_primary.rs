//! Fixture in which instance 0 exited with unacknowledged transactions and instance 1 was promoted
//! without them.

use gtid::{GtidSet, Uuid};
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use tokio::task::JoinSet;
use wire::{AgentState, Command, CommandOutcome, CommandResponse, MysqldState, VolumeState};

use super::{Cluster, sql::Sql, state::data_of, uuid_of, wait::retry, writers::CREATE_TABLE};

pub struct FailedPrimary {
    pub cluster: Cluster,
    /// The server UUID of instance 0 before the failover.
    pub former_uuid: Uuid,
    /// The unacknowledged transactions.
    pub unacknowledged: GtidSet,
    /// The executed GTID set of the new primary.
    pub kept: GtidSet,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    Kill,
    /// The blocked commits are confirmed, and mysqld then shuts down cleanly.
    Shutdown,
}

impl FailedPrimary {
    /// Kills the primary with SIGKILL while `waiters` commits are blocked.
    pub async fn killed(waiters: u64) -> Self {
        Self::ended_by(waiters, Ending::Kill).await
    }

    pub async fn ended_by(waiters: u64, ending: Ending) -> Self {
        Self::from_cluster(Cluster::start_writable(2).await, waiters, ending).await
    }

    /// Builds the fixture from an existing two-instance cluster.
    pub async fn from_cluster(cluster: Cluster, waiters: u64, ending: Ending) -> Self {
        let former_uuid = cluster.uuid(0).await;
        let mut client = cluster.app(0).await;
        client.run(CREATE_TABLE).await;
        client.run("INSERT INTO w VALUES (0)").await;
        cluster.increment_epoch();
        cluster.execute(1, Command::Fence).await;
        let before = cluster.query_server(0).await.last_binlog_gtids;
        let waiting = start_blocked_commits(&cluster, waiters).await;
        cluster
            .wait_for_server(0, "all waiters in the binlog", |server| {
                server.last_binlog_gtids.subtract(&before).count() >= u128::from(waiters)
            })
            .await;
        match ending {
            Ending::Kill => cluster.instances[0].signal_mysqld(Signal::SIGKILL),
            Ending::Shutdown => {
                let mut admin = cluster.admin(0).await;
                admin
                    .run("SET GLOBAL rpl_semi_sync_source_enabled=OFF")
                    .await;
                cluster.stop(0).await;
            }
        }
        let state = cluster.wait_until_gated(0).await;
        let told = waiting.join_all().await;
        let lied = told.iter().filter(|told| told.is_ok()).count();
        let lies = ending == Ending::Shutdown;
        assert_eq!(lied > 0, lies, "OKs without a copy: {lied}");
        cluster.promote(1, 0).await;
        cluster.enable_writes(1, 0).await;
        let kept = cluster.query_server(1).await.executed;
        let unacknowledged = data_of(&state).binlog.subtract(&kept);
        assert_eq!(
            unacknowledged.count(),
            u128::from(waiters),
            "{unacknowledged}"
        );
        cluster.execute(0, Command::FenceSelf).await;
        Self {
            cluster,
            former_uuid,
            unacknowledged,
            kept,
        }
    }

    /// Sends the binlog truncation command to instance 0.
    pub async fn truncate_binlog(&self) -> CommandResponse {
        let state = self.cluster.state(0).await;
        let undone = match &state.volume {
            VolumeState::Data { on_disk } => on_disk.rollback.as_ref().map(|undo| undo.uuid),
            VolumeState::Locked
            | VolumeState::Empty
            | VolumeState::Partial { .. }
            | VolumeState::Unreadable { .. } => None,
        };
        let uuid = uuid_of(&state).or(undone);
        let act = Command::Trim {
            epoch: 1,
            kept: self.kept.clone(),
        };
        self.cluster
            .send_with_preconditions(0, uuid, self.cluster.record_version(), act)
            .await
    }

    /// Waits until mysqld has started and the agent has verified the rollback.
    pub async fn wait_until_running(&self) -> AgentState {
        self.cluster.wait_until_running(0).await
    }

    /// Repeats the truncation command until mysqld runs, as the operator does, then starts
    /// replication.
    pub async fn truncate_and_attach(&self) {
        retry(async || {
            let state = self.cluster.state(0).await;
            match state.mysqld {
                MysqldState::Running { .. } => return Ok(()),
                MysqldState::Starting => {}
                MysqldState::Gated { .. } => {
                    let outcome = self.truncate_binlog().await.outcome;
                    assert_eq!(outcome, CommandOutcome::Started, "{state:#?}");
                }
            }
            Err(format!("{state:#?}"))
        })
        .await;
        self.cluster.attach(0, 1).await;
    }
}

type CommitResult = Result<(), mysql_async::Error>;

async fn start_blocked_commits(cluster: &Cluster, waiters: u64) -> JoinSet<CommitResult> {
    let mut waiting = JoinSet::new();
    for id in 1..=waiters {
        let mut client = cluster.app(0).await;
        waiting.spawn(async move {
            client
                .query_drop(format!("INSERT INTO w VALUES ({id})"))
                .await
        });
    }
    waiting
}
