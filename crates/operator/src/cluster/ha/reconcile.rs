//! One pass of the HA loop.
//!
//! A pass first decides from the cache. Before acting or asking for an administrator, it decides
//! again on the live HA record. Agent states are captured before that read, so the record is never
//! older than they are. A pass that only waits makes no request.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::MySQLCluster;
use katazuke_core::maintenance::budget::advise_budget;
use katazuke_core::record::Ordinal;
use katazuke_core::{Action, Classified, Plan, Situation, judge_classified, plan_classified};
use tokio::time::Instant;
use tracing::Instrument;

use super::act::delays::ActionDelays;
use super::act::executor::ActionExecutor;
use super::act::expedite_replicas;
use super::act::results::ActionResults;
use super::cleanup::{LastKnownGtids, PostDeletionCleanup};
use super::decision::{DecisionLog, PassDecision};
use super::error::PassError;
use super::events::reporter::{EventReporter, publish_events};
use super::events::rollback_archives::archives_by_instance;
use super::managed_cluster::ManagedCluster;
use super::metrics::ClusterMetrics;
use super::notices::notices_by_instance;
use super::observe::observer::Observer;
use super::priority::request_priority;
use super::requeue::{
    API_ERROR_BACKOFF, MIN_PASS_INTERVAL, Requeue, Timers, follows_progress, next_requeue,
};
use super::status::application::ApplicationReport;
use super::status::comparison::PrimaryReport;
use super::status::versions::ReportedVersions;
use super::status::writer::{StatusWriter, report_invalid_record};
use super::{backup, resource_requests};
use crate::agents::{AgentPool, AgentSnapshot, heartbeat_interval};
use crate::context::agent_access::{agent_addresses, cached_ca};
use crate::context::{Context, ResourceReport, SharedClusterState};
use crate::k8s::cache::ClusterKey;
use crate::metrics::ErrorStep;
use crate::model::record::read_ha_record;

/// Reconciles a cluster until it is deleted or leadership is lost, then cleans up.
pub async fn run(
    context: Arc<Context>,
    key: ClusterKey,
    uid: String,
    shared: Arc<SharedClusterState>,
) {
    let mut reconciler = HaReconciler::new(ManagedCluster::new(context, key, uid, shared));
    loop {
        let started_at = Instant::now();
        match reconciler.run_pass().await {
            Requeue::Never => break,
            Requeue::Now => continue,
            Requeue::Backoff => tokio::time::sleep(API_ERROR_BACKOFF).await,
            Requeue::After(delay) => {
                tokio::select! {
                    biased;
                    () = tokio::time::sleep(delay) => {}
                    () = reconciler.cluster.shared.wake.wait() => {}
                }
            }
        }
        tokio::time::sleep(MIN_PASS_INTERVAL.saturating_sub(started_at.elapsed())).await;
    }
    let cluster = &reconciler.cluster;
    let span = cluster.shared.passes.span(&cluster.key, "farewell");
    reconciler.into_cleanup().run().instrument(span).await;
}

/// The state that the HA loop of one cluster keeps between passes.
struct HaReconciler {
    cluster: ManagedCluster,
    agents: AgentPool,
    observer: Observer,
    decisions: DecisionLog,
    delays: ActionDelays,
    executor: ActionExecutor,
    events: EventReporter,
    status: StatusWriter,
    metrics: ClusterMetrics,
    last_known_gtids: LastKnownGtids,
    /// Whether the task had just started and was still connecting to agents when this pass captured
    /// their states. The pass acts as usual, but does not report them as unreachable.
    is_starting_up: bool,
}

impl HaReconciler {
    fn new(cluster: ManagedCluster) -> Self {
        let context = &cluster.context;
        Self {
            agents: AgentPool::new(
                cluster.shared.wake.clone(),
                context.term.clone(),
                context.dialer.clone(),
                context.pacer.clone(),
            ),
            observer: Observer::new(),
            decisions: DecisionLog::new(),
            delays: ActionDelays::default(),
            executor: ActionExecutor::default(),
            events: EventReporter::default(),
            status: StatusWriter::default(),
            metrics: ClusterMetrics::new(context.metrics.clone(), cluster.metric_labels()),
            last_known_gtids: LastKnownGtids::default(),
            is_starting_up: true,
            cluster,
        }
    }

