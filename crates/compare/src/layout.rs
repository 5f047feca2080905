//! The SQL expressions that hash a table's rows and divide it into key ranges.

use std::{cmp::Ordering, collections::BTreeMap};

use serde::{Deserialize, Serialize};
use syntax::quote;

use crate::names::{Batch, TableName};
use crate::server::{Error, Row, Server};

/// What a value without a length counts toward the load limit.
const FIXED_BYTES: usize = 8;
/// The most values of an ENUM or SET that a condition lists. The range optimizer gives up when it
/// exceeds `range_optimizer_max_mem_size`.
const LISTED_VALUES_MAX: u64 = 4096;
/// Longer than any indexed prefix.
const BOUND_CHARACTERS_MAX: u32 = 4096;
const NULL: &str = "NULL";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Type {
    /// Integers and decimals, which print exactly.
    Number,
    /// FLOAT prints only six digits, and DOUBLE(M,D) is rounded.
    Float,
    Bit,
    /// ENUM and SET, in which different values can have the same text.
    Member,
    Time,
    /// At most 64 KiB per row.
    Short,
    /// Can exceed `max_allowed_packet`, above which CONCAT returns NULL.
    Long,
    Json,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Column {
    quoted: String,
    kind: Type,
    /// Empty for a binary string.
    character_set: String,
    collation: String,
    is_virtual: bool,
    is_nullable: bool,
    is_integer: bool,
    /// How many values an ENUM or SET can have, if a condition can list them.
    listed_values: Option<u64>,
}

impl Column {
    fn new(row: &Row) -> Self {
        let kind = match row.text(1).as_str() {
            "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" | "year" => {
                Type::Number
            }
            "float" | "double" => Type::Float,
            "bit" => Type::Bit,
            "enum" | "set" => Type::Member,
            "date" | "time" | "datetime" | "timestamp" => Type::Time,
            "char" | "varchar" | "binary" | "varbinary" => Type::Short,
            "json" => Type::Json,
            _ => Type::Long,
        };
        Self {
            quoted: quote::identifier(&row.text(0)),
            kind,
            character_set: row.text(2),
            collation: row.text(3),
            is_virtual: row.text(4).contains("VIRTUAL"),
            is_nullable: row.text(5) == "YES",
            is_integer: kind == Type::Number && row.text(1).ends_with("int"),
            listed_values: count_values(&row.text(6)).filter(|it| *it <= LISTED_VALUES_MAX),
        }
    }

    /// Arguments of `CONCAT_WS` whose text differs for any two values, also within a longer list.
    fn encoded(&self) -> String {
        let name = &self.quoted;
        let value = match self.kind {
            // Each function call takes a noticeable share of the time.
            Type::Number | Type::Time if !self.is_nullable => return name.clone(),
            Type::Short if !self.is_nullable => {
                return format!("LENGTH({name}), CAST({name} AS BINARY)");
            }
            Type::Number | Type::Time => format!("CONCAT({name})"),
            Type::Float => format!("CONCAT(CAST({name} AS DOUBLE))"),
            Type::Bit | Type::Member => format!("CONCAT(CAST({name} AS UNSIGNED))"),
            Type::Short => format!("CONCAT(LENGTH({name}), ':', CAST({name} AS BINARY))"),
            Type::Long | Type::Json => format!("SHA2({name}, 256)"),
        };
        format!("IFNULL({value}, 'N')")
    }

    fn length(&self) -> Option<String> {
        let function = match self.kind {
            Type::Short | Type::Long => "LENGTH",
            Type::Json => "JSON_STORAGE_SIZE",
            Type::Number | Type::Float | Type::Bit | Type::Member | Type::Time => return None,
        };
        Some(format!("IFNULL({function}({}), 0)", self.quoted))
    }

    /// An expression that returns the value as an SQL literal, if the index can seek to that.
    fn literal(&self) -> Option<String> {
        let name = if self.kind == Type::Long {
            format!("LEFT({}, {BOUND_CHARACTERS_MAX})", self.quoted)
        } else {
            self.quoted.clone()
        };
        match self.kind {
            Type::Number => Some(name),
            Type::Member if self.listed_values.is_none() => None,
            Type::Bit | Type::Member => Some(format!("CAST({name} AS UNSIGNED)")),
            Type::Time => Some(format!("CONCAT('''', {name}, '''')")),
            Type::Short | Type::Long if matches!(self.character_set.as_str(), "" | "binary") => {
                Some(format!("CONCAT('X''', HEX({name}), '''')"))
            }
            Type::Short | Type::Long => Some(format!(
                "CONCAT({}, HEX({name}), {})",
                quote::literal(&format!("_{} X'", self.character_set)),
                quote::literal(&format!("' COLLATE `{}`", self.collation))
            )),
            Type::Float | Type::Json => None,
        }
    }

    /// Whether prefixes sort like the whole values. If a collation expands or ignores characters,
    /// a range scan of prefixes can miss rows: 'ssz' follows 'ßa', but 'ss' precedes it.
    fn sorts_by_character(&self) -> bool {
        matches!(self.collation.as_str(), "" | "binary" | "latin1_swedish_ci")
            || self.collation.ends_with("_bin")
            || self.collation.ends_with("_general_ci")
    }

    /// Selects the values that are less than, equal to or greater than `literal`, in a form that
    /// MySQL turns into index ranges. As in an index, NULL is the least value.
    fn condition(&self, ordering: Ordering, literal: &str) -> String {
        let name = &self.quoted;
        if literal == NULL {
            return match ordering {
                Ordering::Less => "FALSE".to_owned(),
                Ordering::Equal => format!("{name} IS NULL"),
                Ordering::Greater => format!("{name} IS NOT NULL"),
            };
        }
        let condition = match (self.listed_values, literal.parse::<u64>(), ordering) {
            (_, _, Ordering::Equal) => format!("{name} = {literal}"),
            // The range optimizer uses only equalities on an ENUM or SET.
            (Some(values), Ok(bound), _) => {
                is_in(name, (0..values).filter(|it| it.cmp(&bound) == ordering))
            }
            (_, _, Ordering::Less) => format!("{name} < {literal}"),
            (_, _, Ordering::Greater) => format!("{name} > {literal}"),
        };
        if self.is_nullable && ordering == Ordering::Less {
            format!("{condition} OR {name} IS NULL")
        } else {
            condition
        }
    }

    /// An expression that returns the start of the value for a message.
    fn shown(&self) -> String {
        let name = &self.quoted;
        let text = match self.kind {
            Type::Number | Type::Float => name.clone(),
            Type::Bit => format!("CAST({name} AS UNSIGNED)"),
            Type::Short | Type::Long if self.character_set.is_empty() => {
                format!("CONCAT('0x', HEX(LEFT({name}, 32)))")
            }
            Type::Member | Type::Time | Type::Short | Type::Long | Type::Json => {
                format!("QUOTE(CONVERT(LEFT({name}, 40) USING utf8mb4))")
            }
        };
        format!("CONCAT({text})")
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct KeyPart {
    column: Column,
    /// See [`Column::literal`].
    literal: String,
    is_descending: bool,
}

/// The index that divides a table into ranges.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Key {
    index: String,
    /// The leading columns that can bound a range. Without any, the table is one range.
    parts: Vec<KeyPart>,
    /// All columns, if they identify a row.
    unique: Vec<Column>,
    /// It is the primary key of a table without partitions, so every scan is in its order.
    is_table_order: bool,
}

impl Key {
    /// Takes one index's rows of `information_schema.statistics`.
    fn new(rows: &[Row], columns: &[Column], table_options: &str) -> Self {
        let mut key = Self::default();
        let mut is_unique = true;
        let mut is_ordered = true;
        for row in rows {
            let quoted = quote::identifier(&row.text(1));
            let column = columns.iter().find(|it| it.quoted == quoted);
            let Some(column) = column.filter(|it| !it.is_virtual) else {
                is_unique = false;
                break;
            };
            key.index = row.text(0);
            key.unique.push(column.clone());
            key.is_table_order = key.index == "PRIMARY" && !table_options.contains("partitioned");
            is_unique &= row.text(2) == "0" && !column.is_nullable;
            let is_whole = row.text(3).is_empty();
            // ORDER BY cannot use a prefix, and would sort the whole table for each bound.
            let can_seek = is_whole || key.is_table_order && column.sorts_by_character();
            let literal = column.literal().filter(|_| can_seek);
            is_ordered &= literal.is_some();
            key.parts
                .extend(literal.filter(|_| is_ordered).map(|literal| KeyPart {
                    column: column.clone(),
                    literal,
                    is_descending: row.text(4) == "D",
                }));
            is_ordered &= is_whole;
        }
        if !is_unique {
            key.unique.clear();
        }
        key
    }

    /// A text that is equal for keys in which a bound has the same meaning.
    pub(crate) fn order(&self) -> String {
        list(&self.parts, |it| {
            format!("{} {}", it.literal, it.is_descending)
        })
    }

    pub(crate) fn has_ranges(&self) -> bool {
        !self.parts.is_empty()
    }

    pub(crate) fn lists_values(&self) -> bool {
        self.parts.iter().any(|it| it.column.kind == Type::Member)
    }

    /// Selects the rows after `bound` in the index's order, or the others. Row constructors would
    /// be shorter, but MySQL does not use them for a range scan.
    fn condition(&self, bound: &Bound, edge: Edge) -> String {
        let mut condition = String::new();
        for (part, value) in self.parts.iter().zip(&bound.literals).rev() {
            let ordering = if (edge == Edge::After) == part.is_descending {
                Ordering::Less
            } else {
                Ordering::Greater
            };
            let unequal = part.column.condition(ordering, value);
            let equal = part.column.condition(Ordering::Equal, value);
            condition = match (condition.is_empty(), edge) {
                (true, Edge::After) => format!("({unequal})"),
                (true, Edge::Through) => format!("({unequal} OR {equal})"),
                (false, _) => format!("({unequal} OR {equal} AND {condition})"),
            };
        }
        condition
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Edge {
    After,
    Through,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Bound {
    literals: Vec<String>,
    shown: Vec<String>,
}

/// Consecutive rows. `None` is the start or end of the table.
#[derive(Debug, Clone, Default)]
pub(crate) struct Range {
    pub(crate) after: Option<Bound>,
    pub(crate) through: Option<Bound>,
}

#[derive(Debug, Clone)]
pub(crate) struct Layout {
    pub(crate) name: TableName,
    pub(crate) engine: String,
    columns: Vec<Column>,
    pub(crate) key: Key,
}

impl Layout {
    /// Returns the layouts of the tables that exist, by name.
    pub(crate) async fn read(
        server: &mut Server,
        batch: &Batch,
    ) -> Result<BTreeMap<String, Self>, Error> {
        let tables = batch.condition();
        let queries = [
            format!(
                "SELECT engine, create_options, table_name FROM information_schema.tables \
                 WHERE {tables} AND table_type='BASE TABLE'"
            ),
            format!(
                "SELECT column_name, data_type, character_set_name, collation_name, extra, \
                 is_nullable, column_type, table_name FROM information_schema.columns \
                 WHERE {tables} ORDER BY ordinal_position"
            ),
            format!(
                "SELECT index_name, column_name, non_unique, sub_part, collation, \
                 table_name FROM information_schema.statistics WHERE {tables} \
                 AND index_type='BTREE' AND is_visible='YES' ORDER BY index_name, seq_in_index"
            ),
        ];
        let mut results = BTreeMap::<String, [Vec<Row>; 3]>::new();
        let add = |query: usize, row: Row| {
            let table = row.text(row.0.len() - 1);
            results.entry(table).or_default()[query].push(row);
        };
        server.for_each_of(&queries, add).await?;
        let layouts = results.into_iter().filter_map(|(table, rows)| {
            let layout = Self::new(batch.name(&table), &rows)?;
            Some((table, layout))
        });
        Ok(layouts.collect())
    }

    fn new(name: TableName, [table, columns, indexes]: &[Vec<Row>; 3]) -> Option<Self> {
        let table = table.first()?;
        let (engine, options) = (table.text(0), table.text(1));
        let columns: Vec<_> = columns.iter().map(Column::new).collect();
        let keys = indexes.chunk_by(|a, b| a.bytes(0) == b.bytes(0));
        let keys = keys.map(|rows| Key::new(rows, &columns, &options));
        let key = keys.max_by_key(|it| {
            (
                it.has_ranges(),
                !it.unique.is_empty(),
                // Rows that are equal in all parts cannot be divided.
                it.parts.len() == it.unique.len(),
                it.index == "PRIMARY",
                it.parts
                    .first()
                    .is_some_and(|part| !part.column.is_nullable),
            )
        });
        (!columns.is_empty()).then(|| Self {
            name,
            engine,
            columns,
            key: key.unwrap_or_default(),
        })
    }

    /// The most rows with which the table is read in a batch, before their size is known.
    pub(crate) fn small_rows_max(&self) -> u64 {
        let is_long = |column: &Column| matches!(column.kind, Type::Long | Type::Json);
        if self.columns.iter().any(is_long) {
            128
        } else {
            1024
        }
    }

    /// A 64-bit hash of a row's stored values.
    pub(crate) fn row_hash(&self) -> String {
        hash(self.columns.iter().filter(|it| !it.is_virtual))
    }

    /// A 64-bit number that identifies a row. Without a unique key, a changed row is another row.
    pub(crate) fn row_id(&self) -> String {
        match self.key.unique.as_slice() {
            [] => self.row_hash(),
            [column] if column.is_integer => format!("CAST({} AS UNSIGNED)", column.quoted),
            columns => hash(columns.iter()),
        }
    }

    pub(crate) fn row_bytes(&self) -> String {
        let stored = self.columns.iter().filter(|it| !it.is_virtual);
        let mut terms: Vec<_> = stored.filter_map(Column::length).collect();
        terms.push((FIXED_BYTES * self.columns.len()).to_string());
        sum(&terms)
    }

    /// The FROM and WHERE clauses that select a range.
    pub(crate) fn rows_in(&self, range: &Range) -> String {
        let edges = [(&range.after, Edge::After), (&range.through, Edge::Through)];
        let conditions = edges.map(|(bound, edge)| match bound {
            Some(bound) => self.key.condition(bound, edge),
            None => "TRUE".to_owned(),
        });
        let hint = if self.key.has_ranges() {
            format!("FORCE INDEX ({})", quote::identifier(&self.key.index))
        } else {
            String::new()
        };
        let table = self.name.quoted();
        format!("FROM {table} {hint} WHERE {}", conditions.join(" AND "))
    }

    /// Returns the range of about `rows` rows that follows `after`. Whichever row becomes the
    /// bound, the ranges cover the table.
    pub(crate) async fn next_range(
        &self,
        server: &mut Server,
        after: Option<Bound>,
        rows: u64,
    ) -> Result<Range, Error> {
        let through = None;
        let mut range = Range { after, through };
        let parts = &self.key.parts;
        if parts.is_empty() {
            return Ok(range);
        }
        let order = list(parts, |it| {
            if it.is_descending {
                format!("{} DESC", it.column.quoted)
            } else {
                it.column.quoted.clone()
            }
        });
        // The estimates for a list of values can add up to more rows than the table has. MySQL then
        // reads a covering index from its start. A column outside the index prevents that, and so
        // does the absence of ORDER BY, with which a forced index is not estimated.
        let is_outside = |column: &&Column| parts.iter().all(|it| it.column != **column);
        let outside = self
            .columns
            .iter()
            .filter(|it| !it.is_virtual)
            .find(is_outside);
        let outside = outside.filter(|_| self.key.lists_values());
        let order = if self.key.is_table_order {
            String::new()
        } else {
            format!("ORDER BY {order}")
        };
        let query = format!(
            "SELECT {}, {}, ISNULL({}) {} {order} LIMIT {}, 1",
            list(parts, |it| it.literal.clone()),
            list(parts, |it| it.column.shown()),
            outside.map_or(NULL, |it| it.quoted.as_str()),
            self.rows_in(&range),
            rows.saturating_sub(1)
        );
        let bound = server.query(&query).await?.first().map(|row| {
            let text = |index| match row.bytes(index) {
                [] => NULL.to_owned(),
                _ => row.text(index),
            };
            let mut literals: Vec<_> = (0..2 * parts.len()).map(text).collect();
            let shown = literals.split_off(parts.len());
            Bound { literals, shown }
        });
        // A value that does not equal its own literal must not cause an endless loop.
        range.through = bound.filter(|it| Some(it) != range.after.as_ref());
        Ok(range)
    }

    /// Describes a range, such as "`id` after 10 through 20". `None` for the whole table.
    pub(crate) fn describe(&self, range: &Range) -> Option<String> {
        let edges = [("after", &range.after), ("through", &range.through)];
        let edges: String = edges
            .into_iter()
            .filter_map(|(word, bound)| Some(format!(" {word} {}", tuple(&bound.as_ref()?.shown))))
            .collect();
        let names: Vec<_> = self
            .key
            .parts
            .iter()
            .map(|it| it.column.quoted.clone())
            .collect();
        (!edges.is_empty()).then(|| format!("{}{edges}", tuple(&names)))
    }

    /// An expression that describes a row by its unique key, such as "`id` = 15".
    pub(crate) fn row_description(&self) -> Option<String> {
        let values = list(&self.key.unique, |column| {
            let name = quote::literal(&format!("{} = ", column.quoted));
            format!("CONCAT({name}, {})", column.shown())
        });
        (!values.is_empty()).then(|| format!("CONCAT_WS(' AND ', {values})"))
    }
}

/// The number of values of a type such as `enum('a','b')`, including the empty one, which is 0.
fn count_values(column_type: &str) -> Option<u64> {
    // A quote within a member is doubled, so every other piece is outside the members.
    let separators = column_type.split('\'').step_by(2).filter(|it| *it == ",");
    let members = u32::try_from(separators.count() + 1).ok()?;
    match column_type.split_once('(')?.0 {
        "enum" => Some(u64::from(members) + 1),
        "set" => 2_u64.checked_pow(members),
        _ => None,
    }
}

pub(crate) fn is_in(expression: &str, numbers: impl Iterator<Item = u64>) -> String {
    let numbers: Vec<_> = numbers.map(|it| it.to_string()).collect();
    if numbers.is_empty() {
        "FALSE".to_owned()
    } else {
        format!("{expression} IN ({})", numbers.join(","))
    }
}

fn hash<'a>(columns: impl Iterator<Item = &'a Column>) -> String {
    let values: Vec<_> = columns.map(|it| format!(", {}", it.encoded())).collect();
    let text = format!("CONCAT_WS(_binary',', ''{})", values.concat());
    format!("CAST(CONV(LEFT(SHA2({text}, 256), 16), 16, 10) AS UNSIGNED)")
}

/// Nests the terms evenly, because the server evaluates a sum recursively on a small stack.
fn sum(terms: &[String]) -> String {
    match terms.split_at(terms.len() / 2) {
        ([], term) => term.concat(),
        (left, right) => format!("({} + {})", sum(left), sum(right)),
    }
}

fn list<T>(items: &[T], format: impl Fn(&T) -> String) -> String {
    items.iter().map(format).collect::<Vec<_>>().join(", ")
}

fn tuple(values: &[String]) -> String {
    match values {
        [value] => value.clone(),
        _ => format!("({})", values.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_counted_whatever_their_text() {
        assert_eq!(count_values("enum('a'',''b',',','')"), Some(4));
        assert_eq!(count_values("set('a','b(','c')"), Some(8));
        assert_eq!(
            count_values(&format!("set({})", ["'a'"; 64].join(","))),
            None
        );
        assert_eq!(count_values("decimal(4,2)"), None);
    }
}
