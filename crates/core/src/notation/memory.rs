//! Parses an agent's stored HA record: `told="e=2 primary=0/a k=1 ackers=1/b,2/c"`, or `told=other`
//! for a volume from another cluster.

use super::parse::member;
use super::words::{Result, Words};
use crate::alone::Told;
use crate::observed::Memory;
use crate::record::Acknowledge;

pub(super) fn memory(words: &Words, seen_version: u64) -> Result<Memory> {
    let text = match words.get("told") {
        None => return Ok(Memory::Nothing),
        Some("other") => return Ok(Memory::OfAnotherResource),
        Some(text) => text,
    };
    let words = Words::new(text);
    let ackers = words.get("ackers").unwrap_or_default().split(',');
    let told = Told {
        version: seen_version,
        epoch: words.number("e", 0)?,
        instances: words.number("instances", 3)?,
        primary: words.get("primary").map(member).transpose()?,
        k: words.number("k", 0)?,
        ackers: ackers
            .filter(|part| !part.is_empty())
            .map(member)
            .collect::<Result<_>>()?,
        watermark: words.gtids("watermark")?,
        transition: words.get("transition").map(str::to_owned),
    };
    let enforce = match words.has("fsynced") {
        true => Acknowledge::Fsynced,
        false => Acknowledge::Received,
    };
    words.all_used()?;
    Ok(Memory::Record {
        told: Box::new(told),
        enforce,
    })
}
