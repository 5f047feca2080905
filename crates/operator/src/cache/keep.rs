//! Updates a cache from a watch. A watch with a label selector also reports a deletion when an
//! object only loses the label, so deletions are confirmed with a live lookup. If that fails, the
//! object stays cached and the lookup is retried.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use kube::runtime::utils::Backoff;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::time::{MissedTickBehavior, interval};

use super::{Cache, Key, Place};

/// The result of looking up an object that a watch reported as deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sight {
    /// The object exists with all its labels. The watch will deliver it again.
    There,
    /// The object was deleted.
    Gone,
    /// The lookup failed, or the labels could not be restored yet.
    Unknown,
}

/// Looks up an object on the API server, given its cached version.
pub type Look<K> = Box<dyn Fn(Arc<K>) -> BoxFuture<'static, Sight> + Send + Sync>;

/// Without a label selector, a delete event always means that the object was deleted.
pub fn gone_is_gone<K: 'static>() -> Look<K> {
    Box::new(|_| Box::pin(std::future::ready(Sight::Gone)))
}

const AGAIN: Duration = Duration::from_secs(1);

/// Keeps `cache` up to date indefinitely. `strip` removes unused fields before caching.
pub async fn keep<K>(
    api: Api<K>,
    config: watcher::Config,
    cache: Arc<Cache<K>>,
    strip: fn(&mut K),
    look: Look<K>,
    touched: impl Fn(Key) + Send,
) where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    let kind = K::kind(&()).into_owned();
    let mut keeper = Keeper {
        cache,
        look,
        unseen: BTreeMap::new(),
    };
    let mut events = std::pin::pin!(watcher(api, config).backoff(Pauses::default()));
    let mut again = interval(AGAIN);
    again.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let event = tokio::select! {
            event = events.next() => event,
            _ = again.tick(), if !keeper.unseen.is_empty() => {
                keeper.look_again().await.into_iter().for_each(&touched);
                continue;
            }
        };
        match event {
            Some(Ok(event)) => {
                let event = event.modify(|object| {
                    object.managed_fields_mut().clear();
                    strip(object);
                });
                keeper.take(event).await.into_iter().for_each(&touched);
            }
            Some(Err(error)) => tracing::warn!(kind, %error, "watch failed, restarting it"),
            None => return,
        }
    }
}

struct Keeper<K> {
    cache: Arc<Cache<K>>,
    look: Look<K>,
    /// Events deferred until a live lookup confirms the deletion.
    unseen: BTreeMap<Place, (Arc<K>, watcher::Event<K>)>,
}

impl<K> Keeper<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    /// Applies a watch event, except for unconfirmed deletions. Returns the affected clusters.
    async fn take(&mut self, event: watcher::Event<K>) -> Vec<Key> {
        let lost = self.cache.lost_sight_of(&event);
        match event {
            watcher::Event::InitDone => {
                self.unseen.clear();
                for (before, sight) in look_at(&self.look, lost).await {
                    if sight != Sight::Gone {
                        self.cache.hold(before.clone());
                    }
                    if sight == Sight::Unknown {
                        let gone = watcher::Event::Delete((*before).clone());
                        self.unseen.insert(Place::of(&*before), (before, gone));
                    }
                }
                self.cache.take(watcher::Event::InitDone)
            }
            watcher::Event::Apply(ref object) | watcher::Event::Delete(ref object) => {
                let place = Place::of(object);
                self.unseen.remove(&place);
                match lost.into_iter().next() {
                    None => self.cache.take(event),
                    Some(before) => self.judge(place, before, event).await,
                }
            }
            watcher::Event::Init | watcher::Event::InitApply(_) => self.cache.take(event),
        }
    }

    async fn judge(&mut self, place: Place, before: Arc<K>, event: watcher::Event<K>) -> Vec<Key> {
        match (self.look)(before.clone()).await {
            Sight::There => Vec::new(),
            Sight::Gone => self.cache.take(event),
            Sight::Unknown => {
                self.unseen.insert(place, (before, event));
                Vec::new()
            }
        }
    }

    async fn look_again(&mut self) -> Vec<Key> {
        let all = self.unseen.values().map(|(before, _)| before.clone());
        let seen = look_at(&self.look, all.collect()).await;
        let mut touched = Vec::new();
        for (before, sight) in seen {
            let place = Place::of(&*before);
            let unseen = match sight {
                Sight::Unknown => None,
                Sight::There | Sight::Gone => self.unseen.remove(&place),
            };
            if let (Sight::Gone, Some((_, event))) = (sight, unseen) {
                touched.extend(self.cache.take(event));
            }
        }
        touched
    }
}

