//! Updates a cache from a watch. A watch with a label selector also reports a deletion when an
//! object only loses the label, so deletions are confirmed with a live lookup. If that fails, the
//! object stays cached and the lookup is retried.
//!
//! Objects are deserialized one by one, so that an unreadable object affects no other.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use dial::Backoff;
use futures::StreamExt;
use futures::future::BoxFuture;
use kube::runtime::watcher;
use kube::{Api, Resource, ResourceExt};
use leader::Guarded;
use leader::process::WATCH_TIMEOUT_SECONDS;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};

use super::{Cache, ClusterKey, NamespacedName};

/// The result of looking up an object that a watch reported as deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LiveLookup {
    /// The object exists with all its labels. The watch will deliver it again.
    Exists,
    Deleted,
    /// The lookup failed, or the labels could not be restored yet.
    Unknown,
}

/// Looks up an object on the API server, given its cached version.
pub type LookupFn<K> = Box<dyn Fn(Arc<K>) -> BoxFuture<'static, LiveLookup> + Send + Sync>;

/// Without a label selector, a delete event always means that the object was deleted.
pub fn trust_delete_events<K: 'static>() -> LookupFn<K> {
    Box::new(|_| Box::pin(std::future::ready(LiveLookup::Deleted)))
}

const LOOKUP_RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps `cache` up to date indefinitely. `strip` removes unused fields before caching.
pub async fn run_reflector<K>(
    api: Api<K>,
    config: watcher::Config,
    cache: Arc<Cache<K>>,
    strip: fn(&mut K),
    lookup: LookupFn<K>,
    on_change: impl Fn(ClusterKey) + Send,
) where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    let kind = K::kind(&()).into_owned();
    let mut reflector = Reflector {
        cache,
        lookup,
        unconfirmed: BTreeMap::new(),
    };
    let namespace = api.namespace().map(str::to_owned);
    let api = Guarded::<K>::api(api.into_client(), namespace.as_deref());
    let mut events = std::pin::pin!(watcher(api, config.timeout(WATCH_TIMEOUT_SECONDS)));
    let mut failures = WatchFailures::new();
    let mut retry_timer = interval(LOOKUP_RETRY_INTERVAL);
    retry_timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let next_event = async {
            if let Some(retry_at) = failures.retry_at.filter(|at| *at > Instant::now()) {
                sleep_until(retry_at).await;
            }
            events.next().await
        };
        let event = tokio::select! {
            event = next_event => event,
            _ = retry_timer.tick(), if !reflector.unconfirmed.is_empty() => {
                reflector.retry_lookups().await.into_iter().for_each(&on_change);
                // Slow lookups must leave time for the events.
                retry_timer.reset();
                continue;
            }
        };
        match event {
            Some(Ok(event)) => {
                // Every attempt to list starts with `Init`, and a later page can still fail.
                if !matches!(event, watcher::Event::Init | watcher::Event::InitApply(_)) {
                    failures = WatchFailures::new();
                }
                let Some(event) = reflector.cache.resolve_unreadable(event) else {
                    continue;
                };
                let event = event.modify(|object| {
                    object.managed_fields_mut().clear();
                    strip(object);
                    // A clone has no spare capacity, which would be most of a Pod's size.
                    *object = object.clone();
                });
                reflector
                    .handle_event(event)
                    .await
                    .into_iter()
                    .for_each(&on_change);
            }
            Some(Err(error)) => {
                if failures.record(error.to_string(), Instant::now()) {
                    tracing::warn!(kind, %error, "watch failed, restarting it");
                }
            }
            None => return,
        }
    }
}

struct Reflector<K> {
    cache: Arc<Cache<K>>,
    lookup: LookupFn<K>,
    /// Events deferred until a live lookup confirms the deletion.
    unconfirmed: BTreeMap<NamespacedName, (Arc<K>, watcher::Event<K>)>,
}

