//! Publishes the status and events of a pass, and limits the rate of status writes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use katazuke_core::consent::{Asked, Refused};
use katazuke_core::record::Kind;
use katazuke_core::{Judgement, Observed, Plan, annotations, conditions};
use tokio::time::Instant;

use super::aftermath::{Reported, TakenIn};
use super::error::PassError;
use super::record::Unreadable;
use super::{Clustering, Decided, now_seconds, report, story};
use crate::context::{Findings, reference};
use crate::events::{Happening, Reason};
use crate::explain::Explanation;

/// The longest that a status write is deferred, for message-only changes or a change of primary.
const WORDS: Duration = Duration::from_secs(2);

impl Clustering {
    pub(crate) async fn report(
        &mut self,
        decided: &Decided,
        findings: &Findings,
        taken: TakenIn,
    ) -> Result<(), PassError> {
        let TakenIn {
            base,
            recorded,
            refused: _,
            mut told,
        } = taken;
        let Decided {
            observed,
            judgement,
            plan,
            archives,
        } = decided;
        if self.is_new() && told.is_nothing() && !recorded {
            return Ok(());
        }
        // The last agent may have connected during this pass, after metrics were skipped. Update
        // them so that they match the status.
        self.measure(observed, judgement, findings);
        self.add_changes(decided, &base, &mut told.events);
        self.tell(&base, observed, &told.events);
        // After an HA record update, the next pass runs immediately and writes the status.
        if recorded && told.switchover.is_none() && told.failover.is_none() {
            return Ok(());
        }
        if self.is_hurried(observed, plan, &told) {
            return Ok(());
        }
        let report = report::Report {
            observed,
            judgement,
            plan,
            archives,
            findings,
            switchover: told.switchover,
            failover: told.failover,
            hindrance: told.hindrance,
        };
        let former = base.status.clone().unwrap_or_default();
        let wanted = report::status(&report, &former, &report::now());
        self.measure_conditions(&wanted);
        let soon = self.reported.is_some_and(|at| at.elapsed() < WORDS);
        if soon && report::only_words_differ(&former, &wanted) {
            return Ok(());
        }
        if let Some(written) = report::write(&self.context.client, &base, &wanted).await? {
            self.written = Some(Arc::new(written));
            self.reported = Some(Instant::now());
        }
        Ok(())
    }

    /// Adds events for changes since the previous pass and updates the instance metrics.
    fn add_changes(
        &mut self,
        decided: &Decided,
        base: &MySQLCluster,
        events: &mut Vec<story::Told>,
    ) {
        let Decided {
            observed,
            judgement,
            plan: _,
            archives,
        } = decided;
        let reports = conditions::instances(observed);
        let said = |base: &MySQLCluster| base.status.as_ref()?.situation.clone();
        let former = match self.situation {
            Some(former) => Some(former.word().to_owned()),
            None => said(base),
        };
        events.extend(story::situation(former.as_deref(), observed, judgement));
        let before = base.status.as_ref();
        let instances = before.map_or(&[][..], |status| status.instances.as_slice());
        if self.situation.is_none() {
            self.former = story::told_before(&self.key.name, instances);
        }
        events.extend(story::instances(observed, &reports, &mut self.former));
        events.extend(self.refused_annotations(base, observed, judgement));
        let scene = story::archived::Scene {
            observed,
            namespace: &self.key.namespace,
            now_seconds: now_seconds(),
            former: instances,
        };
        let changes = story::archived::changes(&scene, archives, &mut self.told_archives);
        events.extend(changes);
        self.situation = Some(judgement.situation);
        self.measure_instances(observed, &reports);
    }

