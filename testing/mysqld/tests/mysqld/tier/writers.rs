//! Concurrent clients that insert rows and record the acknowledged ones. A failed insert may still
//! have committed.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use mysql_async::{Conn, prelude::Queryable};
use tokio::task::JoinHandle;

use super::sql::Sql;

pub const CREATE_TABLE: &str = "CREATE TABLE IF NOT EXISTS w (id BIGINT PRIMARY KEY)";

pub struct Writers {
    stop: Arc<AtomicBool>,
    acknowledged: Arc<Mutex<BTreeSet<u64>>>,
    /// Errors that stopped a client early.
    errors: Arc<Mutex<Vec<String>>>,
    tasks: Vec<JoinHandle<()>>,
}

impl Writers {
    /// Starts one task per connection, each inserting into table `w`.
    pub fn start(clients: Vec<Conn>) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::new(Mutex::new(BTreeSet::new()));
        let errors = Arc::new(Mutex::new(Vec::new()));
        let next = Arc::new(AtomicU64::new(1));
        let tasks = clients
            .into_iter()
            .map(|mut client| {
                let stop = Arc::clone(&stop);
                let acknowledged = Arc::clone(&acknowledged);
                let errors = Arc::clone(&errors);
                let next = Arc::clone(&next);
                tokio::spawn(async move {
                    while !stop.load(Ordering::SeqCst) {
                        let id = next.fetch_add(1, Ordering::SeqCst);
                        let insert = format!("INSERT INTO w VALUES ({id})");
                        if let Err(error) = client.query_drop(insert).await {
                            errors.lock().unwrap().push(format!("{id}: {error}"));
                            return;
                        }
                        acknowledged.lock().unwrap().insert(id);
                    }
                })
            })
            .collect();
        Self {
            stop,
            acknowledged,
            errors,
            tasks,
        }
    }

    pub fn count(&self) -> usize {
        self.acknowledged.lock().unwrap().len()
    }

    /// Stops the clients and returns the IDs of the acknowledged rows.
    pub async fn finish(self) -> BTreeSet<u64> {
        self.stop.store(true, Ordering::SeqCst);
        for task in self.tasks {
            let ended = tokio::time::timeout(super::WAIT_TIMEOUT, task).await;
            ended.expect("a writer ends").unwrap();
        }
        self.acknowledged.lock().unwrap().clone()
    }
}

/// Returns all IDs in table `w`.
pub async fn row_ids(client: &mut Conn) -> BTreeSet<u64> {
    let rows: Vec<u64> = client.rows("SELECT id FROM w").await;
    rows.into_iter().collect()
}

/// Asserts that every acknowledged row exists.
pub async fn assert_rows_present(acknowledged: &BTreeSet<u64>, client: &mut Conn) {
    let present = row_ids(client).await;
    let lost: BTreeSet<_> = acknowledged.difference(&present).collect();
    eprintln!(
        "{} acknowledged, {} present",
        acknowledged.len(),
        present.len()
    );
    assert_eq!(lost, BTreeSet::new());
}

pub async fn start_writers(cluster: &super::Cluster, count: usize) -> Writers {
    let mut client = cluster.app(0).await;
    client.run(CREATE_TABLE).await;
    let mut clients = Vec::new();
    for _ in 0..count {
        clients.push(cluster.app(0).await);
    }
    Writers::start(clients)
}

pub async fn wait_for_writes(writers: &Writers, count: usize) {
    let deadline = std::time::Instant::now() + super::WAIT_TIMEOUT;
    while writers.count() < count {
        assert!(
            std::time::Instant::now() < deadline,
            "only {} writes; clients that ended: {:?}",
            writers.count(),
            writers.errors.lock().unwrap()
        );
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
}
