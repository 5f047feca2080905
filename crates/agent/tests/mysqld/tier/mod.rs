//! Harness for the mysqld tier: runs real agents and mysqld processes on loopback and sends them
//! operator commands. If mysqld is missing, tests fail instead of being skipped.

#![allow(
    dead_code,
    unreachable_pub,
    clippy::unwrap_used,
    clippy::panic,
    reason = "each test is a crate that uses its part of the tier; a failed step ends the test"
)]

pub mod instance;
mod orders;
pub mod people;
pub mod pki;
pub mod stuck;
pub mod writers;

use std::{
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use gtid::{GtidSet, Uuid};
use mysql_async::prelude::Queryable;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use wire::{Act, AgentState, Endpoint, Member, Mysqld, Outcome, Server, Stamp, Topology, Volume};

use instance::Instance;
use pki::Authority;

pub const CLUSTER_UID: &str = "5b1fe0a4-0000-4000-8000-000000000000";

/// The timeout for all waits, sized for a loaded machine.
pub const PATIENCE: Duration = Duration::from_secs(90);

/// A cluster's instances, and the HA record that its operator would maintain.
pub struct Cluster {
    pub instances: Vec<Instance>,
    pub directory: TempDir,
    authority: Authority,
    version: AtomicU64,
    epoch: AtomicU64,
    /// The topology sent with commands, if any.
    told: Mutex<Option<Topology>>,
}

impl Cluster {
    /// Starts `count` agents with empty volumes.
    pub async fn of(count: usize) -> Self {
        Self::of_user(count, None).await
    }

    /// Starts `count` agents with empty volumes, optionally as a user without a passwd entry.
    pub async fn of_user(count: usize, uid: Option<u32>) -> Self {
        let everybody = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        let directory = tempfile::Builder::new()
            .permissions(everybody)
            .prefix("kz")
            .tempdir()
            .unwrap();
        let authority = Authority::new();
        let mut instances = Vec::new();
        for ordinal in 0..count {
            let mut instance = Instance::new(directory.path(), &authority, ordinal);
            instance.uid = uid;
            instance.start();
            instances.push(instance);
        }
        let cluster = Self {
            instances,
            directory,
            authority,
            version: AtomicU64::new(1),
            epoch: AtomicU64::new(1),
            told: Mutex::new(None),
        };
        for ordinal in 0..count {
            cluster
                .until(ordinal, "empty volume", |state| {
                    state.volume == Volume::Empty
                })
                .await;
        }
        cluster
    }

    /// Starts a writable primary and its semi-sync replicas. Commits require one acknowledgement if
    /// there are replicas.
    pub async fn open(count: usize) -> Self {
        Self::open_with(count, &[]).await
    }

    /// Starts a writable cluster with additional my.cnf settings.
    pub async fn open_with(count: usize, settings: &[&str]) -> Self {
        let cluster = Self::of(count).await;
        for instance in &cluster.instances {
            for setting in settings {
                instance.append_to_my_cnf(setting);
            }
        }
        cluster.bootstrap().await;
        let k = u32::from(count > 1);
        for ordinal in 1..count {
            let clone = Act::Clone {
                donor: cluster.endpoint(0).await,
            };
            assert_eq!(
                cluster.order(ordinal, clone).await.outcome,
                Outcome::Started
            );
        }
        for ordinal in 1..count {
            cluster.join(ordinal, 0).await;
        }
        cluster.done(0, Act::SemiSync { k }).await;
        cluster.done(0, Act::Open { k }).await;
        cluster.done(0, Act::EnsureApp).await;
        cluster
    }

    /// Initializes the data directory of instance 0.
    pub async fn initialise(&self) -> AgentState {
        assert_eq!(
            self.order(0, Act::Initialise).await.outcome,
            Outcome::Started
        );
        self.until(0, "data", |state| {
            matches!(state.volume, Volume::Data { .. }) && state.job.is_none()
        })
        .await
    }

    /// Initializes, starts and promotes instance 0, with semi-sync disabled.
    pub async fn bootstrap(&self) {
        self.initialise().await;
        self.boot(0).await;
        self.done(
            0,
            Act::Promote {
                until: GtidSet::default(),
                k: 0,
            },
        )
        .await;
    }

    /// Waits for the clone to finish, then starts the instance as a semi-sync replica.
    pub async fn join(&self, ordinal: usize, source: usize) {
        self.until(ordinal, "cloned data", |state| {
            assert_eq!(state.job_failure, None);
            matches!(state.volume, Volume::Data { .. }) && state.job.is_none()
        })
        .await;
        self.boot(ordinal).await;
        self.attach(ordinal, source).await;
        self.until_server(ordinal, "acknowledging", |server| {
            server
                .replication
                .as_ref()
                .is_some_and(|r| r.semi_sync_active)
        })
        .await;
    }

    pub async fn follow(&self, ordinal: usize, source: usize) {
        let server = self.server(source).await;
        let within = server.executed.union(&server.last_binlog_gtids);
        let act = Act::Follow {
            source: self.endpoint(source).await,
            within,
        };
        self.done(ordinal, act).await;
        self.until_server(ordinal, "receiver attached", |server| {
            server
                .replication
                .as_ref()
                .is_some_and(|r| r.receiver == wire::Receiver::Yes)
        })
        .await;
    }

    pub async fn boot(&self, ordinal: usize) -> AgentState {
        self.done(ordinal, Act::Boot).await;
        self.until(ordinal, "mysqld answering", |state| {
            matches!(state.mysqld, Mysqld::Running { .. })
        })
        .await
    }

    /// Sends SIGKILL to mysqld and waits until the agent reports the exit.
    pub async fn kill_mysqld(&self, ordinal: usize) -> AgentState {
        self.instances[ordinal].signal_mysqld(nix::sys::signal::Signal::SIGKILL);
        self.until(ordinal, "the end of its mysqld", |state| {
            matches!(state.mysqld, Mysqld::Gated { .. })
        })
        .await
    }

    /// Fences instance 1 and starts an INSERT into a new table `w` on instance 0. Returns the
    /// blocked commit and the primary's state.
    pub async fn commit_that_waits(&self) -> (JoinHandle<Result<(), mysql_async::Error>>, Server) {
        let mut client = self.instances[0].client().await.unwrap();
        client
            .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
            .await
            .unwrap();
        self.done(1, Act::Fence).await;
        let insert = async move { client.query_drop("INSERT INTO w VALUES (7)").await };
        let waiting = tokio::spawn(insert);
        let primary = self
            .until_server(0, "a waiter", |server| server.semi_sync.waiting > 0)
            .await;
        (waiting, primary)
    }

    pub fn raise_version(&self) {
        self.version.fetch_add(1, Ordering::SeqCst);
    }

    pub fn raise_epoch(&self) {
        self.raise_version();
        self.epoch.fetch_add(1, Ordering::SeqCst);
    }

    pub fn stamp(&self) -> Stamp {
        Stamp {
            version: self.version.load(Ordering::SeqCst),
            epoch: self.epoch.load(Ordering::SeqCst),
        }
    }

    /// Sends the stop command and waits for mysqld to exit.
    pub async fn stop(&self, ordinal: usize) -> AgentState {
        let outcome = self.order(ordinal, Act::Stop).await.outcome;
        assert!(matches!(outcome, Outcome::Done | Outcome::Started));
        let is_ended = |state: &AgentState| matches!(state.mysqld, Mysqld::Gated { .. });
        self.until(ordinal, "the end of mysqld", is_ended).await
    }

    /// Returns the peer names of the given instances.
    pub fn names(&self, ordinals: &[usize]) -> Vec<String> {
        let instances = ordinals.iter().map(|ordinal| &self.instances[*ordinal]);
        let name = |instance: &Instance| wire::peer_name(&instance.name, instance.generation);
        instances.map(name).collect()
    }

    pub async fn state(&self, ordinal: usize) -> AgentState {
        self.instances[ordinal].state().await
    }

    pub async fn server(&self, ordinal: usize) -> Server {
        match self.state(ordinal).await.mysqld {
            Mysqld::Running { server } => *server,
            other @ (Mysqld::Gated { .. } | Mysqld::Starting) => {
                panic!("{ordinal} does not run: {other:?}")
            }
        }
    }

    /// Makes the agent query mysqld now. The watch stream can be one poll behind.
    pub async fn asked(&self, ordinal: usize) -> Server {
        match self.done(ordinal, Act::Peers).await.mysqld {
            Mysqld::Running { server } => *server,
            other @ (Mysqld::Gated { .. } | Mysqld::Starting) => {
                panic!("{ordinal} does not run: {other:?}")
            }
        }
    }

    pub async fn uuid(&self, ordinal: usize) -> Uuid {
        uuid_of(&self.state(ordinal).await).expect("a server with a uuid")
    }

    pub async fn endpoint(&self, ordinal: usize) -> Endpoint {
        Endpoint {
            instance: self.instances[ordinal].name.clone(),
            host: "127.0.0.1".to_owned(),
            port: self.instances[ordinal].mysql_port,
            uuid: self.uuid(ordinal).await,
        }
    }

    pub async fn until(
        &self,
        ordinal: usize,
        what: &str,
        wanted: impl Fn(&AgentState) -> bool,
    ) -> AgentState {
        self.instances[ordinal].until(what, wanted).await
    }

    pub async fn until_server(
        &self,
        ordinal: usize,
        what: &str,
        wanted: impl Fn(&Server) -> bool,
    ) -> Server {
        let state = self
            .until(ordinal, what, |state| match &state.mysqld {
                Mysqld::Running { server } => wanted(server),
                Mysqld::Gated { .. } | Mysqld::Starting => false,
            })
            .await;
        match state.mysqld {
            Mysqld::Running { server } => *server,
            Mysqld::Gated { .. } | Mysqld::Starting => unreachable!("just seen running"),
        }
    }
}

pub fn uuid_of(state: &AgentState) -> Option<Uuid> {
    match (&state.mysqld, &state.volume) {
        (Mysqld::Running { server }, _) => Some(server.uuid),
        (Mysqld::Gated { .. } | Mysqld::Starting, Volume::Data { on_disk }) => on_disk.uuid,
        (
            Mysqld::Gated { .. } | Mysqld::Starting,
            Volume::Locked | Volume::Empty | Volume::Partial { .. } | Volume::Unreadable { .. },
        ) => None,
    }
}

impl Cluster {
    /// Fences `new`, applies its relay logs and promotes it (fo-1 to fo-6). Returns the elapsed
    /// time.
    pub async fn promote(&self, new: usize, k: u32) -> Duration {
        let begun = std::time::Instant::now();
        let fenced = self.done(new, Act::Fence).await;
        let Mysqld::Running { server } = fenced.mysqld else {
            panic!("{new} was killed by its fence")
        };
        let until = received(&server);
        match self.order(new, Act::CatchUp).await.outcome {
            Outcome::Done => {}
            Outcome::Started => {
                self.until(new, "everything applied", |state| state.job.is_none())
                    .await;
            }
            other @ (Outcome::Refused { .. } | Outcome::Failed { .. }) => panic!("{other:?}"),
        }
        self.done(new, Act::Promote { until, k }).await;
        begun.elapsed()
    }

    pub async fn open_writes(&self, ordinal: usize, k: u32) -> Duration {
        let begun = std::time::Instant::now();
        self.done(ordinal, Act::Open { k }).await;
        begun.elapsed()
    }

    /// Starts replication from `source` and enables acknowledgements.
    pub async fn attach(&self, ordinal: usize, source: usize) {
        self.follow(ordinal, source).await;
        self.done(
            ordinal,
            Act::Admit {
                source: self.uuid(source).await,
            },
        )
        .await;
    }

    pub fn authority(&self) -> &Authority {
        &self.authority
    }

    /// Returns a TLS client with the given common name and no organization.
    pub fn stranger(&self, common_name: &str) -> std::sync::Arc<rustls::ClientConfig> {
        self.authority.client(common_name)
    }
}

/// Returns the union of the executed and retrieved GTID sets.
pub fn received(server: &Server) -> GtidSet {
    match &server.replication {
        Some(replication) => server.executed.union(&replication.retrieved),
        None => server.executed.clone(),
    }
}

impl Cluster {
    fn topology(&self) -> Option<Topology> {
        self.told.lock().unwrap().clone()
    }

    /// Sets the topology for future commands and sends it to every agent with a new version.
    pub async fn tell(&self, primary: usize, k: u32, ackers: &[usize]) -> Topology {
        let mut members = Vec::new();
        for ordinal in ackers {
            members.push(self.member(*ordinal).await);
        }
        let topology = Topology {
            instances: u32::try_from(self.instances.len()).unwrap(),
            primary: Some(self.member(primary).await),
            k,
            ackers: members,
            watermark: GtidSet::default(),
            transition: None,
        };
        *self.told.lock().unwrap() = Some(topology.clone());
        self.raise_version();
        for ordinal in 0..self.instances.len() {
            self.done(ordinal, Act::Peers).await;
        }
        topology
    }

    /// Sets the desired instance count in the topology for future commands.
    #[allow(dead_code, reason = "not every test scales")]
    pub async fn tell_of_only(&self, instances: u32, ackers: &[usize]) {
        let topology = self.tell(0, 1, ackers).await;
        *self.told.lock().unwrap() = Some(Topology {
            instances,
            ..topology
        });
        self.raise_version();
    }

    async fn member(&self, ordinal: usize) -> Member {
        let instance = &self.instances[ordinal];
        Member {
            instance: instance.name.clone(),
            uuid: self.uuid(ordinal).await,
            incarnation: self.state(ordinal).await.incarnation,
            host: "127.0.0.1".to_owned(),
            port: instance.agent_port,
        }
    }

    /// A client that holds the certificate of an instance.
    pub fn instance_client(&self, name: &str) -> std::sync::Arc<rustls::ClientConfig> {
        self.authority
            .client_of(name, Some(wire::layout::INSTANCE_ORGANISATION))
    }
}
