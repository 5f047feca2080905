//! A fake database that acknowledges a write every 100 ms while the cluster is writable and stores
//! it on every server.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use gameday_controller::writers::{WorkloadDatabase, WriterTarget};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use verify::{
    CatchUpState, PROBE_CLIENT, ServerReadResult, TableSnapshot, WriteAttempt, WriteHistory,
    WriteOutcome,
};

use super::environment::SharedState;

const PROBE_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct DatabaseState {
    /// Whether the test tables exist.
    pub(crate) tables: bool,
    /// The IDs of acknowledged, stored rows.
    pub(crate) rows: Vec<u64>,
    /// The application password.
    pub(crate) password: String,
}

impl Default for DatabaseState {
    fn default() -> Self {
        Self {
            tables: false,
            rows: Vec::new(),
            password: "app".to_owned(),
        }
    }
}

pub(crate) struct FakeDatabase(pub(crate) Arc<SharedState>);

impl WorkloadDatabase for FakeDatabase {
    fn create_tables(&self, _: WriterTarget) -> BoxFuture<'static, Result<(), String>> {
        let shared = self.0.clone();
        Box::pin(async move {
            let mut database = shared.database();
            database.tables = true;
            database.rows.clear();
            Ok(())
        })
    }

    fn run_writes(
        &self,
        _: WriterTarget,
        record: mpsc::UnboundedSender<WriteAttempt>,
        stopped: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        let shared = self.0.clone();
        Box::pin(async move {
            let started = Instant::now();
            for id in 1.. {
                if *stopped.borrow() {
                    return;
                }
                let at = u64::try_from(started.elapsed().as_micros()).unwrap();
                let answer = write(&shared, id);
                let _sent = record.send(WriteAttempt {
                    id,
                    client: PROBE_CLIENT,
                    started_micros: at,
                    ended_micros: at,
                    answer,
                    link: None,
                });
                tokio::time::sleep(PROBE_INTERVAL).await;
            }
        })
    }

    /// Honors the target's instance count and credentials.
    fn read_rows(
        &self,
        at: WriterTarget,
        _: Arc<WriteHistory>,
    ) -> BoxFuture<'static, Vec<ServerReadResult>> {
        let shared = self.0.clone();
        Box::pin(async move {
            let (cluster, database) = (shared.cluster(), shared.database());
            let names = cluster.servers.iter().map(|server| server.name.clone());
            let hosts: Vec<String> = names.chain(["shop-primary".to_owned()]).collect();
            let copy = |address: &str, catch_up_state| ServerReadResult {
                address: address.to_owned(),
                catch_up_state,
                snapshot: if at.account.password != database.password {
                    Err("access denied".to_owned())
                } else if !hosts.iter().any(|host| host == address) {
                    Err("no such host".to_owned())
                } else {
                    Ok(TableSnapshot {
                        server: address.to_owned(),
                        executed: String::new(),
                        checksum: None,
                        ids: database.rows.iter().copied().collect(),
                        entries: Vec::new(),
                    })
                },
                extra_writes: Ok(BTreeSet::new()),
            };
            let instances = (0..at.instances)
                .map(|ordinal| copy(&format!("shop-{ordinal}"), CatchUpState::CaughtUp));
            let primary = copy("shop-primary", CatchUpState::Endpoint);
            std::iter::once(primary).chain(instances).collect()
        })
    }

    fn drop_tables(&self, _: WriterTarget) -> BoxFuture<'static, Result<(), String>> {
        self.0.database().tables = false;
        Box::pin(async { Ok(()) })
    }
}

fn write(shared: &SharedState, id: u64) -> WriteOutcome {
    let cluster = shared.cluster();
    if !cluster.is_writable() {
        let reason = "no answer".to_owned();
        return WriteOutcome::Unknown { why: reason };
    }
    shared.database().rows.push(id);
    WriteOutcome::Acknowledged {
        server: cluster.primary(),
        gtid: None,
    }
}
