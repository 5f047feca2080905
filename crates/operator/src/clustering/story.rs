//! What happened in a pass, as events: derived from the record before and
//! after, from what was performed, and from the lines of the instances. Pure;
//! never looks at anything but these.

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
use katazuke_core::{Action, Directive, Judgement, Observed};

use super::act::{Effect, Performed};
use super::error::ActError;
use crate::events::{Happening, Reason};

pub(super) use consents::{is_rebuilt, refused as refused_consent};
pub(super) use fenced::{FENCED, told_before};
use opened::killed;
pub(super) use situations::situation;
use undone::{discarded, trimmed};
use volumes::{given_up, volume};

/// About the cluster, or about one instance too.
#[derive(Debug, PartialEq)]
pub(super) struct Told {
    /// The instance whose Pod is to carry it too.
    pub instance: Option<Ordinal>,
    /// What.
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

/// A change of the record that was written in this pass.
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
            format!("{} is the first primary", observed.name(primary.ordinal)),
        )),
        (Some(old), Some(new)) if old.uuid != new.uuid => told.push(instance(
            new.ordinal,
            Reason::PrimaryElected,
            format!(
                "{} is the primary after {} (epoch {})",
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
                "request {id} was not carried out: {}",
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

/// What an OK is worth from now on.
fn level(before: &Record, after: &Record) -> Option<Told> {
    (before.primary.is_some() && before.acknowledge != after.acknowledge).then(|| {
        let note = format!(
            "an acknowledgement proves {} from now on, {} before",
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
            let note = format!("no commit can be acknowledged any more; kept is {kept}");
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
            let note = format!("{from} is left: {}", judgement.why);
            Some(cluster(Reason::FailoverStarted, note))
        }
        Kind::Switchover => {
            let to = named(observed, begun.to);
            let note = format!("{}: from {from} to {to}", wanted_because(id));
            Some(cluster(Reason::SwitchoverStarted, note))
        }
        Kind::Reconfigure => None,
    }
}

/// Who blocked the freeze, where somebody did; else what was judged.
fn refused(observed: &Observed, judgement: &Judgement) -> String {
    let primary = observed.record.primary_ordinal();
    let refusal = primary.and_then(|of| observed.instances.get(&of)?.refusal.as_ref());
    match (refusal, &observed.request) {
        (Some(refusal), _) => refusal.message.clone(),
        (None, Some(request)) if request.to.is_some() && request.to == primary => {
            "that instance is the primary already".to_owned()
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
            format!("from {from} to {primary} (epoch {epoch})"),
        ),
        (Kind::Switchover, Step::Promoting) => (
            Reason::SwitchoverCompleted,
            format!(
                "{}: from {from} to {primary} (epoch {epoch})",
                wanted_because(id)
            ),
        ),
        (Kind::Failover | Kind::Switchover, Step::Fencing | Step::Demoting | Step::Removing) => (
            Reason::TransitionAborted,
            format!(
                "{id} was undone, {primary} stays the primary: {}",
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
            format!("{} may acknowledge", observed.name(acker.ordinal)),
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
                    "{} may no longer acknowledge: the primary has locked it out, and {} of the others hold everything; {}",
                    observed.name(acker.ordinal),
                    after.k,
                    judgement.why
                ),
            ));
        }
    }
    told
}

/// What was performed.
pub(super) fn performed(observed: &Observed, performed: &Performed<'_>) -> Option<Told> {
    let (of, text, reason) = match performed.action {
        Action::Record(_) => return unrecorded(performed),
        Action::Order {
            to,
            uuid: _,
            directive,
        } => (*to, directive.name(), ordered(observed, *to, directive)),
        Action::Role { of, role: _ } => (*of, "setting the role label", None),
        Action::LeadWriters { to } => (
            to.or(observed.record.primary_ordinal())
                .unwrap_or(Ordinal(0)),
            "leading writers to it",
            to.map(|_| (Reason::WritersLed, led(observed))),
        ),
        Action::CreateInstance { ordinal, .. } => (
            *ordinal,
            "creating the instance",
            Some((Reason::InstanceCreated, "its Pod was created".to_owned())),
        ),
        Action::DeletePod { ordinal, why, .. } => (
            *ordinal,
            "deleting the Pod",
            Some((
                Reason::InstanceDeleted,
                format!("its Pod was deleted: {why}"),
            )),
        ),
        Action::KeepVolume { ordinal, .. } | Action::UseVolume { ordinal, .. } => (
            *ordinal,
            "marking its volume",
            volume(observed, performed.action),
        ),
        Action::DeleteVolume(deletable) => (
            deletable.ordinal(),
            "deleting its volume",
            volume(observed, performed.action),
        ),
    };
    let name = observed.name(of);
    match &performed.result {
        Ok(Effect::Labelled { taken_from, .. }) if !taken_from.is_empty() => Some(instance(
            of,
            Reason::FieldTaken,
            format!("{name}: the role label was taken back from {taken_from}"),
        )),
        Ok(Effect::Done | Effect::Started | Effect::Applied | Effect::Labelled { .. }) => {
            reason.map(|(reason, note)| instance(of, reason, format!("{name}: {note}")))
        }
        Ok(Effect::Recorded(_) | Effect::AsWanted) => None,
        Ok(Effect::Refused { gate, message }) => Some(instance(
            of,
            Reason::OrderRefused,
            format!("{name} refused {text} ({gate}): {message}"),
        )),
        Ok(Effect::Failed(message)) => Some(instance(
            of,
            Reason::ActionFailed,
            format!("{name}: {text} failed: {message}"),
        )),
        Err(error) => Some(instance(
            of,
            Reason::ActionFailed,
            format!("{name}: {text}: {error}"),
        )),
    }
}

/// Nothing goes on before the record is written; that it changed meanwhile is no news.
fn unrecorded(performed: &Performed<'_>) -> Option<Told> {
    match &performed.result {
        Ok(_) | Err(ActError::RecordConflict) => None,
        Err(error) => Some(cluster(Reason::ActionFailed, error.to_string())),
    }
}

fn led(observed: &Observed) -> String {
    format!(
        "Service {} did not lead to it a second after it had its label: Katazuke leads there too, \
         until kube-controller-manager has followed",
        manifests::names::primary_service(&observed.cluster)
    )
}

/// Steps that are worth an event when they are done.
fn ordered(observed: &Observed, of: Ordinal, directive: &Directive) -> Option<(Reason, String)> {
    match directive {
        Directive::Promote { k, .. } => Some((
            Reason::PrimaryPromoted,
            format!("is a source, {k} acknowledgements per commit"),
        )),
        Directive::Open { .. } => Some((Reason::PrimaryOpened, "takes writes".to_owned())),
        Directive::OpenReads => Some((
            Reason::ReadsLetThrough,
            "takes reads before everything that it holds is on enough ackers: a row that is read now may vanish with it"
                .to_owned(),
        )),
        Directive::FenceSelf => Some(killed(observed, of)),
        Directive::Clone { .. } => Some((Reason::InstanceCloning, "a clone was begun".to_owned())),
        Directive::Trim { epoch, kept: _ } => {
            Some((Reason::TailTrimmed, trimmed(observed, of, *epoch)?))
        }
        Directive::Discard { epoch, kept: _ } => {
            Some((Reason::TailArchived, discarded(observed, of, *epoch)))
        }
        Directive::DiscardRelayLogs { .. } => Some((
            Reason::TailArchived,
            "relay logs are reset; what of them nobody else has was archived first".to_owned(),
        )),
        Directive::DropArchive {
            name,
            gtids,
            older_than_seconds,
        } => Some((
            Reason::TailDropped,
            archived::expired(name, gtids, *older_than_seconds),
        )),
        Directive::Initialise
        | Directive::Boot
        | Directive::Resume
        | Directive::RenewUuid
        | Directive::Follow { .. }
        | Directive::Admit { .. }
        | Directive::Fence
        | Directive::CatchUp
        | Directive::SemiSync { .. }
        | Directive::ServeReads
        | Directive::CloseReads
        | Directive::Freeze { .. }
        | Directive::Stop
        | Directive::EnsureApp
        | Directive::Enforce => None,
        Directive::PutBack { settings } => Some((
            Reason::SettingPutBack,
            put_back(observed, of, settings)?,
        )),
    }
}

/// Each with what was found, and what to set instead (V6: whoever changed it by
/// hand learns where it is changed).
fn put_back(observed: &Observed, of: Ordinal, settings: &[String]) -> Option<String> {
    let drifted = observed.server(of)?.drift.iter();
    let notes: Vec<String> = drifted
        .filter(|drift| settings.contains(&drift.name))
        .map(|drift| format!("{drift}, and was put back; {}", drift.instead()))
        .collect();
    Some(notes.join(". "))
}

/// What an instance was like in the pass before.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a fact that is told when it changes"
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

/// Changes of instances since the pass before.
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
                format!("{name} has {gtids}: {}", report.message),
            ));
        }
        if was.cloning && !state.cloning && agent.is_some() && state.failure.is_none() {
            told.push(instance(
                of,
                Reason::InstanceCloned,
                format!("{name} was cloned"),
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
                format!("{name}: {failure}"),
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
                format!("{name}: {trouble}"),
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
