//! Reads the state of other connections from `performance_schema`, without disturbing them.

use std::collections::{BTreeMap, BTreeSet};

use mysql_async::Row;
use session::{Columns, column_texts};
use wire::proxy::HiddenState;
use wire::session::{Inspection, Inspections, Presence, Transaction, USER_VARIABLES_MAX};

use super::session::{STATEMENT_TIMEOUT, Session, SqlError};

/// An index of `performance_schema` visits every record for each key, and only avoids building the
/// other rows. Above this number of keys, one table scan is faster.
const INDEXED_KEYS_MAX: usize = 64;

/// The memory that a thread owns while it has a table open, by storage engine. InnoDB is listed
/// elsewhere, and `disabled_storage_engines` prevents tables of the remaining ones.
const OPEN_TABLE_MEMORY: &str = "'memory/memory/HP_INFO', 'memory/csv/Transparent_file', \
     'memory/myisam/MI_INFO', 'memory/myisammrg/MYRG_INFO', 'memory/archive/record_buffer'";
const USER_VARIABLE_MEMORY: &str = "'memory/sql/user_var_entry'";

/// The reasons for which the other queries could miss something.
const GAPS_QUERY: &str = "SELECT name FROM performance_schema.setup_instruments \
     WHERE enabled='NO' AND name IN ('wait/lock/metadata/sql/mdl', 'statement/sql/prepare_sql', \
     'statement/sql/call_procedure', 'statement/sp/stmt') \
     UNION ALL SELECT name FROM performance_schema.setup_consumers \
     WHERE enabled='NO' AND name IN ('global_instrumentation', 'thread_instrumentation') \
     UNION ALL SELECT variable_name FROM performance_schema.global_status \
     WHERE variable_value<>'0' AND variable_name IN \
     ('Performance_schema_metadata_lock_lost', 'Performance_schema_prepared_statements_lost')";

/// Connection IDs and their state, by thread ID.
type Threads = BTreeMap<u64, (u32, Inspection)>;

/// Reads everything but the user variables, which [`list_user_variables`] must add.
pub(crate) async fn inspect(session: &mut Session, ids: &[u32]) -> Result<Inspections, SqlError> {
    let mut threads = read_threads(session, &among("processlist_id", ids.iter())).await?;
    add_hidden_state(session, &mut threads).await?;
    add_temporary_tables(session, &mut threads).await?;
    Ok(threads.into_values().collect())
}

/// For a proxy that cannot move user variables and detects temporary tables by itself.
pub(crate) async fn inspect_all(session: &mut Session) -> Result<Inspections, SqlError> {
    let mut threads = read_threads(session, "processlist_id IS NOT NULL").await?;
    add_hidden_state(session, &mut threads).await?;
    // Each variable takes two allocations. One, for the hash table, can outlive a reset.
    let queries = format!(
        "SELECT name FROM performance_schema.setup_instruments \
         WHERE enabled='YES' AND name={USER_VARIABLE_MEMORY}; {} AND current_count_used>1",
        memory_query(&threads, USER_VARIABLE_MEMORY)
    );
    let [enabled, owners] = session.query_batch(&queries, STATEMENT_TIMEOUT).await?;
    if enabled.is_empty() {
        return Err(gap_error(USER_VARIABLE_MEMORY));
    }
    update(&mut threads, &owners, |it, _| {
        it.hidden = HiddenState::UserVariables;
    });
    Ok(threads.into_values().collect())
}

/// Adds the names of the user variables for those of `requested` that nothing else keeps from moving.
///
/// mysqld 8.4 and 9.7 crash if `user_variables_by_thread` visits a thread with a variable whose name
/// has more than 64 bytes. The table is therefore read only through its index, and only for
/// sessions in whose statements the proxy has seen no such name.
pub(crate) async fn list_user_variables(
    session: &mut Session,
    requested: &BTreeSet<u32>,
    inspections: &mut Inspections,
) -> Result<(), SqlError> {
    let is_movable =
        |id: &u32, it: &Inspection| requested.contains(id) && it.hidden == HiddenState::Absent;
    let movable = inspections.iter().filter(|(id, it)| is_movable(id, it));
    let ids: Vec<u32> = movable.map(|(id, _)| *id).collect();
    if ids.is_empty() {
        return Ok(());
    }
    let mut threads = read_threads(session, &among("processlist_id", ids.iter())).await?;
    let query = format!(
        "SELECT id, variable_name AS name FROM {}",
        by_thread(&threads, "user_variables_by_thread"),
    );
    update(
        &mut threads,
        &session.query(&query).await?,
        |it, row| match row
            .optional_text("name")
            .filter(|_| it.user_variables.len() < USER_VARIABLES_MAX)
        {
            Some(name) => it.user_variables.push(name),
            None => it.hidden = HiddenState::UserVariables,
        },
    );
    let mut found: Inspections = threads.into_values().collect();
    for (id, inspection) in inspections.iter_mut().filter(|(id, it)| is_movable(id, it)) {
        (inspection.hidden, inspection.user_variables) = match found.remove(id) {
            Some(it) => (it.hidden, it.user_variables),
            None => (HiddenState::Unknown, Vec::new()),
        };
    }
    Ok(())
}

async fn read_threads(session: &mut Session, condition: &str) -> Result<Threads, SqlError> {
    let query = format!(
        "SELECT thread_id AS id, processlist_id AS connection, processlist_user AS user, \
         resource_group AS resources FROM performance_schema.threads \
         WHERE instrumented='YES' AND {condition}"
    );
    let thread = |row: &Row| {
        let inspection = Inspection {
            user: row.optional_text("user")?,
            hidden: HiddenState::Absent,
            user_variables: Vec::new(),
            temporary_tables: Presence::Unknown,
            has_resource_group: row
                .optional_text("resources")
                .is_some_and(|it| it != "USR_default"),
            transaction: None,
        };
        Some((row.parse("id")?, (row.parse("connection")?, inspection)))
    };
    let rows = session.query(&query).await?;
    Ok(rows.iter().filter_map(thread).collect())
}

