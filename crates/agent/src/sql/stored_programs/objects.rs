//! Reads the definitions of stored objects one at a time, and collects what they depend on.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use mysql_async::Row;
use session::{Columns, code, texts};
use syntax::sql::tokens;

use super::reach::{Observers, Pattern};
use super::{SCAN_TIMEOUT, body};
use crate::sql::quote::identifier;
use crate::sql::session::{Session, SqlError};

/// Each row has the kind, schema, name, SQL text and creation time of an object. A `UNION` could copy
/// all texts to a temporary table. Events are missing because they have their own connections.
pub(crate) const PROGRAM_QUERIES: &str = "SELECT LOWER(routine_type), routine_schema, routine_name, \
     IF(routine_body='SQL', routine_definition, ''), created FROM information_schema.routines \
     WHERE routine_schema<>'sys' OR definer<>'mysql.sys@localhost'; \
     SELECT 'trigger', trigger_schema, trigger_name, action_statement, created \
     FROM information_schema.triggers WHERE trigger_schema<>'sys' OR definer<>'mysql.sys@localhost'; \
     SELECT 'view', table_schema, table_name, view_definition, '' FROM information_schema.views \
     WHERE table_schema<>'sys' OR definer<>'mysql.sys@localhost'";
/// The expressions in tables. A foreign key can fire triggers (`enable_cascade_triggers`), so it
/// counts as a text in which the parent table names the child's schema.
pub(crate) const TABLE_QUERIES: &str = "SELECT 'table', table_schema, table_name, \
     CONCAT_WS(' ', CAST(column_default AS BINARY), CAST(generation_expression AS BINARY)), '' \
     FROM information_schema.columns WHERE generation_expression<>'' \
     OR (column_default LIKE '%(%' AND extra LIKE '%DEFAULT_GENERATED%'); \
     SELECT 'constraint', constraint_schema, constraint_name, check_clause, '' \
     FROM information_schema.check_constraints; \
     SELECT 'table', unique_constraint_schema, referenced_table_name, \
     CONCAT('`', constraint_schema, '`.'), '' FROM information_schema.referential_constraints \
     WHERE update_rule IN ('CASCADE', 'SET NULL') OR delete_rule IN ('CASCADE', 'SET NULL')";

/// Takes [`PROGRAM_QUERIES`] or [`TABLE_QUERIES`], and their previous result on this mysqld process.
pub(crate) async fn scan(
    session: &mut Session,
    queries: &str,
    harmless: &[String],
    previous: &Observers,
) -> Result<Observers, SqlError> {
    let mut collector = Collector {
        schemas: BTreeMap::new(),
        harmless: harmless.iter().map(|it| Pattern::declared(it)).collect(),
        observers: previous.lasting_part(),
    };
    let add_schema = |row: &Row| collector.add_schema(&row.lossy_text(0));
    session
        .for_each_row("SHOW DATABASES", SCAN_TIMEOUT, add_schema)
        .await?;

    let mut suspects = Vec::new();
    let add_object = |row: &Row| {
        let [kind, schema, name] = texts(row);
        let (object, mut body) = (
            Object { kind, schema, name },
            row.lossy_text(3).to_ascii_lowercase(),
        );
        collector.add_references(&object, &body);
        let is_program = matches!(object.kind.as_str(), "function" | "procedure" | "trigger");
        if !is_program || body.is_empty() {
            if object.kind != "view" {
                body = unescape(&body);
            }
            collector.judge(&object, &tokens(&body, "").collect::<Vec<_>>());
        } else if body::may_be_truncated(&body) || body::is_suspect(&body) {
            let mut hasher = DefaultHasher::new();
            (&object, &body, row.lossy_text(4)).hash(&mut hasher);
            let fingerprint = hasher.finish();
            if previous.cleared.contains(&fingerprint) {
                collector.observers.cleared.insert(fingerprint);
            } else {
                let first = tokens(&body, "").next().unwrap_or_default().to_owned();
                suspects.push((object, first, fingerprint));
            }
        }
    };
    session
        .for_each_row(queries, SCAN_TIMEOUT, add_object)
        .await?;

    for (object, first, fingerprint) in suspects {
        let (schema, name) = (identifier(&object.schema), identifier(&object.name));
        let query = format!("SHOW CREATE {} {schema}.{name}", object.kind);
        let add = |row: &Row| {
            let definition = row.lossy_text(2).to_ascii_lowercase();
            let tokens: Vec<&str> = tokens(&definition, &row.lossy_text(1)).collect();
            let observes = collector.judge(&object, body::without_header(&tokens, &first));
            if body::has_nul(&definition) {
                collector.add_references(&object, &definition);
            } else if !observes {
                collector.observers.cleared.insert(fingerprint);
            }
        };
        // The object may have been dropped during the scan.
        if let Err(error) = session.for_each_row(&query, SCAN_TIMEOUT, add).await
            && !code::is_missing_object(error.code().ok_or(error)?)
        {
            collector.judge(&object, &[]);
        }
    }
    Ok(collector.observers)
}

/// `information_schema` escapes the expressions of a table once more. A view's text is exact.
fn unescape(expression: &str) -> String {
    let parts = expression.split(r"\\").map(|it| it.replace('\\', ""));
    parts.collect::<Vec<_>>().join(r"\")
}

#[derive(Hash)]
struct Object {
    kind: String,
    schema: String,
    name: String,
}

struct Collector {
    /// By [`body::qualifier_of`].
    schemas: BTreeMap<String, Vec<String>>,
    harmless: Vec<Pattern>,
    observers: Observers,
}

impl Collector {
    fn add_schema(&mut self, name: &str) {
        let schema = name.to_lowercase();
        let qualifier = body::qualifier_of(&schema).to_owned();
        self.schemas.entry(qualifier).or_default().push(schema);
    }

    fn add_references(&mut self, object: &Object, definition: &str) {
        let (schema, body) = (object.schema.to_lowercase(), definition.to_lowercase());
        let named = body::qualifiers(&body).filter_map(|it| self.schemas.get(it));
        for other in named.flatten().filter(|other| **other != schema) {
            let callers = self.observers.callers.entry(other.clone()).or_default();
            callers.insert(schema.clone());
        }
    }

    /// Returns whether the object observes its connection, even harmlessly. An empty body is unknown.
    fn judge(&mut self, object: &Object, body: &[&str]) -> bool {
        let (schema, name) = (
            object.schema.to_lowercase(),
            format!("{}.{}", object.schema, object.name),
        );
        let has_long_name = body::has_long_variable_name(body);
        let observation = if has_long_name {
            "a user variable whose name exceeds 64 bytes (never harmless; after a change, it counts \
             until mysqld restarts)"
        } else if body.is_empty() {
            "code that the agent cannot check"
        } else if let Some(observation) = body::find_observation(body) {
            observation
        } else {
            return false;
        };
        let description = format!("{} {name} uses {observation}", object.kind);
        if has_long_name {
            self.observers
                .lasting
                .insert(schema.clone(), description.clone());
        }
        let declared = name.to_lowercase().replace('`', "");
        if has_long_name || !self.harmless.iter().any(|it| it.matches(&declared)) {
            self.observers.add(schema, description);
        }
        true
    }
}
