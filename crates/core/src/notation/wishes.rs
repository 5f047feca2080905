//! Parses the cluster-level lines `spec:`, `request:`, `consent:`, `waits:` and `left:`.

use super::parse::{claim_uid, generation, gtids, ordinal, uuid};
use super::words::{Result, Words};
use crate::consent::{Consent, Kind, parse};
use crate::observed::{
    Keeping, KeptBecause, LeftVolume, Mode, OnScaleDown, Reads, Rebuild, Request, Seen, Silence,
    Spec, Waits, WhenShort,
};
use crate::record::{Acknowledge, Generation, GivenUp};

pub(super) fn spec(words: &Words) -> Result<Spec> {
    let mode = match words.get("mode") {
        None | Some("run") => Mode::Run,
        Some("paused") => Mode::Paused,
        Some("offline") => Mode::Offline,
        Some("deleting") => Mode::Deleting,
        Some(other) => return Err(format!("unknown mode `{other}`")),
    };
    Ok(Spec {
        replicas: words.number("replicas", 3)?,
        acknowledge: if words.has("fsynced") {
            Acknowledge::Fsynced
        } else {
            Acknowledge::Received
        },
        when_short: if words.has("continue") {
            WhenShort::Continue
        } else {
            WhenShort::Block
        },
        reads: if words.has("strict-reads") {
            Reads::Strict
        } else {
            Reads::Available
        },
        silence_milliseconds: words.milliseconds("silence")?.unwrap_or(5_000),
        rebuild: if words.has("manual-rebuild") {
            Rebuild::Manual
        } else {
            Rebuild::Auto
        },
        on_scale_down: if words.has("delete-volumes") {
            OnScaleDown::Delete
        } else {
            OnScaleDown::Retain
        },
        keep_old_volume_seconds: words.milliseconds("keep-old-volume")?.unwrap_or(0) / 1000,
        keep_archive_seconds: words.milliseconds("keep-archive")?.unwrap_or(0) / 1000,
        adopts: words.has("adopts"),
        mode,
    })
}

pub(super) fn waits(words: &Words) -> Result<Waits> {
    Ok(Waits {
        short_milliseconds: words.milliseconds("short")?.unwrap_or(0),
        closed_milliseconds: words.milliseconds("closed")?.unwrap_or(0),
        full_milliseconds: words.milliseconds("full")?.unwrap_or(0),
        astray_milliseconds: words.milliseconds("astray")?.unwrap_or(0),
        lagging_milliseconds: words.milliseconds_of("lagging")?,
        slow_milliseconds: words.milliseconds_of("slow")?,
        halted_milliseconds: words.milliseconds_of("halted")?,
        frozen_milliseconds: words.milliseconds("frozen")?.unwrap_or(0),
        unfrozen_milliseconds: words.milliseconds_of("unfrozen")?,
        left_milliseconds: words.milliseconds_of("left")?,
    })
}

/// Parses an unused PVC: `left: volume=2 generation=1 kept`, optionally with `replaced-by=2` and
/// `kept-for=60s`. `left: unknown` means that the PVCs were not observed.
pub(super) fn left_volume(left: &mut Seen<Vec<LeftVolume>>, words: &Words) -> Result<()> {
    if words.has("unknown") {
        *left = Seen::Unknown(Silence {
            milliseconds: 0,
            why: "not seen yet".to_owned(),
        });
        return Ok(());
    }
    let of = ordinal(
        words
            .get("volume")
            .ok_or("missing volume= in `left:` line")?,
    )?;
    let age = words.milliseconds("kept-for")?;
    let by: u32 = words.number("replaced-by", 0)?;
    let kept = words.has("kept").then(|| Keeping {
        since: "2026-01-01T00:00:00Z".to_owned(),
        age_seconds: age.map(|milliseconds| milliseconds / 1000),
        why: match by {
            0 => KeptBecause::Other("it is kept in this scenario".to_owned()),
            by => KeptBecause::Replaced(by),
        },
    });
    let generation = words.number("generation", 0)?;
    let mut volumes = left.present().cloned().unwrap_or_default();
    volumes.push(LeftVolume {
        ordinal: of,
        generation,
        uid: claim_uid(of, generation),
        kept,
    });
    *left = Seen::Present(volumes);
    Ok(())
}

/// Parses each `given-up=ordinal/generation`.
pub(super) fn given_up(words: &Words) -> Result<Vec<GivenUp>> {
    let all = words.all("given-up").into_iter();
    all.map(|text| {
        let Generation {
            ordinal,
            generation: number,
        } = generation(text)?;
        Ok(GivenUp {
            instance: ordinal,
            generation: number,
            volume: claim_uid(ordinal, number),
        })
    })
    .collect()
}

pub(super) fn request(words: &Words) -> Result<Request> {
    let id = words.get("id").ok_or("missing id= in request")?.to_owned();
    Ok(Request {
        id,
        to: words.get("to").map(ordinal).transpose()?,
    })
}

/// Parses an annotation key and value, such as `accept-loss epoch=2 instance=shop-1 gtids=a:1-9`.
pub(super) fn consent(text: &str) -> Result<Consent> {
    let text = in_full(text.trim());
    let (word, value) = text.split_once(' ').unwrap_or((&text, ""));
    let kind = Kind::ALL.into_iter().find(|kind| kind.word() == word);
    let kind = kind.ok_or_else(|| format!("unknown approval annotation `{word}`"))?;
    Ok(parse("shop", kind, value))
}

/// Expands abbreviated UUIDs, leaving invalid values unchanged.
pub(super) fn in_full(text: &str) -> String {
    let word = |word: &str| match word.split_once('=') {
        Some(("gtids", set)) => gtids(set).map_or_else(
            |_| word.to_owned(),
            |set| {
                let one_word: String = set.to_string().split_whitespace().collect();
                format!("gtids={one_word}")
            },
        ),
        Some(("uuid", server)) => {
            uuid(server).map_or_else(|_| word.to_owned(), |server| format!("uuid={server}"))
        }
        Some(_) | None => word.to_owned(),
    };
    let words: Vec<String> = text.split_whitespace().map(word).collect();
    words.join(" ")
}
