//! Parses the HA record.

use katazuke_core::record::{
    Bootstrap, DurabilityLevel, Epoch, FormerPrimary, Record, Transition, TransitionPhase,
    TransitionType, Version, VolumeGeneration,
};

use crate::cluster::{expand_uuids, parse_pending_deletions};
use crate::tokens::{Result, Tokens};
use crate::{parse_gtids, parse_member, parse_ordinal, parse_uuid, pvc_uid};

pub(crate) fn parse_record(tokens: &Tokens) -> Result<Record> {
    let ackers = tokens
        .get("ackers")
        .unwrap_or_default()
        .split(',')
        .filter(|part| !part.is_empty());
    let bootstrap = tokens.get("bootstrap").map(parse_ordinal).transpose()?;
    Ok(Record {
        version: Version(tokens.number("v", 0)?),
        epoch: Epoch(tokens.number("e", 0)?),
        primary: tokens.get("primary").map(parse_member).transpose()?,
        k: tokens.number("k", 0)?,
        acknowledge: if tokens.has("fsynced") {
            DurabilityLevel::Fsynced
        } else {
            DurabilityLevel::Received
        },
        enforce: if tokens.has("fsynced") || tokens.has("enforce-fsynced") {
            DurabilityLevel::Fsynced
        } else {
            DurabilityLevel::Received
        },
        ackers: ackers.map(parse_member).collect::<Result<_>>()?,
        watermark: tokens.gtids("watermark")?,
        transition: tokens.get("transition").map(parse_transition).transpose()?,
        deposed: tokens
            .all("deposed")
            .into_iter()
            .map(parse_former_primary)
            .collect::<Result<_>>()?,
        bootstrap: bootstrap.map(|instance| Bootstrap {
            instance,
            volume: pvc_uid(instance, 0),
        }),
        generations: tokens
            .all("generation")
            .into_iter()
            .map(parse_generation)
            .collect::<Result<_>>()?,
        given_up: parse_pending_deletions(tokens)?,
        handled_requests: tokens
            .all("handled")
            .into_iter()
            .map(str::to_owned)
            .collect(),
        handled_consents: tokens
            .all("consented")
            .into_iter()
            .map(expand_uuids)
            .collect(),
        standby: tokens.has("standby"),
        demotion: crate::source::parse_demotion(tokens)?,
        adopted: tokens
            .get("adopted")
            .map(|text| text.parse().map(Version))
            .transpose()
            .map_err(|_| "invalid version in adopted=")?,
        differences: Vec::new(),
        not_strict: tokens
            .get("not-strict")
            .map(|text| text.parse().map(Epoch))
            .transpose()
            .map_err(|_| "invalid epoch in not-strict=")?,
    })
}

/// Parses `kind/step/since/from/to`, with `-` for an absent instance.
fn parse_transition(text: &str) -> Result<Transition> {
    let parts: Vec<&str> = text.split('/').collect();
    let [kind, step, since, from, to] = parts.as_slice() else {
        return Err(format!("expected kind/step/since/from/to, got `{text}`"));
    };
    let kind = match *kind {
        "failover" => TransitionType::Failover,
        "switchover" => TransitionType::Switchover,
        "reconfigure" => TransitionType::Reconfigure,
        other => return Err(format!("unknown transition kind `{other}`")),
    };
    let step = match *step {
        "fencing" => TransitionPhase::Fencing,
        "demoting" => TransitionPhase::Demoting,
        "promoting" => TransitionPhase::Promoting,
        "removing" => TransitionPhase::Removing,
        other => return Err(format!("unknown transition step `{other}`")),
    };
    let optional = |text: &str| {
        if text == "-" {
            Ok(None)
        } else {
            parse_ordinal(text).map(Some)
        }
    };
    let from = optional(from)?;
    Ok(Transition {
        id: "t".to_owned(),
        kind,
        step,
        since: since
            .parse()
            .map(Version)
            .map_err(|_| format!("invalid version `{since}`"))?,
        from: if kind == TransitionType::Reconfigure {
            None
        } else {
            from
        },
        to: optional(to)?,
        out: if kind == TransitionType::Reconfigure {
            from.into_iter().collect()
        } else {
            Vec::new()
        },
    })
}

/// `a/epoch/kept/strict`, `…/unasked` or `…/loose`.
fn parse_former_primary(text: &str) -> Result<FormerPrimary> {
    let parts: Vec<&str> = text.split('/').collect();
    let [server, epoch, kept, strict] = parts.as_slice() else {
        return Err(format!("expected uuid/epoch/kept/strict, got `{text}`"));
    };
    Ok(FormerPrimary {
        uuid: parse_uuid(server)?,
        epoch: epoch
            .parse()
            .map(Epoch)
            .map_err(|_| format!("invalid epoch `{epoch}`"))?,
        kept: parse_gtids(kept)?,
        strict: *strict != "loose",
        unasked: *strict == "unasked",
        why: "scenario".to_owned(),
    })
}

/// Parses `ordinal/generation`.
pub(crate) fn parse_generation(text: &str) -> Result<VolumeGeneration> {
    let (instance, number) = text
        .split_once('/')
        .ok_or_else(|| format!("expected ordinal/generation, got `{text}`"))?;
    let generation = number
        .parse()
        .map_err(|_| format!("invalid volume generation `{number}`"))?;
    Ok(VolumeGeneration {
        ordinal: parse_ordinal(instance)?,
        generation,
    })
}
