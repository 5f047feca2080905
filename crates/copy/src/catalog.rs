//! Reads the source's definitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use mysql_async::Row;
use session::{Columns, code, texts};
use syntax::{quote, system_databases::SYSTEM_DATABASES_SQL};

use crate::changes::digest;
use crate::connection::{Connection, Error};
use crate::members::{HAS_UNCLEAR_MEMBERS, read_exact_type};
use crate::sizes::{TABLE_SIZES_QUERY, table_filter, table_size_query};
use crate::table::{Column, Table};

/// The system databases except `mysql`. Tables that users added to `mysql` are copied, because the
/// source may log changes to them.
const WITHOUT_TABLES: &str = "('sys', 'performance_schema', 'information_schema')";

#[derive(Default)]
pub(crate) struct Catalog {
    /// Sorted by name.
    pub(crate) databases: Vec<Database>,
    pub(crate) tables: Vec<Table>,
    /// Triggers are in their order of execution.
    pub(crate) programs: Vec<Program>,
    /// The keyword and name of each routine in the mysql schema.
    pub(crate) system_routines: Vec<[String; 2]>,
}

pub(crate) struct Database {
    /// Quoted.
    pub(crate) name: String,
    pub(crate) create: String,
    pub(crate) collation: String,
    pub(crate) is_read_only: bool,
}

/// A view, routine, trigger or event.
pub(crate) struct Program {
    /// The keyword, such as `VIEW`.
    pub(crate) kind: String,
    /// Quoted.
    pub(crate) database: String,
    /// Quoted and qualified.
    pub(crate) name: String,
    /// In the character set of the client that created it.
    pub(crate) create: Vec<u8>,
    /// Restores the session in which it was created.
    pub(crate) settings: String,
    pub(crate) database_collation: String,
}

fn qualified(database: &str, name: &str) -> String {
    [database, name].map(quote::identifier).join(".")
}

/// The tables that the target has, or that MySQL no longer creates.
pub(crate) async fn system_tables(target: &mut Connection) -> Result<BTreeSet<String>, Error> {
    let query = "SELECT table_name FROM information_schema.tables WHERE table_schema='mysql' \
         UNION SELECT 'ndb_binlog_index'";
    let rows = target.query(query).await?;
    let names = rows.iter().flat_map(texts::<1>);
    Ok(names.map(|name| qualified("mysql", &name)).collect())
}

impl Catalog {
    /// Lists the objects of `snapshot`, and reads their current definitions from `source`.
    pub(crate) async fn read(
        snapshot: &mut Connection,
        source: &mut Connection,
        skipped: &BTreeSet<String>,
    ) -> Result<Self, Error> {
        let routines = "SELECT routine_type, routine_name FROM information_schema.routines \
             WHERE routine_schema='mysql'";
        Ok(Self {
            databases: read_databases(snapshot, source).await?,
            tables: read_tables(snapshot, source, skipped).await?,
            programs: read_programs(snapshot, source).await?,
            system_routines: snapshot.query(routines).await?.iter().map(texts).collect(),
        })
    }
}

/// Returns the table's definition, unless it has changed since the catalog was read.
pub(crate) async fn show_unchanged(
    source: &mut Connection,
    table: &Table,
) -> Result<Vec<u8>, Error> {
    match show_table(source, &table.name).await {
        Ok(create) if digest(&without_counter(&create)) == table.digest => Ok(create),
        Err(error) if !error.code().is_some_and(code::is_missing_object) => Err(error),
        Ok(_) | Err(_) => Err(Error::Changed(table.name.clone())),
    }
}

/// Removes the `AUTO_INCREMENT` counter from the output of `SHOW CREATE TABLE`.
pub(crate) fn without_counter(create: &[u8]) -> Vec<u8> {
    let words: Vec<&[u8]> = create
        .split(|byte| *byte == b' ')
        .filter(|it| !it.starts_with(b"AUTO_INCREMENT="))
        .collect();
    words.join(&b' ')
}

pub(crate) async fn show_table(server: &mut Connection, name: &str) -> Result<Vec<u8>, Error> {
    let query = format!("SHOW CREATE TABLE {name}");
    let row = server.query_one(&query).await?;
    Ok(row.bytes(1).unwrap_or_default().to_vec())
}

async fn read_databases(
    snapshot: &mut Connection,
    source: &mut Connection,
) -> Result<Vec<Database>, Error> {
    let query = format!(
        "SELECT schema_name, default_collation_name, options FROM information_schema.schemata \
         JOIN information_schema.schemata_extensions USING (schema_name) \
         WHERE schema_name NOT IN {SYSTEM_DATABASES_SQL}"
    );
    let mut databases = Vec::new();
    for [name, collation, options] in snapshot.query(&query).await?.iter().map(texts) {
        let name = quote::identifier(&name);
        let query = format!("SHOW CREATE DATABASE {name}");
        let [_, create] = texts(&source.query_one(&query).await?);
        databases.push(Database {
            name,
            create,
            collation,
            is_read_only: options.contains("READ ONLY=1"),
        });
    }
    databases.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(databases)
}

