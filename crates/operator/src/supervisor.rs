//! Runs an HA task and a resources task for each cluster while this process is the leader. After a
//! cluster is deleted, its HA task continues until post-deletion cleanup is done. A task that
//! panics is logged and restarted with backoff, without affecting other tasks.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::FutureExt;
use kube::ResourceExt;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::cache::Key;
use crate::clustering::left_unmarked;
use crate::context::{Context, Shared};

const PANIC_FIRST: Duration = Duration::from_secs(1);
const PANIC_LONGEST: Duration = Duration::from_mins(1);

/// Notifies the supervisor of clusters whose objects changed. Does nothing on a standby.
#[derive(Clone, Default)]
pub struct Touches(Arc<Mutex<Option<mpsc::UnboundedSender<Key>>>>);

impl Touches {
    /// Requests a reconciliation of the cluster.
    pub fn touch(&self, key: Key) {
        let sender = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(sender) = &*sender {
            // A closed channel means that the term is ending.
            let _ = sender.send(key);
        }
    }

    fn listen(&self) -> mpsc::UnboundedReceiver<Key> {
        let (sender, receiver) = mpsc::unbounded_channel();
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(sender);
        receiver
    }

    fn stop(&self) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// The tasks of one cluster, aborted on drop.
struct Tasks {
    uid: String,
    shared: Arc<Shared>,
    clustering: AbortOnDropHandle<()>,
    _resources: AbortOnDropHandle<()>,
}

/// Reconciles all clusters until the term ends, then aborts their tasks.
pub async fn run(context: Arc<Context>, touches: Touches, ended: CancellationToken) {
    let mut touched = touches.listen();
    let mut clusters = Clusters {
        farewells: left_unmarked(&context.caches)
            .into_iter()
            .map(|(key, uid)| {
                let shared = Arc::new(Shared::new(context.metrics.agents_connected.clone()));
                clustering(&context, key, uid, shared)
            })
            .collect(),
        context,
        tasks: BTreeMap::new(),
    };
    for key in clusters.context.caches.clusters.keys() {
        clusters.see(key);
    }
    loop {
        let key = tokio::select! {
            biased;
            () = ended.cancelled() => break,
            key = touched.recv() => key,
        };
        let Some(key) = key else { break };
        clusters.see(key);
    }
    touches.stop();
    drop(clusters);
}

/// The tasks of all clusters.
struct Clusters {
    context: Arc<Context>,
    tasks: BTreeMap<Key, Tasks>,
    /// The cleanup tasks of deleted clusters, which exit when done.
    farewells: Vec<AbortOnDropHandle<()>>,
}

impl Clusters {
    /// Starts or wakes a cluster's tasks, or begins cleanup if it was deleted.
    fn see(&mut self, key: Key) {
        self.farewells.retain(|task| !task.is_finished());
        let cached = self.context.caches.clusters.get(&key, &key.name);
        let uid = cached.and_then(|cluster| cluster.uid());
        if let Some(tasks) = self.tasks.get(&key)
            && uid.as_ref() == Some(&tasks.uid)
        {
            tasks.shared.wake.now();
            tasks.shared.resources.notify_one();
            return;
        }
        if let Some(former) = self.tasks.remove(&key) {
            former.shared.wake.now();
            self.farewells.push(former.clustering);
        }
        if let Some(uid) = uid {
            let tasks = start(&self.context, key.clone(), uid);
            self.tasks.insert(key, tasks);
        }
    }
}

fn start(context: &Arc<Context>, key: Key, uid: String) -> Tasks {
    let shared = Arc::new(Shared::new(context.metrics.agents_connected.clone()));
    let resources = {
        let (context, shared, key, uid) =
            (context.clone(), shared.clone(), key.clone(), uid.clone());
        let name = format!("owned objects of {key}");
        let metrics = context.metrics.clone();
        keep(name, metrics, move || {
            crate::resources::run(context.clone(), key.clone(), uid.clone(), shared.clone())
        })
    };
    Tasks {
        uid: uid.clone(),
        shared: shared.clone(),
        clustering: clustering(context, key, uid, shared),
        _resources: AbortOnDropHandle::new(tokio::spawn(resources)),
    }
}

fn clustering(
    context: &Arc<Context>,
    key: Key,
    uid: String,
    shared: Arc<Shared>,
) -> AbortOnDropHandle<()> {
    let (context, metrics) = (context.clone(), context.metrics.clone());
    let task = keep(format!("clustering of {key}"), metrics, move || {
        crate::clustering::run(context.clone(), key.clone(), uid.clone(), shared.clone())
    });
    AbortOnDropHandle::new(tokio::spawn(task))
}

async fn keep<F: Future<Output = ()>>(
    name: String,
    metrics: Arc<crate::metrics::Metrics>,
    make: impl Fn() -> F,
) {
    let mut pause = PANIC_FIRST;
    while let Err(panic) = AssertUnwindSafe(make()).catch_unwind().await {
        metrics.panics.inc();
        tracing::error!(
            task = name,
            panic = words(&*panic),
            "task panicked, restarting it"
        );
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PANIC_LONGEST);
    }
}

fn words(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "non-string panic payload".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering};

    #[tokio::test(start_paused = true)]
    async fn a_task_that_panics_is_started_again_and_stops_no_other() {
        let metrics = crate::metrics::Metrics::new();
        let (bad, good) = (AtomicU32::new(0), AtomicU32::new(0));
        let bad_task = keep("bad".into(), metrics.clone(), || async {
            assert!(bad.fetch_add(1, Ordering::SeqCst) >= 2, "not yet");
        });
        let good_task = keep("good".into(), metrics.clone(), || async {
            for _ in 0..50 {
                tokio::time::sleep(Duration::from_millis(10)).await;
                good.fetch_add(1, Ordering::SeqCst);
            }
        });
        tokio::join!(bad_task, good_task);
        assert_eq!((bad.into_inner(), good.into_inner()), (3, 50));
        assert_eq!(metrics.panics.get(), 2);
    }
}
