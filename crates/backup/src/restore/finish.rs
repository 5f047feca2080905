//! Prepares restored data for use in a new cluster. None of this is logged, so `gtid_executed` is
//! unchanged.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicUsize, Ordering},
};

use futures::future::try_join_all;
use mysql_async::{Row, prelude::Queryable};
use session::{code::ER_LOCK_WAIT_TIMEOUT, column_texts};
use syntax::{quote, system_databases::SYSTEM_DATABASES_SQL};

use crate::{
    error::{BackupError, is_resource_error},
    mysqld::Server,
    util::{qualified_name, shorten},
};

const DROP_SETTINGS: &str =
    "SET SESSION foreign_key_checks=0, lock_wait_timeout=2, innodb_lock_wait_timeout=2";
const READ_ONLY_QUERY: &str = "SELECT schema_name FROM information_schema.schemata_extensions \
     WHERE options LIKE '%READ ONLY=1%'";
const NAMES_BYTES_MAX: usize = 250;
const EVENTS_QUERY: &str = "SELECT event_schema, event_name, definer, character_set_client, \
     collation_connection FROM information_schema.events WHERE status <> 'DISABLED' ORDER BY 1, 2";

/// Drops the other databases. They take part in the replay, because a statement can span databases.
pub(super) async fn keep_only(
    server: &mut Server,
    kept: &[String],
    sessions: u8,
) -> Result<(), BackupError> {
    if kept.is_empty() {
        return Ok(());
    }
    let statement = format!(
        "SELECT schema_name FROM information_schema.schemata \
         WHERE schema_name NOT IN {SYSTEM_DATABASES_SQL} ORDER BY 1"
    );
    let existing: Vec<String> = server.query(&statement).await?;
    // With `lower_case_table_names`, MySQL stores names in lower case.
    let is_folded = server
        .query::<u8>("SELECT @@lower_case_table_names")
        .await?
        != [0];
    let stored = |name: &String| {
        if is_folded {
            name.to_lowercase()
        } else {
            name.clone()
        }
    };
    let kept: BTreeSet<String> = kept.iter().map(stored).collect();
    if let Some(unknown) = kept.iter().find(|name| !existing.contains(name)) {
        return Err(BackupError::Unrestorable(format!(
            "database {unknown:?} does not exist at the restore target. The databases are: {}",
            existing.join(", ")
        )));
    }
    let others: Vec<&String> = existing.iter().filter(|it| !kept.contains(*it)).collect();
    let next = AtomicUsize::new(0);
    try_join_all((0..sessions).map(|_| drop_unhindered(server, &others, &next))).await?;
    // Now only a prepared XA transaction can hold a lock, and it never ends by itself.
    server.execute(DROP_SETTINGS).await?;
    let remaining: Vec<String> = server.query(&statement).await?;
    for name in remaining.iter().filter(|name| !kept.contains(*name)) {
        let name = quote::identifier(name);
        let dropped = async {
            set_read_only(server, &name, 0).await?;
            server.execute(&format!("DROP DATABASE {name}")).await
        };
        match dropped.await {
            Err(error) if error.server_code() == Some(ER_LOCK_WAIT_TIMEOUT) => {
                return Err(BackupError::Unrestorable(format!(
                    "database {name} cannot be left out, because one of these prepared XA \
                     transactions locks it: {}. Restore it too, or choose another time",
                    prepared_transactions(server).await?.unwrap_or_default()
                )));
            }
            other => other?,
        }
    }
    Ok(())
}

/// Drops the databases that no other session has taken. One that is read-only, or that a foreign key
/// makes another session lock, stays for the caller.
async fn drop_unhindered(
    server: &Server,
    names: &[&String],
    next: &AtomicUsize,
) -> Result<(), BackupError> {
    let failed = || BackupError::sql("drop the other databases");
    let mut connection = server.connect().await?;
    connection
        .query_drop(DROP_SETTINGS)
        .await
        .map_err(failed())?;
    while let Some(name) = names.get(next.fetch_add(1, Ordering::Relaxed)) {
        let statement = format!("DROP DATABASE {}", quote::identifier(name));
        match connection.query_drop(statement).await {
            Ok(()) | Err(mysql_async::Error::Server(_)) => {}
            Err(error) => return Err(failed()(error)),
        }
    }
    connection.disconnect().await.map_err(failed())
}

