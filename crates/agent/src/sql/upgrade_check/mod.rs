//! Finds the accounts, plugins and schema objects that an upgrade to MySQL 9.7 would break.
//!
//! The check reads no table rows. It searches the data dictionary for suspicious words on one
//! connection, and then examines the exact definitions of the few objects that contain them.

mod breakage;
mod definition;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mysql_async::Row;
use server::option_file::OptionFile;
use session::{Columns, code};

use crate::sql::catalog::Catalog;
use crate::sql::quote;
use crate::sql::session::{Login, Session, SqlError};
use breakage::{Breakage, Findings};
use definition::{Definition, Hashing, ObjectKind, Schema};

/// The release series that the rules describe.
pub(crate) const TARGET: &str = "9.7";
/// How often a long check tests that mysqld responds, and how long it waits for the response.
const STALL_TIMEOUT: Duration = Duration::from_mins(1);
const HASHING_COMPONENT: &str = "component_classic_hashing";
const REMOVED_PLUGIN: &str = "version_token";

/// Accounts that are locked, or whose plugin is disabled, cannot log in today either. They remain
/// usable as definers and roles.
const NATIVE_ACCOUNTS_QUERY: &str = "SELECT CONCAT(QUOTE(user), '@', QUOTE(host)) AS name \
     FROM mysql.user WHERE plugin = 'mysql_native_password' AND account_locked = 'N' AND EXISTS (\
     SELECT 1 FROM information_schema.plugins \
     WHERE plugin_name = 'mysql_native_password' AND plugin_status = 'ACTIVE')";

/// Queries for `db`, `name`, `kind`, and the `text` that may contain a suspicious word.
const TEXT_QUERIES: [&str; 8] = [
    "SELECT table_schema db, table_name name, 'TABLE' kind, \
     IF(generation_expression <> '', generation_expression, column_default) text \
     FROM information_schema.columns WHERE extra LIKE '%GENERATED%'",
    "SELECT table_schema db, table_name name, 'TABLE' kind, expression text \
     FROM information_schema.statistics",
    "SELECT table_schema db, table_name name, 'TABLE' kind, check_clause text \
     FROM information_schema.check_constraints JOIN information_schema.table_constraints \
     USING (constraint_schema, constraint_name) WHERE constraint_type = 'CHECK'",
    "SELECT table_schema db, table_name name, 'VIEW' kind, view_definition text \
     FROM information_schema.views",
    "SELECT routine_schema db, routine_name name, routine_type kind, routine_definition text \
     FROM information_schema.routines WHERE routine_body = 'SQL'",
    "SELECT specific_schema db, specific_name name, routine_type kind, parameter_name text \
     FROM information_schema.parameters",
    "SELECT trigger_schema db, trigger_name name, 'TRIGGER' kind, action_statement text \
     FROM information_schema.triggers",
    "SELECT event_schema db, event_name name, 'EVENT' kind, event_definition text \
     FROM information_schema.events",
];

/// Objects by database.
type Candidates = BTreeMap<String, Vec<(ObjectKind, String)>>;

/// A session whose queries take as long as the number of tables requires. Querying some databases
/// at a time would not shorten them, because MySQL can read all tables before it filters.
struct Unlimited(Session);

impl Catalog for Unlimited {
    async fn rows(&mut self, statement: &str) -> Result<Vec<Row>, SqlError> {
        self.0.query_without_timeout(statement).await
    }
}

/// Fails if mysqld stops responding, or if a query exceeds the session's `lock_wait_timeout`.
pub(crate) async fn check(login: &Login, file: &OptionFile) -> Result<Findings, SqlError> {
    let mut session = Unlimited(Session::lazy(login.clone()));
    tokio::select! {
        result = check_server(&mut session, file) => result,
        error = wait_for_stall(login) => Err(error),
    }
}

async fn wait_for_stall(login: &Login) -> SqlError {
    let mut session = Session::lazy(login.clone());
    loop {
        if let Err(error) = session.execute_with_timeout("DO 1", STALL_TIMEOUT).await {
            return error;
        }
        tokio::time::sleep(STALL_TIMEOUT).await;
    }
}

async fn check_server(session: &mut Unlimited, file: &OptionFile) -> Result<Findings, SqlError> {
    session.rows("SET SESSION sql_quote_show_create=1").await?;
    let mut findings = check_definitions(session, file).await?;
    for account in session.names(NATIVE_ACCOUNTS_QUERY).await? {
        findings.add(Breakage::NativePassword, account);
    }
    let plugins = session.names("SELECT dl AS name FROM mysql.plugin").await?;
    let installed = plugins.iter().map(|name| name.trim_end_matches(".so"));
    if installed
        .chain(file.plugin_libraries())
        .any(|name| name == REMOVED_PLUGIN)
    {
        findings.add(Breakage::RemovedPlugin, format!("{REMOVED_PLUGIN}.so"));
    }
    Ok(findings)
}

