//! Renders the result of a recovery.

use recovery::{IS_OVERWRITTEN, Report};

use super::RecoverArgs;
use crate::shared::text::{format_table, printable};

/// Whether every saved row is in its table.
pub(super) fn is_complete(report: &Report) -> bool {
    report
        .tables
        .iter()
        .all(|it| it.left() == 0 && it.refusal.is_none())
}

/// `client` is the command that starts the MySQL client.
pub(super) fn render(report: &Report, args: &RecoverArgs, client: &str) -> String {
    let database = &report.database;
    let header = ["TABLE", "DELETED", "CHANGED", "PUT BACK", "CONFLICTS"];
    let mut rows = vec![header.map(str::to_owned).to_vec()];
    let mut lines = Vec::new();
    for table in &report.tables {
        let (name, saved_in) = (printable(&table.table), &table.saved_in);
        if let Some(reason) = table.refusal {
            lines.push(format!(
                "The rows of {name} stay in {saved_in}, because {reason}."
            ));
        }
        if table.conflicts > 0 {
            let is_cut = table.conflicts > table.conflicting_keys.len() as u64;
            lines.push(format!(
                "These keys of {name} conflict with later changes or lack their parent row: {}{}",
                table.conflicting_keys.join(", "),
                if is_cut { ", …" } else { "" }
            ));
            lines.push(format!(
                "  SELECT *, katazuke_cause FROM {saved_in} WHERE katazuke_state='conflict';"
            ));
        }
        if table.overwritten > 0 {
            lines.push(format!(
                "Some rows of {name} ({}) were written during the recovery, just before they were \
                 put back. Check whether the application needs the state that the mistake left:",
                table.overwritten
            ));
            lines.push(format!(
                "  SELECT * FROM {saved_in} WHERE {IS_OVERWRITTEN};"
            ));
        }
        let mut counts = [
            table.deleted,
            table.changed,
            table.restored,
            table.conflicts,
        ]
        .map(|it| it.to_string());
        if table.conflicts == 0 && table.left() > 0 {
            "unchecked".clone_into(&mut counts[3]);
        }
        rows.push([name].into_iter().chain(counts).collect());
    }
    let has_conflicts = report.tables.iter().any(|it| it.conflicts > 0);
    if has_conflicts {
        lines.push(format!(
            "To query and repair the conflicts (docs/guide/restore.md), run: {client} --admin"
        ));
    }
    if has_conflicts && !args.by_value {
        lines.push(
            "Check katazuke_cause before you override the conflicts with --apply --by-value. That \
             also restores rows that were deleted on purpose since, and attaches each row to \
             whichever parent has the key now."
                .to_owned(),
        );
    }
    lines.extend(report.omissions.iter().cloned());
    if report.tables.is_empty() {
        rows = vec![vec!["No deleted or changed rows were found.".to_owned()]];
    } else if args.apply || is_complete(report) {
        lines.push(format!(
            "The database {database} keeps the rows as they were before the damage."
        ));
    } else {
        lines.push(format!("The verified rows are in the database {database}."));
        lines.push(
            "To find the conflicts and put the other rows back, repeat this command with --apply."
                .to_owned(),
        );
    }
    lines.push("When you no longer need the recovery database, drop it:".to_owned());
    lines.push(format!(
        "  {client} --admin --execute 'DROP DATABASE {database}'"
    ));
    let lines: Vec<String> = lines.iter().map(|it| printable(it)).collect();
    format!("{}\n{}\n", format_table(&rows), lines.join("\n"))
}
