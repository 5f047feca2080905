//! Formats plans and HA records in the notation.

use gtid::{GtidSet, Uuid};

use crate::action::{Action, Directive};
use crate::observed::Role;
use crate::plan::Plan;
use crate::record::{Acknowledge, Kind, Member, Record, Step, Transition};

/// Formats a plan for the named cluster, with one line per action.
pub fn plan(cluster: &str, plan: &Plan) -> String {
    match plan {
        Plan::Settled => "settled\n".to_owned(),
        Plan::Wait(why) => format!("wait {why}\n"),
        Plan::NeedsHuman(why) => format!("needs-human {why}\n"),
        Plan::Do(actions) => actions
            .iter()
            .map(|action| action_line(cluster, action) + "\n")
            .collect(),
    }
}

pub(super) fn role_word(role: Role) -> &'static str {
    match role {
        Role::Primary => "primary",
        Role::Promoted => "promoted",
        Role::Replica => "replica",
    }
}

fn action_line(cluster: &str, action: &Action) -> String {
    match action {
        Action::Record(record) => format!("record {}", record_words(record)),
        Action::Order { to, directive, .. } => {
            format!("order {cluster}-{to} {}", directive_words(directive))
        }
        Action::Role { of, role } => {
            format!("role {cluster}-{of} {}", role.map_or("none", role_word))
        }
        Action::LeadWriters { to: Some(to) } => format!("lead-writers {cluster}-{to}"),
        Action::LeadWriters { to: None } => "lead-no-writers".to_owned(),
        Action::CreateInstance {
            ordinal,
            generation,
        } => format!("create {cluster}-{ordinal} generation={generation}"),
        Action::DeletePod { ordinal, why, .. } => {
            format!("delete-pod {cluster}-{ordinal} \"{why}\"")
        }
        Action::KeepVolume {
            ordinal,
            generation,
            uid: _,
            gtids,
            why,
        } => {
            let gtids = gtids.as_ref().map_or("unknown".to_owned(), set);
            format!(
                "keep-volume {cluster}-{ordinal} generation={generation} gtids={gtids} \"{why}\""
            )
        }
        Action::UseVolume {
            ordinal,
            generation,
            uid: _,
        } => format!("use-volume {cluster}-{ordinal} generation={generation}"),
        Action::DeleteVolume(volume) => format!(
            "delete-volume {cluster}-{} generation={}",
            volume.ordinal(),
            volume.generation()
        ),
    }
}

fn directive_words(directive: &Directive) -> String {
    let name = directive.name();
    match directive {
        Directive::Initialise
        | Directive::Boot
        | Directive::Resume
        | Directive::RenewUuid
        | Directive::Fence
        | Directive::FenceSelf
        | Directive::CatchUp
        | Directive::ServeReads
        | Directive::OpenReads
        | Directive::CloseReads
        | Directive::Stop
        | Directive::EnsureApp
        | Directive::Enforce => name.to_owned(),
        Directive::Clone { donor, .. } => format!("{name} donor={donor}"),
        Directive::Follow { source, within, .. } => {
            format!("{name} source={source} within={}", set(within))
        }
        Directive::Admit { source_uuid } => format!("{name} source={}", uuid(*source_uuid)),
        Directive::Promote { until, k } => format!("{name} until={} k={k}", set(until)),
        Directive::SemiSync { k } | Directive::Open { k } => format!("{name} k={k}"),
        Directive::Freeze {
            wait_milliseconds, ..
        } => format!("{name} wait={wait_milliseconds}ms"),
        Directive::Trim { epoch, kept } | Directive::Discard { epoch, kept } => {
            format!("{name} epoch={epoch} kept={}", set(kept))
        }
        Directive::PutBack { settings } => format!("{name} {}", settings.join(",")),
        Directive::DiscardRelayLogs { kept } => format!("{name} kept={}", set(kept)),
        Directive::DropArchive {
            name: archive,
            gtids,
            older_than_seconds,
        } => format!(
            "{name} {archive} {} older-than={older_than_seconds}s",
            set(gtids)
        ),
    }
}

