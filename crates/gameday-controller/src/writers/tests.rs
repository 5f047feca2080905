//! Tests of history recovery after a crash and of epoch tracking.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

/// Counts concurrent verifications.
#[derive(Default)]
struct CountingDatabase {
    active: Arc<AtomicUsize>,
    peak: Arc<AtomicUsize>,
}

impl WorkloadDatabase for CountingDatabase {
    fn create_tables(&self, _: WriterTarget) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// Writes once before and once after a primary change, then stops.
    fn run_writes(
        &self,
        _: WriterTarget,
        record: mpsc::UnboundedSender<WriteAttempt>,
        _: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        for id in 1..3 {
            let _sent = record.send(WriteAttempt {
                id,
                client: verify::PROBE_CLIENT,
                started_micros: id,
                ended_micros: id,
                answer: verify::WriteOutcome::Acknowledged {
                    server: format!("shop-{id}"),
                    gtid: None,
                },
                link: None,
            });
        }
        Box::pin(async {})
    }

    fn read_rows(
        &self,
        _: WriterTarget,
        _: Arc<WriteHistory>,
    ) -> BoxFuture<'static, Vec<ServerReadResult>> {
        let active = self.active.clone();
        let peak = self.peak.clone();
        Box::pin(async move {
            let others = active.fetch_add(1, Ordering::Relaxed);
            peak.fetch_max(others + 1, Ordering::Relaxed);
            tokio::time::sleep(CREATE_TABLES_RETRY_INTERVAL).await;
            active.fetch_sub(1, Ordering::Relaxed);
            Vec::new()
        })
    }

    fn drop_tables(&self, _: WriterTarget) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }
}

fn target() -> WriterTarget {
    WriterTarget {
        namespace: "db".to_owned(),
        cluster: "shop".to_owned(),
        instances: 3,
        account: MysqlCredentials {
            user: "app".to_owned(),
            password: String::new(),
        },
        database: "app".to_owned(),
        ca_pem: String::new(),
    }
}

#[tokio::test(start_paused = true)]
async fn recovers_histories_sequentially() {
    let folder = tempfile::tempdir().unwrap();
    let runs = ["one", "two", "three"];
    let database = CountingDatabase::default();
    let peak = database.peak.clone();
    let records = Some(folder.path().to_owned());
    let writers = WriterRegistry::new(Arc::new(database), Clock::system(), records);
    for run in runs {
        let path = writers.history_path(run).unwrap();
        drop(HistoryRecorder::start(Some(&path), None, 0).unwrap());
        assert!(writers.has_orphaned_history(run));
        writers.verify_stored_history(run, target());
    }
    tokio::time::sleep(CREATE_TABLES_RETRY_INTERVAL * 4).await;
    for run in runs {
        let writer = writers.status(run, None);
        assert!(
            matches!(writer, WriterStatus::Verified(_)),
            "{run}: {writer:?}"
        );
    }
    assert_eq!(peak.load(Ordering::Relaxed), 1);
}

/// An epoch read before the last write completed may miss a primary change.
#[tokio::test(start_paused = true)]
async fn late_primary_change_is_not_split_brain() {
    let writers = WriterRegistry::new(Arc::new(CountingDatabase::default()), Clock::system(), None);
    writers.start("one", target(), Some(5));
    tokio::time::sleep(CREATE_TABLES_RETRY_INTERVAL / 2).await;
    for epoch in [5, 6] {
        assert!(writers.request_verification("one", Some(epoch), None));
    }
    tokio::time::sleep(CREATE_TABLES_RETRY_INTERVAL).await;
    let WriterStatus::Verified(found) = writers.status("one", None) else {
        panic!("{:?}", writers.status("one", None));
    };
    let mut invariants = found.invariants.iter();
    let invariant = invariants.find(|it| it.name == "OneServerAtATime").unwrap();
    assert_eq!(invariant.holds, Some(true), "{}", invariant.why);
}
