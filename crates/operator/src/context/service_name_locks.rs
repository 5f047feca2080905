//! Serializes the creation of Services by clusters that could need the same Service name, such as
//! `shop` and `shop-primary`.

use std::hash::{DefaultHasher, Hash, Hasher};

use tokio::sync::{Mutex, MutexGuard};

use crate::k8s::cache::ClusterKey;

const LOCK_COUNT: u8 = 32;

/// A fixed number of locks, shared by hash.
#[derive(Default)]
pub struct ServiceNameLocks([Mutex<()>; LOCK_COUNT as usize]);

impl ServiceNameLocks {
    pub async fn lock(&self, cluster: &ClusterKey) -> MutexGuard<'_, ()> {
        self.0[lock_index(cluster)].lock().await
    }
}

fn lock_index(cluster: &ClusterKey) -> usize {
    let mut name = cluster.name.as_str();
    while let Some(base) = name
        .strip_suffix("-primary")
        .or(name.strip_suffix("-replica"))
    {
        name = base;
    }
    let mut hasher = DefaultHasher::new();
    (&cluster.namespace, name).hash(&mut hasher);
    usize::from(hasher.finish().to_le_bytes()[0] % LOCK_COUNT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_with_conflicting_names_share_a_lock() {
        let index = |name: &str| {
            lock_index(&ClusterKey {
                namespace: "db".to_owned(),
                name: name.to_owned(),
            })
        };
        for name in ["shop", "shop-primary", "a-replica-primary"] {
            for (other, _) in manifests::names::conflicting_clusters(name) {
                assert_eq!(index(name), index(&other), "{name} and {other}");
            }
        }
    }
}