impl<K> Reflector<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    /// Applies a watch event, except for unconfirmed deletions. Returns the affected clusters.
    async fn handle_event(&mut self, event: watcher::Event<K>) -> Vec<ClusterKey> {
        let lost = self.cache.objects_dropped_by(&event);
        match event {
            watcher::Event::InitDone => {
                self.unconfirmed.clear();
                for (before, result) in look_up_all(&self.lookup, lost).await {
                    if result != LiveLookup::Deleted {
                        self.cache.retain_in_relist(before.clone());
                    }
                    if result == LiveLookup::Unknown {
                        let gone = watcher::Event::Delete((*before).clone());
                        self.unconfirmed
                            .insert(NamespacedName::from_object(&*before), (before, gone));
                    }
                }
                self.cache.apply_event(watcher::Event::InitDone)
            }
            watcher::Event::Apply(ref object) | watcher::Event::Delete(ref object) => {
                let object_key = NamespacedName::from_object(object);
                self.unconfirmed.remove(&object_key);
                match lost.into_iter().next() {
                    None => self.cache.apply_event(event),
                    Some(before) => self.confirm_deletion(object_key, before, event).await,
                }
            }
            watcher::Event::Init | watcher::Event::InitApply(_) => self.cache.apply_event(event),
        }
    }

    async fn confirm_deletion(
        &mut self,
        object_key: NamespacedName,
        before: Arc<K>,
        event: watcher::Event<K>,
    ) -> Vec<ClusterKey> {
        match (self.lookup)(before.clone()).await {
            LiveLookup::Exists => Vec::new(),
            LiveLookup::Deleted => self.cache.apply_event(event),
            LiveLookup::Unknown => {
                self.unconfirmed.insert(object_key, (before, event));
                Vec::new()
            }
        }
    }

    async fn retry_lookups(&mut self) -> Vec<ClusterKey> {
        let all = self.unconfirmed.values().map(|(before, _)| before.clone());
        let seen = look_up_all(&self.lookup, all.collect()).await;
        let mut changed = Vec::new();
        for (before, result) in seen {
            let object_key = NamespacedName::from_object(&*before);
            let deferred = match result {
                LiveLookup::Unknown => None,
                LiveLookup::Exists | LiveLookup::Deleted => self.unconfirmed.remove(&object_key),
            };
            if let (LiveLookup::Deleted, Some((_, event))) = (result, deferred) {
                changed.extend(self.cache.apply_event(event));
            }
        }
        changed
    }
}

const MAX_CONCURRENT_LOOKUPS: usize = 16;

/// Runs lookups concurrently, because they block the processing of watch events.
async fn look_up_all<K: Send + Sync + 'static>(
    lookup: &LookupFn<K>,
    objects: Vec<Arc<K>>,
) -> Vec<(Arc<K>, LiveLookup)> {
    let lookups = objects.into_iter().map(|object| {
        let seen = lookup(object.clone());
        async move { (object, seen.await) }
    });
    futures::stream::iter(lookups)
        .buffered(MAX_CONCURRENT_LOOKUPS)
        .collect()
        .await
}

/// Exponential backoff for failed watches. The cap is low because the cache and status are stale in
/// the meantime. There is no jitter, so that tests are reproducible.
struct WatchFailures {
    backoff: Backoff,
    last_error: String,
    retry_at: Option<Instant>,
}

const INITIAL_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(5);
/// A watch without events shows its recovery only by not failing. Longer than a list may take.
const RECOVERY_PERIOD: Duration = Duration::from_mins(2);

