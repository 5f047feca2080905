//! One client's session: between two commands it decides whether to relay, stop or close.

mod hold;
mod relay;
mod snapshot;
mod state;
#[cfg(test)]
mod tests;

use std::{net::SocketAddr, sync::Arc, time::Duration};

use tokio::{
    net::TcpStream,
    sync::watch,
    time::{Instant, sleep_until, timeout},
};

use crate::Proxy;
use crate::backend::{Backend, Credentials};
use crate::cause::Cause;
use crate::forecast::Member;
use crate::link::Link;
use crate::login::{self, Login, LoginError};
use crate::metrics::Counted;
use crate::protocol::command::{BUFFERED_MAX, Command, Kind};
use crate::protocol::{ErrorPacket, HEADER};
use crate::route::{Active, Drain, IDLE_TIME, Place, View};
use hold::Stop;
pub(crate) use hold::Turns;
use state::{Boundary, State};

/// mysqld's connections end before its agent can report that it has failed.
const REPORT_DELAY: Duration = Duration::from_millis(500);
/// For the last packet to a client, which may not be reading.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const ABORTING_CONNECTION: u16 = 1152;

/// Why a session ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    ClientLeft,
    ServerLeft,
    Closed(Cause),
}

impl From<Cause> for End {
    fn from(cause: Cause) -> Self {
        Self::Closed(cause)
    }
}

/// What interrupts the relaying of commands.
enum Interruption {
    Stop(Stop),
    ChangeUser,
}

/// What a switchover needs from a session that is between two commands.
enum Step {
    /// Relay the next command. If none has arrived by this time, decide again.
    Continue(Option<Instant>),
    LearnStatus,
    Stop(Stop),
}

struct Session<'a> {
    proxy: &'a Proxy,
    client: Link,
    backend: Backend,
    credentials: Credentials,
    state: State,
    member: Member<'a>,
    /// `None` while the session is stopped.
    active: Option<Active>,
    /// `None` during a change of user.
    place: Option<Place>,
    changes: watch::Receiver<View>,
    view: View,
    idle_since: Instant,
    /// Counts an unfinished statement, transaction or named lock.
    open: Option<Counted<'a>>,
    /// Since when a command of the stopped session has been waiting.
    waiting_since: Option<Instant>,
    /// mysqld may have received a command, or the client a part of its response.
    is_relaying: bool,
}

pub(crate) async fn serve(proxy: &Proxy, tcp: TcpStream, peer: SocketAddr) {
    // Rare steps are boxed, so that they take no memory in an idle session.
    let (client, login) = match Box::pin(login::accept(proxy, tcp)).await {
        Ok(accepted) => accepted,
        Err(error) => return error.log(),
    };
    let counted = Counted::new(&proxy.metrics.sessions);
    let mut session = Session::new(proxy, client, login);
    let Err(end) = session.run().await;
    let user = String::from_utf8_lossy(&session.credentials.request.user).into_owned();
    let address = session.backend.address;
    let was_held = session.view.hold.is_some() || proxy.route.view.borrow().hold.is_some();
    let is_lost = matches!(end, End::ServerLeft | End::Closed(Cause::PrimaryLost));
    let end = if is_lost && was_held {
        Cause::Busy.into()
    } else {
        end
    };
    let cause = match end {
        End::ClientLeft => return,
        End::Closed(cause) => {
            if !session.is_relaying {
                Box::pin(session.report_unsent(cause)).await;
            }
            cause
        }
        End::ServerLeft => {
            drop((session, counted));
            let is_gone =
                |view: &View| view.primary.as_ref().is_none_or(|it| it.address != address);
            let mut changes = proxy.route.view.subscribe();
            if timeout(REPORT_DELAY, changes.wait_for(is_gone))
                .await
                .is_err()
            {
                return;
            }
            Cause::PrimaryLost
        }
    };
    proxy.metrics.count_closed(cause);
    let (reason, cause) = (cause.description(), cause.name());
    tracing::info!(user, %peer, cause, "closed a session because {reason}");
}

async fn sleep_until_some(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}

