//! Parses the lines `first-start:`, `restore:` and `first-pvcs:`.

use katazuke_core::observed::{
    FirstPvcs, FirstStart, OutdatedPvc, PendingRestore, PvcChange, RestoredPvc, UnboundPvc,
};

use crate::parse_ordinal;
use crate::record::parse_generation;
use crate::tokens::{Result, Tokens};

pub(crate) fn parse_facts(start: &mut FirstStart, tokens: &Tokens) -> Result<()> {
    start.has_served = tokens.has("served");
    start.has_restore_source = tokens.has("restore-source");
    if tokens.has("restored-pvc") {
        start.restored_pvc = Some(RestoredPvc {
            generation: tokens.number("restored-pvc", 0)?,
            is_own: tokens.has("handed-over"),
        });
    }
    Ok(())
}

pub(crate) fn parse_restore(tokens: &Tokens) -> Result<PendingRestore> {
    if tokens.has("pending") == tokens.has("failing") {
        return Err("expected either `pending` or `failing`".to_owned());
    }
    let generations = tokens.all("free").into_iter().map(parse_generation);
    Ok(PendingRestore {
        message: tokens.get("message").map(str::to_owned),
        is_failing: tokens.has("failing"),
        has_unignored_data: tokens.has("unignored-data"),
        free_generations: generations.collect::<Result<_>>()?,
    })
}

/// Parses a line such as `never-started unsuitable=0 rescheduled=1/foreign unbound`.
pub(crate) fn parse_pvcs(tokens: &Tokens) -> Result<Option<FirstPvcs>> {
    let mut pvcs = FirstPvcs::default();
    for (key, change) in [
        ("unsuitable", PvcChange::Unsuitable),
        ("rescheduled", PvcChange::Scheduling),
    ] {
        for text in tokens.all(key) {
            let foreign = text.strip_suffix("/foreign");
            let ordinal = parse_ordinal(foreign.unwrap_or(text))?;
            let is_own = foreign.is_none();
            pvcs.outdated
                .insert(ordinal, OutdatedPvc { change, is_own });
        }
    }
    if tokens.has("unbound") {
        pvcs.unbound = Some(UnboundPvc::WithClass);
    } else if tokens.has("unbound-with-missing-class") {
        pvcs.unbound = Some(UnboundPvc::WithMissingClass);
    } else if tokens.has("unbound-without-class") {
        pvcs.unbound = Some(UnboundPvc::WithoutClass);
    }
    Ok(tokens.has("never-started").then_some(pvcs))
}