/// A proxy's own `SHOW STATUS` keeps a lock in `performance_schema` if autocommit is off.
async fn add_hidden_state(session: &mut Session, threads: &mut Threads) -> Result<(), SqlError> {
    let is_owner = among("owner_thread_id", threads.keys());
    let queries = format!(
        "{GAPS_QUERY}; \
         SELECT DISTINCT owner_thread_id AS id FROM performance_schema.prepared_statements_instances \
         WHERE {is_owner} AND statement_name IS NOT NULL; \
         SELECT DISTINCT owner_thread_id AS id FROM performance_schema.metadata_locks \
         WHERE {is_owner} AND NOT object_schema<=>'performance_schema'; \
         SELECT thread_id AS id, event_id AS event, isolation_level AS level \
         FROM performance_schema.events_transactions_current WHERE {}",
        among("thread_id", threads.keys())
    );
    let [gaps, prepared, locks, transactions] =
        session.query_batch(&queries, STATEMENT_TIMEOUT).await?;
    let gaps: Vec<String> = column_texts(&gaps, "name");
    if !gaps.is_empty() {
        return Err(gap_error(&gaps.join(", ")));
    }
    update(threads, &prepared, |it, _| {
        it.hidden = HiddenState::SqlPrepared;
    });
    update(threads, &locks, |it, _| it.hidden = HiddenState::Locks);
    update(threads, &transactions, |it, row| {
        let found = row.parse("event").zip(row.optional_text("level"));
        it.transaction = found.map(|(event_id, isolation_level)| Transaction {
            event_id,
            isolation_level,
        });
    });
    Ok(())
}

/// Only InnoDB lists its temporary tables. A thread that owns no open table of another storage
/// engine has no temporary one either.
async fn add_temporary_tables(
    session: &mut Session,
    threads: &mut Threads,
) -> Result<(), SqlError> {
    let queries = format!(
        "SELECT name AS name FROM information_schema.innodb_temp_table_info; \
         SELECT name FROM performance_schema.setup_instruments \
         WHERE enabled='YES' AND name IN ({OPEN_TABLE_MEMORY}); \
         SELECT QUOTE(event_name) AS name FROM performance_schema.memory_summary_global_by_event_name \
         WHERE event_name IN ({OPEN_TABLE_MEMORY}) AND current_count_used<>0"
    );
    let [tables, enabled, used] = session.query_batch(&queries, STATEMENT_TIMEOUT).await?;
    let owner = |row: &Row| owner_of(&row.optional_text("name")?);
    let owners: BTreeSet<Option<u32>> = tables.iter().map(owner).collect();
    if enabled.len() == OPEN_TABLE_MEMORY.split(',').count() && !owners.contains(&None) {
        for (_, inspection) in threads.values_mut() {
            inspection.temporary_tables = Presence::Absent;
        }
        for instrument in column_texts::<Vec<String>>(&used, "name") {
            let rows = session.query(&memory_query(threads, &instrument)).await?;
            update(threads, &rows, |it, _| {
                it.temporary_tables = Presence::Unknown;
            });
        }
    }
    for (id, inspection) in threads.values_mut() {
        if owners.contains(&Some(*id)) {
            inspection.temporary_tables = Presence::Present;
        }
    }
    Ok(())
}

/// mysqld names a temporary table `#sql<process ID>_<connection ID>_<counter>`, in hexadecimal.
fn owner_of(table: &str) -> Option<u32> {
    match table.strip_prefix("#sql")?.split('_').collect::<Vec<_>>()[..] {
        [_, connection, _] => u32::from_str_radix(connection, 16).ok(),
        _ => None,
    }
}

fn gap_error(gaps: &str) -> SqlError {
    let detail = format!(
        "performance_schema does not show all session state because of {gaps}, so no session can \
         move. Remove the performance_schema* settings from spec.config"
    );
    SqlError::unexpected("SELECT from performance_schema", detail)
}

fn memory_query(threads: &Threads, instrument: &str) -> String {
    format!(
        "SELECT id FROM {} WHERE event_name={instrument} AND current_count_used<>0",
        by_thread(threads, "memory_summary_by_thread_by_event_name")
    )
}

/// A join that looks up each thread. Unlike `IN`, it does not become a table scan when it exceeds
/// `range_optimizer_max_mem_size`.
fn by_thread(threads: &Threads, table: &str) -> String {
    format!(
        "JSON_TABLE('[{}]', '$[*]' COLUMNS (id BIGINT UNSIGNED PATH '$')) AS ids \
         STRAIGHT_JOIN performance_schema.{table} FORCE INDEX (PRIMARY) ON thread_id=id",
        list(threads.keys())
    )
}

fn among(column: &str, ids: impl ExactSizeIterator<Item = impl ToString>) -> String {
    match ids.len() {
        0 => "FALSE".to_owned(),
        1..=INDEXED_KEYS_MAX => format!("{column} IN ({})", list(ids)),
        _ => format!("{column}+0 IN ({})", list(ids)),
    }
}

fn list(ids: impl Iterator<Item = impl ToString>) -> String {
    ids.map(|id| id.to_string()).collect::<Vec<_>>().join(",")
}

/// Applies each row to the thread in its column `id`.
fn update(threads: &mut Threads, rows: &[Row], apply: impl Fn(&mut Inspection, &Row)) {
    for row in rows {
        if let Some((_, inspection)) = row.parse("id").and_then(|id| threads.get_mut(&id)) {
            apply(inspection, row);
        }
    }
}
