//! Fixture in which instance 0 exited with unacknowledged transactions and instance 1 was promoted
//! without them.

use std::time::Duration;

use gtid::{GtidSet, Uuid};
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use tokio::task::JoinSet;
use wire::{Act, AgentState, Mysqld, Outcome, Reply, Volume};

use super::{Cluster, PATIENCE, uuid_of};

pub struct Stuck {
    pub cluster: Cluster,
    /// The server UUID of instance 0 before the failover.
    pub deposed: Uuid,
    /// The unacknowledged transactions.
    pub tail: GtidSet,
    /// The executed GTID set of the new primary.
    pub kept: GtidSet,
}

impl Stuck {
    /// Kills the primary with SIGKILL while `waiters` commits are blocked.
    pub async fn primary(waiters: u64) -> Self {
        Self::ended_by(waiters, Signal::SIGKILL).await
    }

    pub async fn ended_by(waiters: u64, signal: Signal) -> Self {
        let cluster = Cluster::open(2).await;
        Self::of(cluster, waiters, signal).await
    }

    /// Builds the fixture from an existing two-instance cluster.
    pub async fn of(cluster: Cluster, waiters: u64, signal: Signal) -> Self {
        let deposed = cluster.uuid(0).await;
        let mut client = cluster.instances[0].client().await.unwrap();
        client
            .query_drop("CREATE TABLE IF NOT EXISTS w (id BIGINT PRIMARY KEY)")
            .await
            .unwrap();
        client.query_drop("INSERT INTO w VALUES (0)").await.unwrap();
        cluster.raise_epoch();
        cluster.done(1, Act::Fence).await;
        let before = cluster.asked(0).await.last_binlog_gtids;
        let waiting = wait(&cluster, waiters).await;
        cluster
            .until_server(0, "all waiters in the binlog", |server| {
                server.last_binlog_gtids.subtract(&before).count() >= u128::from(waiters)
            })
            .await;
        cluster.instances[0].signal_mysqld(signal);
        let state = cluster
            .until(0, "gate", |state| {
                matches!(state.mysqld, Mysqld::Gated { .. })
            })
            .await;
        let told = waiting.join_all().await;
        let lied = told.iter().filter(|told| told.is_ok()).count();
        let lies = signal != Signal::SIGKILL;
        assert_eq!(lied > 0, lies, "OKs without a copy: {lied}");
        cluster.promote(1, 0).await;
        cluster.open_writes(1, 0).await;
        let kept = cluster.asked(1).await.executed;
        let Volume::Data { on_disk } = state.volume else {
            panic!("{:?}", state.volume)
        };
        let tail = on_disk.binlog.subtract(&kept);
        assert_eq!(tail.count(), u128::from(waiters), "{tail}");
        cluster.done(0, Act::FenceSelf).await;
        Self {
            cluster,
            deposed,
            tail,
            kept,
        }
    }

    /// Sends the binlog truncation command to instance 0.
    pub async fn trim(&self) -> Reply {
        let state = self.cluster.state(0).await;
        let undone = match &state.volume {
            Volume::Data { on_disk } => on_disk.undo.as_ref().map(|undo| undo.uuid),
            Volume::Locked | Volume::Empty | Volume::Partial { .. } | Volume::Unreadable { .. } => {
                None
            }
        };
        let uuid = uuid_of(&state).or(undone);
        let act = Act::Trim {
            epoch: 1,
            kept: self.kept.clone(),
        };
        self.cluster
            .order_as(0, uuid, self.cluster.stamp(), act)
            .await
    }

    /// Waits until mysqld has started and the agent has verified the rollback.
    pub async fn runs(&self) -> AgentState {
        self.cluster
            .until(0, "what was booted", |state| {
                matches!(state.mysqld, Mysqld::Running { .. })
            })
            .await
    }

    /// Repeats the truncation command until mysqld runs, as the operator does, then starts
    /// replication.
    pub async fn trim_and_attach(&self) {
        let deadline = tokio::time::Instant::now() + PATIENCE;
        loop {
            let state = self.cluster.state(0).await;
            match state.mysqld {
                Mysqld::Running { .. } => break,
                Mysqld::Starting => {}
                Mysqld::Gated { .. } => {
                    let outcome = self.trim().await.outcome;
                    assert_eq!(outcome, Outcome::Started, "{state:#?}");
                }
            }
            assert!(tokio::time::Instant::now() < deadline, "{state:#?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        self.cluster.attach(0, 1).await;
    }
}

type Told = Result<(), mysql_async::Error>;

async fn wait(cluster: &Cluster, waiters: u64) -> JoinSet<Told> {
    let mut waiting = JoinSet::new();
    for id in 1..=waiters {
        let mut client = cluster.instances[0].client().await.unwrap();
        waiting.spawn(async move {
            client
                .query_drop(format!("INSERT INTO w VALUES ({id})"))
                .await
        });
    }
    waiting
}
