//! One simulated controller process. Dropping it loses its in-memory state.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use fake_api::ApiConnection;
use fake_api::crash::CrashInjector;
use gameday_controller::Options;
use gameday_controller::context::Clock;
use gameday_controller::metrics::Metrics;
use gameday_controller::run::{Dependencies, run_with_dependencies};
use kube::client::ClientBuilder;
use leader::{CurrentTerm, LeaderOnlyLayer, LeaderTerm};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::agents::FakeAgentDialer;
use super::database::FakeDatabase;
use super::environment::TestEnvironment;

pub(crate) struct ControllerProcess {
    pub(crate) border: CrashInjector,
    _task: AbortOnDropHandle<()>,
}

impl ControllerProcess {
    /// Starts a controller. `name` must be unique.
    pub(crate) fn start(world: &TestEnvironment, name: &str) -> Self {
        Self::with_history(world, name, None)
    }

    pub(crate) fn with_history(
        world: &TestEnvironment,
        name: &str,
        history: Option<PathBuf>,
    ) -> Self {
        let border = CrashInjector::default();
        let metrics = Metrics::new();
        let term = CurrentTerm::new(LeaderTerm::inactive());
        let gate = LeaderOnlyLayer {
            term: term.clone(),
            observer: metrics.clone(),
        };
        let door = ApiConnection {
            api: world.api.clone(),
            server: 0,
            crash_injector: border.clone(),
        };
        let shared = world.shared.clone();
        let clock = Clock::from_fn(move || shared.now());
        let dependencies = Dependencies {
            client: ClientBuilder::new(door, "default")
                .with_layer(&gate)
                .build(),
            dialer: Arc::new(FakeAgentDialer {
                shared: world.shared.clone(),
                border: border.clone(),
            }),
            database: Arc::new(FakeDatabase(world.shared.clone())),
            clock,
        };
        let options = Options {
            namespace: "ops".into(),
            identity: name.into(),
            watch_namespace: None,
            history,
            listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            log: logs::LogOptions::default(),
        };
        let running = run_with_dependencies(
            dependencies,
            options,
            CancellationToken::new(),
            metrics,
            term,
        );
        let task = tokio::spawn(async move { running.await.unwrap() });
        Self {
            border,
            _task: AbortOnDropHandle::new(task),
        }
    }
}

impl Drop for ControllerProcess {
    fn drop(&mut self) {
        self.border.terminate();
    }
}
