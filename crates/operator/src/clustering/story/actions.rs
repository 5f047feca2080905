//! Events for the results of actions.

use katazuke_core::record::Ordinal;
use katazuke_core::{Action, Directive, Observed};

use super::opened::killed;
use super::undone::{discarded, trimmed};
use super::volumes::volume;
use super::{Told, archived, cluster, instance};
use crate::clustering::act::{Effect, Performed};
use crate::clustering::error::ActError;
use crate::events::Reason;

/// Returns the event for an action's result, if it warrants one.
pub(crate) fn performed(observed: &Observed, performed: &Performed<'_>) -> Option<Told> {
    let (of, reason) = match performed.action {
        Action::Record(_) => return unrecorded(performed),
        Action::Order { to, directive, .. } => (*to, ordered(observed, *to, directive)),
        Action::Role { of, role: _ } => (*of, None),
        Action::LeadWriters { to } => (
            to.or(observed.record.primary_ordinal())
                .unwrap_or(Ordinal(0)),
            to.map(|_| (Reason::WritersLed, led(observed))),
        ),
        Action::CreateInstance { ordinal, .. } => (
            *ordinal,
            Some((Reason::InstanceCreated, "The Pod was created.".to_owned())),
        ),
        Action::DeletePod { ordinal, why, .. } => (
            *ordinal,
            Some((
                Reason::InstanceDeleted,
                format!("The Pod was deleted: {why}"),
            )),
        ),
        Action::KeepVolume { ordinal, .. } | Action::UseVolume { ordinal, .. } => {
            (*ordinal, volume(observed, performed.action))
        }
        Action::DeleteVolume(deletable) => {
            (deletable.ordinal(), volume(observed, performed.action))
        }
    };
    let name = observed.name(of);
    let operation = describe_action(performed.action, &name);
    match &performed.result {
        Ok(Effect::Labelled { taken_from, .. }) if !taken_from.is_empty() => Some(instance(
            of,
            Reason::FieldTaken,
            format!(
                "The operator reclaimed the role label of Pod {name} from field manager \
                 {taken_from}."
            ),
        )),
        Ok(Effect::Done | Effect::Started | Effect::Applied | Effect::Labelled { .. }) => {
            reason.map(|(reason, note)| instance(of, reason, format!("{name}: {note}")))
        }
        Ok(Effect::Recorded(_) | Effect::AsWanted) => None,
        Ok(Effect::Refused { gate, message }) => Some(instance(
            of,
            Reason::OrderRefused,
            format!("The agent refused to {operation} ({gate}): {message}"),
        )),
        Ok(Effect::Failed(message)) => Some(instance(
            of,
            Reason::ActionFailed,
            format!("Could not {operation}: {message}"),
        )),
        Err(error) => Some(instance(
            of,
            Reason::ActionFailed,
            format!("Could not {operation}: {error}"),
        )),
    }
}

/// Describes an action on the named instance as a verb phrase, for failure messages.
fn describe_action(action: &Action, name: &str) -> String {
    match action {
        Action::Record(_) => "update the HA record".to_owned(),
        Action::Order { directive, .. } => format!("run command {} on {name}", directive.name()),
        Action::Role { .. } => format!("set the role label of {name}"),
        Action::LeadWriters { .. } => format!("update the fallback EndpointSlice for {name}"),
        Action::CreateInstance { .. } => format!("create instance {name}"),
        Action::DeletePod { .. } => format!("delete Pod {name}"),
        Action::KeepVolume { .. } | Action::UseVolume { .. } => format!("annotate a PVC of {name}"),
        Action::DeleteVolume(_) => format!("delete a PVC of {name}"),
    }
}

/// Reports a failed HA record write, which blocks all progress. Conflicts are routine and ignored.
fn unrecorded(performed: &Performed<'_>) -> Option<Told> {
    match &performed.result {
        Ok(_) | Err(ActError::RecordConflict) => None,
        Err(error) => Some(cluster(
            Reason::ActionFailed,
            format!("Could not update the HA record: {error}"),
        )),
    }
}

fn led(observed: &Observed) -> String {
    format!(
        "Service {} did not route to this Pod within 1 s of its role label being set. The \
         operator added a fallback EndpointSlice until kube-controller-manager catches up.",
        manifests::names::primary_service(&observed.cluster)
    )
}

/// Returns the event reason and message for a successful command, if it warrants an event.
fn ordered(observed: &Observed, of: Ordinal, directive: &Directive) -> Option<(Reason, String)> {
    match directive {
        Directive::Promote { k, .. } => Some((
            Reason::PrimaryPromoted,
            format!("Promoted to primary (required acknowledgements per commit: {k})."),
        )),
        Directive::Open { .. } => Some((
            Reason::PrimaryOpened,
            "The primary now accepts writes.".to_owned(),
        )),
        Directive::OpenReads => Some((
            Reason::ReadsLetThrough,
            "The primary now serves reads, although some transactions have not reached enough \
             semi-sync replicas. Rows read now may be lost if it fails."
                .to_owned(),
        )),
        Directive::FenceSelf => Some(killed(observed, of)),
        Directive::Clone { .. } => Some((Reason::InstanceCloning, "Cloning started.".to_owned())),
        Directive::Trim { epoch, kept: _ } => {
            Some((Reason::TailTrimmed, trimmed(observed, of, *epoch)?))
        }
        Directive::Discard { epoch, kept: _ } => {
            Some((Reason::TailArchived, discarded(observed, of, *epoch)))
        }
        Directive::DiscardRelayLogs { .. } => Some((
            Reason::TailArchived,
            "The relay logs are being reset. Transactions found only in them are saved to a \
             file first."
                .to_owned(),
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
        Directive::PutBack { settings } => {
            Some((Reason::SettingPutBack, put_back(observed, of, settings)?))
        }
    }
}

/// Describes each reverted variable and the supported way to change it.
fn put_back(observed: &Observed, of: Ordinal, settings: &[String]) -> Option<String> {
    let drifted = observed.server(of)?.drift.iter();
    let notes: Vec<String> = drifted
        .filter(|drift| settings.contains(&drift.name))
        .map(|drift| format!("Reverted a manual change ({drift}). {}", drift.instead()))
        .collect();
    Some(notes.join(" "))
}
