//! Parses text into [`Observed`]. Unknown keywords are errors, so that a typo cannot silently
//! select a default.

use std::collections::{BTreeMap, BTreeSet};

use gtid::{GtidSet, Uuid};
use thiserror::Error;

use super::disk::{archives, on_disk};
use super::memory::memory;
use super::server::{everybody, server};
use super::wishes::{consent, given_up, in_full, left_volume, request, spec, waits};
use super::words::{Result, Words};

use crate::flush::Flush;
use crate::last_use::put_off;
use crate::observed::{
    Agent, ByHand, Claim, Instance, Mysqld, Observed, OnDisk, Pod, PutOff, Refusal, Request, Role,
    Seen, Silence, Volume, Waits,
};
use crate::record::{
    Acknowledge, Bootstrap, Deposed, Generation, Kind, Member, Ordinal, Record, Step, Transition,
};
use crate::room::Room;
use crate::route::Route;

/// A syntax error and its location.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("line {line}: {what}")]
pub struct ParseError {
    /// The line number, starting at 1.
    pub line: usize,
    /// A description of the error.
    pub what: String,
}

/// Parses a cluster snapshot.
pub fn observed(text: &str) -> std::result::Result<Observed, ParseError> {
    let mut seen = Observed {
        cluster: "shop".to_owned(),
        namespace: "db".to_owned(),
        spec: spec(&Words::new("")).map_err(|what| ParseError { line: 0, what })?,
        put_off: PutOff::default(),
        record: Record::default(),
        instances: BTreeMap::new(),
        left: Seen::Present(Vec::new()),
        request: None,
        strange_request: None,
        is_rolling_out: false,
        consents: Vec::new(),
        by_hand: ByHand::default(),
        unknown_annotations: Vec::new(),
        writers_led_to: None,
        waits: Waits::default(),
    };
    for (number, line) in text.lines().enumerate() {
        let line = line.split('#').next().unwrap_or_default().trim();
        if line.is_empty() {
            continue;
        }
        read_line(&mut seen, line).map_err(|what| ParseError {
            line: number + 1,
            what,
        })?;
    }
    at_rest(&mut seen);
    Ok(put_off(seen))
}

/// Without `open-to`, a server has unlocked accounts for all listed instances.
fn at_rest(seen: &mut Observed) {
    let there: BTreeSet<Ordinal> = seen.instances.keys().copied().collect();
    for instance in seen.instances.values_mut() {
        if let Seen::Present(Agent {
            mysqld: Mysqld::Running(server),
            ..
        }) = &mut instance.agent
            && server.open_to == Some(everybody())
        {
            server.open_to = Some(there.clone());
        }
    }
}

fn read_line(seen: &mut Observed, line: &str) -> Result<()> {
    let (head, rest) = line
        .split_once(':')
        .ok_or_else(|| format!("missing colon in `{line}`"))?;
    let words = Words::new(rest);
    match head {
        "spec" => seen.spec = spec(&words)?,
        "record" => seen.record = record(&words)?,
        "request" => seen.request = Some(request(&words)?),
        "waits" => seen.waits = waits(&words)?,
        "status" => seen.is_rolling_out = words.has("rolling-out"),
        "consent" => {
            seen.consents.push(consent(rest)?);
            return Ok(());
        }
        "switchover" => {
            match Request::parse(&seen.cluster, rest) {
                Ok(request) => seen.request = request,
                Err(text) => seen.strange_request = Some(text),
            }
            return Ok(());
        }
        "writers" => {
            let all = rest.split(',').map(str::trim).filter(|one| !one.is_empty());
            let mut route = Route::default();
            for one in all {
                match one.strip_prefix('+') {
                    Some(ours) => route.ours = Some(ordinal(ours)?),
                    None => drop(route.theirs.insert(ordinal(one)?)),
                }
            }
            seen.writers_led_to = Some(route);
            return Ok(());
        }
        "unknown" => {
            seen.unknown_annotations.push(rest.trim().to_owned());
            return Ok(());
        }
        "fenced" => {
            let was_out = |word: &&str| word.contains("/out");
            let out: Vec<&str> = rest.split(',').filter(was_out).collect();
            let names = |text: &str| ByHand::parse(&seen.cluster, &text.replace("/out", ""));
            seen.by_hand = ByHand {
                out: names(&out.join(",")).fenced,
                ..names(rest)
            };
            return Ok(());
        }
        "left" => left_volume(&mut seen.left, &words)?,
        name => {
            let ordinal = name
                .rsplit_once('-')
                .and_then(|(_, number)| number.parse().ok());
            let ordinal =
                Ordinal(ordinal.ok_or_else(|| format!("invalid instance name `{name}`"))?);
            let instance = instance(&words, ordinal, &seen.record)?;
            seen.instances.insert(ordinal, instance);
        }
    }
    words.all_used()
}