/// Finds the schema objects that would break. `file` is the my.cnf of the new version.
pub(crate) async fn check_definitions(
    session: &mut impl Catalog,
    file: &OptionFile,
) -> Result<Findings, SqlError> {
    let mut findings = Findings::default();
    let components = session
        .names("SELECT component_urn AS name FROM mysql.component")
        .await?;
    let has_hashing = file.components().contains(&HASHING_COMPONENT)
        || components.iter().any(|it| it.ends_with(HASHING_COMPONENT));

    let functions = colliding_functions(session).await?;
    let mut words: Vec<&str> = definition::suspicious_words().collect();
    words.extend(functions.values().flatten().map(String::as_str));
    for (database, objects) in find_candidates(session, words).await? {
        let schema = Schema {
            functions: functions.get(&database).cloned().unwrap_or_default(),
            hashing: if has_hashing {
                Hashing::Component {
                    numeric_columns: numeric_columns(session, &database).await?,
                }
            } else {
                Hashing::Missing
            },
        };
        for (kind, name) in objects {
            let Some(definition) = show_create(session, kind, &database, &name).await? else {
                continue;
            };
            for (breakage, words) in definition.breakages(&schema) {
                findings.add(breakage, describe(kind, &database, &name, words));
            }
        }
    }
    Ok(findings)
}

/// Describes the objects that use one of the lower-case `words` as an unquoted name.
pub(crate) async fn find_unquoted_names(
    session: &mut impl Catalog,
    words: &[&str],
) -> Result<Vec<String>, SqlError> {
    let mut found = Vec::new();
    for (database, objects) in find_candidates(session, words.to_vec()).await? {
        for (kind, name) in objects {
            let definition = show_create(session, kind, &database, &name).await?;
            let used = definition.map(|it| it.unquoted_names(words));
            if let Some(used) = used.filter(|it| !it.is_empty()) {
                found.push(describe(kind, &database, &name, used));
            }
        }
    }
    Ok(found)
}

fn describe(kind: ObjectKind, database: &str, name: &str, words: BTreeSet<String>) -> String {
    let kind = kind.keyword().to_lowercase();
    let words = Vec::from_iter(words);
    format!("{kind} {database}.{name} ({})", words.join(", "))
}

/// Returns the stored functions whose names the new version takes, in lower case, by database.
async fn colliding_functions(
    session: &mut impl Catalog,
) -> Result<BTreeMap<String, Vec<String>>, SqlError> {
    let query = format!(
        "SELECT routine_schema db, LOWER(routine_name) name FROM information_schema.routines \
         WHERE routine_type = 'FUNCTION' AND LOWER(routine_name) IN ({})",
        quote::literals(definition::new_function_names())
    );
    let mut functions = BTreeMap::<_, Vec<_>>::new();
    for row in session.rows(&query).await? {
        let name = required(&row, "name")?;
        functions
            .entry(required(&row, "db")?)
            .or_default()
            .push(name);
    }
    Ok(functions)
}

/// The upgrade replaces the objects of the `sys` schema.
async fn find_candidates(
    session: &mut impl Catalog,
    mut words: Vec<&str>,
) -> Result<Candidates, SqlError> {
    words.sort_unstable();
    words.dedup();
    // REGEXP would exceed `regexp_time_limit` on a long routine.
    let contains = |word| format!("LOWER(text) LIKE '%{word}%'");
    let conditions: Vec<String> = words.into_iter().map(contains).collect();
    let filter = conditions.join(" OR ");
    let mut candidates = Candidates::new();
    for texts in TEXT_QUERIES {
        let query =
            format!("SELECT db, name, kind FROM ({texts}) t WHERE db <> 'sys' AND ({filter})");
        for row in session.rows(&query).await? {
            let kind = ObjectKind::parse(&required(&row, "kind")?);
            let object = (
                kind.ok_or_else(|| missing("kind"))?,
                required(&row, "name")?,
            );
            let objects = candidates.entry(required(&row, "db")?).or_default();
            objects.push(object);
        }
    }
    for objects in candidates.values_mut() {
        objects.sort_unstable();
        objects.dedup();
    }
    Ok(candidates)
}

/// Returns the column names, in lower case, that are numeric in every table that has them.
async fn numeric_columns(
    session: &mut impl Catalog,
    database: &str,
) -> Result<Vec<String>, SqlError> {
    let query = format!(
        "SELECT LOWER(column_name) AS name FROM information_schema.columns \
         WHERE table_schema = {} GROUP BY name HAVING COUNT(numeric_precision) = COUNT(*)",
        quote::literal(database)
    );
    session.names(&query).await
}

/// `INFORMATION_SCHEMA` cannot replace this, because it drops the escapes in string literals.
async fn show_create(
    session: &mut impl Catalog,
    kind: ObjectKind,
    database: &str,
    name: &str,
) -> Result<Option<Definition>, SqlError> {
    let database = quote::identifier(database);
    let name = quote::identifier(name);
    let statement = format!("SHOW CREATE {} {database}.{name}", kind.keyword());
    let rows = match session.rows(&statement).await {
        Err(error) if error.code().is_some_and(code::is_missing_object) => return Ok(None),
        rows => rows?,
    };
    let column = kind.statement_column();
    let row = rows.first().ok_or_else(|| missing(column))?;
    Ok(Some(Definition {
        kind,
        text: row.bytes(column).ok_or_else(|| missing(column))?.to_vec(),
        sql_mode: row.text("sql_mode"),
    }))
}

fn required(row: &Row, column: &str) -> Result<String, SqlError> {
    row.optional_text(column).ok_or_else(|| missing(column))
}

fn missing(column: &str) -> SqlError {
    SqlError::unexpected(
        "the upgrade check",
        format!("the column {column} has no valid value"),
    )
}

#[cfg(test)]
mod tests;