    async fn reconcile(&mut self) -> Result<Requeue, PassError> {
        if let Err(error) = self.status.finish_slow_write(&mut self.cluster).await {
            self.log_error(&error);
        }
        let Some(cached) = self.cluster.latest() else {
            return Ok(Requeue::Never);
        };
        self.cluster.context.term.check()?;
        self.metrics
            .update_hold(&self.cluster.context, &self.cluster.key);
        let agents = self.poll_agents(&cached)?;
        let resources = self.cluster.shared.resource_report();
        self.delays.reset_on_new_spec(resources.generation);

        let mut decision = self.decide(cached, &agents, &resources)?;
        self.metrics.observe_commits(&decision.observed);
        let priority = request_priority(&decision, Instant::now());
        self.cluster.shared.wake.priority.set(priority);
        if self.needs_live_record(&decision) {
            // Publish this before calling the API server: a game day fault that blocks API access
            // relies on it to abort.
            self.store_explanation(&decision, &resources);
            let Some(live) = self.cluster.fetch().await? else {
                return Ok(Requeue::Never);
            };
            if !self.cluster.context.shard.contains(&live) {
                // The supervisor stops this task when the cache catches up.
                return Ok(Requeue::Backoff);
            }
            decision = self.decide(Arc::new(live), &agents, &resources)?;
        }
        self.record_decision(&decision, &resources);

        let decision = Arc::new(decision);
        let results = self.act(&decision, &resources).await;
        let next = next_requeue(&decision, &results, &self.timers());
        self.report(&decision, &resources, results).await?;
        Ok(next)
    }

    /// Connects to the agents of all Pods that have an IP, and captures their states.
    fn poll_agents(
        &mut self,
        cached: &MySQLCluster,
    ) -> Result<BTreeMap<Ordinal, AgentSnapshot>, PassError> {
        let primary = read_ha_record(cached)?.primary_ordinal();
        self.metrics
            .record_writable(primary.and_then(|primary| self.agents.last_writable_at(primary)));
        let ManagedCluster {
            context,
            key,
            uid,
            shared,
            ..
        } = &self.cluster;
        let ca = cached_ca(&context.caches, key, uid);
        let desired = agent_addresses(&context.caches, key, uid);
        let now = context.certificate_time();
        let heartbeat = heartbeat_interval(cached.spec.failover.silence_seconds);
        self.agents.set_settings(&cached.spec);
        let users = crate::sql_objects::declared_users(context, key, cached);
        self.agents.set_declared_users(users);
        if let Err(error) = self.agents.sync_links(desired, ca.as_ref(), heartbeat, now) {
            // Existing links keep working. The resources task reports the error in the status.
            tracing::warn!(%error, "failed to set up TLS for agent connections");
        }
        resource_requests::spawn_config_validation(&self.cluster, &self.agents, cached);
        resource_requests::spawn_upgrade_check(shared, &self.agents);
        // Before the snapshot, so that an agent that connects in between delays the report.
        self.is_starting_up =
            !self.events.has_reported() && self.agents.is_any_connecting(Instant::now());
        let snapshots = self.agents.snapshot(Instant::now());
        resource_requests::share_mysqld_states(&self.cluster, &snapshots);
        resource_requests::share_disk_usages(shared, cached, &snapshots);
        Ok(snapshots)
    }

    /// Observes, judges and plans, without side effects.
    fn decide(
        &self,
        base: Arc<MySQLCluster>,
        agents: &BTreeMap<Ordinal, AgentSnapshot>,
        resources: &ResourceReport,
    ) -> Result<PassDecision, PassError> {
        let observed =
            self.observer
                .observe(&self.cluster, &base, &self.agents, agents, resources)?;
        let classified = Classified::new(&observed);
        let judgement = judge_classified(&classified);
        let plan = plan_classified(&classified, &judgement);
        let due = self
            .delays
            .due_actions(&observed, judgement.situation, &plan, resources);
        Ok(PassDecision {
            budget: advise_budget(&classified),
            comparison: PrimaryReport::new(&observed, agents),
            application: ApplicationReport::new(&observed, &base.spec, agents)
                .with_secret(&base, resources),
            versions: ReportedVersions::new(agents),
            due: self.executor.hold_back(&plan, due),
            base,
            observed,
            judgement,
            plan,
            archives: archives_by_instance(agents),
            notices: notices_by_instance(agents),
        })
    }

    /// A stale cache must neither cause an action nor call an administrator.
    fn needs_live_record(&self, decision: &PassDecision) -> bool {
        !decision.due.actions.is_empty()
            || (matches!(decision.plan, Plan::NeedsHuman(_)) && self.decisions.is_new(decision))
    }

    fn record_decision(&mut self, decision: &PassDecision, resources: &ResourceReport) {
        let PassDecision {
            observed,
            judgement,
            ..
        } = decision;
        let ManagedCluster {
            context,
            key,
            uid,
            shared,
            ..
        } = &self.cluster;
        self.observer.update_waits(observed);
        self.decisions.record(decision);
        shared.wake.set_wake_on_progress(
            follows_progress(decision) || self.metrics.write_gap().awaits_commits(),
        );
        self.store_explanation(decision, resources);
        if !self.is_starting_up {
            self.metrics.update_cluster(observed, judgement, resources);
        }
        backup::share_clone_activity(&shared.backup, decision);
        if judgement.situation == Situation::Deleting {
            self.last_known_gtids
                .update_from_agents(&self.agents, &context.caches, key, uid);
        }
    }