pub(super) fn uuid(text: &str) -> Result<Uuid> {
    let long = match text.len() {
        1 => [8, 4, 4, 4, 12].map(|count| text.repeat(count)).join("-"),
        _ => text.to_owned(),
    };
    long.parse().map_err(|_| format!("invalid UUID `{text}`"))
}

pub(super) fn gtids(text: &str) -> Result<GtidSet> {
    let mut set = GtidSet::new();
    for part in text
        .split(',')
        .filter(|part| !part.is_empty() && *part != "-")
    {
        let (server, rest) = part
            .split_once(':')
            .ok_or_else(|| format!("invalid GTID set `{part}`"))?;
        let long: GtidSet = format!("{}:{rest}", uuid(server)?)
            .parse()
            .map_err(|error| format!("invalid GTID set `{part}`: {error}"))?;
        set = set.union(&long);
    }
    Ok(set)
}

pub(super) fn ordinal(text: &str) -> Result<Ordinal> {
    text.parse()
        .map(Ordinal)
        .map_err(|_| format!("invalid ordinal `{text}`"))
}

/// A synthetic PVC UID. Generation 0 has no suffix, as in replication account names.
pub(super) fn claim_uid(of: Ordinal, generation: u32) -> String {
    match generation {
        0 => format!("claim-{of}"),
        _ => format!("claim-{of}.{generation}"),
    }
}

/// Parses `ordinal/uuid` or `ordinal/uuid/incarnation`.
pub(super) fn member(text: &str) -> Result<Member> {
    let mut parts = text.split('/');
    let number = ordinal(parts.next().unwrap_or_default())?;
    let uuid = uuid(
        parts
            .next()
            .ok_or_else(|| format!("invalid member `{text}`: expected ordinal/uuid"))?,
    )?;
    let incarnation = parts.next().map_or_else(|| "1".to_owned(), str::to_owned);
    Ok(Member {
        ordinal: number,
        uuid,
        incarnation,
    })
}

fn record(words: &Words) -> Result<Record> {
    let ackers = words
        .get("ackers")
        .unwrap_or_default()
        .split(',')
        .filter(|part| !part.is_empty());
    let bootstrap = words.get("bootstrap").map(ordinal).transpose()?;
    Ok(Record {
        version: words.number("v", 0)?,
        epoch: words.number("e", 0)?,
        primary: words.get("primary").map(member).transpose()?,
        k: words.number("k", 0)?,
        acknowledge: if words.has("fsynced") {
            Acknowledge::Fsynced
        } else {
            Acknowledge::Received
        },
        enforce: if words.has("fsynced") || words.has("enforce-fsynced") {
            Acknowledge::Fsynced
        } else {
            Acknowledge::Received
        },
        ackers: ackers.map(member).collect::<Result<_>>()?,
        watermark: words.gtids("watermark")?,
        transition: words.get("transition").map(transition).transpose()?,
        deposed: words
            .all("deposed")
            .into_iter()
            .map(deposed)
            .collect::<Result<_>>()?,
        bootstrap: bootstrap.map(|instance| Bootstrap {
            instance,
            volume: claim_uid(instance, 0),
        }),
        generations: words
            .all("generation")
            .into_iter()
            .map(generation)
            .collect::<Result<_>>()?,
        given_up: given_up(words)?,
        handled_requests: words
            .all("handled")
            .into_iter()
            .map(str::to_owned)
            .collect(),
        handled_consents: words.all("consented").into_iter().map(in_full).collect(),
        adopted: words
            .get("adopted")
            .map(str::parse)
            .transpose()
            .map_err(|_| "invalid version in adopted=")?,
        not_strict: words
            .get("not-strict")
            .map(str::parse)
            .transpose()
            .map_err(|_| "invalid epoch in not-strict=")?,
    })
}

