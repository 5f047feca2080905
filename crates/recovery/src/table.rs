//! Describes a damaged table, and builds the SQL expressions that the Job and the primary share.

use std::fmt;

use serde::{Deserialize, Serialize};
use syntax::quote;

use crate::{LoggedKey, Scope, Watch, join};

/// Displays as a quoted, qualified name.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Name {
    pub database: String,
    pub table: String,
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [database, table] = [&self.database, &self.table].map(|it| quote::identifier(it));
        write!(formatter, "{database}.{table}")
    }
}

impl Name {
    /// Selects the table in a view of `information_schema`, by these two columns.
    pub fn filter(&self, database_column: &str, table_column: &str) -> String {
        let [database, table] = [&self.database, &self.table].map(|it| quote::literal(it));
        format!("{database_column}={database} AND {table_column}={table}")
    }

    /// An expression that identifies the engine, the columns and the key. It is `NULL` for no table.
    pub fn signature(&self) -> String {
        let filter = self.filter("table_schema", "table_name");
        format!(
            "(SELECT SHA2(GROUP_CONCAT(JSON_ARRAY(column_name, HEX(column_type), is_nullable, \
             collation_name, column_key='PRI', generation_expression<>'', \
             (SELECT engine FROM information_schema.tables WHERE {filter})) \
             ORDER BY ordinal_position), 256) FROM information_schema.columns WHERE {filter})"
        )
    }
}

/// A column that is not virtual.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Column {
    /// Quoted.
    pub name: String,
    pub data_type: String,
    /// The full type, with its collation.
    pub definition: String,
    pub is_generated: bool,
}

impl Column {
    /// A short text that differs for any two values.
    fn fingerprint(&self, alias: &str) -> String {
        let name = format!("{alias}.{}", self.name);
        let value = match self.data_type.as_str() {
            "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" | "year"
            | "date" | "time" | "datetime" | "timestamp" => format!("CONCAT({name})"),
            "float" | "double" => format!("CONCAT(CAST({name} AS DOUBLE))"),
            "bit" | "enum" | "set" => format!("CONCAT(CAST({name} AS UNSIGNED))"),
            "char" | "varchar" | "binary" | "varbinary" => {
                format!("CONCAT(LENGTH({name}), ':', CAST({name} AS BINARY))")
            }
            _ => format!("SHA2({name}, 256)"),
        };
        format!("IFNULL({value}, 'N')")
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ForeignKey {
    pub parent: Name,
    /// The quoted names of each column in the child and in the parent.
    pub columns: Vec<[String; 2]>,
}

impl ForeignKey {
    pub fn refers_to_key_of(&self, parent: &Table) -> bool {
        let is_in_key = |name: &str| parent.key.iter().any(|it| it.eq_ignore_ascii_case(name));
        self.columns.iter().all(|[_, it]| is_in_key(it))
    }

    pub fn condition(&self, child: &str, parent: &str) -> String {
        let equal =
            |[own, referenced]: &[String; 2]| format!("{child}.{own}={parent}.{referenced}");
        join(&self.columns, " AND ", equal)
    }
}

/// A table as it was before the damage.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Table {
    pub name: Name,
    /// The value of [`Name::signature`].
    pub signature: String,
    pub columns: Vec<Column>,
    /// The quoted columns of the primary key, or of the unique key that takes its place.
    pub key: Vec<String>,
    /// The same with their prefix lengths.
    pub key_parts: Vec<String>,
    pub logged_key: LoggedKey,
    pub foreign_keys: Vec<ForeignKey>,
    /// The changes in other rows after which a foreign key can refer to another parent.
    pub parents: Vec<Watch>,
    pub has_triggers: bool,
    /// The table in the recovery database.
    pub saved_as: String,
    pub batches: u64,
    /// For each time that it was damaged: the number of earlier damaging transactions, and the first batch.
    pub runs: Vec<[u64; 2]>,
    /// The count and the checksum of all its [`crate::Rows`].
    pub rows: u64,
    pub checksum: u128,
    /// It was damaged more than once, so a key may have several saved versions.
    pub has_versions: bool,
    /// The size of the rows as SQL text.
    pub bytes: u64,
    /// Some rows that count as deleted may only have got another key.
    pub has_changed_keys: bool,
    /// All rows count as deleted, because they could not be compared after an `ALTER TABLE`.
    pub was_altered: bool,
    /// If it was dropped, the statements that create its database and then, in it, the table.
    pub create: Vec<String>,
}

impl Table {
    pub(crate) fn written_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|it| !it.is_generated)
    }

    /// The number of batches that the first damaging transactions account for.
    pub(crate) fn batches_of_first(&self, transactions: u64) -> u64 {
        let next = self
            .runs
            .partition_point(|[earlier, _]| *earlier < transactions);
        self.runs
            .get(next)
            .map_or(self.batches, |[_, first]| *first)
    }

    /// The leading key columns whose values the binary log supplies.
    pub fn logged_prefix(&self) -> String {
        self.key[..self.logged_key.prefix.len()].join(", ")
    }

    pub fn watch(&self, scope: Scope) -> Watch {
        Watch {
            name: self.name.clone(),
            key: self.logged_key.clone(),
            scope,
            leading_columns: None,
            columns: self.key[..self.logged_key.prefix.len()].to_vec(),
        }
    }

    /// A 64-bit hash of a row's values.
    pub fn hash(&self, alias: &str) -> String {
        let argument = |it: &Column| format!(", {}", it.fingerprint(alias));
        let values = join(self.written_columns(), "", argument);
        let text = format!("CONCAT_WS(_binary',', ''{values})");
        format!("CAST(CONV(LEFT(SHA2({text}, 256), 16), 16, 10) AS UNSIGNED)")
    }

    pub fn same_key(&self, one: &str, other: &str) -> String {
        join(&self.key, " AND ", |it| format!("{one}.{it}={other}.{it}"))
    }

    /// The columns of a table that can hold any of the rows.
    pub fn column_definitions(&self) -> String {
        join(&self.columns, ", ", |it| {
            format!("{} {}", it.name, it.definition)
        })
    }

    /// Whether the foreign key refers to this version of a table.
    pub(crate) fn is_parent_of(&self, key: &ForeignKey) -> bool {
        let has = |name: &str| {
            self.columns
                .iter()
                .any(|it| it.name.eq_ignore_ascii_case(name))
        };
        key.parent == self.name && key.columns.iter().all(|[_, it]| has(it))
    }
}