const LOOKS: usize = 16;

/// Runs lookups concurrently, because they block the processing of watch events.
async fn look_at<K: Send + Sync + 'static>(
    look: &Look<K>,
    objects: Vec<Arc<K>>,
) -> Vec<(Arc<K>, Sight)> {
    let looks = objects.into_iter().map(|object| {
        let seen = look(object.clone());
        async move { (object, seen.await) }
    });
    futures::stream::iter(looks).buffered(LOOKS).collect().await
}

/// Exponential backoff for failed watches. The cap is low because the cache and status are stale in
/// the meantime. There is no jitter, so that tests are reproducible.
#[derive(Default)]
struct Pauses(u32);

const PAUSE_FIRST: Duration = Duration::from_millis(500);
const PAUSE_LONGEST: Duration = Duration::from_secs(5);

impl Iterator for Pauses {
    type Item = Duration;

    fn next(&mut self) -> Option<Duration> {
        let pause = PAUSE_FIRST.saturating_mul(1 << self.0.min(10));
        self.0 = self.0.saturating_add(1);
        Some(pause.min(PAUSE_LONGEST))
    }
}

impl Backoff for Pauses {
    fn reset(&mut self) {
        self.0 = 0;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use k8s_openapi::api::core::v1::Node;
    use kube::runtime::watcher::Event;

    use super::*;
    use crate::cache::by_name;

    fn node(name: &str) -> Node {
        let mut node = Node::default();
        node.metadata.name = Some(name.to_owned());
        node.metadata.uid = Some(format!("uid of {name}"));
        node
    }

    /// Creates a reflector whose lookups return the given results in order.
    fn keeper(sights: &[Sight]) -> Keeper<Node> {
        let sights = Arc::new(Mutex::new(sights.iter().rev().copied().collect::<Vec<_>>()));
        Keeper {
            cache: Cache::new(by_name),
            look: Box::new(move |_| {
                let sight = sights.lock().unwrap().pop().unwrap();
                Box::pin(std::future::ready(sight))
            }),
            unseen: BTreeMap::new(),
        }
    }

    fn names(keeper: &Keeper<Node>) -> Vec<String> {
        let all = keeper.cache.keys().into_iter();
        all.map(|key| key.name).collect()
    }

    async fn list(keeper: &mut Keeper<Node>, nodes: &[&str]) {
        keeper.take(Event::Init).await;
        for name in nodes {
            keeper.take(Event::InitApply(node(name))).await;
        }
        keeper.take(Event::InitDone).await;
    }

    #[tokio::test]
    async fn what_could_not_be_seen_stays_until_it_is_seen_to_be_gone() {
        let mut keeper = keeper(&[Sight::Unknown, Sight::Unknown, Sight::Gone]);
        list(&mut keeper, &["a", "b"]).await;
        keeper.take(Event::Delete(node("a"))).await;
        assert_eq!(names(&keeper), ["a", "b"]);
        assert_eq!(keeper.look_again().await.len(), 0);
        assert_eq!(names(&keeper), ["a", "b"]);
        assert_eq!(keeper.look_again().await.len(), 1);
        assert_eq!(names(&keeper), ["b"]);
    }

    #[tokio::test]
    async fn what_a_new_list_lacks_is_looked_at_too() {
        let mut keeper = keeper(&[Sight::There, Sight::Unknown, Sight::Gone, Sight::Gone]);
        list(&mut keeper, &["a", "b", "c", "d"]).await;
        list(&mut keeper, &["d"]).await;
        assert_eq!(names(&keeper), ["a", "b", "d"]);
        keeper.look_again().await;
        assert_eq!(names(&keeper), ["a", "d"]);
    }

    #[tokio::test]
    async fn a_newer_word_counts_more_than_a_look_that_is_due() {
        let mut keeper = keeper(&[Sight::Unknown]);
        list(&mut keeper, &["a"]).await;
        keeper.take(Event::Delete(node("a"))).await;
        keeper.take(Event::Apply(node("a"))).await;
        assert_eq!(keeper.look_again().await.len(), 0);
        assert_eq!(names(&keeper), ["a"]);
    }
}
