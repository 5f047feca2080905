//! Writes the status of a pass, and limits the rate of status writes.

use std::time::Duration;

use katazuke_core::Plan;
use tokio::time::Instant;

use super::{StatusInputs, build_status, invalid_record_status, now, only_messages_differ};
use crate::cluster::ha::act::results::{ActionResults, PendingReport};
use crate::cluster::ha::decision::PassDecision;
use crate::cluster::ha::error::PassError;
use crate::cluster::ha::managed_cluster::ManagedCluster;
use crate::cluster::ha::metrics::{ClusterMetrics, is_changing_primary};
use crate::cluster::ha::notices::PublishedNotices;
use crate::context::ResourceReport;
use crate::events::{ClusterEvent, EventReason};
use crate::model::record::RecordParseError;

/// The longest that a status write is deferred, for message-only changes or a change of primary.
const MAX_STATUS_DELAY: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(in crate::cluster::ha) struct StatusWriter {
    /// Since when a failover or switchover has deferred status updates.
    deferred_since: Option<Instant>,
    written_at: Option<Instant>,
}

impl StatusWriter {
    pub(crate) async fn write(
        &mut self,
        cluster: &mut ManagedCluster,
        metrics: &ClusterMetrics,
        decision: &PassDecision,
        resources: &ResourceReport,
        notices: &PublishedNotices,
        results: ActionResults,
    ) -> Result<(), PassError> {
        let ActionResults { base, pending, .. } = results;
        // After an HA record update, the next pass runs immediately and writes the status.
        if results.record_written && !pending.has_primary_change() {
            return Ok(());
        }
        if self.should_defer(decision, &pending) {
            return Ok(());
        }
        let inputs = StatusInputs {
            decision,
            resources,
            backup: &cluster.shared.backup.report(base.status.as_ref()),
            notices,
            switchover: pending.switchover,
            failover: pending.failover,
            failure_message: pending.failure_message,
        };
        let previous = base.status.clone().unwrap_or_default();
        let desired = build_status(&inputs, &previous, &now());
        metrics.update_conditions(&desired);
        let recently_written = self
            .written_at
            .is_some_and(|at| at.elapsed() < MAX_STATUS_DELAY);
        if recently_written && only_messages_differ(&previous, &desired) {
            return Ok(());
        }
        // The CRD of 0.1.1 prunes this field, which would otherwise be written in every pass.
        if self.written_at.is_some() && previous.backup_state.is_none() {
            let mut stored = desired.clone();
            stored.backup_state = None;
            if stored == previous {
                return Ok(());
            }
        }
        if cluster.write_status(&base, &desired).await? {
            self.written_at = Some(Instant::now());
        }
        Ok(())
    }

    /// The time until changes that only affect messages may be written again.
    pub(crate) fn next_flush(&self, now: Instant) -> Option<Duration> {
        MAX_STATUS_DELAY.checked_sub(now.saturating_duration_since(self.written_at?))
    }

    /// Whether to skip the status write to speed up a failover or switchover, for as long as one
    /// normally takes. Events and the HA record show the progress in the meantime.
    fn should_defer(&mut self, decision: &PassDecision, pending: &PendingReport) -> bool {
        if !is_changing_primary(&decision.observed.record) {
            self.deferred_since = None;
            return false;
        }
        if pending.has_primary_change() || !matches!(decision.plan, Plan::Do(_)) {
            return false;
        }
        self.deferred_since
            .get_or_insert_with(Instant::now)
            .elapsed()
            < MAX_STATUS_DELAY
    }
}

/// Reports an invalid HA record in the status and as an event.
pub(in crate::cluster::ha) async fn report_invalid_record(
    cluster: &mut ManagedCluster,
    metrics: &ClusterMetrics,
    parse_error: &RecordParseError,
) {
    let Some(base) = cluster.latest() else {
        return;
    };
    let previous = base.status.clone().unwrap_or_default();
    let desired = invalid_record_status(&previous, parse_error, &now());
    metrics.update_conditions(&desired);
    if previous.situation != desired.situation {
        let message = desired.why.clone().unwrap_or_default();
        let event = ClusterEvent::new(EventReason::RecordUnreadable, message);
        cluster.context.publish(&*base, event);
    }
    if let Err(error) = cluster.write_status(&base, &desired).await {
        tracing::warn!(%error, "failed to report the invalid HA record");
    }
}
