//! Harness for the mysqld tier: runs real agents and mysqld processes on loopback and sends them
//! operator commands. If mysqld is missing, tests fail instead of being skipped.

#![allow(
    dead_code,
    unreachable_pub,
    clippy::unwrap_used,
    clippy::panic,
    reason = "the tests and the benchmarks each use a part of the tier; a failed step ends the test"
)]

pub mod accounts;
pub mod age_keys;
pub mod backup;
pub mod commands;
mod comparison;
pub mod directory_store;
pub mod failed_primary;
pub mod gateway;
pub mod instance;
pub mod jobs;
pub mod pki;
mod program;
pub mod proxy;
pub mod recover;
pub mod segments;
pub mod source;
pub mod sql;
pub mod standby;
pub mod state;
pub mod stores;
pub mod wait;
pub mod wrappers;
pub mod writers;

use std::{
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use gtid::{GtidSet, Uuid};
use mysql_async::{Conn, prelude::Queryable};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use wire::{
    AgentState, Command, CommandOutcome, MysqlEndpoint, MysqldState, RecordRevision, ServerState,
    Topology, TopologyMember, VolumeState,
};

use instance::Instance;
use pki::TestCa;
pub use program::katazuke;
use sql::Sql;
use state::server_of;

pub const CLUSTER_UID: &str = "5b1fe0a4-0000-4000-8000-000000000000";

/// The timeout for all waits, sized for a loaded machine.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

/// A cluster's instances, and the HA record that its operator would maintain.
pub struct Cluster {
    pub instances: Vec<Instance>,
    pub directory: TempDir,
    ca: TestCa,
    version: AtomicU64,
    epoch: AtomicU64,
    /// The topology sent with commands, if any.
    topology: Mutex<Option<Topology>>,
}

impl Cluster {
    /// Starts `count` agents with empty volumes.
    pub async fn start_empty(count: usize) -> Self {
        Self::start_empty_as(count, None).await
    }

    /// Starts `count` agents with empty volumes, optionally as a user without a passwd entry.
    pub async fn start_empty_as(count: usize, uid: Option<u32>) -> Self {
        let everybody = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        let directory = tempfile::Builder::new()
            .permissions(everybody)
            .prefix("kz")
            .tempdir()
            .unwrap();
        let ca = TestCa::new();
        let mut instances = Vec::new();
        for ordinal in 0..count {
            let mut instance = Instance::new(directory.path(), &ca, ordinal);
            instance.uid = uid;
            instance.start();
            instances.push(instance);
        }
        let cluster = Self {
            instances,
            directory,
            ca,
            version: AtomicU64::new(1),
            epoch: AtomicU64::new(1),
            topology: Mutex::new(None),
        };
        for ordinal in 0..count {
            cluster.wait_for_empty_volume(ordinal).await;
        }
        cluster
    }

    /// Starts `count` agents and bootstraps instance 0, which stays read-only.
    pub async fn start_bootstrapped(count: usize) -> Self {
        let cluster = Self::start_empty(count).await;
        cluster.bootstrap().await;
        cluster
    }

    /// Starts a writable primary and its semi-sync replicas. Commits require one acknowledgement if
    /// there are replicas.
    pub async fn start_writable(count: usize) -> Self {
        Self::start_writable_with(count, &[]).await
    }

    /// Starts a writable cluster with additional my.cnf settings.
    pub async fn start_writable_with(count: usize, settings: &[&str]) -> Self {
        let cluster = Self::start_empty(count).await;
        for instance in &cluster.instances {
            for setting in settings {
                instance.append_to_my_cnf(setting);
            }
        }
        cluster.bootstrap().await;
        let k = u32::from(count > 1);
        for ordinal in 1..count {
            cluster.start_clone(ordinal, 0).await;
        }
        for ordinal in 1..count {
            cluster.join(ordinal, 0).await;
        }
        cluster.execute(0, Command::SemiSync { k }).await;
        cluster.execute(0, Command::Open { k }).await;
        cluster.execute(0, Command::EnsureApp).await;
        cluster
    }

    /// Starts a writable cluster. Also returns the application's session, which has created the
    /// table `w`.
    pub async fn start_with_table(count: usize) -> (Self, Conn) {
        let cluster = Self::start_writable(count).await;
        let mut client = cluster.app(0).await;
        client.run("CREATE TABLE w (id BIGINT PRIMARY KEY)").await;
        (cluster, client)
    }

    /// Adds an instance whose agent has not started.
    pub fn add_instance(&mut self) -> &mut Instance {
        let ordinal = self.instances.len();
        let instance = Instance::new(self.directory.path(), &self.ca, ordinal);
        self.instances.push(instance);
        &mut self.instances[ordinal]
    }

    /// Makes an added instance, whose agent runs, a peer and a replica of instance 0.
    pub async fn provision_replica(&self, ordinal: usize) {
        self.increment_version();
        self.execute(0, Command::Peers).await;
        self.start_clone(ordinal, 0).await;
        self.join(ordinal, 0).await;
    }

    /// Initializes the data directory of instance 0.
    pub async fn initialize(&self) -> AgentState {
        self.start_job(0, Command::Initialise).await;
        self.wait_for_state(0, "data", |state| {
            matches!(state.volume, VolumeState::Data { .. }) && state.job.is_none()
        })
        .await
    }

    /// Initializes, starts and promotes instance 0, with semi-sync disabled.
    pub async fn bootstrap(&self) {
        self.initialize().await;
        self.boot(0).await;
        let until = GtidSet::default();
        self.execute(0, Command::Promote { until, k: 0 }).await;
    }

    /// Waits for the clone to finish, then starts the instance as a semi-sync replica.
    pub async fn join(&self, ordinal: usize, source: usize) {
        self.wait_for_state(ordinal, "cloned data", |state| {
            assert_eq!(state.job_failure, None);
            matches!(state.volume, VolumeState::Data { .. }) && state.job.is_none()
        })
        .await;
        self.boot(ordinal).await;
        self.attach(ordinal, source).await;
        self.wait_for_server(ordinal, "acknowledging", |server| {
            server
                .replication
                .as_ref()
                .is_some_and(|r| r.semi_sync_active)
        })
        .await;
    }

    pub async fn start_replication(&self, ordinal: usize, source: usize) {
        self.follow(ordinal, source).await;
        self.wait_for_receiver(ordinal).await;
    }

    pub async fn boot(&self, ordinal: usize) -> AgentState {
        self.execute(ordinal, Command::Boot).await;
        self.wait_until_running(ordinal).await
    }

    /// Sends SIGKILL to mysqld and waits until the agent reports the exit.
    pub async fn kill_mysqld(&self, ordinal: usize) -> AgentState {
        self.instances[ordinal].signal_mysqld(nix::sys::signal::Signal::SIGKILL);
        self.wait_until_gated(ordinal).await
    }

    /// Fences instance 1 and starts an INSERT into a new table `w` on instance 0. Returns the
    /// blocked commit and the primary's state.
    pub async fn start_blocked_commit(
        &self,
    ) -> (JoinHandle<Result<(), mysql_async::Error>>, ServerState) {
        let mut client = self.app(0).await;
        client.run("CREATE TABLE w (id BIGINT PRIMARY KEY)").await;
        self.execute(1, Command::Fence).await;
        let insert = async move { client.query_drop("INSERT INTO w VALUES (7)").await };
        let waiting = tokio::spawn(insert);
        let primary = self.wait_for_blocked_commit(0).await;
        (waiting, primary)
    }

    pub fn increment_version(&self) {
        self.version.fetch_add(1, Ordering::SeqCst);
    }

    pub fn increment_epoch(&self) {
        self.increment_version();
        self.epoch.fetch_add(1, Ordering::SeqCst);
    }

    pub fn record_version(&self) -> RecordRevision {
        RecordRevision {
            version: self.version.load(Ordering::SeqCst),
            epoch: self.epoch.load(Ordering::SeqCst),
        }
    }

    /// Sends the stop command and waits for mysqld to exit.
    pub async fn stop(&self, ordinal: usize) -> AgentState {
        let outcome = self.send(ordinal, Command::Stop).await.outcome;
        assert!(matches!(
            outcome,
            CommandOutcome::Done | CommandOutcome::Started
        ));
        self.wait_until_gated(ordinal).await
    }

    /// Returns the peer names of the given instances.
    pub fn peer_names(&self, ordinals: &[usize]) -> Vec<String> {
        let instances = ordinals.iter().map(|ordinal| &self.instances[*ordinal]);
        let name = |instance: &Instance| wire::peer_name(&instance.name, instance.generation);
        instances.map(name).collect()
    }

    pub async fn state(&self, ordinal: usize) -> AgentState {
        self.instances[ordinal].state().await
    }

    pub async fn server(&self, ordinal: usize) -> ServerState {
        server_of(&self.state(ordinal).await)
    }

    /// Makes the agent query mysqld now. The watch stream can be one poll behind.
    pub async fn query_server(&self, ordinal: usize) -> ServerState {
        server_of(&self.execute(ordinal, Command::Peers).await)
    }

    pub async fn uuid(&self, ordinal: usize) -> Uuid {
        uuid_of(&self.state(ordinal).await).expect("a server with a uuid")
    }

    pub async fn endpoint(&self, ordinal: usize) -> MysqlEndpoint {
        MysqlEndpoint {
            instance: self.instances[ordinal].name.clone(),
            host: "127.0.0.1".to_owned(),
            port: self.instances[ordinal].mysql_port,
            uuid: self.uuid(ordinal).await,
        }
    }

    pub async fn wait_for_state(
        &self,
        ordinal: usize,
        what: &str,
        wanted: impl Fn(&AgentState) -> bool,
    ) -> AgentState {
        self.instances[ordinal].wait_for_state(what, wanted).await
    }

    pub async fn wait_for_server(
        &self,
        ordinal: usize,
        what: &str,
        wanted: impl Fn(&ServerState) -> bool,
    ) -> ServerState {
        let state = self
            .wait_for_state(ordinal, what, |state| match &state.mysqld {
                MysqldState::Running { server } => wanted(server),
                MysqldState::Gated { .. } | MysqldState::Starting => false,
            })
            .await;
        server_of(&state)
    }
}

pub fn uuid_of(state: &AgentState) -> Option<Uuid> {
    match (&state.mysqld, &state.volume) {
        (MysqldState::Running { server }, _) => Some(server.uuid),
        (MysqldState::Gated { .. } | MysqldState::Starting, VolumeState::Data { on_disk }) => {
            on_disk.uuid
        }
        (
            MysqldState::Gated { .. } | MysqldState::Starting,
            VolumeState::Locked
            | VolumeState::Empty
            | VolumeState::Partial { .. }
            | VolumeState::Unreadable { .. },
        ) => None,
    }
}

impl Cluster {
    /// Fences `new`, applies its relay logs and promotes it (fo-1 to fo-6). Returns the elapsed
    /// time.
    pub async fn promote(&self, new: usize, k: u32) -> Duration {
        let begun = std::time::Instant::now();
        let fenced = self.execute(new, Command::Fence).await;
        let until = received_gtids(&server_of(&fenced));
        match self.send(new, Command::CatchUp).await.outcome {
            CommandOutcome::Done => {}
            CommandOutcome::Started => {
                self.wait_for_job_end(new).await;
            }
            other @ (CommandOutcome::Refused { .. } | CommandOutcome::Failed { .. }) => {
                panic!("{other:?}")
            }
        }
        self.execute(new, Command::Promote { until, k }).await;
        begun.elapsed()
    }

    pub async fn enable_writes(&self, ordinal: usize, k: u32) -> Duration {
        let begun = std::time::Instant::now();
        self.execute(ordinal, Command::Open { k }).await;
        begun.elapsed()
    }

    /// Starts replication from `source` and enables acknowledgements.
    pub async fn attach(&self, ordinal: usize, source: usize) {
        self.start_replication(ordinal, source).await;
        self.admit(ordinal, source).await;
    }

    pub fn ca(&self) -> &TestCa {
        &self.ca
    }

    /// Returns a TLS client with the given common name and no organization.
    pub fn tls_client(&self, common_name: &str) -> std::sync::Arc<rustls::ClientConfig> {
        self.ca.client(common_name)
    }
}

/// Returns the union of the executed and retrieved GTID sets.
pub fn received_gtids(server: &ServerState) -> GtidSet {
    match &server.replication {
        Some(replication) => server.executed.union(&replication.retrieved),
        None => server.executed.clone(),
    }
}

impl Cluster {
    fn topology(&self) -> Option<Topology> {
        self.topology.lock().unwrap().clone()
    }

    /// Sets the topology for future commands and sends it to every agent with a new version.
    pub async fn publish_topology(&self, primary: usize, k: u32, ackers: &[usize]) -> Topology {
        let mut members = Vec::new();
        for ordinal in ackers {
            members.push(self.member(*ordinal).await);
        }
        let topology = Topology {
            demotion: wire::demotion::Demotion::default(),
            standby: self.topology().is_some_and(|it| it.standby),
            instances: u32::try_from(self.instances.len()).unwrap(),
            primary: Some(self.member(primary).await),
            k,
            ackers: members,
            watermark: GtidSet::default(),
            transition: None,
        };
        *self.topology.lock().unwrap() = Some(topology.clone());
        self.increment_version();
        for ordinal in 0..self.instances.len() {
            self.execute(ordinal, Command::Peers).await;
        }
        topology
    }

    /// Sets the desired instance count in the topology for future commands.
    #[allow(dead_code, reason = "not every test scales")]
    pub async fn set_desired_instances(&self, instances: u32, ackers: &[usize]) {
        let topology = self.publish_topology(0, 1, ackers).await;
        *self.topology.lock().unwrap() = Some(Topology {
            instances,
            ..topology
        });
        self.increment_version();
    }

    async fn member(&self, ordinal: usize) -> TopologyMember {
        let instance = &self.instances[ordinal];
        TopologyMember {
            instance: instance.name.clone(),
            uuid: self.uuid(ordinal).await,
            incarnation: self.state(ordinal).await.incarnation,
            host: "127.0.0.1".to_owned(),
            port: instance.agent_port,
        }
    }

    /// A client that holds the certificate of an instance.
    pub fn instance_client(&self, name: &str) -> std::sync::Arc<rustls::ClientConfig> {
        self.ca
            .client_in_organization(name, Some(wire::layout::INSTANCE_ORGANIZATION))
    }
}
