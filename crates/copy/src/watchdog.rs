//! Keeps the readers from blocking the source. DDL that waits for a reader's metadata lock makes
//! every later statement on that table wait too. The watchdog sends such a statement itself, which
//! needs neither the Performance Schema nor `PROCESS`.

use std::{collections::BTreeMap, time::Duration};

use session::code::ER_LOCK_WAIT_TIMEOUT;
use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};

use crate::Options;
use crate::connection::{Connection, Error};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(5);

/// A reader's metadata lock.
#[derive(Clone, PartialEq, Eq)]
struct Hold {
    /// Quoted and qualified.
    table: String,
    since: Instant,
}

#[derive(Default)]
pub(crate) struct Watchdog {
    /// By connection ID. A lost reader's entry remains, because its session may too.
    readers: Mutex<BTreeMap<u32, Option<Hold>>>,
}

impl Watchdog {
    /// Records the table that a reader has just locked, or that it has none.
    pub(crate) async fn record(&self, reader: u32, table: Option<&str>) {
        let hold = table.map(|table| Hold {
            table: table.to_owned(),
            since: Instant::now(),
        });
        self.readers.lock().await.insert(reader, hold);
    }

    /// Returns when a table has been blocked for a second, during all of which a reader held it.
    pub(crate) async fn wait_for_blocked_table(&self, options: &Options<'_>) -> Error {
        loop {
            match self.watch(options).await {
                Ok(table) => return Error::Changed(table),
                Err(error) => tracing::warn!(%error, "failed to check the source's metadata locks"),
            }
            sleep(RECONNECT_INTERVAL).await;
        }
    }

    async fn watch(&self, options: &Options<'_>) -> Result<String, Error> {
        let mut source = Connection::to_source(options).await?;
        source.run("SET lock_wait_timeout=1").await?;
        loop {
            sleep(POLL_INTERVAL).await;
            for hold in self.holds().await {
                match source
                    .run(format!("SELECT 1 FROM {} LIMIT 0", hold.table))
                    .await
                {
                    Err(error) if error.code().is_none() => return Err(error),
                    Err(error)
                        if error.code() == Some(ER_LOCK_WAIT_TIMEOUT)
                            && self.holds().await.contains(&hold) =>
                    {
                        return Ok(hold.table);
                    }
                    Ok(()) | Err(_) => {}
                }
            }
        }
    }

    async fn holds(&self) -> Vec<Hold> {
        self.readers
            .lock()
            .await
            .values()
            .flatten()
            .cloned()
            .collect()
    }

    /// Ends the readers after a failure. The driver would read the rest of their results.
    pub(crate) async fn end_readers(&self, options: &Options<'_>) {
        let Ok(mut source) = Connection::to_source(options).await else {
            return;
        };
        for id in self.readers.lock().await.keys() {
            // After a restart of the source, the ID can belong to another client.
            let is_own = format!(
                "SELECT 1 FROM information_schema.processlist \
                 WHERE id={id} AND user=SUBSTRING_INDEX(USER(), '@', 1)"
            );
            if source.query_one(&is_own).await.is_ok() {
                let _already_ended = source.run(format!("KILL {id}")).await;
            }
        }
    }
}
