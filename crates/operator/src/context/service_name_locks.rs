//! Serializes the creation of Services by clusters that could need the same Service name, such as
//! `shop` and `shop-primary`.

use tokio::sync::OwnedSemaphorePermit;

use super::keyed_semaphore::KeyedSemaphore;
use crate::k8s::cache::ClusterKey;

#[derive(Default)]
pub struct ServiceNameLocks(KeyedSemaphore<1>);

impl ServiceNameLocks {
    pub async fn lock(&self, cluster: &ClusterKey) -> Option<OwnedSemaphorePermit> {
        self.0.acquire(&lock_name(cluster)).await
    }
}

fn lock_name(cluster: &ClusterKey) -> String {
    let mut name = cluster.name.as_str();
    while let Some(base) = name
        .strip_suffix("-primary")
        .or(name.strip_suffix("-replica"))
    {
        name = base;
    }
    format!("{}/{name}", cluster.namespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_with_conflicting_names_share_a_lock() {
        let lock = |name: &str| {
            lock_name(&ClusterKey {
                namespace: "db".to_owned(),
                name: name.to_owned(),
            })
        };
        for name in ["shop", "shop-primary", "a-replica-primary"] {
            for (other, _) in manifests::names::conflicting_clusters(name) {
                assert_eq!(lock(name), lock(&other), "{name} and {other}");
            }
        }
    }
}
