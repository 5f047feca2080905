//! One pass of the HA loop.
//!
//! A pass first decides from the cache. Before acting, it decides again on the live HA record.
//! Agent states are captured before that read, so the record is never older than they are.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::MySQLCluster;
use katazuke_core::record::{Ordinal, Record};
use katazuke_core::{Action, Plan, Situation, judge, notation, plan};
use kube::{Api, ResourceExt};
use time::OffsetDateTime;
use tokio::time::Instant;

use super::act::{Performed, Stage, act};
use super::addresses::addresses;
use super::error::PassError;
use super::observe::{Sources, observe};
use super::rest::{Next, REFUSED, restless};
use super::{Clustering, Decided, now_seconds, record_of, story};
use crate::agents::Said;
use crate::context::Findings;

impl Clustering {
    pub(super) async fn pass(&mut self) -> Result<Next, PassError> {
        let Some(cached) = self.latest() else {
            return Ok(Next::Never);
        };
        self.context.term.check()?;
        self.follow_agents(&cached)?;
        self.have_settings_tried(&cached);
        let said = self.agents.snapshot(Instant::now());
        let findings = self.shared.findings();
        let mut base = cached;
        let mut decided = self.decide(&base, &said, &findings)?;
        if let Plan::Do(_) | Plan::NeedsHuman(_) = decided.plan {
            // Publish this before calling the API server: a game day fault that blocks API access
            // relies on it to abort.
            self.explain(&decided, &findings);
            let Some(live) = self.read_live().await? else {
                return Ok(Next::Never);
            };
            base = Arc::new(live);
            decided = self.decide(&base, &said, &findings)?;
        }
        self.waits.count(&decided.observed, Instant::now());
        self.note(&decided, &findings);
        if decided.judgement.situation == Situation::Deleting {
            self.last_words
                .listen(&self.agents, &self.context.caches, &self.key, &self.uid);
        }
        let valid = findings.valid.as_deref();
        let mut actions = actions(&decided.plan, valid.is_some());
        let held_back = self.patience.hold_back(
            &decided.observed,
            decided.judgement.situation,
            &mut actions,
            Instant::now(),
        );
        let unmade = self.leave_unmade(&mut actions);
        let stage = Stage {
            context: &self.context,
            live: &base,
            observed: &decided.observed,
            judgement: &decided.judgement,
            agents: &self.agents,
            valid,
        };
        let performed = act(&stage, &actions).await;
        let mut taken = self.take_in(&decided, &base, &performed);
        taken.refused |= unmade.is_some();
        taken.told.hindrance = taken.told.hindrance.or(held_back).or(unmade);
        let next = match (taken.recorded, taken.refused) {
            (true, _) => Next::Now,
            _ if performed.iter().any(Performed::is_unkept) => Next::Rest,
            (false, true) => Next::After(REFUSED),
            (false, false) => self.pause(&decided),
        };
        self.report(&decided, &findings, taken).await?;
        Ok(next)
    }

    /// Skips instance creation that a terminating namespace has rejected, and returns the rejection
    /// message.
    fn leave_unmade(&self, actions: &mut Vec<Action>) -> Option<String> {
        let (_, note) = self.ending.rest(Instant::now())?;
        let planned = actions.len();
        actions.retain(|action| !matches!(action, Action::CreateInstance { .. }));
        (actions.len() < planned).then(|| note.to_owned())
    }

    /// Returns the cached MySQLCluster or the result of the last write, whichever is newer.
    pub(super) fn latest(&mut self) -> Option<Arc<MySQLCluster>> {
        let cached = self.context.caches.clusters.get(&self.key, &self.key.name);
        let cached = cached.filter(|cluster| cluster.metadata.uid.as_deref() == Some(&self.uid))?;
        let version = |cluster: &MySQLCluster| cluster.resource_version()?.parse::<u64>().ok();
        match &self.written {
            Some(written) if version(written) > version(&cached) => Some(written.clone()),
            Some(_) | None => {
                self.written = None;
                Some(cached)
            }
        }
    }

