//! Connections to the agents of one cluster, used to watch their state and send commands.
//!
//! The operator initiates every connection and checks that it is the leader before each command.

mod heard;
mod link;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use dial::{Credentials, DialError, Dialer};
use katazuke_core::Ordinal;
use leader::{CurrentTerm, NotLeading};
use prometheus_client::metrics::gauge::Gauge;
use rustls::ClientConfig;
use time::OffsetDateTime;
use tokio::sync::Notify;
use tokio::time::Instant;
use wire::{Order, Reply, Trial, Tried};

use crate::pki::{self, Pair, PkiError};

pub(crate) use heard::SUSPICIOUS_MILLISECONDS;
pub use heard::{Fresh, Said};
pub use link::Address;
use link::{Link, Shared, Way};

/// Wakes a cluster's HA task to run a pass.
#[derive(Clone, Default)]
pub struct Wake {
    notify: Arc<Notify>,
    /// Whether replication progress also triggers a pass.
    restless: Arc<AtomicBool>,
    connected: Gauge,
}

impl Wake {
    /// Creates a trigger that counts connected agents in the given gauge.
    pub fn new(connected: Gauge) -> Self {
        Self {
            connected,
            ..Self::default()
        }
    }

    /// Requests an immediate pass.
    pub fn now(&self) {
        self.notify.notify_one();
    }

    /// Waits until a pass is requested.
    pub async fn wait(&self) {
        self.notify.notified().await;
    }

    /// Sets whether advancing GTID sets trigger a pass.
    pub fn set_restless(&self, restless: bool) {
        self.restless.store(restless, Ordering::Relaxed);
    }

    fn is_restless(&self) -> bool {
        self.restless.load(Ordering::Relaxed)
    }

    fn connected(&self) -> Connected {
        self.connected.inc();
        Connected(self.connected.clone())
    }
}

/// Decrements the gauge of connected agents on drop.
struct Connected(Gauge);

