//! An index of objects by cluster and name. Each object belongs to one cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt;

use super::ClusterKey;

/// An object's namespace and name, which identify it regardless of its labels.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct NamespacedName {
    namespace: String,
    name: String,
}

impl NamespacedName {
    pub fn from_object<K: ResourceExt>(object: &K) -> Self {
        Self {
            namespace: object.namespace().unwrap_or_default(),
            name: object.name_any(),
        }
    }
}

impl From<&ClusterKey> for NamespacedName {
    fn from(key: &ClusterKey) -> Self {
        let ClusterKey { namespace, name } = key.clone();
        Self { namespace, name }
    }
}

pub(super) struct ClusterIndex<K> {
    by_cluster: BTreeMap<ClusterKey, BTreeMap<String, Arc<K>>>,
    clusters: BTreeMap<NamespacedName, ClusterKey>,
}

impl<K> Default for ClusterIndex<K> {
    fn default() -> Self {
        Self {
            by_cluster: BTreeMap::new(),
            clusters: BTreeMap::new(),
        }
    }
}

impl<K: ResourceExt> ClusterIndex<K> {
    pub(super) fn by_cluster(&self, cluster: &ClusterKey) -> Option<&BTreeMap<String, Arc<K>>> {
        self.by_cluster.get(cluster)
    }

    pub(super) fn get(&self, object_key: &NamespacedName) -> Option<&Arc<K>> {
        self.by_cluster(self.clusters.get(object_key)?)?
            .get(&object_key.name)
    }

    pub(super) fn clusters(&self) -> impl Iterator<Item = &ClusterKey> {
        self.by_cluster.keys()
    }

    pub(super) fn insert(&mut self, cluster: ClusterKey, object: Arc<K>) {
        let object_key = NamespacedName::from_object(&*object);
        let name = object_key.name.clone();
        self.remove(&object_key);
        self.clusters.insert(object_key, cluster.clone());
        self.by_cluster
            .entry(cluster)
            .or_default()
            .insert(name, object);
    }

    /// Removes an object and returns the cluster it belonged to.
    pub(super) fn remove(&mut self, object_key: &NamespacedName) -> Option<ClusterKey> {
        let cluster = self.clusters.remove(object_key)?;
        if let Some(all) = self.by_cluster.get_mut(&cluster) {
            all.remove(&object_key.name);
            if all.is_empty() {
                self.by_cluster.remove(&cluster);
            }
        }
        Some(cluster)
    }

    /// Returns the objects that `other` lacks or assigns to a different cluster.
    pub(super) fn missing_from(&self, other: &Self) -> Vec<Arc<K>> {
        let missing = self.clusters.iter().filter(|(object_key, cluster)| {
            let other_uid = other.get(object_key).map(|object| object.uid());
            let is_same = |uid| {
                self.get(object_key)
                    .is_some_and(|object| object.uid() == uid)
            };
            match other_uid {
                None => true,
                Some(uid) => is_same(uid) && other.clusters.get(object_key) != Some(*cluster),
            }
        });
        missing
            .filter_map(|(object_key, _)| self.get(object_key).cloned())
            .collect()
    }
}