    /// Counts and reports each rejected annotation once. A new leader skips those already mentioned
    /// in `status.why`.
    fn refused_annotations(
        &mut self,
        base: &MySQLCluster,
        observed: &Observed,
        judgement: &Judgement,
    ) -> Vec<story::Told> {
        let refused = annotations::refused(observed, judgement.situation);
        let refused: BTreeSet<Refused> = refused.into_iter().collect();
        let former = base.status.as_ref().and_then(|status| status.why.as_ref());
        let said = former.filter(|_| self.situation.is_none());
        let is_new = |one: &&Refused| {
            !self.annotations_refused.contains(*one)
                && said.is_none_or(|said| !said.contains(&one.why))
        };
        let new: Vec<Refused> = refused.iter().filter(is_new).cloned().collect();
        for one in &new {
            self.count_refusal(one.asked.word(), annotation_gate(one.asked));
        }
        self.annotations_refused = refused;
        new.iter().map(story::rejected_annotation_event).collect()
    }

    /// Reports an invalid HA record in the status and as an event.
    pub(crate) async fn tell_unreadable(&mut self, damage: &Unreadable) {
        let Some(base) = self.latest() else { return };
        let former = base.status.clone().unwrap_or_default();
        let wanted = report::unreadable(&former, damage, &report::now());
        self.measure_conditions(&wanted);
        if former.situation != wanted.situation {
            let note = wanted.why.clone().unwrap_or_default();
            let happening = Happening::new(Reason::RecordUnreadable, note);
            self.context.voice.tell(&reference(&*base), happening);
        }
        match report::write(&self.context.client, &base, &wanted).await {
            Ok(Some(written)) => self.written = Some(Arc::new(written)),
            Ok(None) => {}
            Err(error) => tracing::warn!(%error, "failed to report the invalid HA record"),
        }
    }

    /// Whether to skip the status write to speed up a failover or switchover, for as long as one
    /// normally takes. Events and the HA record show the progress in the meantime.
    fn is_hurried(&mut self, observed: &Observed, plan: &Plan, told: &Reported) -> bool {
        let changes = observed
            .record
            .transition
            .as_ref()
            .is_some_and(|transition| matches!(transition.kind, Kind::Failover | Kind::Switchover));
        let ended = told.switchover.is_some() || told.failover.is_some();
        if !changes || ended || !matches!(plan, Plan::Do(_)) {
            if !changes {
                self.hurried = None;
            }
            return false;
        }
        self.hurried.get_or_insert_with(Instant::now).elapsed() < WORDS
    }

    fn tell(&self, base: &MySQLCluster, observed: &Observed, events: &[story::Told]) {
        let cluster = reference(base);
        for told in events {
            self.context.voice.tell(&cluster, told.happening.clone());
            let pod = told
                .instance
                .and_then(|of| self.context.caches.pods.get(&self.key, &observed.name(of)));
            if let Some(pod) = pod {
                self.context
                    .voice
                    .tell(&reference(&*pod), told.happening.clone());
            }
        }
    }

    /// Stores the decision for `katazuke explain`.
    pub(crate) fn explain(&self, decided: &Decided, findings: &Findings) {
        let explanation = Explanation {
            at: report::now().0,
            observed: decided.observed.clone(),
            judgement: decided.judgement.clone(),
            plan: decided.plan.clone(),
            found: findings.troubles().cloned().collect(),
        };
        self.context.explanations.note(&self.key, explanation);
    }

    /// Removes the metrics and explanation of a cluster that this task no longer manages.
    pub(crate) fn forget(&self) {
        // Both are keyed by name, so a recreated cluster may already be using them.
        let heir = self.context.caches.clusters.get(&self.key, &self.key.name);
        let is_another = |uid: &String| *uid != self.uid;
        let heir = heir.and_then(|heir| heir.metadata.uid.clone());
        if self.context.term.check().is_ok() && heir.as_ref().is_some_and(is_another) {
            return;
        }
        self.context.metrics.forget(&self.labels);
        self.context.explanations.forget(&self.key);
    }
}

/// The `gate` metric label for a refused annotation.
pub(crate) fn annotation_gate(asked: Asked) -> &'static str {
    match asked {
        Asked::Consent(_) => "Consent",
        Asked::Fence => "Fence",
        Asked::Switchover => "Switchover",
        Asked::Unknown => "Annotation",
    }
}
