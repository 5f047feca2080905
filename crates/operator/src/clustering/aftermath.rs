//! Records action results in the reconciler's state, metrics and logs.

use std::sync::Arc;

use api::{Change, MySQLCluster};
use katazuke_core::observed::Refusal;
use katazuke_core::plan::wanted_because;
use katazuke_core::record::{Kind, Ordinal, Record, Step};
use katazuke_core::{Action, Directive, Observed, Plan, notation};
use tokio::time::Instant;

use super::act::{Effect, Performed};
use super::error::ActError;
use super::{Clustering, Decided, report, story};
use crate::ending::News;
use crate::metrics::{ErrorStep, RefusalLabels};

/// Events and status changes produced by the actions of one pass.
#[derive(Default)]
pub(crate) struct Reported {
    pub(crate) events: Vec<story::Told>,
    pub(crate) hindrance: Option<String>,
    pub(crate) switchover: Option<Change>,
    pub(crate) failover: Option<Change>,
}

impl Reported {
    pub(crate) fn is_nothing(&self) -> bool {
        let Self {
            events,
            hindrance,
            switchover,
            failover,
        } = self;
        events.is_empty() && hindrance.is_none() && switchover.is_none() && failover.is_none()
    }
}

pub(crate) struct TakenIn {
    pub(crate) base: Arc<MySQLCluster>,
    pub(crate) recorded: bool,
    /// Whether an action failed in a way that calls for a retry delay.
    pub(crate) refused: bool,
    pub(crate) told: Reported,
}

