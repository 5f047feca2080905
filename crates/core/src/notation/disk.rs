//! Parses the state of a data directory and its saved rolled-back transactions.

use gtid::GtidSet;

use super::parse::{gtids, uuid};
use super::words::{Result, Words};
use crate::observed::{Archive, OnDisk, Tail, Undo, Undoing};

pub(super) fn on_disk(words: &Words) -> Result<OnDisk> {
    let Some(server) = words.get("gated").or_else(|| words.get("data")) else {
        return Err(
            "missing instance state: expected running=, gated=, empty, locked, half-clone, \
             silent= or nopod"
                .to_owned(),
        );
    };
    let last = Tail {
        gtids: words.gtids("tail")?,
        order: match words.has("unordered") {
            true => Vec::new(),
            false => in_order(words.get("tail").unwrap_or_default())?,
        },
        in_use: words.has("crashed"),
        stopped: words.has("stopped"),
    };
    let older = words.get("older").map(|text| {
        Ok(Tail {
            gtids: gtids(text)?,
            order: Vec::new(),
            in_use: false,
            stopped: false,
        })
    });
    Ok(OnDisk {
        uuid: (server != "-").then(|| uuid(server)).transpose()?,
        binlog: words.gtids("binlog")?,
        relay: words.gtids("relay")?,
        tail: older.into_iter().chain([Ok(last)]).collect::<Result<_>>()?,
        undo: words.get("undo").map(undo).transpose()?,
    })
}

/// Splits a GTID set such as `b:1-3,a:8-13`, taking the written order as the binlog order.
fn in_order(text: &str) -> Result<Vec<GtidSet>> {
    let parts = text.split(',').filter(|part| !part.is_empty());
    parts.map(gtids).collect()
}

/// Parses `trim/a/2/a:1-11` or `discard/…`: method, server UUID, epoch and retained GTIDs.
fn undo(text: &str) -> Result<Undo> {
    let parts: Vec<&str> = text.split('/').collect();
    let [how, server, epoch, kept] = parts.as_slice() else {
        return Err(format!(
            "invalid rollback marker `{text}`: expected method/uuid/epoch/kept"
        ));
    };
    Ok(Undo {
        uuid: uuid(server)?,
        epoch: epoch
            .parse()
            .map_err(|_| format!("invalid epoch `{epoch}`"))?,
        kept: gtids(kept)?,
        how: match *how {
            "trim" => Undoing::Trim,
            "discard" => Undoing::Discard,
            other => return Err(format!("unknown rollback method `{other}`")),
        },
        why: String::new(),
    })
}

/// Parses `archive=name/a:1-3/60`. The last part is the age in seconds, or `-` if unknown.
pub(super) fn archives(words: &Words) -> Result<Vec<Archive>> {
    words.all("archive").into_iter().map(archive).collect()
}

fn archive(text: &str) -> Result<Archive> {
    let parts: Vec<&str> = text.split('/').collect();
    let [name, holds, age] = parts.as_slice() else {
        return Err(format!(
            "invalid archive={text}: expected name/gtids/seconds"
        ));
    };
    let age = (*age != "-").then(|| age.parse());
    Ok(Archive {
        name: (*name).to_owned(),
        gtids: gtids(holds)?,
        age_seconds: age
            .transpose()
            .map_err(|_| format!("invalid age in archive={text}: expected seconds or `-`"))?,
    })
}