pub(super) fn record_words(record: &Record) -> String {
    let mut words = vec![
        format!("v={}", record.version),
        format!("e={}", record.epoch),
    ];
    if let Some(primary) = &record.primary {
        words.push(format!("primary={}", member(primary)));
    }
    words.push(format!("k={}", record.k));
    match (record.acknowledge, record.enforce) {
        (Acknowledge::Received, Acknowledge::Received) => {}
        (Acknowledge::Received, Acknowledge::Fsynced) => words.push("enforce-fsynced".to_owned()),
        (Acknowledge::Fsynced, _) => words.push("fsynced".to_owned()),
    }
    words.push(format!(
        "ackers={}",
        record
            .ackers
            .iter()
            .map(member)
            .collect::<Vec<_>>()
            .join(",")
    ));
    words.push(format!("watermark={}", set(&record.watermark)));
    if let Some(transition) = &record.transition {
        words.push(transition_words(transition));
    }
    for deposed in &record.deposed {
        let strict = match (deposed.strict, deposed.unasked) {
            (false, _) => "loose",
            (true, true) => "unasked",
            (true, false) => "strict",
        };
        words.push(format!(
            "deposed={}/{}/{}/{strict}",
            uuid(deposed.uuid),
            deposed.epoch,
            set(&deposed.kept)
        ));
    }
    if let Some(bootstrap) = &record.bootstrap {
        words.push(format!("bootstrap={}", bootstrap.instance));
    }
    for entry in &record.generations {
        words.push(format!("generation={}/{}", entry.ordinal, entry.generation));
    }
    for entry in &record.given_up {
        words.push(format!("given-up={}/{}", entry.instance, entry.generation));
    }
    for handled in &record.handled_requests {
        words.push(match handled.contains(' ') {
            true => format!("handled=\"{handled}\""),
            false => format!("handled={handled}"),
        });
    }
    for handled in &record.handled_consents {
        words.push(format!("consented=\"{handled}\""));
    }
    if let Some(version) = record.adopted {
        words.push(format!("adopted={version}"));
    }
    if let Some(epoch) = record.not_strict {
        words.push(format!("not-strict={epoch}"));
    }
    words.join(" ")
}

fn transition_words(transition: &Transition) -> String {
    let kind = match transition.kind {
        Kind::Failover => "failover",
        Kind::Switchover => "switchover",
        Kind::Reconfigure => "reconfigure",
    };
    let step = match transition.step {
        Step::Fencing => "fencing",
        Step::Demoting => "demoting",
        Step::Promoting => "promoting",
        Step::Removing => "removing",
    };
    let from = transition.from.or_else(|| transition.out.first().copied());
    let or_dash = |ordinal: Option<crate::Ordinal>| {
        ordinal.map_or("-".to_owned(), |ordinal| ordinal.to_string())
    };
    format!(
        "transition={kind}/{step}/{}/{}/{}",
        transition.since,
        or_dash(from),
        or_dash(transition.to)
    )
}

pub(super) fn member(member: &Member) -> String {
    let life = if member.incarnation == "1" {
        String::new()
    } else {
        format!("/{}", member.incarnation)
    };
    format!("{}/{}{life}", member.ordinal, uuid(member.uuid))
}

/// Formats a UUID, abbreviated if it repeats a single digit.
pub(super) fn uuid(uuid: Uuid) -> String {
    let long = uuid.to_string();
    let first = long.chars().next().unwrap_or_default();
    match long.chars().all(|char| char == first || char == '-') {
        true => first.to_string(),
        false => long,
    }
}

/// Formats a GTID set with abbreviated UUIDs; `-` if empty.
pub fn set(set: &GtidSet) -> String {
    if set.is_empty() {
        return "-".to_owned();
    }
    let mut text = set.to_string().replace('\n', "").replace(", ", ",");
    for server in set.uuids().collect::<Vec<_>>() {
        text = text.replace(&server.to_string(), &uuid(server));
    }
    text
}
