//! Watches the MySQLCluster, because polling would miss short-lived states.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::MySQLCluster;
use futures::{StreamExt, TryStreamExt};
use kube::api::{WatchEvent, WatchParams};
use kube::{Api, ResourceExt};

use testbed::harness::StatusSnapshot;
use testbed::workload::wall_micros;

/// The duration of one watch request. Shorter than the client's read timeout.
const WATCH_SECONDS: u32 = 10;
/// The delay before restarting a watch.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A version of the resource and the time it was received.
#[derive(Debug, Clone)]
pub(super) struct StatusVersion {
    /// When it was heard.
    pub(super) at_micros: u64,
    /// What.
    pub(super) snapshot: StatusSnapshot,
}

/// The versions so far, in order.
#[derive(Debug, Clone, Default)]
pub(super) struct StatusHistory(Arc<Mutex<Vec<StatusVersion>>>);

impl StatusHistory {
    /// Records a version unless its generation and status are unchanged.
    pub(super) fn record(&self, cluster: MySQLCluster) {
        let mut versions = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let says_the_same = versions.last().is_some_and(|last| {
            let former = &last.snapshot.resource;
            former.metadata.generation == cluster.metadata.generation
                && former.status == cluster.status
        });
        if !says_the_same {
            versions.push(StatusVersion {
                at_micros: wall_micros(),
                snapshot: StatusSnapshot::new(cluster),
            });
        }
    }

    pub(super) fn to_vec(&self) -> Vec<StatusVersion> {
        let versions = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        versions.clone()
    }

    /// Watches from resource version `last` until the task is aborted.
    pub(super) async fn watch_loop(self, clusters: Api<MySQLCluster>, name: String, last: String) {
        let mut last = Some(last);
        loop {
            last = match last {
                Some(last) => self.watch(&clusters, &name, last).await,
                None => self.fetch(&clusters, &name).await,
            };
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn fetch(&self, clusters: &Api<MySQLCluster>, name: &str) -> Option<String> {
        let cluster = clusters.get(name).await.ok()?;
        let version = cluster.resource_version();
        self.record(cluster);
        version
    }

    /// Runs one watch. Returns the resource version to resume from, or `None` if it expired.
    async fn watch(
        &self,
        clusters: &Api<MySQLCluster>,
        name: &str,
        mut last: String,
    ) -> Option<String> {
        let only = WatchParams::default()
            .fields(&format!("metadata.name={name}"))
            .timeout(WATCH_SECONDS);
        let Ok(events) = clusters.watch(&only, &last).await else {
            // A server that is away is no reason to forget where we were.
            return Some(last);
        };
        let mut events = events.boxed();
        while let Ok(Some(event)) = events.try_next().await {
            match event {
                WatchEvent::Added(cluster) | WatchEvent::Modified(cluster) => {
                    last = cluster.resource_version().unwrap_or(last);
                    self.record(cluster);
                }
                WatchEvent::Bookmark(bookmark) => last = bookmark.metadata.resource_version,
                WatchEvent::Deleted(_) => {}
                WatchEvent::Error(_) => return None,
            }
        }
        Some(last)
    }
}