impl<'a> Session<'a> {
    fn new(proxy: &'a Proxy, client: Link, login: Login) -> Self {
        let mut changes = proxy.route.view.subscribe();
        changes.mark_changed();
        Self {
            proxy,
            client,
            state: State::new(login.backend.status).with_schema(&login.credentials.request.schema),
            member: proxy.roster.join(&login.credentials.request.user),
            backend: login.backend,
            credentials: login.credentials,
            active: Some(login.active),
            place: Some(login.place),
            changes,
            view: View::default(),
            idle_since: Instant::now(),
            open: None,
            waiting_since: None,
            is_relaying: false,
        }
    }

    async fn run(&mut self) -> Result<std::convert::Infallible, End> {
        loop {
            let superseded = self.proxy.route.superseded(self.backend.address);
            let interruption = tokio::select! {
                biased;
                () = superseded => return Err(Cause::PrimaryLost.into()),
                interruption = self.relay_commands() => interruption?,
            };
            match interruption {
                Interruption::Stop(stop) => Box::pin(self.stop(&stop)).await?,
                Interruption::ChangeUser => Box::pin(self.change_user()).await?,
            }
            self.view = self.changes.borrow_and_update().clone();
        }
    }

    async fn relay_commands(&mut self) -> Result<Interruption, End> {
        let mut command = None;
        loop {
            if self.changes.has_changed().unwrap_or(false) {
                self.view = self.changes.borrow_and_update().clone();
            }
            let now = Instant::now();
            if self.state.boundary() != Boundary::Clear || self.lock_deadline(now).is_some() {
                self.count_as_open();
            } else {
                self.open = None;
            }
            let mut wake_at = match self.next_step(command.as_ref(), now) {
                Step::Continue(wake_at) => wake_at,
                Step::Stop(stop) => return Ok(Interruption::Stop(stop)),
                Step::LearnStatus => {
                    self.learn_status().await?;
                    continue;
                }
            };
            if self.view.has_survey && self.state.boundary() != Boundary::Busy {
                if let Some(released_by) = self.lock_deadline(now) {
                    wake_at = wake_at.or(Some(released_by));
                } else if let Some(question) = self.member.take_question() {
                    let obstacle = Box::pin(self.predict(&question.primary)).await?;
                    question.answer(obstacle);
                    continue;
                }
            }
            if let Some(command) = command.take() {
                if command.kind == Kind::ChangeUser {
                    return Ok(Interruption::ChangeUser);
                }
                if !self.view.is_finishing() {
                    self.count_as_open();
                }
                let running_late = &self.proxy.route.counts.running_late;
                let _late = self.open.is_none().then(|| Counted::new(running_late));
                self.is_relaying = true;
                self.relay(command).await?;
                self.is_relaying = false;
                self.client.shrink();
                self.backend.link.shrink();
                self.idle_since = Instant::now();
                continue;
            }
            if let Drain::AfterIdle(idle) = self.view.drain
                && self.state.boundary() != Boundary::Busy
                && self.client.buffered().is_empty()
            {
                let close_at = self.idle_since + idle.max(self.state.linger());
                if now >= close_at && self.state.boundary() == Boundary::Unknown {
                    self.learn_status().await?;
                    continue;
                } else if now >= close_at {
                    Box::pin(self.backend.quit()).await;
                    return Err(Cause::Drain.into());
                }
                wake_at = Some(wake_at.map_or(close_at, |at| at.min(close_at)));
            }
            command = self.wait(wake_at).await?;
        }
    }

    fn count_as_open(&mut self) {
        let counts = &self.proxy.route.counts;
        let count = if self.view.is_finishing() {
            &counts.opened_late
        } else {
            &counts.open
        };
        self.open.get_or_insert_with(|| Counted::new(count));
    }

    /// Until when the session is expected to release its named locks, if that time is still to come.
    fn lock_deadline(&self, now: Instant) -> Option<Instant> {
        let deadline = || self.idle_since + self.state.linger();
        self.state
            .holds_lock()
            .then(deadline)
            .filter(|at| now < *at)
    }

