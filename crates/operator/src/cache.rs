//! Watch caches indexed by cluster, so that the cost of a pass does not grow with the number of
//! clusters. Absence is meaningful only once a cache is synced. No destructive action relies on a
//! cache alone (docs/clustering.md, R1).

mod index;
mod keep;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, PoisonError, RwLock};

use index::Index;
use kube::runtime::watcher;
use kube::{Resource, ResourceExt};
use manifests::field_manager::IDENTITY;
use serde::de::DeserializeOwned;

pub use index::Place;
pub use keep::{Look, Sight, gone_is_gone, keep};

/// Namespace and name of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// Namespace; empty for cluster-scoped objects such as Nodes.
    pub namespace: String,
    /// Name.
    pub name: String,
}

impl std::fmt::Display for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// Maps an object to the cluster it belongs to.
pub type Owner<K> = fn(&K) -> Option<Key>;

/// Keys an object by its cluster label.
pub fn by_label<K: ResourceExt>(object: &K) -> Option<Key> {
    let name = object.labels().get(manifests::labels::CLUSTER)?.clone();
    Some(Key {
        namespace: object.namespace()?,
        name,
    })
}

/// Keys an object by its own name.
pub fn by_name<K: ResourceExt>(object: &K) -> Option<Key> {
    Some(Key {
        namespace: object.namespace().unwrap_or_default(),
        name: object.name_any(),
    })
}

struct Inner<K> {
    index: Index<K>,
    /// The relist in progress, which replaces `index` when it completes.
    arriving: Option<Index<K>>,
    synced: bool,
}

/// The cached objects of one kind.
pub struct Cache<K> {
    inner: RwLock<Inner<K>>,
    owner: Owner<K>,
}

impl<K> Cache<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    /// Creates an empty, unsynced cache.
    pub fn new(owner: Owner<K>) -> Arc<Self> {
        let inner = Inner {
            index: Index::default(),
            arriving: None,
            synced: false,
        };
        Arc::new(Self {
            inner: RwLock::new(inner),
            owner,
        })
    }

    /// Whether the initial list has completed.
    pub fn is_synced(&self) -> bool {
        self.read().synced
    }

    /// One object of a cluster.
    pub fn get(&self, cluster: &Key, name: &str) -> Option<Arc<K>> {
        self.read().index.of(cluster)?.get(name).cloned()
    }

    /// All objects of a cluster, by name.
    pub fn of(&self, cluster: &Key) -> BTreeMap<String, Arc<K>> {
        self.read().index.of(cluster).cloned().unwrap_or_default()
    }

    /// All clusters with an object of this kind.
    pub fn keys(&self) -> Vec<Key> {
        self.read().index.clusters().cloned().collect()
    }

    fn read(&self) -> std::sync::RwLockReadGuard<'_, Inner<K>> {
        self.inner.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> std::sync::RwLockWriteGuard<'_, Inner<K>> {
        self.inner.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the cached versions of the objects that `event` would remove from their cluster or
    /// leave without an identity label.
    fn lost_sight_of(&self, event: &watcher::Event<K>) -> Vec<Arc<K>> {
        let inner = self.read();
        let before = |object: &K| {
            let found = inner.index.at(&Place::of(object));
            found.filter(|found| found.uid() == object.uid()).cloned()
        };
        match event {
            watcher::Event::Delete(object) => before(object).into_iter().collect(),
            watcher::Event::Apply(object) => {
                let found = before(object).filter(|before| {
                    let lacks = |key: &&str| {
                        before.labels().contains_key(*key) && !object.labels().contains_key(*key)
                    };
                    (self.owner)(before) != (self.owner)(object) || IDENTITY.iter().any(lacks)
                });
                found.into_iter().collect()
            }
            watcher::Event::InitDone => match &inner.arriving {
                Some(arriving) => inner.index.lacking_in(arriving),
                None => Vec::new(),
            },
            watcher::Event::Init | watcher::Event::InitApply(_) => Vec::new(),
        }
    }

    /// Keeps an object that the current relist omits but that is not confirmed as deleted.
    fn hold(&self, object: Arc<K>) {
        let mut inner = self.write();
        if let (Some(key), Some(arriving)) = ((self.owner)(&object), &mut inner.arriving) {
            arriving.insert(key, object);
        }
    }

    /// Applies a watch event and returns the affected clusters.
    pub fn take(&self, event: watcher::Event<K>) -> Vec<Key> {
        let mut inner = self.write();
        match event {
            watcher::Event::Init => {
                inner.arriving = Some(Index::default());
                Vec::new()
            }
            watcher::Event::InitApply(object) => {
                if let (Some(key), Some(arriving)) = ((self.owner)(&object), &mut inner.arriving) {
                    arriving.insert(key, Arc::new(object));
                }
                Vec::new()
            }
            watcher::Event::InitDone => {
                inner.synced = true;
                let former = match inner.arriving.take() {
                    Some(arrived) => std::mem::replace(&mut inner.index, arrived),
                    None => return Vec::new(),
                };
                let mut touched: Vec<Key> = former.clusters().cloned().collect();
                touched.extend(inner.index.clusters().cloned());
                touched.sort();
                touched.dedup();
                touched
            }
            // An object belongs to at most one cluster, determined by its current labels.
            watcher::Event::Apply(object) => {
                let former = inner.index.remove(&Place::of(&object));
                let key = (self.owner)(&object);
                if let Some(key) = &key {
                    inner.index.insert(key.clone(), Arc::new(object));
                }
                let former = former.filter(|former| Some(former) != key.as_ref());
                former.into_iter().chain(key).collect()
            }
            // Remove by name: the labels may have changed since the last event.
            watcher::Event::Delete(object) => {
                let former = inner.index.remove(&Place::of(&object));
                former.into_iter().collect()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::api::core::v1::Node;
    use kube::runtime::watcher::Event;

    fn node(name: &str) -> Node {
        let mut node = Node::default();
        node.metadata.name = Some(name.to_owned());
        node
    }

    fn key(name: &str) -> Key {
        Key {
            namespace: String::new(),
            name: name.to_owned(),
        }
    }

    #[test]
    fn a_cache_tells_absence_only_after_a_whole_list_and_forgets_what_a_new_list_lacks() {
        let cache = Cache::<Node>::new(by_name);
        cache.take(Event::Init);
        cache.take(Event::InitApply(node("a")));
        cache.take(Event::InitApply(node("b")));
        assert!(!cache.is_synced());
        assert_eq!(cache.keys(), []);
        assert_eq!(cache.take(Event::InitDone), [key("a"), key("b")]);
        assert!(cache.is_synced());
        cache.take(Event::Init);
        cache.take(Event::InitApply(node("b")));
        assert_eq!(
            cache.keys(),
            [key("a"), key("b")],
            "the old list is served until the relist completes"
        );
        assert_eq!(
            cache.take(Event::InitDone),
            [key("a"), key("b")],
            "deleted objects also trigger a reconciliation"
        );
        assert_eq!(cache.keys(), [key("b")]);
        assert_eq!(cache.take(Event::Delete(node("b"))), [key("b")]);
        assert_eq!(cache.keys(), []);
    }
}