impl Clustering {
    /// Logs each result, updates state and metrics, and collects the events to publish.
    pub(crate) fn take_in(
        &mut self,
        decided: &Decided,
        base: &Arc<MySQLCluster>,
        performed: &[Performed<'_>],
    ) -> TakenIn {
        let observed = &decided.observed;
        let mut taken = TakenIn {
            base: base.clone(),
            recorded: false,
            refused: false,
            told: Reported::default(),
        };
        for one in performed {
            log_result(&observed.cluster, one);
            if let Some(told) = story::performed(observed, one) {
                let note = &told.happening.note;
                let in_vain = matches!(one.result, Ok(Effect::Refused { .. } | Effect::Failed(_)));
                if in_vain {
                    self.patience.in_vain(observed, one.action, one.at, note);
                }
                if in_vain || one.result.is_err() {
                    taken.told.hindrance.get_or_insert_with(|| note.clone());
                }
                let ends = one.result.as_ref().err();
                let ends = ends.is_some_and(ActError::is_namespace_ending);
                if !ends || self.ending.refused(one.at, note) == News::Yes {
                    taken.told.events.push(told);
                }
            }
            match (one.action, &one.result) {
                (Action::Record(after), Ok(Effect::Recorded(cluster))) => {
                    taken.recorded = true;
                    taken.base = Arc::new((**cluster).clone());
                    self.written = Some(taken.base.clone());
                    taken
                        .told
                        .events
                        .extend(story::record(observed, &decided.judgement, after));
                    if !story::is_rebuilt(&observed.record, after) {
                        self.change_of_primary(decided, after, &mut taken.told);
                        self.change_of_ackers(&observed.record, after);
                        self.measure_steps(&observed.record, after, one.at);
                    }
                }
                (Action::Order { to, directive, .. }, Ok(effect)) => {
                    if matches!(effect, Effect::Done | Effect::Started) {
                        self.patience.done(one.action);
                    }
                    self.ordered(observed, *to, directive, effect, one.at);
                }
                (Action::Role { of, role }, Ok(Effect::Labelled { version, .. })) => {
                    self.labelled.note(observed, *of, *role, version.as_deref());
                }
                (_, Err(error)) => {
                    if let ActError::RecordRewritten(cluster) = error {
                        taken.base = Arc::new((**cluster).clone());
                    }
                    taken.refused |= error.is_refused_by_api();
                    self.context.metrics.failed(ErrorStep::Act, error.reason());
                }
                (
                    Action::Record(_)
                    | Action::Role { .. }
                    | Action::LeadWriters { .. }
                    | Action::CreateInstance { .. }
                    | Action::DeletePod { .. }
                    | Action::KeepVolume { .. }
                    | Action::UseVolume { .. }
                    | Action::DeleteVolume(_),
                    Ok(_),
                ) => {}
            }
        }
        taken
    }

    pub(crate) fn ordered(
        &mut self,
        observed: &Observed,
        to: Ordinal,
        directive: &Directive,
        effect: &Effect,
        at: Instant,
    ) {
        match effect {
            Effect::Refused { gate, message } => {
                self.count_refusal(directive.name(), gate_name(*gate));
                let refusal = Refusal {
                    act: directive.name().to_owned(),
                    version: observed.record.version,
                    message: message.clone(),
                };
                self.refusals.insert(to, refusal);
            }
            Effect::Done | Effect::Started => {
                self.refusals.remove(&to);
                if matches!(directive, Directive::Open { .. }) {
                    self.gap.open(at);
                }
            }
            Effect::Failed(_)
            | Effect::Applied
            | Effect::Labelled { .. }
            | Effect::AsWanted
            | Effect::Recorded(_) => {}
        }
    }

    pub(crate) fn count_refusal(&self, act: &'static str, gate: &'static str) {
        let refusals = &self.context.metrics.refusals;
        let refusal = RefusalLabels { act, gate };
        refusals.of(&self.labels, refusal).inc();
    }

    /// Counts the removal of semi-sync replicas under an unchanged primary (R5).
    fn change_of_ackers(&self, before: &Record, after: &Record) {
        if before.primary_ordinal() == after.primary_ordinal()
            && before.ackers.len() > after.ackers.len()
        {
            let removed = &self.context.metrics.ackers_removed;
            removed.get_or_create(&self.labels).inc();
        }
    }

    /// Tracks the start and end of a failover or switchover and reports its write gap.
    pub(crate) fn change_of_primary(
        &mut self,
        decided: &Decided,
        after: &Record,
        told: &mut Reported,
    ) {
        let before = &decided.observed.record;
        let leaves = |record: &Record| {
            let kind = record.transition.as_ref().map(|transition| transition.kind);
            matches!(kind, Some(Kind::Failover | Kind::Switchover))
        };
        if !leaves(before) && leaves(after) {
            self.gap.leave();
        }
        let (Some(ended), None) = (&before.transition, &after.transition) else {
            return;
        };
        let gap = self.gap.end();
        if ended.step != Step::Promoting {
            return;
        }
        let name = |of: Option<Ordinal>| of.map(|of| decided.observed.name(of)).unwrap_or_default();
        let latest = after.deposed.iter().max_by_key(|deposed| deposed.epoch);
        let metrics = &self.context.metrics;
        if let Some(gap) = gap {
            metrics
                .write_gap
                .get_or_create(&self.labels)
                .observe(gap.as_secs_f64());
            metrics
                .write_gap_last
                .get_or_create(&self.labels)
                .set(gap.as_secs_f64());
        }
        let mut change = Change {
            at: report::now(),
            from: name(ended.from),
            to: name(after.primary_ordinal()),
            reason: wanted_because(&ended.id),
            write_gap_milliseconds: gap.and_then(|gap| u64::try_from(gap.as_millis()).ok()),
        };
        match ended.kind {
            Kind::Failover => {
                metrics.failovers.get_or_create(&self.labels).inc();
                change.reason = latest.map_or_else(|| ended.id.clone(), |l| l.why.clone());
                told.failover = Some(change);
            }
            Kind::Switchover => {
                metrics.switchovers.get_or_create(&self.labels).inc();
                told.switchover = Some(change);
            }
            Kind::Reconfigure => {}
        }
    }
}

fn log_result(cluster: &str, executed: &Performed<'_>) {
    let action = notation::plan(cluster, &Plan::Do(vec![executed.action.clone()]));
    let action = action.trim_end();
    match &executed.result {
        Ok(result) => tracing::info!(action, %result, "action finished"),
        Err(error) => tracing::info!(action, %error, "action failed"),
    }
}

pub(crate) fn gate_name(refusal: wire::Refusal) -> &'static str {
    match refusal {
        wire::Refusal::Stale => "Stale",
        wire::Refusal::NotMe => "NotMe",
        wire::Refusal::WrongState => "WrongState",
        wire::Refusal::Errant => "Errant",
        wire::Refusal::Blocked => "Blocked",
        wire::Refusal::NoSpace => "NoSpace",
        wire::Refusal::Unknown => "Unknown",
    }
}
