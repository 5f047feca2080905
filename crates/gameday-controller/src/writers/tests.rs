//! Tests of history recovery after a crash and of epoch tracking.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;

/// Counts concurrent verifications.
#[derive(Default)]
struct Counting {
    now: Arc<AtomicUsize>,
    most: Arc<AtomicUsize>,
}

impl Database for Counting {
    fn make(&self, _: Target) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }

    /// Writes once before and once after a primary change, then stops.
    fn write(
        &self,
        _: Target,
        record: mpsc::UnboundedSender<Attempt>,
        _: watch::Receiver<bool>,
    ) -> BoxFuture<'static, ()> {
        for id in 1..3 {
            let _sent = record.send(Attempt {
                id,
                client: verify::PROBE,
                started_micros: id,
                ended_micros: id,
                answer: verify::Answer::Acknowledged {
                    server: format!("shop-{id}"),
                    gtid: None,
                },
                link: None,
            });
        }
        Box::pin(async {})
    }

    fn read(&self, _: Target, _: Arc<History>) -> BoxFuture<'static, Vec<Copy>> {
        let (now, most) = (self.now.clone(), self.most.clone());
        Box::pin(async move {
            let others = now.fetch_add(1, Ordering::Relaxed);
            most.fetch_max(others + 1, Ordering::Relaxed);
            tokio::time::sleep(AGAIN).await;
            now.fetch_sub(1, Ordering::Relaxed);
            Vec::new()
        })
    }

    fn remove(&self, _: Target) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }
}

fn target() -> Target {
    Target {
        namespace: "db".to_owned(),
        cluster: "shop".to_owned(),
        instances: 3,
        account: Account {
            user: "app".to_owned(),
            password: String::new(),
        },
        database: "app".to_owned(),
        authority: String::new(),
    }
}

#[tokio::test(start_paused = true)]
async fn records_are_read_back_one_after_the_other() {
    let folder = tempfile::tempdir().unwrap();
    let runs = ["one", "two", "three"];
    let database = Counting::default();
    let most = database.most.clone();
    let records = Some(folder.path().to_owned());
    let writers = Writers::new(Arc::new(database), Clock::real(), records);
    for run in runs {
        let path = writers.path(run).unwrap();
        drop(Keeper::begin(Some(&path), None, 0).unwrap());
        assert!(writers.recalls(run));
        writers.recall(run, target());
    }
    tokio::time::sleep(AGAIN * 4).await;
    for run in runs {
        let writer = writers.look(run, None);
        assert!(matches!(writer, Writer::Compared(_)), "{run}: {writer:?}");
    }
    assert_eq!(most.load(Ordering::Relaxed), 1);
}

/// An epoch read before the last write completed may miss a primary change.
#[tokio::test(start_paused = true)]
async fn a_primary_that_changes_at_the_very_end_is_no_second_one() {
    let writers = Writers::new(Arc::new(Counting::default()), Clock::real(), None);
    writers.start("one", target(), Some(5));
    tokio::time::sleep(AGAIN / 2).await;
    for epoch in [5, 6] {
        assert!(writers.compare("one", Some(epoch), None));
    }
    tokio::time::sleep(AGAIN).await;
    let Writer::Compared(found) = writers.look("one", None) else {
        panic!("{:?}", writers.look("one", None));
    };
    let mut invariants = found.invariants.iter();
    let one = invariants.find(|it| it.name == "OneServerAtATime").unwrap();
    assert_eq!(one.holds, Some(true), "{}", one.why);
}
