//! Takes a session that has stopped between transactions through a switchover: saves its state,
//! waits, and then resumes on its connection or moves to a new one.
//!
//! The saved state exists only while the session is stopped, so no command can make it stale.

use std::{sync::Arc, time::Duration};

use mysql_common::constants::CapabilityFlags;
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::{Instant, sleep, timeout},
};
use wire::proxy::Stage;

use super::snapshot::{Saved, Snapshot};
use super::{End, Session, sleep_until_some};
use crate::backend::{Backend, BackendError, Credentials};
use crate::cause::Cause;
use crate::metrics::Counted;
use crate::protocol::response::Expect;
use crate::route::{
    Active, IDLE_TIME, Preparation, Primary, RETRY_DELAY, VariableNames, is_connection_limit,
};

const PING_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest time for which a dry run delays a command.
const PREDICTION_TIMEOUT: Duration = Duration::from_millis(500);

/// Limits the sessions that are saved or rebuilt at once, so that idle ones cannot crowd out those
/// which an application is waiting for.
pub(crate) struct Turns {
    urgent: Semaphore,
    idle: Semaphore,
    /// For inspecting idle sessions, which the agent does in batches.
    inspecting: Semaphore,
    /// For rebuilding idle sessions. Its holders wait until the switchover has ended.
    background: Semaphore,
}

impl Turns {
    pub(crate) const fn new() -> Self {
        Self {
            urgent: Semaphore::const_new(32),
            idle: Semaphore::const_new(8),
            inspecting: Semaphore::const_new(500),
            background: Semaphore::const_new(4),
        }
    }
}

/// Why a session stops.
pub(super) enum Stop {
    /// It is idle. Unless the hold has begun, its next command resumes it.
    Idle(Arc<Preparation>),
    /// Its next command has to wait for the successor of this primary.
    Held(Arc<Primary>),
}

impl Stop {
    fn primary(&self) -> &Primary {
        match self {
            Self::Idle(preparation) => &preparation.primary,
            Self::Held(primary) => primary,
        }
    }
}

/// What has become of a stopped session's connection to mysqld.
#[derive(PartialEq, Eq)]
enum Connection {
    Kept,
    Released,
}

impl<'a> Session<'a> {
    pub(super) async fn stop(&mut self, stop: &Stop) -> Result<(), End> {
        let proxy = self.proxy;
        self.open = None;
        self.waiting_since = self.has_command().then(Instant::now);
        let address = self.backend.address;
        let saved = tokio::select! {
            saved = self.save(stop) => saved?,
            () = proxy.route.superseded(address) => return Err(Cause::UnknownState.into()),
        };
        let Some(saved) = saved else {
            return Ok(());
        };
        let _stopped = Counted::new(&proxy.route.counts.stopped);
        self.active = None;
        let connection = self.wait_on_connection(stop, &saved).await?;
        if connection == Connection::Released || !Box::pin(self.resume()).await? {
            match saved {
                Saved::Movable(snapshot) => self.move_to_primary(stop.primary(), &snapshot).await?,
                Saved::Pinned(cause) => return Err(cause.into()),
            }
        }
        self.state.disturbed(self.backend.status);
        if let Some(since) = self.waiting_since.take() {
            proxy.metrics.pause.observe(since.elapsed().as_secs_f64());
        }
        Ok(())
    }

    fn has_command(&self) -> bool {
        !self.client.buffered().is_empty()
    }

    /// Returns when the client has sent the beginning of a command. Cancel safe.
    async fn wait_for_command(&mut self) -> Result<(), End> {
        self.client.fill_to(1).await.or(Err(End::ClientLeft))?;
        if self.proxy.route.view.borrow().hold.is_some() {
            self.waiting_since.get_or_insert_with(Instant::now);
        }
        Ok(())
    }

    /// Why the session could not be saved, as far as that shows without a statement on it.
    pub(super) async fn predict(&mut self, primary: &Primary) -> Result<Option<Cause>, End> {
        if let Some(cause) = self.state.own_obstacle() {
            return Ok(Some(cause));
        }
        // A command waits for its own inspection, but not for those of all idle sessions.
        let _turn = tokio::select! {
            sent = self.client.fill_to(1) => sent.map(|()| None).or(Err(End::ClientLeft))?,
            turn = self.proxy.turns.inspecting.acquire() => Some(turn),
        };
        // The agent would report the locks of a running statement as an obstacle.
        let overdue = async {
            let _ = self.client.fill_to(1).await;
            sleep(PREDICTION_TIMEOUT).await;
        };
        let inspection = tokio::select! {
            found = primary.inspect(self.backend.connection_id, VariableNames::Skip) => found,
            () = overdue => None,
        };
        Ok(inspection.map_or(Some(Cause::UnknownState), |it| self.state.obstacle(&it)))
    }