async fn read_tables(
    snapshot: &mut Connection,
    source: &mut Connection,
    skipped: &BTreeSet<String>,
) -> Result<Vec<Table>, Error> {
    let query = format!(
        "SELECT table_schema, table_name FROM information_schema.tables \
         WHERE table_type='BASE TABLE' AND table_schema NOT IN {WITHOUT_TABLES}"
    );
    let mut names = BTreeMap::<String, Vec<String>>::new();
    let add = |row| {
        let [database, name] = texts(&row);
        if !skipped.contains(&qualified(&database, &name)) {
            names.entry(database).or_default().push(name);
        }
    };
    snapshot.for_each(&query, add).await?;
    let mut reader = TableReader::new(source).await?;
    let mut tables = Vec::with_capacity(names.values().map(Vec::len).sum());
    for (database, names) in names {
        for name in names {
            let table = reader.read(&database, &name).await;
            tables.push(table.map_err(|it| it.about(&qualified(&database, &name)))?);
        }
    }
    Ok(tables)
}

/// The exact definition of one table.
pub struct Definition {
    /// They create the table in the default database.
    pub statements: Vec<String>,
    replacements: Vec<(String, String)>,
}

impl Definition {
    pub async fn read(source: &mut Connection, database: &str, name: &str) -> Result<Self, Error> {
        let mut table = Table {
            database: quote::identifier(database),
            name: qualified(database, name),
            ..Table::default()
        };
        let printed = show_table(source, &table.name).await?;
        let mut reader = TableReader {
            source,
            sizes: BTreeMap::new(),
            columns: BTreeSet::new(),
        };
        reader
            .read_columns(&table_filter(database, name), &mut table)
            .await?;
        let mut statements =
            vec![String::from_utf8_lossy(&table.exact_create(printed)?).into_owned()];
        let corrections = table.corrections.iter();
        statements.extend(corrections.map(|it| format!("ALTER TABLE {} {it}", table.name)));
        Ok(Self {
            statements,
            replacements: table.replacements,
        })
    }

    /// Corrects the type that `information_schema` prints for a column, whose name is quoted.
    pub fn exact_type<'a>(&'a self, column: &str, printed: &'a str) -> &'a str {
        let start = format!("\n  {column} ");
        let mut lines = self.replacements.iter();
        lines
            .find_map(|(_, exact)| exact.strip_prefix(&start))
            .unwrap_or(printed)
    }
}

/// Asks the dictionary about one table at a time. For a list of names, MySQL may scan all tables.
struct TableReader<'a> {
    source: &'a mut Connection,
    /// The bytes and rows of the tables with persistent statistics.
    sizes: BTreeMap<String, [u64; 2]>,
    columns: BTreeSet<Arc<Column>>,
}

impl<'a> TableReader<'a> {
    async fn new(source: &'a mut Connection) -> Result<Self, Error> {
        // Otherwise the source would cache the statistics in its data dictionary.
        source.run("SET information_schema_stats_expiry=0").await?;
        let mut sizes = BTreeMap::new();
        let add = |row| {
            let [database, name, _, size, rows] = texts(&row);
            sizes.insert(
                qualified(&database, &name),
                [size, rows].map(|it| it.parse().unwrap_or(0)),
            );
        };
        source.for_each(TABLE_SIZES_QUERY, add).await?;
        Ok(Self {
            source,
            sizes,
            columns: BTreeSet::new(),
        })
    }

    async fn read(&mut self, database: &str, table: &str) -> Result<Table, Error> {
        let filter = table_filter(database, table);
        let name = qualified(database, table);
        let create = show_table(self.source, &name).await?;
        let [size, rows] = if let Some(known) = self.sizes.remove(&name) {
            known
        } else {
            let [_, size, rows] = texts(
                &self
                    .source
                    .query_one(&table_size_query(database, table))
                    .await?,
            );
            [size, rows].map(|it| it.parse().unwrap_or(0))
        };
        let mut table = Table {
            database: quote::identifier(database),
            name,
            digest: digest(&without_counter(&create)),
            size,
            rows,
            ..Table::default()
        };
        self.read_columns(&filter, &mut table).await?;
        self.read_indexes(&filter, &mut table).await?;
        Ok(table)
    }

    async fn read_columns(&mut self, filter: &str, table: &mut Table) -> Result<(), Error> {
        let query = format!(
            "SELECT column_name, data_type, character_set_name, extra, column_default, \
             IF({HAS_UNCLEAR_MEMBERS}, column_type, NULL) FROM information_schema.columns \
             WHERE {filter} ORDER BY ordinal_position"
        );
        for row in self.source.query(&query).await? {
            let [name, data_type, charset, extra, default, unclear] = texts(&row);
            let name = quote::identifier(&name);
            if !unclear.is_empty() {
                let exact = read_exact_type(self.source, table, &name, &unclear).await?;
                let line = |data_type| format!("\n  {name} {data_type}");
                table.replacements.push((line(unclear), line(exact)));
            }
            if extra.contains(" GENERATED") {
                table.has_generated_column = true;
                continue;
            }
            let column = Column::new(name, data_type, charset);
            if !extra.contains("DEFAULT_GENERATED") {
                correct_default(self.source, table, &column, &default).await?;
            }
            let shared = self
                .columns
                .get(&column)
                .cloned()
                .unwrap_or_else(|| Arc::new(column));
            self.columns.insert(Arc::clone(&shared));
            table.columns.push(shared);
        }
        Ok(())
    }

