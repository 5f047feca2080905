//! Recognizes a statement that changed a parent table and then its cascading child, as a multi-table
//! `DELETE` or `UPDATE` can. The applier cascades from the parent's rows, and then cannot find those
//! of the child, even on an exact copy.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use session::{Columns, first_text};
use syntax::quote;

use super::TableName;
use crate::sql::session::{STATEMENT_TIMEOUT, Session, SqlError};

/// `SHOW RELAYLOG EVENTS` blocks other replication statements, so it reads little at a time.
const PAGE_EVENTS: usize = 2000;

/// Whether transaction `gtid` logged changes of `child` that a cascade had already made.
pub(super) async fn is_repeated(
    session: &mut Session,
    gtid: &str,
    child: &TableName,
) -> Result<bool, SqlError> {
    let parents = cascading_ancestors(session, child).await?;
    if parents.is_empty() {
        return Ok(false);
    }
    let unquoted = |(schema, table): &TableName| format!("({schema}.{table})");
    let mut search = Search {
        gtid: format!("'{gtid}'"),
        child: unquoted(child),
        parents: parents.iter().map(unquoted).collect(),
        ..Search::default()
    };
    match search_relay_logs(session, &mut search).await {
        // Only a compressed transaction of gigabytes takes this long, and it would do so again.
        Err(SqlError::Timeout { .. }) => Ok(false),
        result => result,
    }
}

async fn cascading_ancestors(
    session: &mut Session,
    child: &TableName,
) -> Result<BTreeSet<TableName>, SqlError> {
    let mut found = BTreeSet::new();
    let mut pending = vec![child.clone()];
    while let Some((schema, table)) = pending.pop() {
        let query = format!(
            "SELECT unique_constraint_schema AS db, referenced_table_name AS name \
             FROM information_schema.referential_constraints \
             WHERE constraint_schema={} AND table_name={} \
             AND (delete_rule IN ('CASCADE', 'SET NULL') OR update_rule IN ('CASCADE', 'SET NULL'))",
            quote::literal(&schema),
            quote::literal(&table)
        );
        for row in &session.query(&query).await? {
            let parent = row.optional_text("db").zip(row.optional_text("name"));
            pending.extend(parent.filter(|parent| found.insert(parent.clone())));
        }
    }
    Ok(found)
}

/// Reads from the applier's checkpoint, which precedes the failed transaction. mysqld does the
/// reading, because it decompresses transactions.
async fn search_relay_logs(session: &mut Session, search: &mut Search) -> Result<bool, SqlError> {
    let status = session.query("SHOW REPLICA STATUS FOR CHANNEL ''").await?;
    let mut file = first_text(&status, "Relay_Log_File").unwrap_or_default();
    let mut position = first_text(&status, "Relay_Log_Pos").unwrap_or_default();
    // The events of a compressed transaction have no position of their own, so they are counted.
    let mut is_compressed = false;
    let mut seen_at_position = 0;
    let mut next_file = None;
    loop {
        let query = format!(
            "SHOW RELAYLOG EVENTS IN {} FROM {position} LIMIT {seen_at_position}, {PAGE_EVENTS} \
             FOR CHANNEL ''",
            quote::literal(&file)
        );
        let mut events = 0;
        let mut flow = ControlFlow::Continue(());
        let page = session.for_each_row(&query, STATEMENT_TIMEOUT, |row| {
            let [at, kind, info] = ["Pos", "Event_type", "Info"].map(|it| row.text(it));
            is_compressed &= !kind.starts_with("Gtid");
            if !is_compressed {
                (position, seen_at_position) = (at, 0);
            }
            is_compressed |= kind == "Transaction_payload";
            seen_at_position += 1;
            events += 1;
            next_file = rotation_target(&kind, &info);
            if flow.is_continue() {
                flow = search.visit(&kind, &info);
            }
        });
        page.await?;
        if let ControlFlow::Break(is_found) = flow {
            return Ok(is_found);
        }
        if events < PAGE_EVENTS {
            let Some(next) = next_file.take() else {
                return Ok(false);
            };
            (file, position, seen_at_position) = (next, "4".to_owned(), 0);
        }
    }
}

fn rotation_target(kind: &str, info: &str) -> Option<String> {
    let (file, _) = info.split_once(";pos=").filter(|_| kind == "Rotate")?;
    file.starts_with(wire::layout::RELAY_LOG_BASENAME)
        .then(|| file.to_owned())
}

/// Names are in the form of the `Info` column.
#[derive(Debug, Default)]
struct Search {
    gtid: String,
    child: String,
    parents: BTreeSet<String>,
    is_in_transaction: bool,
    statement: Statement,
}

#[derive(Debug, Default)]
struct Statement {
    /// The name for each table ID, and how often the statement uses that table.
    tables: BTreeMap<String, (String, u32)>,
    has_changed_parent: bool,
}

impl Search {
    /// Breaks with the result.
    fn visit(&mut self, kind: &str, info: &str) -> ControlFlow<bool> {
        if kind.starts_with("Gtid") {
            if self.is_in_transaction && !info.ends_with(&self.gtid) {
                return ControlFlow::Break(false);
            }
            self.is_in_transaction = info.ends_with(&self.gtid);
        }
        let info = info.strip_prefix("table_id: ");
        let Some(info) = info.filter(|_| self.is_in_transaction) else {
            return ControlFlow::Continue(());
        };
        let (id, rest) = info.split_once(' ').unwrap_or((info, ""));
        let statement = &mut self.statement;
        if kind == "Table_map" {
            let table = statement.tables.entry(id.to_owned());
            table.or_insert_with(|| (rest.to_owned(), 0)).1 += 1;
            return ControlFlow::Continue(());
        }
        if let Some((name, uses)) = statement.tables.get(id)
            && (kind.starts_with("Delete_rows") || kind.starts_with("Update_rows"))
        {
            let is_child = *name == self.child;
            // A table is its own parent only in a self-join.
            statement.has_changed_parent |= self.parents.contains(name) && (!is_child || *uses > 1);
            if is_child && statement.has_changed_parent {
                return ControlFlow::Break(true);
            }
        }
        if rest.contains("STMT_END_F") {
            self.statement = Statement::default();
        }
        ControlFlow::Continue(())
    }
}