    /// Returns `None` if the session has not been touched and should not stop yet.
    async fn save(&mut self, stop: &Stop) -> Result<Option<Saved>, End> {
        if let Some(cause) = self.state.own_obstacle() {
            return Ok(Some(Saved::Pinned(cause)));
        }
        let (proxy, primary) = (self.proxy, stop.primary());
        let is_awaited = matches!(stop, Stop::Idle(it) if self.idle_since <= it.started);
        let _unsaved = is_awaited.then(|| Counted::new(&proxy.route.counts.unsaved));
        let is_urgent = self.has_command() || self.idle_since.elapsed() < IDLE_TIME;
        let turns = &proxy.turns;
        let inspecting = if is_urgent {
            None
        } else {
            tokio::select! {
                biased;
                sent = self.wait_for_command() => return sent.map(|()| None),
                turn = turns.inspecting.acquire() => Some(turn),
            }
        };
        // A command waits for this, because the agent must not inspect a running statement.
        let names = Snapshot::first_names(&self.state);
        let inspection = primary.inspect(self.backend.connection_id, names).await;
        drop(inspecting);
        let queue = if is_urgent {
            &turns.urgent
        } else {
            &turns.idle
        };
        let turn = tokio::select! {
            biased;
            sent = self.wait_for_command(), if !is_urgent => return sent.map(|()| None),
            turn = queue.acquire() => turn.ok(),
        };
        if !proxy.route.view.borrow().is_switching() {
            return Ok(None);
        }
        let Some(inspection) = inspection else {
            if matches!(stop, Stop::Held(_)) {
                return Ok(Some(Saved::Pinned(Cause::UnknownState)));
            }
            // Try again after another idle time, or in the hold.
            self.idle_since = Instant::now();
            return Ok(None);
        };
        self.state.reconcile(&inspection);
        if let Some(cause) = self.state.obstacle(&inspection) {
            return Ok(Some(Saved::Pinned(cause)));
        }
        // A connection that is being closed loses its state during an inspection. This one was not,
        // if it still answers afterwards.
        let (backend, state) = (&mut self.backend, &self.state);
        let taken = Box::pin(Snapshot::take(backend, primary, state, inspection, turn));
        taken.await.map(Some).or_else(|error| {
            tracing::warn!(%error, "failed to save the state of a session");
            match error {
                BackendError::Server(_) | BackendError::Agent(_) => {
                    Ok(Some(Saved::Pinned(Cause::UnknownState)))
                }
                // The connection may be in the middle of a response.
                BackendError::Io(_) | BackendError::Malformed(_) => Err(Cause::UnknownState.into()),
            }
        })
    }

    /// Waits until the session may continue, or has released its connection.
    async fn wait_on_connection(&mut self, stop: &Stop, saved: &Saved) -> Result<Connection, End> {
        let proxy = self.proxy;
        let is_idle = matches!(stop, Stop::Idle(_));
        let unreleased = || Counted::new(&proxy.route.counts.unreleased);
        let mut unreleased = (is_idle && matches!(saved, Saved::Movable(_))).then(unreleased);
        let mut changes = proxy.route.view.subscribe();
        loop {
            let view = changes.borrow_and_update().clone();
            let has_command = self.has_command();
            let must_wait = view.hold.is_some() || (!is_idle && view.is_finishing());
            if !must_wait && (has_command || !is_idle || view.preparation.is_none()) {
                return Ok(Connection::Kept);
            }
            let _waiting = must_wait.then(|| Counted::new(&proxy.metrics.waiting));
            let deadline = view.closed_at.map(|at| at + proxy.options.wait());
            let is_saving = matches!(&view.preparation, Some(it) if it.stage == Stage::Save);
            let releasing = view.preparation.filter(|it| it.stage == Stage::Release);
            let releasing = releasing.filter(|_| unreleased.is_some());
            let turn = async { Some((releasing?, proxy.turns.idle.acquire().await)) };
            tokio::select! {
                biased;
                _ = changes.changed() => {}
                // No freeze has closed the connection this early, and a move must not undo a `KILL`.
                _ = self.backend.link.fill_to(1), if is_saving => return Err(End::ServerLeft),
                filled = self.client.fill_to(1), if !has_command => {
                    filled.or(Err(End::ClientLeft))?;
                    self.waiting_since = must_wait.then(Instant::now);
                }
                () = sleep_until_some(deadline) => return Err(Cause::NoPrimary.into()),
                Some((preparation, _turn)) = turn => {
                    let credentials = self.credentials_for_move();
                    if Box::pin(preparation.should_release(proxy, &credentials)).await {
                        Box::pin(self.backend.quit()).await;
                        return Ok(Connection::Released);
                    }
                    unreleased = None;
                }
            }
        }
    }

