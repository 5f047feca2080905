//! One pass of the HA loop.
//!
//! A pass first decides from the cache. Before acting or asking for an administrator, it decides
//! again on the live HA record. Agent states are captured before that read, so the record is never
//! older than they are. A pass that only waits makes no request.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::MySQLCluster;
use katazuke_core::record::{Ordinal, Record};
use katazuke_core::{
    Action, Classified, Plan, Situation, judge_classified, notation, plan_classified,
};
use kube::{Api, ResourceExt};
use time::OffsetDateTime;
use tokio::time::Instant;

use super::act::{ActionContext, ExecutedAction, execute_actions};
use super::addresses::agent_addresses;
use super::error::PassError;
use super::observe::{SnapshotInputs, observe};
use super::priority::request_priority;
use super::requeue::{API_ERROR_BACKOFF, Requeue, is_waiting};
use super::{HaReconciler, PassDecision, events, notices, now_seconds};
use crate::agents::{AgentSnapshot, heartbeat_interval};
use crate::cluster::record::read_ha_record;
use crate::context::ResourceReport;

/// The part of a plan that is executed now.
struct DueActions {
    actions: Vec<Action>,
    /// Why another action is delayed.
    delay_message: Option<String>,
}

impl HaReconciler {
    pub(super) async fn reconcile(&mut self) -> Result<Requeue, PassError> {
        let Some(cached) = self.latest_cluster() else {
            return Ok(Requeue::Never);
        };
        self.context.term.check()?;
        self.sync_agent_links(&cached)?;
        self.spawn_config_validation(&cached);
        self.spawn_upgrade_check();
        let agent_snapshots = self.agents.snapshot(Instant::now());
        self.share_mysqld_states(&agent_snapshots);
        let findings = self.shared.resource_report();
        let mut base = cached;
        let mut decision = self.observe_and_plan(&base, &agent_snapshots, &findings)?;
        let priority = request_priority(&decision, Instant::now());
        self.shared.wake.priority.set(priority);
        self.command_backoff.reset_on_new_spec(findings.generation);
        let mut due = self.due_actions(&decision, &findings);
        let asks_for_administrator =
            matches!(decision.plan, Plan::NeedsHuman(_)) && self.is_new_decision(&decision);
        if !due.actions.is_empty() || asks_for_administrator {
            // Publish this before calling the API server: a game day fault that blocks API access
            // relies on it to abort.
            self.store_explanation(&decision, &findings);
            let Some(live) = self.fetch_cluster().await? else {
                return Ok(Requeue::Never);
            };
            if !self.context.shard.contains(&live) {
                // The supervisor stops this task when the cache catches up.
                return Ok(Requeue::Backoff);
            }
            base = Arc::new(live);
            decision = self.observe_and_plan(&base, &agent_snapshots, &findings)?;
            due = self.due_actions(&decision, &findings);
        }
        self.waits.update(&decision.observed, Instant::now());
        self.record_decision(&decision, &findings);
        self.share_clone_activity(&decision);
        if decision.judgement.situation == Situation::Deleting {
            self.last_known_gtids.update_from_agents(
                &self.agents,
                &self.context.caches,
                &self.key,
                &self.uid,
            );
        }
        let action_context = ActionContext {
            context: &self.context,
            client: &self.client,
            cluster: &base,
            observed: &decision.observed,
            judgement: &decision.judgement,
            agents: &self.agents,
            valid_spec: findings.valid_spec.as_deref(),
        };
        let executed = execute_actions(&action_context, &due.actions).await;
        let mut results = self.record_results(&decision, &base, &executed);
        results.pending.failure_message = results.pending.failure_message.or(due.delay_message);
        let next = match (results.record_written, results.needs_retry_delay) {
            (true, _) => Requeue::Now,
            _ if executed.iter().any(ExecutedAction::is_record_unstorable) => Requeue::Backoff,
            (false, true) => self.next_requeue(&decision, Some(API_ERROR_BACKOFF)),
            (false, false) => {
                let retry = (!executed.is_empty()).then(|| self.action_retry_interval());
                self.next_requeue(&decision, retry)
            }
        };
        self.publish_status_and_events(&decision, &findings, results)
            .await?;
        Ok(next)
    }

    /// Returns the planned actions except those that are backing off or cannot succeed.
    fn due_actions(&self, decision: &PassDecision, findings: &ResourceReport) -> DueActions {
        let mut actions = executable_actions(&decision.plan, findings.valid_spec.is_some());
        let namespace_message = self.skip_creation_in_terminating_namespace(&mut actions);
        let backoff_message = self.command_backoff.remove_delayed_commands(
            &decision.observed,
            decision.judgement.situation,
            &mut actions,
            Instant::now(),
        );
        DueActions {
            actions,
            delay_message: backoff_message.or(namespace_message),
        }
    }

    fn is_new_decision(&self, decision: &PassDecision) -> bool {
        let last = self.last_decision.as_ref();
        last.is_none_or(|(judgement, plan)| {
            (judgement, plan) != (&decision.judgement, &decision.plan)
        })
    }

    /// Skips instance creation that a terminating namespace has rejected, and returns the rejection
    /// message.
    fn skip_creation_in_terminating_namespace(&self, actions: &mut Vec<Action>) -> Option<String> {
        let (_, message) = self
            .terminating_namespace
            .remaining_backoff(Instant::now())?;
        let planned = actions.len();
        actions.retain(|action| !matches!(action, Action::CreateInstance { .. }));
        (actions.len() < planned).then(|| message.to_owned())
    }

