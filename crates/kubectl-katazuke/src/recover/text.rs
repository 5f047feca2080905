//! Renders the result of a recovery.

use recovery::Report;

use super::RecoverArgs;
use crate::text::{format_table, printable};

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
                "  SELECT * FROM {saved_in} WHERE katazuke_state='conflict';"
            ));
        }
        let counts = [
            table.deleted,
            table.changed,
            table.restored,
            table.conflicts,
        ];
        rows.push(
            [name]
                .into_iter()
                .chain(counts.map(|it| it.to_string()))
                .collect(),
        );
    }
    lines.extend(report.omissions.iter().cloned());
    if report.tables.is_empty() {
        rows = vec![vec!["No deleted or changed rows were found.".to_owned()]];
    } else if args.apply {
        lines.push(format!(
            "The database {database} keeps the rows as they were before the damage."
        ));
    } else {
        lines.push(format!("The verified rows are in the database {database}."));
        lines.push(
            "To put them back, repeat this command with --apply. That restores each row that is \
             now as the mistake left it, even if the application has since deleted it again or \
             written the same values."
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