    /// Returns whether the connection is still usable. An aborted switchover may or may not have
    /// closed it.
    async fn resume(&mut self) -> Result<bool, End> {
        self.require_client()?;
        let route = &self.proxy.route;
        if route.view.borrow().supersedes(self.backend.address) {
            return Ok(false);
        }
        let active = route.activate();
        let is_alive = matches!(timeout(PING_TIMEOUT, self.backend.ping()).await, Ok(Ok(())));
        self.active = is_alive.then_some(active);
        Ok(is_alive)
    }

    /// The statement of a client that has timed out is not run, because it may be retried.
    fn require_client(&mut self) -> Result<(), End> {
        if self.client.has_ended() {
            return Err(End::ClientLeft);
        }
        Ok(())
    }

    async fn move_to_primary(&mut self, old: &Primary, snapshot: &Snapshot) -> Result<(), End> {
        let mut first_attempt = None;
        loop {
            let turn = self.wait_for_turn().await?;
            self.require_client()?;
            let started = *first_attempt.get_or_insert_with(Instant::now);
            let rebuilt = Box::pin(self.rebuild(old, snapshot)).await;
            let has_time = started.elapsed() < self.proxy.options.wait();
            match rebuilt.ok_or(Cause::NoPrimary)? {
                Ok(active) => {
                    self.active = Some(active);
                    self.proxy.metrics.moved.inc();
                    return self.require_client();
                }
                Err(error) if is_connection_limit(&error) && has_time => drop(turn),
                Err(error) => {
                    tracing::warn!(%error, "failed to rebuild a session on the new primary");
                    return Err(Cause::RestoreFailed.into());
                }
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Only the few idle sessions that have a turn follow the view, so a hold wakes no others. They
    /// all keep their saved state through a further switchover.
    async fn wait_for_turn(&mut self) -> Result<Option<SemaphorePermit<'a>>, End> {
        let proxy = self.proxy;
        let background = async {
            let turn = proxy.turns.background.acquire().await;
            proxy.wait_until_settled().await.then_some(turn)
        };
        tokio::select! {
            biased;
            sent = self.wait_for_command() => sent?,
            turn = background => return Ok(turn.ok_or(Cause::NoPrimary)?.ok()),
        }
        let deadline = Instant::now() + proxy.options.wait();
        if !proxy.wait_for_primary(deadline).await {
            return Err(Cause::NoPrimary.into());
        }
        Ok(proxy.turns.urgent.acquire().await.ok())
    }

    fn credentials_for_move(&self) -> Credentials {
        let mut credentials = self.credentials.clone();
        // The session may have left this schema, and it may need its role for the current one.
        credentials.request.schema.clear();
        credentials
    }

    /// Returns `None` if no primary serves in time.
    async fn rebuild(
        &mut self,
        old: &Primary,
        snapshot: &Snapshot,
    ) -> Option<Result<Active, BackendError>> {
        let credentials = &self.credentials_for_move();
        let payloads = self.state.statements.values();
        let payloads: Vec<&[u8]> = payloads.filter_map(|it| it.payload.as_deref()).collect();
        let (proxy, payloads) = (self.proxy, &payloads);
        let rebuilt = proxy.on_primary(|primary| async move {
            let (mut backend, _) = Backend::connect(proxy, primary.address, credentials).await?;
            let (old, new) = (old.variables().await?, primary.variables().await?);
            snapshot.restore(&mut backend, old, new).await?;
            let mut prepared = Vec::new();
            for payload in payloads {
                // A cached statement may refer to a dropped table. That matters only if it is used.
                prepared.push(match backend.command(payload, Expect::Prepared(0)).await {
                    Ok((outcome, _)) => outcome.prepared,
                    Err(error @ BackendError::Server(_)) if !error.is_transient() => None,
                    Err(error) => return Err(error),
                });
            }
            snapshot.restore_insert_id(&mut backend).await?;
            Ok((backend, prepared))
        });
        Some(rebuilt.await?.map(|((backend, prepared), active)| {
            for (statement, prepared) in self.state.statements.values_mut().zip(prepared) {
                statement.prepared_again(prepared);
            }
            self.state.moved();
            self.backend = backend;
            active
        }))
    }

    /// Makes a later login keep the effect of `COM_SET_OPTION`.
    pub(super) fn set_multi_statements(&mut self, is_enabled: bool) {
        let capabilities = &mut self.credentials.request.capabilities;
        capabilities.set(CapabilityFlags::CLIENT_MULTI_STATEMENTS, is_enabled);
    }
}
