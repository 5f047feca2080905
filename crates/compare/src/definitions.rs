//! Reads the definitions of databases, stored programs, tables and views.

use std::{collections::BTreeSet, time::UNIX_EPOCH};

use session::code::{ER_NO_SUCH_USER, ER_VIEW_INVALID};
use syntax::quote;

use crate::accounts::global_privileges;
use crate::names::{Batch, TableName};
use crate::normalize;
use crate::objects::{self, Aspect, Objects};
use crate::report::Findings;
use crate::server::{Error, Row, Server};
use crate::servers::Servers;
use crate::settle::{Digests, Probe};

/// The kinds of objects that the source's account can see.
#[derive(Debug, Default)]
pub(crate) struct Visibility {
    pub(crate) programs: Vec<Program>,
    pub(crate) has_views: bool,
}

impl Visibility {
    /// Reports the other kinds as skipped.
    pub(crate) async fn read(source: &mut Server, findings: &mut Findings) -> Result<Self, Error> {
        let privileges = global_privileges(source).await?;
        let mut is_visible = |objects, privilege| {
            let is_granted = privileges.contains(privilege);
            if !is_granted {
                let omission = format!("{objects} (the source's account lacks {privilege})");
                findings.skipped.push(omission);
            }
            is_granted
        };
        let mut programs = vec![Program::Routine];
        programs.extend(is_visible("triggers", "TRIGGER").then_some(Program::Trigger));
        programs.extend(is_visible("events", "EVENT").then_some(Program::Event));
        let has_views = is_visible("views", "SHOW VIEW");
        Ok(Self {
            programs,
            has_views,
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    Routine,
    Trigger,
    Event,
}

impl Program {
    /// Returns the kind, name, body and SQL mode, then other attributes. An event's status is
    /// omitted, because a replica disables all events. `events` is a condition on them. For the
    /// catalog, see [`Batch::condition`].
    fn query(self, database: &str, events: &str) -> String {
        match self {
            Self::Routine => format!(
                "SELECT LOWER(routine_type), routine_name, routine_definition, sql_mode, definer, \
                 is_deterministic, sql_data_access, security_type \
                 FROM information_schema.routines \
                 WHERE routine_catalog='def' AND routine_schema={database}"
            ),
            Self::Trigger => format!(
                "SELECT 'trigger', trigger_name, action_statement, sql_mode, definer, \
                 event_object_table, event_manipulation, action_timing, action_order \
                 FROM information_schema.triggers \
                 WHERE event_object_catalog='def' AND event_object_schema={database}"
            ),
            // Times are shown in the event's zone. SYSTEM and the rules of a named zone can differ
            // between the servers, so only an offset makes them comparable.
            Self::Event => format!(
                "SELECT 'event', event_name, event_definition, sql_mode, definer, time_zone, \
                 IF(time_zone LIKE '%:%', execute_at, NULL), interval_value, interval_field, \
                 IF(time_zone LIKE '%:%', starts, NULL), IF(time_zone LIKE '%:%', ends, NULL), \
                 on_completion \
                 FROM information_schema.events \
                 WHERE event_catalog='def' AND event_schema={database} AND {events}"
            ),
        }
    }
}

pub(crate) struct Database<'a> {
    pub(crate) name: &'a str,
    pub(crate) programs: &'a [Program],
    /// See [`event_selection`].
    pub(crate) events: &'a str,
}

/// Selects the events to compare. An instance that starts drops its expired events without logging
/// that. Times are in the event's zone, which is at most 14 hours ahead of UTC.
pub(crate) fn event_selection(servers: &Servers) -> String {
    if !servers.are_instances() {
        return "TRUE".to_owned();
    }
    // The servers' own clocks could select different events.
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    format!(
        "(on_completion='NOT PRESERVE' AND \
         IFNULL(execute_at, ends) < FROM_UNIXTIME({now}) + INTERVAL 15 HOUR) IS NOT TRUE"
    )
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
        let options = format!(
            "SELECT default_collation_name, options FROM information_schema.schemata \
             JOIN information_schema.schemata_extensions USING (schema_name) \
             WHERE schema_name={literal}"
        );
        let parameters = format!(
            "SELECT LOWER(routine_type), specific_name, dtd_identifier, character_set_name, \
             ordinal_position, parameter_mode, parameter_name \
             FROM information_schema.parameters \
             WHERE specific_catalog='def' AND specific_schema={literal}"
        );
        let mut queries = vec![options, parameters];
        queries.extend(
            self.programs
                .iter()
                .map(|it| it.query(&literal, self.events)),
        );
        let program = |row: &Row| {
            let name = quote::identifier(&row.text(1));
            format!("{} {quoted}.{name}", row.text(0))
        };
        let add = |query, row: Row| match query {
            0 => {
                let object = format!("database {quoted}");
                objects.add(&object, "collation", normalize::collation(&row.text(0)));
                objects.add(&object, "options", row.bytes(1));
            }
            1 => {
                let data_type = normalize::printed(row.bytes(2));
                let character_set = normalize::collation(&row.text(3));
                let parameter = (data_type, character_set, row.0.get(4..));
                objects.add(&program(&row), "parameters", parameter);
            }
            _ => {
                let body = normalize::program(row.bytes(2), &row.text(3));
                objects.add(&program(&row), "body", body);
                objects.add(&program(&row), "attributes", row.0.get(3..));
            }
        };
        server.for_each_of(&queries, add).await?;
        Ok(objects.0)
    }
}

pub(crate) struct Tables<'a> {
    pub(crate) batch: &'a Batch,
    /// The aspect of the non-unique indexes, if it is not that of the other indexes.
    pub(crate) index_aspect: Option<&'static str>,
}

