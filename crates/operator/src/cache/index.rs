//! An index of objects by cluster and name. Each object belongs to one cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt;

use super::Key;

/// An object's namespace and name, which identify it regardless of its labels.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    namespace: String,
    name: String,
}

impl Place {
    /// Returns the key of `object`.
    pub fn of<K: ResourceExt>(object: &K) -> Self {
        Self {
            namespace: object.namespace().unwrap_or_default(),
            name: object.name_any(),
        }
    }
}

pub(super) struct Index<K> {
    of: BTreeMap<Key, BTreeMap<String, Arc<K>>>,
    clusters: BTreeMap<Place, Key>,
}

impl<K> Default for Index<K> {
    fn default() -> Self {
        Self {
            of: BTreeMap::new(),
            clusters: BTreeMap::new(),
        }
    }
}

impl<K: ResourceExt> Index<K> {
    pub(super) fn of(&self, cluster: &Key) -> Option<&BTreeMap<String, Arc<K>>> {
        self.of.get(cluster)
    }

    pub(super) fn at(&self, place: &Place) -> Option<&Arc<K>> {
        self.of(self.clusters.get(place)?)?.get(&place.name)
    }

    /// All clusters with an object.
    pub(super) fn clusters(&self) -> impl Iterator<Item = &Key> {
        self.of.keys()
    }

    pub(super) fn insert(&mut self, cluster: Key, object: Arc<K>) {
        let place = Place::of(&*object);
        let name = place.name.clone();
        self.remove(&place);
        self.clusters.insert(place, cluster.clone());
        self.of.entry(cluster).or_default().insert(name, object);
    }

    /// Removes an object and returns the cluster it belonged to.
    pub(super) fn remove(&mut self, place: &Place) -> Option<Key> {
        let cluster = self.clusters.remove(place)?;
        if let Some(all) = self.of.get_mut(&cluster) {
            all.remove(&place.name);
            if all.is_empty() {
                self.of.remove(&cluster);
            }
        }
        Some(cluster)
    }

    /// Returns the objects that `other` lacks or assigns to a different cluster.
    pub(super) fn lacking_in(&self, other: &Self) -> Vec<Arc<K>> {
        let lacking = self.clusters.iter().filter(|(place, cluster)| {
            let there = other.at(place).map(|object| object.uid());
            let is_same = |uid| self.at(place).is_some_and(|object| object.uid() == uid);
            match there {
                None => true,
                Some(uid) => is_same(uid) && other.clusters.get(place) != Some(*cluster),
            }
        });
        lacking
            .filter_map(|(place, _)| self.at(place).cloned())
            .collect()
    }
}
