//! Prepares restored data for use in a new cluster. None of this is logged, so `gtid_executed` is
//! unchanged.

use mysql_async::Row;
use wire::quote;

use crate::{
    BackupError,
    error::shorten,
    mysqld::{SYSTEM_SCHEMAS, Server},
};

const NAMES_BYTES_MAX: usize = 250;
const EVENTS_QUERY: &str = "SELECT event_schema, event_name, definer, character_set_client, \
     collation_connection FROM information_schema.events WHERE status <> 'DISABLED' ORDER BY 1, 2";

/// Drops the other databases. They take part in the replay, because a statement can span databases.
pub(super) async fn keep_only(server: &mut Server, kept: &[String]) -> Result<(), BackupError> {
    if kept.is_empty() {
        return Ok(());
    }
    let statement = format!(
        "SELECT schema_name FROM information_schema.schemata \
         WHERE schema_name NOT IN {SYSTEM_SCHEMAS} ORDER BY 1"
    );
    let existing: Vec<String> = server.query(&statement).await?;
    if let Some(unknown) = kept.iter().find(|name| !existing.contains(name)) {
        return Err(BackupError::Unrestorable(format!(
            "database {unknown:?} does not exist at the restore target. The databases are: {}",
            existing.join(", ")
        )));
    }
    server.execute("SET SESSION foreign_key_checks=0").await?;
    for name in existing.iter().filter(|name| !kept.contains(name)) {
        let name = quote::identifier(name);
        server
            .execute(&format!("ALTER DATABASE {name} READ ONLY=0"))
            .await?;
        server.execute(&format!("DROP DATABASE {name}")).await?;
    }
    Ok(())
}

/// Disables scheduled events, so that none repeats the damage that led to the restore.
pub(super) async fn disable_events(server: &mut Server) -> Result<Option<String>, BackupError> {
    let events: Vec<(String, String, String, String, String)> = server.query(EVENTS_QUERY).await?;
    let mut names = Vec::new();
    for (schema, event, definer, charset, collation) in events {
        let name = format!(
            "{}.{}",
            quote::identifier(&schema),
            quote::identifier(&event)
        );
        // ALTER EVENT would replace the definer and the character set with those of the session.
        let (user, host) = definer.rsplit_once('@').unwrap_or((&definer, ""));
        let alter = format!(
            "ALTER DEFINER={} EVENT {name} DISABLE",
            quote::account(user, host)
        );
        let charset = if alter.is_ascii() {
            &charset
        } else {
            "utf8mb4"
        };
        let (charset, collation) = (quote::literal(charset), quote::literal(&collation));
        let set = format!("SET character_set_client={charset}, collation_connection={collation}");
        for statement in [set.as_str(), &alter, "SET NAMES utf8mb4"] {
            server.execute(statement).await?;
        }
        names.push(name);
    }
    Ok((!names.is_empty()).then(|| {
        format!(
            "Scheduled events were disabled: {}. Enable those that should run with ALTER EVENT.",
            shorten(&names.join(", "), NAMES_BYTES_MAX)
        )
    }))
}

pub(super) async fn describe_prepared_transactions(
    server: &mut Server,
) -> Result<Option<String>, BackupError> {
    let rows: Vec<Row> = server.query("XA RECOVER CONVERT XID").await?;
    let xids = rows.iter().filter_map(|row| row.get_opt("data")?.ok());
    let xids: Vec<String> = xids.collect();
    Ok((!rows.is_empty()).then(|| {
        format!(
            "Prepared XA transactions hold locks: {}. End them with XA COMMIT or XA ROLLBACK.",
            shorten(&xids.join(", "), NAMES_BYTES_MAX)
        )
    }))
}
