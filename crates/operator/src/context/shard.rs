//! Divides the clusters among operator processes by one label. A cluster has one value of that
//! label and each value has one Lease, so shards cannot overlap.
//!
//! Every shard caches all objects, because a filtered watch would report a relabeled cluster as
//! deleted.

use std::str::FromStr;

use api::MySQLCluster;
use kube::ResourceExt;
use manifests::{labels, names};

/// Leaves room for the prefix of the Lease and Deployment names.
const NAME_LENGTH_MAX: usize = 24;

/// A set of clusters with its own leader. The default shard has an empty name. It manages the
/// clusters without the label, and does the work that belongs to no cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard(String);

#[derive(Debug, thiserror::Error)]
#[error("a shard name has at most {NAME_LENGTH_MAX} lowercase letters and digits")]
pub struct InvalidShardName;

impl FromStr for Shard {
    type Err = InvalidShardName;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        if name.len() <= NAME_LENGTH_MAX && name.bytes().all(is_allowed) {
            Ok(Self(name.to_owned()))
        } else {
            Err(InvalidShardName)
        }
    }
}

impl Shard {
    pub(crate) fn of(cluster: &MySQLCluster) -> Self {
        let label = cluster.labels().get(labels::SHARD);
        Self(label.cloned().unwrap_or_default())
    }

    pub(crate) fn contains(&self, cluster: &MySQLCluster) -> bool {
        *self == Self::of(cluster)
    }

    pub(crate) fn is_default(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn name(&self) -> &str {
        &self.0
    }

    pub(crate) fn lease_name(&self) -> String {
        names::operator_lease(Some(&self.0))
    }
}