async fn set_read_only(server: &mut Server, quoted: &str, value: u8) -> Result<(), BackupError> {
    let statement = format!("ALTER DATABASE {quoted} READ ONLY={value}");
    server.execute(&statement).await
}

/// Disables scheduled events, so that none repeats the damage that led to the restore.
pub(super) async fn disable_events(server: &mut Server) -> Result<Option<String>, BackupError> {
    let events: Vec<(String, String, String, String, String)> = server.query(EVENTS_QUERY).await?;
    let mut read_only: Vec<String> = server.query(READ_ONLY_QUERY).await?;
    let with_events: BTreeSet<&String> = events.iter().map(|event| &event.0).collect();
    read_only.retain(|schema| with_events.contains(schema));
    for schema in &read_only {
        set_read_only(server, &quote::identifier(schema), 0).await?;
    }
    let mut names = Vec::new();
    for (schema, event, definer, charset, collation) in events {
        // ALTER EVENT would replace the definer and the character set with those of the session.
        let (user, host) = definer.rsplit_once('@').unwrap_or((&definer, ""));
        let definer = quote::account(user, host);
        let name = quote::identifier(&event);
        let alter = format!("ALTER DEFINER={definer} EVENT {name} DISABLE");
        // The event's character set may be unable to express the name of its database.
        let select = format!("USE {}", quote::identifier(&schema));
        server.execute(&select).await?;
        server.execute_in(&charset, &collation, &alter).await?;
        names.push(qualified_name(&schema, &event));
    }
    for schema in &read_only {
        set_read_only(server, &quote::identifier(schema), 1).await?;
    }
    Ok((!names.is_empty()).then(|| {
        format!(
            "Scheduled events were disabled: {}. Enable those that should run with ALTER EVENT.",
            shorten(&names.join(", "), NAMES_BYTES_MAX)
        )
    }))
}

async fn prepared_transactions(server: &mut Server) -> Result<Option<String>, BackupError> {
    let rows: Vec<Row> = server.query("XA RECOVER CONVERT XID").await?;
    let xids: Vec<String> = column_texts(&rows, "data");
    Ok((!rows.is_empty()).then(|| shorten(&xids.join(", "), NAMES_BYTES_MAX)))
}

pub(super) async fn describe_prepared_transactions(
    server: &mut Server,
) -> Result<Option<String>, BackupError> {
    Ok(prepared_transactions(server).await?.map(|xids| {
        format!(
            "Prepared XA transactions hold locks: {xids}. End them with XA COMMIT or XA ROLLBACK."
        )
    }))
}

/// Returns those of `memory_tables` that no longer exist as MEMORY tables.
pub(super) async fn find_converted(
    server: &mut Server,
    memory_tables: &BTreeSet<String>,
) -> Result<Vec<String>, BackupError> {
    if memory_tables.is_empty() {
        return Ok(Vec::new());
    }
    let current = BTreeSet::from_iter(server.tables_with_engine("MEMORY").await?);
    let former = memory_tables.difference(&current);
    Ok(former.cloned().collect())
}

pub(crate) fn describe_converted(tables: &[String]) -> Option<String> {
    (!tables.is_empty()).then(|| {
        format!(
            "These MEMORY tables were converted, renamed or dropped after the backup: {}. One that \
             became an InnoDB table lacks earlier rows or changes; only a later backup has them.",
            shorten(&tables.join(", "), NAMES_BYTES_MAX - 77)
        )
    })
}

/// The same data makes MySQL reject the same statement again.
pub(super) fn classify(error: BackupError) -> BackupError {
    match error.server_code() {
        Some(code) if !is_resource_error(code.into()) => BackupError::Unrestorable(format!(
            "{error}. Choose a time at which this object did not exist, or correct it on the \
             original cluster and take a new backup"
        )),
        Some(_) | None => error,
    }
}