impl Drop for Connected {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// A failure to get a reply to a command.
#[derive(Debug, thiserror::Error)]
pub enum OrderError {
    /// This operator is no longer the leader.
    #[error(transparent)]
    NotLeading(#[from] NotLeading),
    /// The instance has no agent link.
    #[error("no connection to the agent of instance {0}")]
    NoLink(Ordinal),
    /// The request timed out. The command may still take effect.
    #[error("timed out after {0} ms")]
    Timeout(u128),
    /// The connection failed. The command may still take effect.
    #[error(transparent)]
    Dial(#[from] DialError),
}

/// The operator's TLS client identity for one cluster.
#[derive(Clone)]
struct Identity {
    authority: Pair,
    tls: Arc<ClientConfig>,
    made: OffsetDateTime,
}

/// The connections to all agents of one cluster.
pub struct Agents {
    links: BTreeMap<Ordinal, Link>,
    identity: Option<Identity>,
    wake: Wake,
    term: CurrentTerm,
    dialer: Arc<dyn Dialer>,
    /// Instances without a link count as unreachable since this time.
    begun: Instant,
}

impl Agents {
    /// Creates a pool with no links.
    pub fn new(wake: Wake, term: CurrentTerm, dialer: Arc<dyn Dialer>) -> Self {
        Self {
            links: BTreeMap::new(),
            identity: None,
            wake,
            term,
            dialer,
            begun: Instant::now(),
        }
    }

    /// Opens links to the given addresses, replacing those whose Pod or address changed.
    ///
    /// If the CA Secret is missing or corrupt, the previous identity is used so that new Pods stay
    /// reachable. The link to a deleted Pod is kept until a replacement appears: a force-deleted
    /// Pod may still be running, and the time since its last frame must keep counting.
    pub(crate) fn follow(
        &mut self,
        wanted: BTreeMap<Ordinal, Address>,
        authority: Option<&Pair>,
        now: OffsetDateTime,
    ) -> Result<(), PkiError> {
        let made = authority.map_or(Ok(()), |authority| self.identify(authority, now));
        let Some(tls) = self.identity.as_ref().map(|identity| identity.tls.clone()) else {
            return made;
        };
        self.links.retain(|ordinal, link| {
            wanted
                .get(ordinal)
                .is_none_or(|address| address == link.address())
        });
        for (ordinal, address) in wanted {
            self.links.entry(ordinal).or_insert_with(|| {
                let (dialer, tls) = (self.dialer.clone(), tls.clone());
                Link::open(address, Way { dialer, tls }, self.wake.clone())
            });
        }
        made
    }

    /// Issues a new client certificate when the CA changes or half the lifetime has passed. This
    /// closes all links. On error, the current identity and links are kept.
    fn identify(&mut self, authority: &Pair, now: OffsetDateTime) -> Result<(), PkiError> {
        let is_good = |identity: &Identity| {
            identity.authority == *authority && now < identity.made + pki::CLIENT_LIFE / 2
        };
        if self.identity.as_ref().is_some_and(is_good) {
            return Ok(());
        }
        let client = pki::operator_client(authority, now)?;
        let credentials = Credentials {
            authority: &authority.certificate,
            certificate: &client.certificate,
            key: &client.key,
        };
        let tls = dial::tls(credentials).map_err(|error| PkiError::Read {
            what: "the cluster CA",
            why: error.to_string(),
        })?;
        // A link keeps its original TLS configuration, so it could never reconnect after the old
        // certificate expires.
        self.links.clear();
        self.identity = Some(Identity {
            authority: authority.clone(),
            tls,
            made: now,
        });
        Ok(())
    }

    /// Returns each agent's current state. A pass must call this before reading the live HA record.
    pub fn snapshot(&self, now: Instant) -> BTreeMap<Ordinal, Said> {
        self.links
            .iter()
            .map(|(ordinal, link)| (*ordinal, link.snapshot(now)))
            .collect()
    }

    /// Whether any new link is still waiting for its first frame.
    pub(crate) fn are_unheard(&self, now: Instant) -> bool {
        self.links.values().any(|link| link.is_unheard(now))
    }

    /// How long instances without a link count as unreachable.
    pub(crate) fn milliseconds_without_link(&self, now: Instant) -> u64 {
        let elapsed = now.saturating_duration_since(self.begun);
        u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
    }

    /// When the instance was last known to accept writes.
    pub(crate) fn serving(&self, of: Ordinal) -> Option<Instant> {
        self.links.get(&of).and_then(Link::serving)
    }

    /// Returns a client for one agent. Clients can be used concurrently.
    pub fn handle(&self, to: Ordinal) -> Option<Handle> {
        let link = self.links.get(&to)?;
        Some(Handle {
            shared: link.shared(),
            term: self.term.clone(),
        })
    }

    /// Returns clients for all agents, starting with `first`.
    pub fn handles(&self, first: Option<Ordinal>) -> Vec<Handle> {
        let mut all: Vec<Ordinal> = self.links.keys().copied().collect();
        all.sort_by_key(|of| Some(*of) != first);
        all.into_iter().filter_map(|of| self.handle(of)).collect()
    }
}

/// Sends requests to one agent.
pub struct Handle {
    shared: Arc<Shared>,
    term: CurrentTerm,
}

impl Handle {
    /// Sends a command and waits for the reply, up to the timeout.
    pub async fn order(&self, order: &Order, bound: Duration) -> Result<Reply, OrderError> {
        self.term.check()?;
        match tokio::time::timeout(bound, self.shared.order(order)).await {
            Ok(reply) => Ok(reply?),
            Err(_) => Err(OrderError::Timeout(bound.as_millis())),
        }
    }

    /// Asks the agent to validate a MySQL configuration without applying it.
    pub async fn try_settings(&self, trial: &Trial, bound: Duration) -> Result<Tried, OrderError> {
        match tokio::time::timeout(bound, self.shared.ask(wire::PATH_TRIAL, trial)).await {
            Ok(tried) => Ok(tried?),
            Err(_) => Err(OrderError::Timeout(bound.as_millis())),
        }
    }
}
