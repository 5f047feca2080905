//! Formats what decides a first start.

use super::print_snapshot::LineBuilder;
use crate::observed::{FirstPvcs, FirstStart, PendingRestore, PvcChange, UnboundPvc};

pub(super) fn first_start_lines(start: &FirstStart) -> Vec<String> {
    let FirstStart {
        has_served,
        has_restore_source,
        pending_restore,
        restored_pvc,
        never_started,
    } = start;
    let mut lines = Vec::new();
    if *has_served || *has_restore_source || restored_pvc.is_some() {
        let mut line = LineBuilder::default();
        line.flag_if(*has_served, "served");
        line.flag_if(*has_restore_source, "restore-source");
        line.value_if("restored-pvc", restored_pvc.map(|it| it.generation));
        line.flag_if(restored_pvc.is_some_and(|it| it.is_own), "handed-over");
        lines.push(format!("first-start: {line}"));
    }
    lines.extend(pending_restore.as_ref().map(restore_line));
    lines.extend(never_started.as_ref().map(pvcs_line));
    lines
}

fn restore_line(restore: &PendingRestore) -> String {
    let mut line = LineBuilder::default();
    line.flag(if restore.is_failing {
        "failing"
    } else {
        "pending"
    });
    line.flag_if(restore.has_unignored_data, "unignored-data");
    for entry in &restore.free_generations {
        line.value("free", format!("{}/{}", entry.ordinal, entry.generation));
    }
    line.quoted("message", restore.message.as_deref());
    format!("restore: {line}")
}

fn pvcs_line(pvcs: &FirstPvcs) -> String {
    let mut line = LineBuilder::default();
    line.flag("never-started");
    for (ordinal, pvc) in &pvcs.outdated {
        let key = match pvc.change {
            PvcChange::Unsuitable => "unsuitable",
            PvcChange::Scheduling => "rescheduled",
        };
        let owner = if pvc.is_own { "" } else { "/foreign" };
        line.value(key, format!("{ordinal}{owner}"));
    }
    match pvcs.unbound {
        Some(UnboundPvc::WithClass) => line.flag("unbound"),
        Some(UnboundPvc::WithMissingClass) => line.flag("unbound-with-missing-class"),
        Some(UnboundPvc::WithoutClass) => line.flag("unbound-without-class"),
        None => {}
    }
    format!("first-pvcs: {line}")
}