/// Parses `kind/step/since/from/to`, with `-` for an absent instance.
fn transition(text: &str) -> Result<Transition> {
    let parts: Vec<&str> = text.split('/').collect();
    let [kind, step, since, from, to] = parts.as_slice() else {
        return Err(format!("expected kind/step/since/from/to, got `{text}`"));
    };
    let kind = match *kind {
        "failover" => Kind::Failover,
        "switchover" => Kind::Switchover,
        "reconfigure" => Kind::Reconfigure,
        other => return Err(format!("unknown transition kind `{other}`")),
    };
    let step = match *step {
        "fencing" => Step::Fencing,
        "demoting" => Step::Demoting,
        "promoting" => Step::Promoting,
        "removing" => Step::Removing,
        other => return Err(format!("unknown transition step `{other}`")),
    };
    let optional = |text: &str| {
        if text == "-" {
            Ok(None)
        } else {
            ordinal(text).map(Some)
        }
    };
    let from = optional(from)?;
    Ok(Transition {
        id: "t".to_owned(),
        kind,
        step,
        since: since
            .parse()
            .map_err(|_| format!("invalid version `{since}`"))?,
        from: if kind == Kind::Reconfigure {
            None
        } else {
            from
        },
        to: optional(to)?,
        out: if kind == Kind::Reconfigure {
            from.into_iter().collect()
        } else {
            Vec::new()
        },
    })
}

/// `a/epoch/kept/strict`, `…/unasked` or `…/loose`.
fn deposed(text: &str) -> Result<Deposed> {
    let parts: Vec<&str> = text.split('/').collect();
    let [server, epoch, kept, strict] = parts.as_slice() else {
        return Err(format!("expected uuid/epoch/kept/strict, got `{text}`"));
    };
    Ok(Deposed {
        uuid: uuid(server)?,
        epoch: epoch
            .parse()
            .map_err(|_| format!("invalid epoch `{epoch}`"))?,
        kept: gtids(kept)?,
        strict: *strict != "loose",
        unasked: *strict == "unasked",
        why: "scenario".to_owned(),
    })
}

/// Parses `ordinal/generation`.
pub(super) fn generation(text: &str) -> Result<Generation> {
    let (instance, number) = text
        .split_once('/')
        .ok_or_else(|| format!("expected ordinal/generation, got `{text}`"))?;
    let generation = number
        .parse()
        .map_err(|_| format!("invalid volume generation `{number}`"))?;
    Ok(Generation {
        ordinal: ordinal(instance)?,
        generation,
    })
}