impl WatchFailures {
    fn new() -> Self {
        Self {
            backoff: Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF),
            last_error: String::new(),
            retry_at: None,
        }
    }

    /// Schedules the retry. Returns whether the error differs from the previous one, so that a
    /// permanently forbidden watch is logged once.
    fn record(&mut self, error: String, now: Instant) -> bool {
        if self.retry_at.is_some_and(|at| now > at + RECOVERY_PERIOD) {
            *self = Self::new();
        }
        self.retry_at = Some(now + self.backoff.next_delay());
        let is_new = self.last_error != error;
        self.last_error = error;
        is_new
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use k8s_openapi::api::core::v1::Node;
    use kube::runtime::watcher::Event;

    use super::*;
    use crate::k8s::cache::key_by_name;

    fn node(name: &str) -> Node {
        let mut node = Node::default();
        node.metadata.name = Some(name.to_owned());
        node.metadata.uid = Some(format!("uid of {name}"));
        node
    }

    /// Creates a reflector whose lookups return the given results in order.
    fn reflector_with(results: &[LiveLookup]) -> Reflector<Node> {
        let results = Arc::new(Mutex::new(
            results.iter().rev().copied().collect::<Vec<_>>(),
        ));
        Reflector {
            cache: Cache::new(key_by_name),
            lookup: Box::new(move |_| {
                let result = results.lock().unwrap().pop().unwrap();
                Box::pin(std::future::ready(result))
            }),
            unconfirmed: BTreeMap::new(),
        }
    }

    fn names(reflector: &Reflector<Node>) -> Vec<String> {
        reflector
            .cache
            .keys()
            .into_iter()
            .map(|key| key.name)
            .collect()
    }

    async fn list(reflector: &mut Reflector<Node>, nodes: &[&str]) {
        reflector.handle_event(Event::Init).await;
        for name in nodes {
            reflector.handle_event(Event::InitApply(node(name))).await;
        }
        reflector.handle_event(Event::InitDone).await;
    }

    #[test]
    fn watch_error_is_new_after_a_change_or_recovery() {
        let mut failures = WatchFailures::new();
        let start = Instant::now();
        let errors = [
            ("403", 0),
            ("403", 1),
            ("500", 2),
            ("500", 60),
            ("500", 600),
        ];
        let is_new = errors.map(|(error, seconds)| {
            failures.record(error.to_owned(), start + Duration::from_secs(seconds))
        });
        assert_eq!(is_new, [true, false, true, false, true]);
    }

    #[tokio::test]
    async fn keeps_object_until_deletion_is_confirmed() {
        let mut reflector = reflector_with(&[
            LiveLookup::Unknown,
            LiveLookup::Unknown,
            LiveLookup::Deleted,
        ]);
        list(&mut reflector, &["a", "b"]).await;
        reflector.handle_event(Event::Delete(node("a"))).await;
        assert_eq!(names(&reflector), ["a", "b"]);
        assert_eq!(reflector.retry_lookups().await.len(), 0);
        assert_eq!(names(&reflector), ["a", "b"]);
        assert_eq!(reflector.retry_lookups().await.len(), 1);
        assert_eq!(names(&reflector), ["b"]);
    }

    #[tokio::test]
    async fn looks_up_objects_missing_from_relist() {
        let mut reflector = reflector_with(&[
            LiveLookup::Exists,
            LiveLookup::Unknown,
            LiveLookup::Deleted,
            LiveLookup::Deleted,
        ]);
        list(&mut reflector, &["a", "b", "c", "d"]).await;
        list(&mut reflector, &["d"]).await;
        assert_eq!(names(&reflector), ["a", "b", "d"]);
        reflector.retry_lookups().await;
        assert_eq!(names(&reflector), ["a", "d"]);
    }

    #[tokio::test]
    async fn newer_event_cancels_pending_lookup() {
        let mut reflector = reflector_with(&[LiveLookup::Unknown]);
        list(&mut reflector, &["a"]).await;
        reflector.handle_event(Event::Delete(node("a"))).await;
        reflector.handle_event(Event::Apply(node("a"))).await;
        assert_eq!(reflector.retry_lookups().await.len(), 0);
        assert_eq!(names(&reflector), ["a"]);
    }
}
