//! A persistent connection to one agent that watches its state and reconnects on failure.
//!
//! Frames and command replies both update the same `AgentStateCache`.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use dial::{Connection, DialError, Dialer};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use rustls::ClientConfig;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use wire::{Frame, Order, Reply};

use super::Wake;
use super::heard::{Change, Heard, SILENT, Said};

/// The initial reconnect delay, which doubles after each failure.
const RETRY_FIRST: Duration = Duration::from_millis(100);
const RETRY_LONGEST: Duration = Duration::from_millis(500);

/// The address and identity of an agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    /// The Pod's UID. A different UID means a different agent.
    pub pod_uid: String,
    /// The Pod IP and agent port.
    pub socket: SocketAddr,
    /// The DNS name in the agent's certificate.
    pub server_name: String,
}

/// The dialer and TLS configuration used to connect.
#[derive(Clone)]
pub(super) struct Way {
    pub(super) dialer: Arc<dyn Dialer>,
    pub(super) tls: Arc<ClientConfig>,
}

/// A connection to an agent, closed on drop.
pub(super) struct Link {
    address: Address,
    shared: Arc<Shared>,
    _task: AbortOnDropHandle<()>,
}

/// State shared by the watch task and the reconciler.
pub(super) struct Shared {
    heard: Mutex<Heard>,
    connection: Mutex<Option<Connection>>,
    wake: Wake,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Link {
    /// Starts connecting in the background.
    pub(super) fn open(address: Address, way: Way, wake: Wake) -> Self {
        let shared = Arc::new(Shared {
            heard: Mutex::new(Heard::nothing(Instant::now())),
            connection: Mutex::new(None),
            wake,
        });
        let task = tokio::spawn(follow(address.clone(), way, shared.clone()));
        Self {
            address,
            shared,
            _task: AbortOnDropHandle::new(task),
        }
    }

    pub(super) fn address(&self) -> &Address {
        &self.address
    }

    pub(super) fn snapshot(&self, now: Instant) -> Said {
        lock(&self.shared.heard).snapshot(now)
    }

    pub(super) fn is_unheard(&self, now: Instant) -> bool {
        lock(&self.shared.heard).is_unheard(now)
    }

    pub(super) fn serving(&self) -> Option<Instant> {
        lock(&self.shared.heard).serving()
    }

    pub(super) fn shared(&self) -> Arc<Shared> {
        self.shared.clone()
    }
}

impl Shared {
    fn connection(&self) -> Result<Connection, DialError> {
        let connection = lock(&self.connection).clone();
        connection.ok_or_else(|| DialError::Answer("watch stream is not connected".to_owned()))
    }

    /// Sends a request that has no side effects.
    pub(super) async fn ask<Q, A>(&self, path: &str, question: &Q) -> Result<A, DialError>
    where
        Q: Serialize + Sync,
        A: DeserializeOwned,
    {
        self.connection()?.post(path, question).await
    }

    /// Sends a command and caches the state in the reply.
    pub(super) async fn order(&self, order: &Order) -> Result<Reply, DialError> {
        let connection = self.connection()?;
        let reply: Reply = tokio::select! {
            biased;
            reply = connection.post(wire::PATH_ORDER, order) => reply?,
            () = connection.cut.cancelled() => {
                return Err(DialError::Answer("watch stream disconnected during the command".to_owned()));
            }
        };
        let change = {
            let mut heard = lock(&self.heard);
            // Sequence numbers from a previous stream are not comparable with current ones.
            if connection.cut.is_cancelled() {
                Change::Noise
            } else {
                heard.apply_state(reply.state.clone(), Instant::now())
            }
        };
        self.wake.on(change);
        Ok(reply)
    }
}

async fn follow(address: Address, way: Way, shared: Arc<Shared>) {
    let wake = &shared.wake;
    let mut pause = RETRY_FIRST;
    loop {
        let ended = attempt(&address, &way, &shared, &mut pause).await;
        *lock(&shared.connection) = None;
        let why = match ended {
            Ok(()) => "watch stream ended".to_owned(),
            Err(error) => error.to_string(),
        };
        tracing::debug!(
            agent = address.server_name,
            why,
            "agent watch stream is disconnected"
        );
        let change = lock(&shared.heard).broke(why);
        wake.on(change);
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(RETRY_LONGEST);
    }
}

async fn attempt(
    address: &Address,
    way: &Way,
    shared: &Shared,
    pause: &mut Duration,
) -> Result<(), DialError> {
    let wake = &shared.wake;
    let (dialer, tls) = (&*way.dialer, way.tls.clone());
    let connection = dial::connect(dialer, address.socket, &address.server_name, tls).await?;
    let watching = tokio::time::timeout(SILENT, connection.get(wire::PATH_WATCH));
    let body = watching
        .await
        .unwrap_or(Err(DialError::Timeout(address.socket)))?;
    let _cut = connection.cut.clone().drop_guard();
    *lock(&shared.connection) = Some(connection);
    let _connected = wake.connected();
    frames(body, |frame| {
        *pause = RETRY_FIRST;
        let change = lock(&shared.heard).frame(frame, Instant::now());
        wake.on(change);
    })
    .await
}

/// Reads frames until the stream ends or times out.
async fn frames(mut body: Incoming, mut heard: impl FnMut(Frame)) -> Result<(), DialError> {
    let mut lines = Lines::default();
    loop {
        let next = tokio::time::timeout(SILENT, body.frame());
        let Ok(next) = next.await else {
            return Err(DialError::Answer("watch stream timed out".to_owned()));
        };
        let Some(part) = next else { return Ok(()) };
        let Ok(data) = part?.into_data() else {
            continue;
        };
        lines.push(&data)?;
        while let Some(line) = lines.next() {
            let frame = serde_json::from_slice(&line)
                .map_err(|error| DialError::Answer(error.to_string()))?;
            heard(frame);
        }
    }
}

/// Splits a byte stream into non-blank lines.
#[derive(Default)]
struct Lines(BytesMut);

impl Lines {
    fn push(&mut self, data: &Bytes) -> Result<(), DialError> {
        if self.0.len() + data.len() > dial::BODY_BYTES_MAX {
            return Err(DialError::Answer(
                "watch stream frame exceeds the size limit".to_owned(),
            ));
        }
        self.0.extend_from_slice(data);
        Ok(())
    }

    fn next(&mut self) -> Option<BytesMut> {
        loop {
            let end = self.0.iter().position(|byte| *byte == b'\n')?;
            let mut line = self.0.split_to(end + 1);
            line.truncate(end);
            if !line.iter().all(u8::is_ascii_whitespace) {
                return Some(line);
            }
        }
    }
}

impl Wake {
    fn on(&self, change: Change) {
        let matters = match change {
            Change::Noise => false,
            Change::Growth => self.is_restless(),
            Change::Significant => true,
        };
        if matters {
            self.now();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_cut_at_line_ends_wherever_the_network_cut_them() {
        let mut lines = Lines::default();
        lines.push(&Bytes::from_static(b"{\"a\":")).unwrap();
        assert_eq!(lines.next(), None);
        lines
            .push(&Bytes::from_static(b"1}\n\n{\"b\":2}\n{"))
            .unwrap();
        assert_eq!(lines.next().as_deref(), Some(b"{\"a\":1}".as_slice()));
        assert_eq!(lines.next().as_deref(), Some(b"{\"b\":2}".as_slice()));
        assert_eq!(lines.next(), None);
    }
}
