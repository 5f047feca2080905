//! The write clients and the availability probe. Every write has a unique ID.
//!
//! The probe is open-loop: each tick starts an attempt, on a new connection if all others are
//! blocked. A hung connection therefore cannot hide the end of an outage.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gtid::Gtid;
use mysql_async::prelude::Queryable;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::timeout;

use super::connect::{Endpoint, Session, answer_of};
use super::record::{Answer, Attempt, Link, PROBE};
use super::tables::Tables;

const RECONNECT_AFTER: Duration = Duration::from_millis(20);

/// The configuration of a write workload.
#[derive(Debug, Clone)]
pub struct Work {
    /// The endpoint to write to.
    pub endpoint: Endpoint,
    /// The tables to write to.
    pub tables: Tables,
    /// The number of clients, excluding the probe. Each writes sequentially.
    pub clients: u32,
    /// The pause between a client's writes.
    pub pause: Duration,
    /// The interval between probe writes.
    pub probe_every: Duration,
    /// The maximum number of probes in flight.
    pub probes_at_once: usize,
    /// The ID of the first write.
    pub first_id: u64,
    /// Whether to query the GTID of each acknowledged write.
    pub gtids: bool,
}

/// State shared by all clients.
pub(crate) struct Shared {
    pub(crate) work: Work,
    insert: String,
    started: Instant,
    next_id: AtomicU64,
    ask_gtids: AtomicBool,
    record: mpsc::UnboundedSender<Attempt>,
    idle: Mutex<Vec<Session>>,
}

#[derive(Clone, Copy)]
pub(crate) struct Begun {
    pub(crate) id: u64,
    pub(crate) client: u32,
    started_micros: u64,
}

/// Writes until `stopped` becomes true, sending each completed attempt to the channel.
pub async fn write(
    work: Work,
    record: mpsc::UnboundedSender<Attempt>,
    stopped: watch::Receiver<bool>,
) {
    let shared = Arc::new(Shared {
        insert: format!(
            "INSERT INTO {} (id, client, server_uuid) VALUES (?, ?, @@server_uuid)",
            work.tables.set
        ),
        started: Instant::now(),
        next_id: AtomicU64::new(work.first_id),
        ask_gtids: AtomicBool::new(work.gtids),
        work,
        record,
        idle: Mutex::new(Vec::new()),
    });
    let mut clients = tokio::task::JoinSet::new();
    for client in 1..=shared.work.clients {
        clients.spawn(write_for_ever(Arc::clone(&shared), client, stopped.clone()));
    }
    clients.spawn(probe_for_ever(shared, stopped));
    clients.join_all().await;
}

async fn write_for_ever(shared: Arc<Shared>, client: u32, stopped: watch::Receiver<bool>) {
    let mut session = None;
    let mut turn = client;
    while !*stopped.borrow() {
        let connected = match session.take() {
            Some(session) => Ok(session),
            None => shared.connect().await,
        };
        match connected {
            Ok(connected) => {
                turn = turn.wrapping_add(1);
                session = shared.one_write(client, turn, connected).await;
                tokio::time::sleep(shared.work.pause).await;
            }
            Err(_) => tokio::time::sleep(RECONNECT_AFTER).await,
        }
    }
}

async fn probe_for_ever(shared: Arc<Shared>, stopped: watch::Receiver<bool>) {
    let places = Arc::new(Semaphore::new(shared.work.probes_at_once));
    let mut ticks = tokio::time::interval(shared.work.probe_every);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
    let mut probes = tokio::task::JoinSet::new();
    while !*stopped.borrow() {
        ticks.tick().await;
        while probes.try_join_next().is_some() {}
        if let Ok(place) = Arc::clone(&places).try_acquire_owned() {
            let shared = Arc::clone(&shared);
            probes.spawn(async move {
                shared.probe().await;
                drop(place);
            });
        }
    }
    probes.join_all().await;
}

impl Shared {
    async fn connect(&self) -> Result<Session, String> {
        let endpoint = &self.work.endpoint;
        endpoint.connect(endpoint.patience.connect).await
    }

