//! Reads the definitions of databases, stored programs, tables and views.

use std::collections::BTreeSet;

use wire::quote;

use crate::layout::TableName;
use crate::normalize;
use crate::objects::{Aspect, Objects};
use crate::server::{Error, Row, Server};
use crate::settle::{Digests, Probe};

/// Selects the databases that hold user data, given the column with their names.
pub(crate) fn is_user_database(column: &str) -> String {
    format!("{column} NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')")
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    Routine,
    Trigger,
    Event,
}

impl Program {
    /// Returns the kind, name, body and SQL mode, then other attributes. An event's status is
    /// omitted, because a replica disables all events.
    fn query(self, database: &str) -> String {
        match self {
            Self::Routine => format!(
                "SELECT LOWER(routine_type), routine_name, routine_definition, sql_mode, definer, \
                 is_deterministic, sql_data_access, security_type \
                 FROM information_schema.routines WHERE routine_schema={database}"
            ),
            Self::Trigger => format!(
                "SELECT 'trigger', trigger_name, action_statement, sql_mode, definer, \
                 event_object_table, event_manipulation, action_timing, action_order \
                 FROM information_schema.triggers WHERE event_object_schema={database}"
            ),
            // Times are shown in the event's zone, and SYSTEM can differ between the servers.
            Self::Event => format!(
                "SELECT 'event', event_name, event_definition, sql_mode, definer, time_zone, \
                 IF(time_zone='SYSTEM', NULL, execute_at), interval_value, interval_field, \
                 IF(time_zone='SYSTEM', NULL, starts), IF(time_zone='SYSTEM', NULL, ends), \
                 on_completion \
                 FROM information_schema.events WHERE event_schema={database}"
            ),
        }
    }
}

pub(crate) struct Database<'a> {
    pub(crate) name: &'a str,
    pub(crate) programs: &'a [Program],
}

impl Probe for Database<'_> {
    type Key = Aspect;

    async fn read(
        &self,
        server: &mut Server,
        _only: Option<&BTreeSet<Aspect>>,
    ) -> Result<Digests<Aspect>, Error> {
        let literal = quote::literal(self.name);
        let quoted = quote::identifier(self.name);
        let mut objects = Objects::default();
        let query = format!(
            "SELECT default_collation_name, options FROM information_schema.schemata \
             JOIN information_schema.schemata_extensions USING (schema_name) \
             WHERE schema_name={literal}"
        );
        for row in server.query(&query).await? {
            let object = format!("database {quoted}");
            objects.add(&object, "collation", normalize::collation(&row.text(0)));
            objects.add(&object, "options", row.bytes(1));
        }
        let program = |row: &Row| {
            let name = quote::identifier(&row.text(1));
            format!("{} {quoted}.{name}", row.text(0))
        };
        for kind in self.programs {
            let add = |row: Row| {
                let body = normalize::program(row.bytes(2), &row.text(3));
                objects.add(&program(&row), "body", body);
                objects.add(&program(&row), "attributes", row.0.get(3..));
            };
            server.for_each(&kind.query(&literal), add).await?;
        }
        let query = format!(
            "SELECT LOWER(routine_type), specific_name, dtd_identifier, character_set_name, \
             ordinal_position, parameter_mode, parameter_name \
             FROM information_schema.parameters WHERE specific_schema={literal}"
        );
        let add = |row: Row| {
            let data_type = normalize::printed(row.bytes(2));
            let character_set = normalize::collation(&row.text(3));
            let parameter = (data_type, character_set, row.0.get(4..));
            objects.add(&program(&row), "parameters", parameter);
        };
        server.for_each(&query, add).await?;
        Ok(objects.0)
    }
}

pub(crate) struct Table<'a>(pub(crate) &'a TableName);

impl Probe for Table<'_> {
    type Key = Aspect;

    async fn read(
        &self,
        server: &mut Server,
        _only: Option<&BTreeSet<Aspect>>,
    ) -> Result<Digests<Aspect>, Error> {
        let quoted = self.0.quoted();
        let table = self.0.condition();
        let object = format!("table {quoted}");
        let mut objects = Objects::default();
        let query = format!(
            "SELECT table_collation FROM information_schema.tables \
             WHERE {table} AND table_type='BASE TABLE'"
        );
        let Some(collation) = server.query_texts(&query).await?.pop() else {
            return Ok(objects.0);
        };
        objects.add(&object, "options", normalize::collation(&collation));
        // Unlike information_schema, this has every attribute, such as a full-text parser.
        for row in server.query(&format!("SHOW CREATE TABLE {quoted}")).await? {
            for (aspect, element) in normalize::table(row.bytes(1)) {
                objects.add(&object, aspect, element);
            }
        }
        let query = format!(
            "SELECT column_name, collation_name FROM information_schema.columns WHERE {table}"
        );
        for row in server.query(&query).await? {
            let collation = normalize::collation(&row.text(1));
            objects.add(&object, "columns", (row.bytes(0), collation));
        }
        Ok(objects.0)
    }
}

pub(crate) struct View<'a>(pub(crate) &'a TableName);

impl Probe for View<'_> {
    type Key = Aspect;

    async fn read(
        &self,
        server: &mut Server,
        _only: Option<&BTreeSet<Aspect>>,
    ) -> Result<Digests<Aspect>, Error> {
        let object = format!("view {}", self.0.quoted());
        let mut objects = Objects::default();
        let query = format!(
            "SELECT view_definition, check_option, definer, security_type \
             FROM information_schema.views WHERE {}",
            self.0.condition()
        );
        for row in server.query(&query).await? {
            objects.add(&object, "query", normalize::view(row.bytes(0)));
            objects.add(&object, "attributes", row.0.get(1..));
        }
        Ok(objects.0)
    }
}

impl View<'_> {
    /// Whether the view exists, but refers to something that does not.
    pub(crate) async fn is_broken(&self, server: &mut Server) -> Result<bool, Error> {
        const ER_VIEW_INVALID: u16 = 1356;
        const ER_NO_SUCH_USER: u16 = 1449;
        let query = format!("SHOW COLUMNS FROM {}", self.0.quoted());
        match server.query(&query).await {
            Ok(_) => Ok(false),
            Err(error) => match error.code() {
                Some(code) => Ok(matches!(code, ER_VIEW_INVALID | ER_NO_SUCH_USER)),
                None => Err(error),
            },
        }
    }
}
