//! One simulated controller process. Dropping it loses its in-memory state.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use fake_api::Door;
use fake_api::border::Border;
use gameday_controller::Options;
use gameday_controller::context::Clock;
use gameday_controller::metrics::Metrics;
use gameday_controller::run::{Way, run_over};
use jiff::{SignedDuration, Timestamp};
use kube::client::ClientBuilder;
use leader::{CurrentTerm, Gate, Term};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::agents::Streets;
use super::database::Rows;
use super::ground::{MORNING, World};

pub(crate) struct Life {
    pub(crate) border: Border,
    _task: AbortOnDropHandle<()>,
}

impl Life {
    /// Starts a controller. `name` must be unique.
    pub(crate) fn begin(world: &World, name: &str) -> Self {
        Self::with_history(world, name, None)
    }

    pub(crate) fn with_history(world: &World, name: &str, history: Option<PathBuf>) -> Self {
        let (border, metrics) = (Border::default(), Metrics::new());
        let term = CurrentTerm::new(Term::none());
        let gate = Gate {
            term: term.clone(),
            witness: metrics.clone(),
        };
        let door = Door {
            api: world.api.clone(),
            server: 0,
            border: border.clone(),
        };
        let begun = world.begun;
        let clock = Clock::from(move || {
            let since = SignedDuration::try_from(begun.elapsed()).unwrap();
            MORNING.parse::<Timestamp>().unwrap() + since
        });
        let way = Way {
            client: ClientBuilder::new(door, "default")
                .with_layer(&gate)
                .build(),
            dialer: Arc::new(Streets {
                api: world.api.clone(),
                cluster: world.share(),
                border: border.clone(),
            }),
            database: Arc::new(Rows(world.share())),
            clock,
        };
        let options = Options {
            namespace: "ops".into(),
            identity: name.into(),
            watch_namespace: None,
            history,
            listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            log: logs::Options::default(),
        };
        let running = run_over(way, options, CancellationToken::new(), metrics, term);
        let task = tokio::spawn(async move { running.await.unwrap() });
        Self {
            border,
            _task: AbortOnDropHandle::new(task),
        }
    }
}

impl Drop for Life {
    fn drop(&mut self) {
        self.border.end();
    }
}
