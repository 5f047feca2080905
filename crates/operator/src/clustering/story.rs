//! Derives events from HA record updates, action results and instance changes, without I/O.

mod actions;
mod alone;
pub(super) mod archived;
mod consents;
mod fenced;
mod opened;
mod situations;
mod undone;
mod volumes;

use std::collections::BTreeMap;

use katazuke_core::conditions::InstanceReport;
use katazuke_core::last_use::is_last_use;
use katazuke_core::plan::wanted_because;
use katazuke_core::record::{Kind, Ordinal, Record, Step, Transition, id_of};
use katazuke_core::{Judgement, Observed};

use crate::events::{Happening, Reason};

pub(super) use actions::performed;
pub(super) use consents::{is_rebuilt, rejected_annotation_event};
pub(super) use fenced::{FENCED, told_before};
pub(super) use situations::situation;
use volumes::given_up;

/// An event for the MySQLCluster and, optionally, one of its Pods.
#[derive(Debug, PartialEq)]
pub(super) struct Told {
    /// The instance whose Pod also receives the event.
    pub instance: Option<Ordinal>,
    pub happening: Happening,
}

fn cluster(reason: Reason, note: impl Into<String>) -> Told {
    Told {
        instance: None,
        happening: Happening::new(reason, note),
    }
}

fn instance(of: Ordinal, reason: Reason, note: impl Into<String>) -> Told {
    Told {
        instance: Some(of),
        happening: Happening::new(reason, note),
    }
}

/// Returns the events for an HA record update.
pub(super) fn record(observed: &Observed, judgement: &Judgement, after: &Record) -> Vec<Told> {
    let before = &observed.record;
    if is_rebuilt(before, after) {
        return consents::rebuilt(observed, before, after);
    }
    let mut told = transition(observed, judgement, before.transition.as_ref(), after);
    let (from, to) = (before.primary_ordinal(), after.primary_ordinal());
    match (&before.primary, &after.primary) {
        (None, Some(primary)) => told.push(cluster(
            Reason::ClusterBootstrapped,
            format!(
                "The cluster was bootstrapped with {} as its first primary.",
                observed.name(primary.ordinal)
            ),
        )),
        (Some(old), Some(new)) if old.uuid != new.uuid => told.push(instance(
            new.ordinal,
            Reason::PrimaryElected,
            format!(
                "{} was elected primary, replacing {} (epoch {}).",
                named(observed, to),
                named(observed, from),
                after.epoch
            ),
        )),
        (Some(_), Some(_) | None) | (None, None) => {}
    }
    if after.handled_requests != before.handled_requests && from == to && after.transition.is_none()
    {
        let id = after.handled_requests.last().map_or("", |last| id_of(last));
        told.push(cluster(
            Reason::SwitchoverRefused,
            format!(
                "Switchover request {id} was rejected: {}",
                refused(observed, judgement)
            ),
        ));
    }
    told.extend(consents::handled(before, after));
    told.extend(level(before, after));
    told.extend(given_up(observed, after));
    told.extend(ackers(observed, judgement, before, after));
    told
}

fn level(before: &Record, after: &Record) -> Option<Told> {
    (before.primary.is_some() && before.acknowledge != after.acknowledge).then(|| {
        let note = format!(
            "The durability level changed to {} (previously {}).",
            after.acknowledge.name(),
            before.acknowledge.name()
        );
        cluster(Reason::DurabilityChanged, note)
    })
}

fn transition(
    observed: &Observed,
    judgement: &Judgement,
    before: Option<&Transition>,
    after: &Record,
) -> Vec<Told> {
    let told = match (before, &after.transition) {
        (None, Some(begun)) => began(observed, judgement, begun),
        (
            Some(was),
            Some(Transition {
                step: Step::Promoting,
                kind: Kind::Failover,
                ..
            }),
        ) if was.step != Step::Promoting => {
            let kept = &after.watermark;
            let note = format!(
                "The semi-sync replicas are fenced, so the old primary can no longer confirm \
                 commits. Preserved GTID set: {kept}"
            );
            Some(cluster(Reason::AckersFenced, note))
        }
        (Some(ended), None) => over(observed, judgement, ended, after),
        (Some(_), Some(_)) | (None, None) => None,
    };
    told.into_iter().collect()
}

fn named(observed: &Observed, of: Option<Ordinal>) -> String {
    of.map_or_else(|| "none".to_owned(), |of| observed.name(of))
}

fn began(observed: &Observed, judgement: &Judgement, begun: &Transition) -> Option<Told> {
    let (id, from) = (&begun.id, named(observed, begun.from));
    match begun.kind {
        Kind::Failover => {
            let note = format!("Failover from {from} started. {}", judgement.why);
            Some(cluster(Reason::FailoverStarted, note))
        }
        Kind::Switchover => {
            let to = named(observed, begun.to);
            let note = format!(
                "Switchover from {from} to {to} started: {}",
                wanted_because(id)
            );
            Some(cluster(Reason::SwitchoverStarted, note))
        }
        Kind::Reconfigure => None,
    }
}

/// Explains why a transition did not proceed, preferring the primary's own rejection message.
fn refused(observed: &Observed, judgement: &Judgement) -> String {
    let primary = observed.record.primary_ordinal();
    let refusal = primary.and_then(|of| observed.instances.get(&of)?.refusal.as_ref());
    match (refusal, &observed.request) {
        (Some(refusal), _) => refusal.message.clone(),
        (None, Some(request)) if request.to.is_some() && request.to == primary => {
            "The target instance is already the primary.".to_owned()
        }
        (None, Some(_) | None) => judgement.why.clone(),
    }
}