    /// Fetches the MySQLCluster with a quorum read. Returns `None` if it was deleted or recreated.
    async fn read_live(&self) -> Result<Option<MySQLCluster>, PassError> {
        let api: Api<MySQLCluster> =
            Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let live = api
            .get_opt(&self.key.name)
            .await
            .map_err(PassError::ReadCluster)?;
        Ok(live.filter(|live| live.metadata.uid.as_deref() == Some(&self.uid)))
    }

    /// Connects to the agents of all Pods that have an IP.
    fn follow_agents(&mut self, cluster: &MySQLCluster) -> Result<(), PassError> {
        let primary = record_of(cluster)?.primary_ordinal();
        self.gap
            .serving(primary.and_then(|primary| self.agents.serving(primary)));
        let caches = &self.context.caches;
        let authority = crate::resources::authority(caches, &self.key, &self.uid);
        let wanted = addresses(caches, &self.key, &self.uid);
        let now = OffsetDateTime::now_utc();
        let followed = self.agents.follow(wanted, authority.as_ref(), now);
        if let Err(error) = followed {
            // Existing links keep working. The resources task reports the error in the status.
            tracing::warn!(%error, "failed to set up TLS for agent connections");
        }
        Ok(())
    }

    fn decide(
        &self,
        cluster: &MySQLCluster,
        said: &BTreeMap<Ordinal, Said>,
        findings: &Findings,
    ) -> Result<Decided, PassError> {
        let caches = &self.context.caches;
        let record = record_of(cluster)?;
        let generations = record.clone();
        let observed = observe(&Sources {
            cluster,
            record,
            said,
            milliseconds_without_link: self.agents.milliseconds_without_link(Instant::now()),
            pods: caches.pods.is_synced().then(|| caches.pods.of(&self.key)),
            claims: caches
                .claims
                .is_synced()
                .then(|| caches.claims.of(&self.key)),
            slices: caches.slices.of(&self.key),
            node: &|name| caches.node(name),
            spec_hash: &|of| {
                let valid = findings.valid.as_ref()?;
                valid.spec_hash(of, generations.generation(of))
            },
            quotes: &findings.quotes,
            labelled: &self.labelled,
            waits: self.waits.so_far(Instant::now()),
            refusals: &self.refusals,
            now_seconds: now_seconds(),
        });
        let judgement = judge(&observed);
        let plan = plan(&observed, &judgement);
        Ok(Decided {
            observed,
            judgement,
            plan,
            archives: story::archived::known(said),
        })
    }

    /// Records the decision in the span, log, explain endpoint and metrics.
    fn note(&mut self, decided: &Decided, findings: &Findings) {
        let Decided {
            observed,
            judgement,
            plan,
            archives: _,
        } = decided;
        let Record { epoch, version, .. } = observed.record;
        crate::pass::found(judgement.situation.word(), epoch, version);
        let words = format!("{judgement:?} {plan:?}");
        if words != self.words.0 {
            let plan = notation::plan(&observed.cluster, plan);
            let plan = plan.trim_end().replace('\n', "; ");
            tracing::info!(why = judgement.why, plan, "cluster state evaluated");
            self.words = (words, Instant::now());
        }
        self.shared.wake.set_restless(restless(observed, judgement));
        self.explain(decided, findings);
        if self.is_new() {
            return;
        }
        self.measure(observed, judgement, findings);
    }

    /// Whether the task just started and is still connecting to agents. It acts as usual, but does
    /// not report them as unreachable.
    pub(super) fn is_new(&self) -> bool {
        self.situation.is_none() && self.agents.are_unheard(Instant::now())
    }
}

/// Returns the planned actions, omitting instance creation if the spec has never been valid. The
/// resources task reports the invalid spec.
fn actions(plan: &Plan, has_valid_spec: bool) -> Vec<Action> {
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