    fn next_step(&self, command: Option<&Command>, now: Instant) -> Step {
        let (state, view) = (&self.state, &self.view);
        if !view.is_switching() || state.boundary() == Boundary::Busy {
            return Step::Continue(None);
        }
        let is_known = state.boundary() == Boundary::Clear;
        let stop = |stop| {
            if is_known {
                Step::Stop(stop)
            } else {
                Step::LearnStatus
            }
        };
        let after = |at, step| {
            if now < at {
                Step::Continue(Some(at))
            } else {
                step
            }
        };
        let new_command = command.filter(|it| !state.continues(it));
        if let Some(hold) = &view.hold {
            let stop = stop(Stop::Held(Arc::clone(&hold.primary)));
            return match new_command {
                Some(_) => stop,
                None => after(self.idle_since.min(hold.started) + state.linger(), stop),
            };
        }
        let Some(preparation) = &view.preparation else {
            return Step::Continue(None);
        };
        if view.is_finishing() && new_command.is_some_and(|it| state.begins_transaction(it)) {
            stop(Stop::Held(Arc::clone(&preparation.primary)))
        } else if !self.client.buffered().is_empty() {
            Step::Continue(None)
        } else if view.is_finishing() && !is_known {
            after(self.idle_since + state.linger(), Step::LearnStatus)
        } else {
            let idle_at = self.idle_since + IDLE_TIME.max(state.linger());
            after(idle_at, stop(Stop::Idle(Arc::clone(preparation))))
        }
    }

    /// Answers a statement that is waiting, before the session is closed. An idle session, a ping or
    /// a reset gets no error, because pools reconnect silently only if the connection just ends.
    async fn report_unsent(&mut self, cause: Cause) {
        // This reads the command. Closing a socket with unread data could discard the answer.
        if self.client.has_ended() {
            return;
        }
        let head = self.client.buffered().get(HEADER..).unwrap_or_default();
        let kind = self.state.parse(head, false).kind;
        if !matches!(kind, Kind::Query | Kind::Prepare | Kind::Execute(_)) {
            return;
        }
        let message = format!(
            "the proxy closed the session because {}. This statement was not sent to the server, \
             and any open transaction is rolled back. Reconnect and try again",
            cause.description()
        );
        let error = ErrorPacket::new(ABORTING_CONNECTION, "08S01", &message);
        self.client.sequence = 1;
        let _ = timeout(CLOSE_TIMEOUT, self.client.write_packet(&error.0)).await;
    }

    async fn learn_status(&mut self) -> Result<(), End> {
        Box::pin(self.backend.ping())
            .await
            .or(Err(End::ServerLeft))?;
        self.state.disturbed(self.backend.status);
        Ok(())
    }

    /// Returns the next command, or `None` if the time has come or the view has changed.
    async fn wait(&mut self, wake_at: Option<Instant>) -> Result<Option<Command>, End> {
        tokio::select! {
            biased;
            // mysqld sends an error by itself before it disconnects an idle session.
            filled = self.backend.link.fill_to(1) => {
                if filled.is_ok() {
                    self.is_relaying = true;
                    let _ = self.client.write(self.backend.link.buffered()).await;
                }
                Err(End::ServerLeft)
            }
            length = self.client.fill_packet(BUFFERED_MAX) => {
                let length = length.or(Err(End::ClientLeft))?;
                let head = &self.client.buffered()[HEADER..HEADER + length.min(BUFFERED_MAX)];
                Ok(Some(self.state.parse(head, length <= BUFFERED_MAX)))
            }
            _ = self.changes.changed() => {
                self.changes.mark_changed();
                Ok(None)
            }
            () = sleep_until_some(wake_at) => Ok(None),
        }
    }

    async fn change_user(&mut self) -> Result<(), End> {
        let payload = self.client.read_packet().await.or(Err(End::ClientLeft))?;
        Box::pin(self.backend.quit()).await;
        drop((self.active.take(), self.place.take(), self.open.take()));
        let login = login::change_user(self.proxy, &mut self.client, &self.credentials, &payload);
        let login = login
            .await
            .inspect_err(LoginError::log)
            .or(Err(End::ClientLeft))?;
        self.state =
            State::new(login.backend.status).with_schema(&login.credentials.request.schema);
        self.member = self.proxy.roster.join(&login.credentials.request.user);
        (self.backend, self.credentials) = (login.backend, login.credentials);
        (self.active, self.place) = (Some(login.active), Some(login.place));
        Ok(())
    }
}