    /// Returns the cached MySQLCluster or the result of the last write, whichever is newer.
    pub(super) fn latest_cluster(&mut self) -> Option<Arc<MySQLCluster>> {
        let cached = self
            .context
            .caches
            .clusters
            .get(&self.key, &self.key.name)
            .filter(|cluster| cluster.metadata.uid.as_deref() == Some(&self.uid))?;
        let version = |cluster: &MySQLCluster| cluster.resource_version()?.parse::<u64>().ok();
        match &self.last_written {
            Some(written) if version(written) > version(&cached) => Some(written.clone()),
            Some(_) | None => {
                self.last_written = None;
                Some(cached)
            }
        }
    }

    /// Fetches the MySQLCluster with a quorum read. Returns `None` if it was deleted or recreated.
    async fn fetch_cluster(&self) -> Result<Option<MySQLCluster>, PassError> {
        let api: Api<MySQLCluster> = Api::namespaced(self.client.clone(), &self.key.namespace);
        let live = api
            .get_opt(&self.key.name)
            .await
            .map_err(PassError::ReadCluster)?;
        Ok(live.filter(|live| live.metadata.uid.as_deref() == Some(&self.uid)))
    }

    /// Connects to the agents of all Pods that have an IP.
    fn sync_agent_links(&mut self, cluster: &MySQLCluster) -> Result<(), PassError> {
        let primary = read_ha_record(cluster)?.primary_ordinal();
        self.write_gap
            .record_writable(primary.and_then(|primary| self.agents.last_writable_at(primary)));
        let caches = &self.context.caches;
        let ca = crate::cluster::resources::cached_ca(caches, &self.key, &self.uid);
        let desired = agent_addresses(caches, &self.key, &self.uid);
        let now = OffsetDateTime::now_utc();
        let heartbeat = heartbeat_interval(cluster.spec.failover.silence_seconds);
        let synced = self.agents.sync_links(desired, ca.as_ref(), heartbeat, now);
        if let Err(error) = synced {
            // Existing links keep working. The resources task reports the error in the status.
            tracing::warn!(%error, "failed to set up TLS for agent connections");
        }
        Ok(())
    }

    fn observe_and_plan(
        &self,
        cluster: &MySQLCluster,
        agent_snapshots: &BTreeMap<Ordinal, AgentSnapshot>,
        findings: &ResourceReport,
    ) -> Result<PassDecision, PassError> {
        let caches = &self.context.caches;
        let record = read_ha_record(cluster)?;
        let generations = record.clone();
        let observed = observe(&SnapshotInputs {
            cluster,
            record,
            agent_snapshots,
            milliseconds_without_link: self.agents.milliseconds_without_link(Instant::now()),
            pods: caches
                .pods
                .is_synced()
                .then(|| caches.pods.for_cluster(&self.key)),
            pvcs: caches
                .pvcs
                .is_synced()
                .then(|| caches.pvcs.for_cluster(&self.key)),
            slices: caches.endpoint_slices.for_cluster(&self.key),
            node: &|name| caches.node(name),
            is_outdated: &|ordinal, pod| {
                let spec = findings.valid_spec.as_ref();
                let generation = generations.generation(ordinal);
                spec.is_some_and(|spec| spec.is_outdated(ordinal, generation, pod))
            },
            storage: findings.valid_spec.as_ref().map(|it| &it.cluster().storage),
            event_messages: &findings.event_messages,
            role_labels: &self.role_labels,
            waits: self.waits.elapsed(Instant::now()),
            refusals: &self.refusals,
            now_seconds: now_seconds(),
        });
        let classified = Classified::new(&observed);
        let mut judgement = judge_classified(&classified);
        let mut plan = plan_classified(&classified, &judgement);
        self.wait_for_restore(cluster, &mut judgement, &mut plan);
        Ok(PassDecision {
            observed,
            judgement,
            plan,
            archives: events::rollback_archives::archives_by_instance(agent_snapshots),
            notices: notices::notices_by_instance(agent_snapshots),
        })
    }

    /// Records the decision in the span, log, explain endpoint and metrics.
    fn record_decision(&mut self, decision: &PassDecision, findings: &ResourceReport) {
        let PassDecision {
            observed,
            judgement,
            plan,
            archives: _,
            notices: _,
        } = decision;
        let Record { epoch, version, .. } = observed.record;
        crate::pass::record_span_fields(judgement.situation.as_str(), epoch, version);
        if self.is_new_decision(decision) {
            self.last_decision = Some((judgement.clone(), plan.clone()));
            self.decision_changed_at = Instant::now();
            let plan = notation::format_plan(&observed.cluster, plan);
            let plan = plan.trim_end().replace('\n', "; ");
            tracing::info!(why = judgement.why, plan, "cluster state evaluated");
        }
        self.shared
            .wake
            .set_wake_on_progress(is_waiting(observed, judgement));
        self.store_explanation(decision, findings);
        if self.is_starting_up() {
            return;
        }
        self.update_cluster_metrics(observed, judgement, findings);
    }

    /// Whether the task just started and is still connecting to agents. It acts as usual, but does
    /// not report them as unreachable.
    pub(super) fn is_starting_up(&self) -> bool {
        self.situation.is_none() && self.agents.is_any_connecting(Instant::now())
    }
}

/// Returns the planned actions, omitting instance creation if the spec has never been valid. The
/// resources task reports the invalid spec.
fn executable_actions(plan: &Plan, has_valid_spec: bool) -> Vec<Action> {
    let planned = match plan {
        Plan::Do(actions) => actions.as_slice(),
        Plan::Settled | Plan::Wait(_) | Plan::NeedsHuman(_) => &[],
    };
    let creates = |action: &Action| matches!(action, Action::CreateInstance { .. });
    planned
        .iter()
        .filter(|action| has_valid_spec || !creates(action))
        .cloned()
        .collect()
}
