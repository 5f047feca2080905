//! The sessions of a comparison. On each server, a second session ends the reading one as soon as
//! anything waits for its locks, or when the comparison stops.

use std::{collections::BTreeSet, time::Duration};

use compare::{Comparer, Servers};
use futures::future::try_join_all;
use gtid::Uuid;
use mysql_async::{Conn, Opts, OptsBuilder, prelude::Queryable};
use session::within;
use tokio::{sync::mpsc, time::timeout};

use crate::sql::accounts::HAS_LOCK_MARK;

/// The server's defaults must not keep a transaction open or reject a query.
const SESSION_SETTINGS: &str = "SET SESSION autocommit=1, sql_big_selects=1, \
     max_execution_time=0, sql_select_limit=18446744073709551615";
const WATCH_INTERVAL: Duration = Duration::from_millis(100);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Why a step did not finish. The connections are unusable afterward.
#[derive(Debug)]
pub(super) enum Interruption {
    /// Another session needs or holds a lock.
    Locked,
    /// The comparison has stopped, or has other work first.
    Cancelled,
    Failed {
        server: Option<Uuid>,
        reason: String,
    },
}

impl From<compare::Error> for Interruption {
    fn from(error: compare::Error) -> Self {
        if error.is_interruption() {
            return Self::Locked;
        }
        let reason = if let compare::Error::Query(_, cause) = &error {
            describe(cause)
        } else {
            error.to_string()
        };
        Self::Failed {
            server: error.replica(),
            reason,
        }
    }
}

/// Omits the server's text, which can quote a key value.
fn describe(error: &mysql_async::Error) -> String {
    if let Some(error) = session::rejection(error) {
        return format!("mysqld returned error {}", error.code);
    }
    format!("the connection to mysqld failed: {error}")
}

pub(super) struct Connections {
    pub(super) replicas: BTreeSet<Uuid>,
    pub(super) local_users: BTreeSet<String>,
    servers: Servers,
    /// Dropping it makes the watchers end the reading sessions.
    interruptions: mpsc::UnboundedReceiver<Interruption>,
}

impl Connections {
    pub(super) async fn open(
        primary: (Uuid, Opts),
        replicas: Vec<(Uuid, Opts)>,
        load_percent: u8,
    ) -> Result<Self, Interruption> {
        // These connect first and never reconnect, so they cannot end a session of a later mysqld.
        let logins: Vec<_> = [primary.clone()]
            .into_iter()
            .chain(replicas.clone())
            .collect();
        let connect = |(server, login): (Uuid, Opts)| async move {
            Ok::<_, Interruption>((
                server,
                limit(
                    server,
                    Conn::new(OptsBuilder::from_opts(login).init(vec![SESSION_SETTINGS])),
                )
                .await?,
            ))
        };
        let watchers = try_join_all(logins.into_iter().map(connect)).await?;
        let uuids = replicas.iter().map(|it| it.0).collect();
        let servers = Servers::connect_instances(primary.1, replicas, load_percent).await?;
        let (sender, interruptions) = mpsc::unbounded_channel();
        let readers = servers.connection_ids();
        // An agent locks and marks the account of an external semi-sync replica on its own server only.
        let query = format!("SELECT user FROM mysql.user WHERE {HAS_LOCK_MARK}");
        let mut local_users = BTreeSet::new();
        for (server, mut connection) in watchers {
            local_users.extend(limit(server, connection.query::<String, _>(&query)).await?);
            if let Some((_, reader)) = readers.iter().find(|it| it.0 == server) {
                tokio::spawn(watch(server, connection, *reader, sender.clone()));
            }
        }
        Ok(Self {
            replicas: uuids,
            local_users,
            servers,
            interruptions,
        })
    }

    /// The connection ID of the reading session on each server.
    pub(super) fn readers(&self) -> Vec<(Uuid, u32)> {
        self.servers.connection_ids()
    }

    pub(super) async fn step(
        &mut self,
        comparer: &mut Comparer,
        load_percent: u8,
    ) -> Result<(), Interruption> {
        self.servers.set_load_percent(load_percent);
        tokio::select! {
            // A watcher's reason precedes the error that its KILL causes.
            biased;
            Some(interruption) = self.interruptions.recv() => Err(interruption),
            result = Box::pin(comparer.step(&mut self.servers)) => Ok(result?),
        }
    }

    pub(super) async fn close(self) {
        self.servers.close().await;
    }
}

async fn watch(
    server: Uuid,
    mut connection: Conn,
    reader: u32,
    sender: mpsc::UnboundedSender<Interruption>,
) {
    // FLUSH TABLES waits without a metadata lock, and the instrument for those locks can be off.
    // Only a long statement is worth listing all threads for.
    let query = format!(
        "SELECT EXISTS (SELECT 1 FROM performance_schema.metadata_locks AS held \
         STRAIGHT_JOIN performance_schema.metadata_locks AS wanted \
         ON (held.object_type, held.object_schema, held.object_name) \
         <=> (wanted.object_type, wanted.object_schema, wanted.object_name) \
         WHERE held.owner_thread_id=reader.thread_id AND held.lock_status='GRANTED' \
         AND wanted.lock_status='PENDING') OR (processlist_time>0 AND EXISTS (SELECT 1 \
         FROM performance_schema.threads WHERE (processlist_state='Waiting for table flush' \
         OR (processlist_state='Waiting for table metadata lock' AND 'NO'=(SELECT enabled \
         FROM performance_schema.setup_instruments WHERE name='wait/lock/metadata/sql/mdl'))) \
         AND thread_id<>reader.thread_id)) FROM performance_schema.threads AS reader \
         WHERE processlist_id={reader} AND processlist_command<>'Sleep' LIMIT 1"
    );
    while timeout(WATCH_INTERVAL, sender.closed()).await.is_err() {
        let interruption = match limit(server, connection.query_first(&query)).await {
            Ok(None | Some(None | Some(false))) => continue,
            Ok(Some(Some(true))) => Interruption::Locked,
            Err(failure) => failure,
        };
        // Without a receiver, the comparison has stopped anyway.
        let _ = sender.send(interruption);
        break;
    }
    // The reader may have logged out. If the server is unreachable, a fence ends the reader.
    let _ = limit(server, connection.query_drop(format!("KILL {reader}"))).await;
    let _ = limit(server, connection.disconnect()).await;
}

async fn limit<T>(
    server: Uuid,
    request: impl Future<Output = mysql_async::Result<T>>,
) -> Result<T, Interruption> {
    let reason = match within(RESPONSE_TIMEOUT, request).await {
        Ok(value) => return Ok(value),
        Err(session::Error::Driver(error)) => describe(&error),
        Err(session::Error::Timeout(limit)) => {
            format!("mysqld did not respond within {} s", limit.as_secs())
        }
    };
    Err(Interruption::Failed {
        server: Some(server),
        reason,
    })
}