fn instance(words: &Words, ordinal: Ordinal, record: &Record) -> Result<Instance> {
    let pod = Pod {
        uid: format!("pod-{ordinal}"),
        deleting: words.has("deleting"),
        ended: words.has("ended"),
        role: match words.get("role") {
            None => None,
            Some("primary") => Some(Role::Primary),
            Some("promoted") => Some(Role::Promoted),
            Some("replica") => Some(Role::Replica),
            Some(other) => return Err(format!("unknown role `{other}`")),
        },
        outdated: words.has("outdated"),
        trouble: words.get("trouble").map(str::to_owned),
        trouble_reason: words
            .get("trouble")
            .map(|_| words.get("reason").unwrap_or("Trouble").to_owned()),
    };
    let generation = words.number("claim", 0)?;
    let claim = Claim {
        uid: claim_uid(ordinal, generation),
        generation,
        served: !words.has("never-served"),
        kept: words.has("kept"),
        marked: words.has("kept") || words.has("retained"),
        deleting: words.has("claim-deleting"),
    };
    let refusal = words.get("refused").map(|act| Refusal {
        act: act.to_owned(),
        version: record.version,
        message: "refused in this scenario".to_owned(),
    });
    let silent = words.milliseconds("silent")?;
    let agent = match (silent, words.has("nopod"), words.has("noagent")) {
        (Some(milliseconds), _, _) => Seen::Unknown(Silence {
            milliseconds,
            why: "no answer".to_owned(),
        }),
        (None, true, _) | (None, _, true) => Seen::Absent,
        (None, false, false) => Seen::Present(agent(words, record)?),
    };
    let pod = if words.has("nopod") || words.has("podless") {
        Seen::Absent
    } else {
        Seen::Present(pod)
    };
    Ok(Instance {
        pod,
        claim: if words.has("no-claim") {
            Seen::Absent
        } else {
            Seen::Present(claim)
        },
        agent,
        refusal,
    })
}

fn agent(words: &Words, record: &Record) -> Result<Agent> {
    let source_silent = words.milliseconds("source-silent")?;
    let seen_version = words.number("seen", record.version)?;
    let (volume, mysqld) = volume_and_mysqld(words, seen_version, record.enforce)?;
    let follows = matches!(&mysqld, Mysqld::Running(server) if server.replication.is_some());
    Ok(Agent {
        incarnation: words.get("life").unwrap_or("1").to_owned(),
        seen_version,
        self_fenced: words
            .get("self-fenced")
            .map(str::parse)
            .transpose()
            .map_err(|_| "invalid version in self-fenced=")?,
        not_strict: words
            .all("not-strict")
            .into_iter()
            .filter_map(|epoch| epoch.parse().ok())
            .collect(),
        volume,
        mysqld,
        terminating: words.has("terminating"),
        job: words.get("job").map(str::to_owned),
        job_failure: words.get("job-failure").map(str::to_owned),
        settled_milliseconds: words.milliseconds("settled")?.unwrap_or(60_000),
        unanswered_milliseconds: words.milliseconds("unanswered")?.unwrap_or(0),
        source_silent_milliseconds: source_silent.or(follows.then_some(100)),
        room: match (words.has("full"), words.has("scarce")) {
            (true, _) => Room::Full,
            (false, true) => Room::Scarce,
            (false, false) => Room::Enough,
        },
        flush: words.milliseconds("flush")?.map(|milliseconds| Flush {
            milliseconds,
            since: "2026-01-01T00:00:00Z".to_owned(),
        }),
        archives: archives(words)?,
        resumed_alone: None,
        memory: memory(words, seen_version)?,
    })
}

fn volume_and_mysqld(
    words: &Words,
    seen_version: u64,
    level: Acknowledge,
) -> Result<(Volume, Mysqld)> {
    let gated = Mysqld::Gated {
        failed_starts: words.number("failed-starts", 0)?,
        message: words.get("error").map(str::to_owned),
    };
    if let Some(_running) = words.get("running") {
        let data = OnDisk {
            uuid: None,
            binlog: GtidSet::new(),
            relay: GtidSet::new(),
            tail: Vec::new(),
            undo: None,
        };
        return Ok((
            Volume::Data(data),
            Mysqld::Running(server(words, seen_version, level)?),
        ));
    }
    let volume = if words.has("empty") {
        Volume::Empty
    } else if words.has("locked") {
        Volume::Locked
    } else if words.has("half-clone") {
        Volume::PartialClone
    } else if words.has("half-initialised") {
        Volume::PartialInitialise
    } else if let Some(message) = words.get("unreadable") {
        Volume::Unreadable(message.to_owned())
    } else {
        Volume::Data(on_disk(words)?)
    };
    let mysqld = if words.has("starting") {
        Mysqld::Starting
    } else {
        gated
    };
    Ok((volume, mysqld))
}