fn over(
    observed: &Observed,
    judgement: &Judgement,
    ended: &Transition,
    after: &Record,
) -> Option<Told> {
    let (id, from) = (&ended.id, named(observed, ended.from));
    let (primary, epoch) = (named(observed, after.primary_ordinal()), after.epoch);
    let (reason, note) = match (ended.kind, ended.step) {
        (Kind::Failover, Step::Promoting) => (
            Reason::FailoverCompleted,
            format!("Failover completed from {from} to {primary} (epoch {epoch})."),
        ),
        (Kind::Switchover, Step::Promoting) => (
            Reason::SwitchoverCompleted,
            format!(
                "Switchover completed from {from} to {primary} (epoch {epoch}): {}",
                wanted_because(id)
            ),
        ),
        (Kind::Failover | Kind::Switchover, Step::Fencing | Step::Demoting | Step::Removing) => (
            Reason::TransitionAborted,
            format!(
                "Primary change {id} was aborted and {primary} remains the primary: {}",
                refused(observed, judgement)
            ),
        ),
        (Kind::Reconfigure, Step::Fencing | Step::Demoting | Step::Removing | Step::Promoting) => {
            return None;
        }
    };
    Some(cluster(reason, note))
}

fn ackers(
    observed: &Observed,
    judgement: &Judgement,
    before: &Record,
    after: &Record,
) -> Vec<Told> {
    let mut told = Vec::new();
    for acker in after
        .ackers
        .iter()
        .filter(|acker| !before.ackers.contains(acker))
    {
        told.push(instance(
            acker.ordinal,
            Reason::InstanceRejoined,
            format!(
                "{} joined as a semi-sync replica.",
                observed.name(acker.ordinal)
            ),
        ));
    }
    let changed_primary = before.primary_ordinal() != after.primary_ordinal();
    for acker in before
        .ackers
        .iter()
        .filter(|acker| after.acker(acker.ordinal).is_none())
    {
        if !changed_primary {
            told.push(instance(
                acker.ordinal,
                Reason::AckerRemoved,
                format!(
                    "{} was removed from the semi-sync replicas. The primary has blocked its \
                     replication, and all acknowledged transactions are on at least {} of the \
                     others. {}",
                    observed.name(acker.ordinal),
                    after.k,
                    judgement.why
                ),
            ));
        }
    }
    told
}

/// The state of an instance that is compared between passes to emit events.
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent flags, each with its own event"
)]
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Former {
    situation: &'static str,
    cloning: bool,
    failure: Option<String>,
    trouble: Option<String>,
    resumed_alone: Option<String>,
    leaves: bool,
    fenced: bool,
    loses_volume: bool,
}

/// Returns the events for instance changes since the previous pass.
pub(super) fn instances(
    observed: &Observed,
    reports: &[InstanceReport],
    former: &mut BTreeMap<Ordinal, Former>,
) -> Vec<Told> {
    let mut told = Vec::new();
    let mut now = BTreeMap::new();
    for report in reports {
        let of = report.ordinal;
        let name = observed.name(of);
        let agent = observed.agent(of);
        let pod = observed
            .instances
            .get(&of)
            .and_then(|instance| instance.pod.present());
        let was = former.get(&of).cloned().unwrap_or_default();
        let state = Former {
            situation: report.situation,
            cloning: agent
                .and_then(|agent| agent.job.as_deref())
                .is_some_and(|job| job.starts_with("Clone")),
            failure: agent.and_then(|agent| agent.job_failure.clone()),
            trouble: pod.and_then(|pod| pod.trouble.clone()),
            resumed_alone: agent.and_then(|agent| agent.resumed_alone.clone()),
            leaves: observed.is_extra(of),
            fenced: fenced::is_fenced(observed, report, &was),
            loses_volume: is_last_use(observed, of),
        };
        if state.situation == "ErrantUnproven" && was.situation != "ErrantUnproven" {
            let gtids = report.errant.clone().unwrap_or_default();
            told.push(instance(
                of,
                Reason::ErrantUnproven,
                format!("{name} has errant transactions {gtids}. {}", report.message),
            ));
        }
        if was.cloning && !state.cloning && agent.is_some() && state.failure.is_none() {
            told.push(instance(
                of,
                Reason::InstanceCloned,
                format!("{name} finished cloning."),
            ));
        }
        if let Some(failure) = state
            .failure
            .as_ref()
            .filter(|_| state.failure != was.failure)
        {
            told.push(instance(
                of,
                Reason::JobFailed,
                format!("A background job failed on {name}: {failure}"),
            ));
        }
        if let Some(trouble) = state
            .trouble
            .as_ref()
            .filter(|_| state.trouble != was.trouble)
        {
            told.push(instance(
                of,
                Reason::InstanceTrouble,
                format!("Pod {name} is not running: {trouble}"),
            ));
        }
        told.extend(volumes::leaves(observed, of, &state, &was));
        told.extend(volumes::loses(observed, of, &state, &was));
        told.extend(alone::resumed(of, &name, &state, &was));
        told.extend(fenced::changed(&name, report, &state, &was));
        now.insert(of, state);
    }
    *former = now;
    told
}

#[cfg(test)]
mod drifts;
#[cfg(test)]
mod tails;