    async fn read_indexes(&mut self, filter: &str, table: &mut Table) -> Result<(), Error> {
        let query = format!(
            "SELECT index_name, column_name, sub_part IS NULL AND collation='A', \
             expression IS NOT NULL FROM information_schema.statistics \
             WHERE {filter} ORDER BY seq_in_index"
        );
        let add = |row| {
            let [index, column, is_plain, is_functional] = texts(&row);
            // A functional index has a hidden generated column.
            table.has_generated_column |= is_functional == "1";
            if index == "PRIMARY" {
                table.add_key_part(&quote::identifier(&column), is_plain == "1");
            }
        };
        self.source.for_each(&query, add).await
    }
}

/// `SHOW CREATE TABLE` rounds a `FLOAT` default to six digits, and older releases of 8.0 print a
/// four-byte character as `?`. `DEFAULT()` returns the exact value, but needs a row.
async fn correct_default(
    source: &mut Connection,
    table: &mut Table,
    column: &Column,
    shown: &str,
) -> Result<(), Error> {
    let name = &table.name;
    let column_name = &column.name;
    let is_float = column.data_type == "float";
    let literal = if is_float && !shown.is_empty() {
        format!("QUOTE(CAST(DEFAULT({column_name}) AS DOUBLE))")
    } else if shown.contains('?') && !column.character_set.is_empty() {
        format!(
            "CONCAT('_{} 0x', HEX(DEFAULT({column_name})))",
            column.character_set
        )
    } else {
        return Ok(());
    };
    // The derived table has one row, even if the table is empty, and inherits the column's default.
    // LIMIT prevents its merging, after which the default of a NOT NULL column would be NULL.
    let query = format!(
        "SELECT {literal} FROM (SELECT t.{column_name} FROM (SELECT 1) AS one \
         LEFT JOIN {name} AS t ON FALSE LIMIT 1) AS d"
    );
    let [value] = texts(&source.query_one(&query).await?);
    if value.is_empty() || value == "NULL" {
        let problem = format!(
            "the source did not return the exact default of {column_name}. Drop that default until \
             the copy has finished, or use a clone"
        );
        return Err(Error::Unexpected(problem));
    }
    let clause = format!("ALTER {column_name} SET DEFAULT {value}");
    table.corrections.push(clause);
    Ok(())
}

async fn read_programs(
    snapshot: &mut Connection,
    source: &mut Connection,
) -> Result<Vec<Program>, Error> {
    let mut programs = Vec::new();
    for (list, schema, kind, created, order) in [
        ("routines", "routine", "routine_type", "created", "NULL"),
        ("events", "event", "'EVENT'", "created", "NULL"),
        (
            "triggers",
            "trigger",
            "'TRIGGER'",
            "created",
            "action_order",
        ),
        ("views", "table", "'VIEW'", "NOW()", "NULL"),
    ] {
        let query = format!(
            "SELECT {kind}, {schema}_schema, {schema}_name, UNIX_TIMESTAMP({created}) \
             FROM information_schema.{list} WHERE {schema}_schema NOT IN {SYSTEM_DATABASES_SQL} \
             ORDER BY {order}"
        );
        for [kind, database, name, created] in snapshot.query(&query).await?.iter().map(texts) {
            let name = qualified(&database, &name);
            let query = format!("SHOW CREATE {kind} {name}");
            let shown = match source.query_one(&query).await {
                Ok(row) => Some(row),
                // It is broken, and the target will reject the empty statement.
                Err(error) if kind == "VIEW" && error.code().is_some() => None,
                Err(error) => return Err(error.about(&name)),
            };
            let mut program = Program {
                kind,
                database: quote::identifier(&database),
                name,
                create: Vec::new(),
                // An event whose schedule has ended would otherwise be dropped at its creation.
                settings: format!("SET timestamp={}", created.parse::<f64>().unwrap_or(0.0)),
                database_collation: String::new(),
            };
            if let Some(row) = shown {
                program.take_definition(&row);
            }
            programs.push(program);
        }
    }
    Ok(programs)
}

impl Program {
    fn take_definition(&mut self, row: &Row) {
        for (index, column) in row.columns_ref().iter().enumerate() {
            let value = row.bytes(index).unwrap_or_default();
            let text = String::from_utf8_lossy(value);
            match &*column.name_str() {
                name @ ("sql_mode"
                | "time_zone"
                | "character_set_client"
                | "collation_connection") => {
                    self.settings = format!("{}, {name}={}", self.settings, quote::literal(&text));
                }
                "Database Collation" => self.database_collation = text.into(),
                name if name.starts_with("Create ") || name == "SQL Original Statement" => {
                    self.create = value.to_vec();
                }
                _ => {}
            }
        }
    }
}