    /// Runs one probe on the most recently used idle connection, or on a new one.
    async fn probe(&self) {
        let idle = self.idle().pop();
        let started_micros = self.now_micros();
        let connected = match idle {
            Some(session) => Ok(session),
            None => self.connect().await,
        };
        let begun = self.begin(PROBE);
        match connected {
            Ok(session) => {
                let session = self.insert(begun, session).await;
                self.idle().extend(session);
            }
            Err(why) => {
                let begun = Begun {
                    started_micros,
                    ..begun
                };
                self.note(begun, Answer::Failed { why }, None);
            }
        }
    }

    /// Alternates between an insert and, if logs are configured, an append. Returns the connection
    /// if it is reusable.
    async fn one_write(&self, client: u32, turn: u32, session: Session) -> Option<Session> {
        let begun = self.begin(client);
        match &self.work.tables.logs {
            Some(logs) if turn.is_multiple_of(2) => {
                let log = turn / 2 % logs.count;
                self.append(begun, (logs, log), session).await
            }
            Some(_) | None => self.insert(begun, session).await,
        }
    }

    async fn insert(&self, begun: Begun, mut session: Session) -> Option<Session> {
        let Begun { id, client, .. } = begun;
        let writing = session.connection.exec_drop(&self.insert, (id, client));
        let answer = timeout(self.work.endpoint.patience.statement, writing).await;
        self.answered(begun, None, answer, session).await
    }

    /// Records the result of a write that may have committed.
    pub(crate) async fn answered(
        &self,
        begun: Begun,
        link: Option<Link>,
        answer: Result<Result<(), mysql_async::Error>, tokio::time::error::Elapsed>,
        mut session: Session,
    ) -> Option<Session> {
        let ended_micros = self.now_micros();
        let (answer, session) = match answer {
            Ok(Ok(())) => {
                let (gtid, usable) = self.gtid_of_last(&mut session).await;
                let server = session.server.clone();
                let answer = Answer::Acknowledged { server, gtid };
                (answer, usable.then_some(session))
            }
            Ok(Err(error)) => (answer_of(&error), None),
            Err(_) => {
                let patience = self.work.endpoint.patience.statement.as_millis();
                let why = format!("timed out after {patience} ms");
                (Answer::Unknown { why }, None)
            }
        };
        self.note_at(begun, answer, link, ended_micros);
        session
    }

    /// Returns the session's last GTID and whether the connection is reusable.
    ///
    /// The driver does not request `session_track_gtids`, so this queries the Performance Schema. A
    /// server error, such as a missing privilege, disables further queries; the report then only
    /// lacks GTIDs.
    async fn gtid_of_last(&self, session: &mut Session) -> (Option<Gtid>, bool) {
        const LAST: &str = "SELECT gtid FROM performance_schema.events_transactions_history \
             WHERE thread_id = PS_CURRENT_THREAD_ID() AND state = 'COMMITTED' AND gtid LIKE '%:%' \
             ORDER BY event_id DESC LIMIT 1";
        if !self.ask_gtids.load(Ordering::Relaxed) {
            return (None, true);
        }
        let asking = session.connection.query_first::<String, _>(LAST);
        match timeout(self.work.endpoint.patience.statement, asking).await {
            Ok(Ok(gtid)) => (gtid.and_then(|gtid| gtid.parse().ok()), true),
            Ok(Err(mysql_async::Error::Server(_))) => {
                self.ask_gtids.store(false, Ordering::Relaxed);
                (None, true)
            }
            Ok(Err(_)) | Err(_) => (None, false),
        }
    }

    /// Records an attempt that completed just now.
    pub(crate) fn note(&self, begun: Begun, answer: Answer, link: Option<Link>) {
        self.note_at(begun, answer, link, self.now_micros());
    }

    fn note_at(&self, begun: Begun, answer: Answer, link: Option<Link>, ended_micros: u64) {
        let Begun {
            id,
            client,
            started_micros,
        } = begun;
        // Sending fails only if the recorder has failed, and it reports its own error.
        let _ = self.record.send(Attempt {
            id,
            client,
            started_micros,
            ended_micros,
            answer,
            link,
        });
    }

    fn begin(&self, client: u32) -> Begun {
        Begun {
            id: self.next_id.fetch_add(1, Ordering::Relaxed),
            client,
            started_micros: self.now_micros(),
        }
    }

    fn now_micros(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn idle(&self) -> std::sync::MutexGuard<'_, Vec<Session>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
