//! The high availability (HA) loop of one cluster: observe → judge → plan → act → report.
//!
//! `katazuke_core` makes the decisions. Everything needed for safety is in the HA record, so the
//! loop can restart at any time and lose its in-memory state.

mod act;
mod addresses;
mod aftermath;
mod config_validation;
mod error;
mod farewell;
mod gap;
mod labelled;
mod measure;
mod observe;
mod order;
mod ownership;
mod patience;
mod pvc_usage;
mod reconcile;
mod record;
mod report;
mod rest;
mod steps;
mod story;
mod telling;
mod trouble;
mod volumes;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api::MySQLCluster;
use katazuke_core::consent::Refused;
use katazuke_core::observed::Refusal;
use katazuke_core::record::Ordinal;
use katazuke_core::{Judgement, Observed, Plan, Situation};
use tokio::time::Instant;
use tracing::Instrument;

use crate::agents::Agents;
use crate::cache::Key;
use crate::context::{Context, Shared};
use crate::ending::Ending;
use crate::metrics::{ClusterLabels, ErrorStep};
use error::{PassError, Retry};
use farewell::LastWords;
use gap::Gap;
use labelled::Labelled;
use patience::Patience;
use rest::{LEAST, Next, REFUSED};
use steps::Steps;
use waits::Clock;

pub(crate) use farewell::left_unmarked;
pub use observe::ordinal;
pub(crate) use ownership::{belongs, is_ours, maker_of_ownerless};
pub(crate) use pvc_usage::{ends_with, is_marked, is_of, uids, uses};
pub use record::{Unreadable, record_of};

/// Reconciles a cluster until it is deleted or leadership is lost, then cleans up.
pub async fn run(context: Arc<Context>, key: Key, uid: String, shared: Arc<Shared>) {
    let mut clustering = Clustering::new(context, key, uid, shared);
    loop {
        let begun = Instant::now();
        match clustering.step().await {
            Next::Never => break,
            Next::Now => continue,
            Next::Rest => tokio::time::sleep(REFUSED).await,
            Next::After(time) => {
                tokio::select! {
                    biased;
                    () = tokio::time::sleep(time) => {}
                    () = clustering.shared.wake.wait() => {}
                }
            }
        }
        tokio::time::sleep(LEAST.saturating_sub(begun.elapsed())).await;
    }
    let farewell = clustering.farewell();
    let span = clustering.shared.passes.span(&clustering.key, "farewell");
    drop(clustering);
    farewell.say().instrument(span).await;
}

/// The state that the HA loop of one cluster keeps between passes.
struct Clustering {
    context: Arc<Context>,
    key: Key,
    uid: String,
    labels: ClusterLabels,
    shared: Arc<Shared>,
    agents: Agents,
    refusals: BTreeMap<Ordinal, Refusal>,
    patience: Patience,
    ending: Ending,
    /// Rejected annotations that have already been reported.
    annotations_refused: BTreeSet<Refused>,
    /// The result of the last status write, which may be newer than the cache.
    written: Option<Arc<MySQLCluster>>,
    situation: Option<Situation>,
    /// Since when a failover or switchover has deferred status updates.
    hurried: Option<Instant>,
    /// When the status was last written.
    reported: Option<Instant>,
    /// A fingerprint of the last judgement and plan, and when it last changed.
    words: (String, Instant),
    former: BTreeMap<Ordinal, story::Former>,
    /// Rollback archive changes that have an event but are not in the status yet.
    told_archives: BTreeSet<story::archived::Telling>,
    gap: Gap,
    steps: Steps,
    waits: Clock,
    last_words: LastWords,
    labelled: Labelled,
}

/// Removes the cluster's metrics however the task ends, including by panic or cancellation.
impl Drop for Clustering {
    fn drop(&mut self) {
        self.forget();
    }
}

/// A snapshot with its judgement and plan.
struct Decided {
    observed: Observed,
    judgement: Judgement,
    plan: Plan,
    /// The rollback archives of reachable instances with a readable volume.
    archives: BTreeMap<Ordinal, Vec<wire::Archive>>,
}

impl Clustering {
    fn new(context: Arc<Context>, key: Key, uid: String, shared: Arc<Shared>) -> Self {
        let labels = ClusterLabels {
            namespace: key.namespace.clone(),
            cluster: key.name.clone(),
        };
        Self {
            agents: Agents::new(
                shared.wake.clone(),
                context.term.clone(),
                context.dialer.clone(),
            ),
            context,
            key,
            uid,
            labels,
            shared,
            refusals: BTreeMap::new(),
            patience: Patience::default(),
            ending: Ending::default(),
            annotations_refused: BTreeSet::new(),
            written: None,
            situation: None,
            reported: None,
            words: (String::new(), Instant::now()),
            former: BTreeMap::new(),
            told_archives: BTreeSet::new(),
            gap: Gap::default(),
            steps: Steps::default(),
            waits: Clock::new(Instant::now()),
            last_words: LastWords::default(),
            labelled: Labelled::default(),
            hurried: None,
        }
    }

    /// Runs one pass with tracing, metrics and error handling.
    async fn step(&mut self) -> Next {
        let span = self.shared.passes.span(&self.key, "clustering");
        let begun = Instant::now();
        let result = self.pass().instrument(span.clone()).await;
        self.context
            .metrics
            .pass
            .observe(begun.elapsed().as_secs_f64());
        let error = match result {
            Ok(next) => return next,
            Err(error) => error,
        };
        let metrics = &self.context.metrics;
        metrics.failed(ErrorStep::Clustering, error.reason());
        span.in_scope(|| {
            if error.needs_human() {
                tracing::error!(%error, "HA reconciliation failed");
            } else {
                tracing::warn!(%error, "HA reconciliation failed");
            }
        });
        if let PassError::ReadRecord(damage) = &error {
            self.tell_unreadable(damage).instrument(span).await;
        }
        match error.retry() {
            Retry::After(time) => Next::After(time),
            Retry::Never => Next::Never,
        }
    }
}

/// Returns the current Unix time.
fn now_seconds() -> u64 {
    u64::try_from(report::now().0.as_second()).unwrap_or_default()
}

#[cfg(test)]
mod baseline;