    async fn act(
        &mut self,
        decision: &Arc<PassDecision>,
        resources: &ResourceReport,
    ) -> ActionResults {
        let is_record_write = |action: &Action| matches!(action, Action::WriteRecord(_));
        if decision.due.actions.iter().any(is_record_write) {
            // Both writes expect the same resource version, and the earlier one would win.
            self.status.cancel_slow_write();
        }
        let mut results = ActionResults::new(decision.base.clone());
        let awaited_commits = self.metrics.write_gap().awaits_commits();
        let finished = self
            .executor
            .execute(&self.cluster, &self.agents, decision, resources)
            .await;
        for action in finished {
            action.report(|decision, executed| {
                results.add(decision, executed, &mut self.delays, &mut self.metrics);
                self.metrics
                    .record_freeze(&decision.observed, executed, &self.agents);
                self.observer.record_result(&decision.observed, executed);
                self.executor.record_result(decision, executed);
            });
        }
        if !awaited_commits && self.metrics.write_gap().awaits_commits() {
            // The replicas' next reports mark the end of the write gap.
            expedite_replicas(&decision.observed, &self.agents);
        }
        if results.record_written {
            self.cluster.record_write(results.base.clone());
        }
        if results.pending.failure_message.is_none() {
            let delay_message = decision.due.delay_message.clone();
            results.pending.failure_message = self.executor.retry_message().or(delay_message);
        }
        results
    }

    /// Publishes the metrics, the Events and the status.
    async fn report(
        &mut self,
        decision: &Arc<PassDecision>,
        resources: &ResourceReport,
        results: ActionResults,
    ) -> Result<(), PassError> {
        let observed = &decision.observed;
        publish_events(
            &self.cluster,
            observed,
            &results.base,
            &results.pending.events,
        );
        if self.is_starting_up {
            if !results.record_written {
                return Ok(());
            }
            // The metrics were skipped, but must match the status.
            self.metrics
                .update_cluster(observed, &decision.judgement, resources);
        }
        self.events.publish(
            &self.cluster,
            &self.metrics,
            decision,
            resources,
            &results.base,
        );
        let notices = self.events.notices();
        self.status
            .write(
                &mut self.cluster,
                &self.metrics,
                decision,
                resources,
                notices,
                results,
            )
            .await
    }

    fn store_explanation(&self, decision: &PassDecision, resources: &ResourceReport) {
        let explanations = &self.cluster.context.explanations;
        explanations.store(&self.cluster.key, decision.explanation(resources));
    }

    fn timers(&self) -> Timers {
        let now = Instant::now();
        Timers {
            decision_unchanged_for: self.decisions.unchanged_for(),
            status_due: self.status.next_flush(now),
            action_due: self.delays.next_expiry(now),
            cancellation_due: self.executor.next_cancellation(now),
            has_reported: self.events.has_reported(),
        }
    }

    /// Runs one pass with tracing, metrics and error handling.
    async fn run_pass(&mut self) -> Requeue {
        let cluster = &self.cluster;
        let span = cluster.shared.passes.span(&cluster.key, "clustering");
        let started_at = Instant::now();
        let result = self.reconcile().instrument(span.clone()).await;
        let metrics = &self.cluster.context.metrics;
        metrics
            .pass_duration
            .observe(started_at.elapsed().as_secs_f64());
        let error = match result {
            Ok(next) => return next,
            Err(error) => error,
        };
        span.in_scope(|| self.log_error(&error));
        if let PassError::ReadRecord(parse_error) = &error {
            report_invalid_record(&mut self.cluster, &self.metrics, parse_error)
                .instrument(span)
                .await;
        }
        error.requeue()
    }

    fn log_error(&self, error: &PassError) {
        let metrics = &self.cluster.context.metrics;
        metrics.count_error(ErrorStep::HaPass, error.reason());
        if error.needs_intervention() {
            tracing::error!(%error, "HA reconciliation failed");
        } else {
            tracing::warn!(%error, "HA reconciliation failed");
        }
    }

    /// Hands the agent connections and known GTID sets over to the cleanup.
    fn into_cleanup(self) -> PostDeletionCleanup {
        PostDeletionCleanup {
            context: self.cluster.context.clone(),
            key: self.cluster.key.clone(),
            uid: self.cluster.uid.clone(),
            agents: self.agents,
            last_known_gtids: self.last_known_gtids,
        }
    }
}