impl Probe for Tables<'_> {
    type Key = Aspect;

    async fn read(
        &self,
        server: &mut Server,
        _only: Option<&BTreeSet<Aspect>>,
    ) -> Result<Digests<Aspect>, Error> {
        let tables = self.batch.condition();
        let mut objects = Objects::default();
        let existing = format!(
            "SELECT table_name, table_collation FROM information_schema.tables \
             WHERE {tables} AND table_type='BASE TABLE'"
        );
        let mut queries = vec![format!(
            "SELECT table_name, column_name, collation_name FROM information_schema.columns \
             WHERE {tables}"
        )];
        for row in server.query(&existing).await? {
            let name = self.batch.name(&row.text(0));
            objects.add(
                &name.object(),
                "options",
                normalize::collation(&row.text(1)),
            );
            // Unlike information_schema, this has every attribute, such as a full-text parser.
            queries.push(format!("SHOW CREATE TABLE {}", name.quoted()));
        }
        let add = |query, row: Row| {
            let object = self.batch.name(&row.text(0)).object();
            if query > 0 {
                for (aspect, element) in normalize::table(row.bytes(1)) {
                    let own = self.index_aspect.filter(|_| element.starts_with("KEY "));
                    objects.add(&object, own.unwrap_or(aspect), element);
                }
            } else if objects.contains(&object) {
                let collation = normalize::collation(&row.text(2));
                objects.add(&object, "columns", (row.bytes(1), collation));
            }
        };
        server.for_each_of(&queries, add).await?;
        Ok(objects.0)
    }
}

struct Views<'a>(&'a Batch);

impl Probe for Views<'_> {
    type Key = Aspect;

    async fn read(
        &self,
        server: &mut Server,
        _only: Option<&BTreeSet<Aspect>>,
    ) -> Result<Digests<Aspect>, Error> {
        let mut objects = Objects::default();
        let query = format!(
            "SELECT table_name, view_definition, check_option, definer, security_type \
             FROM information_schema.views WHERE {}",
            self.0.condition()
        );
        let add = |row: Row| {
            let object = format!("view {}", self.0.name(&row.text(0)).quoted());
            objects.add(&object, "query", normalize::view(row.bytes(1)));
            objects.add(&object, "attributes", row.0.get(2..));
        };
        server.for_each(&query, add).await?;
        Ok(objects.0)
    }
}

pub(crate) async fn compare_views(
    servers: &mut Servers,
    batch: &Batch,
    findings: &mut Findings,
) -> Result<(), Error> {
    let mut mismatches = servers.settle(&Views(batch)).await?;
    findings.unsettled += mismatches.unsettled;
    for name in batch.tables() {
        let object = format!("view {}", name.quoted());
        let different = objects::take(&mut mismatches.different, &object);
        if different.is_empty() {
            continue;
        }
        if servers.are_instances() {
            if is_printed_alike(servers, &name).await? {
                continue;
            }
        } else if is_broken_everywhere(servers, &name).await? {
            // A broken view cannot be created, so the copy is another broken view.
            findings
                .notes
                .push(format!("{object} (it is broken on both servers)"));
            continue;
        }
        objects::record(servers, different, None, findings);
    }
    Ok(())
}

/// A view that is created during an upgrade is stored as each version prints it. `SHOW CREATE VIEW`
/// parses and prints it again.
async fn is_printed_alike(servers: &mut Servers, view: &TableName) -> Result<bool, Error> {
    let query = format!("SHOW CREATE VIEW {}", view.quoted());
    let mut texts = BTreeSet::new();
    for server in servers.all_mut() {
        match server.query(&query).await {
            Ok(rows) => texts.extend(rows.iter().map(|it| normalize::view(it.bytes(1)))),
            Err(error) if error.code().is_none() || error.is_interruption() => return Err(error),
            Err(_) => return Ok(false),
        }
    }
    Ok(texts.len() == 1)
}

/// Whether the view exists on each server, but refers to something that does not.
async fn is_broken_everywhere(servers: &mut Servers, view: &TableName) -> Result<bool, Error> {
    let query = format!("SHOW COLUMNS FROM {}", view.quoted());
    for server in servers.all_mut() {
        match server.query(&query).await {
            Err(error) if matches!(error.code(), Some(ER_VIEW_INVALID | ER_NO_SUCH_USER)) => {}
            Err(error) if error.code().is_none() || error.is_interruption() => return Err(error),
            _ => return Ok(false),
        }
    }
    Ok(true)
}
