//! The statements that read a table's rows and insert them again without changing a bit.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use mysql_async::Row;
use session::Columns;

use crate::connection::Error;
use crate::json;

/// The amount that one query reads, while it holds the table's metadata lock.
const CHUNK_BYTES: u64 = 8 << 20;
const CHUNK_ROWS_MAX: u64 = 100_000;

/// How a value travels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Encoding {
    /// Unquoted digits.
    Number,
    /// A `BIT` value, or the number of an `ENUM` or `SET` value, whose name can be ambiguous.
    Unsigned,
    /// The text of a `FLOAT` has six digits, and that of a plain `DOUBLE` is exact.
    Double,
    Bytes,
    /// Two result columns: the text and the types of its values.
    Json,
}

/// A column that is not generated.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Column {
    /// Quoted.
    pub(crate) name: String,
    pub(crate) data_type: String,
    pub(crate) character_set: String,
    encoding: Encoding,
}

impl Column {
    pub(crate) fn new(name: String, data_type: String, character_set: String) -> Self {
        let encoding = match &*data_type {
            "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" => Encoding::Number,
            "bit" | "enum" | "set" => Encoding::Unsigned,
            "float" | "double" => Encoding::Double,
            "json" => Encoding::Json,
            _ => Encoding::Bytes,
        };
        Self {
            name,
            data_type,
            character_set,
            encoding,
        }
    }

    fn expression(&self) -> String {
        let name = &self.name;
        match self.encoding {
            Encoding::Number | Encoding::Bytes => name.clone(),
            Encoding::Unsigned => format!("CAST({name} AS UNSIGNED)"),
            Encoding::Double => format!("CAST({name} AS DOUBLE)"),
            Encoding::Json => format!("{name}, {}", json::types_expression(&format!("t.{name}"))),
        }
    }

    /// The number of result columns that [`Self::expression`] selects.
    fn result_columns(&self) -> usize {
        if self.encoding == Encoding::Json {
            2
        } else {
            1
        }
    }

    fn json_error(&self, failure: json::Failure) -> Error {
        let name = &self.name;
        Error::Unexpected(match failure {
            json::Failure::Malformed => format!("invalid JSON in {name}"),
            json::Failure::UnsupportedValue => format!(
                "a document in the JSON column {name} has a binary value (\"base64:type...\") that \
                 SQL cannot recreate. Replace such values with strings or numbers on the source, \
                 or use a clone"
            ),
        })
    }

    /// Returns a literal that compares as the index sorts, if the type has one.
    fn key_literal(&self, value: &[u8]) -> Option<String> {
        let text = String::from_utf8_lossy(value);
        let hex = || HEXLOWER.encode(value);
        match &*self.data_type {
            _ if self.encoding == Encoding::Number => Some(text.into()),
            "char" | "varchar" => Some(format!("_{} X'{}'", self.character_set, hex())),
            "binary" | "varbinary" => Some(format!("X'{}'", hex())),
            "date" | "datetime" | "timestamp" => Some(syntax::quote::literal(&text)),
            _ => None,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Table {
    /// Quoted.
    pub(crate) database: String,
    /// Quoted and qualified.
    pub(crate) name: String,
    /// Identifies the definition, whose text would take most of the memory with many tables.
    pub(crate) digest: u64,
    /// Inexact parts of the printed definition, each with its exact text.
    pub(crate) replacements: Vec<(String, String)>,
    /// Clauses of `ALTER TABLE` that restore what the printed definition has rounded.
    pub(crate) corrections: Vec<String>,
    /// Tables share equal columns.
    pub(crate) columns: Vec<Arc<Column>>,
    pub(crate) has_generated_column: bool,
    /// For each part of the primary key, the column's index if ranges of it can be read.
    pub(crate) key: Vec<Option<usize>>,
    /// Estimates from the source's statistics.
    pub(crate) size: u64,
    pub(crate) rows: u64,
}

impl Table {
    pub(crate) fn exact_create(&self, mut create: Vec<u8>) -> Result<Vec<u8>, Error> {
        for (printed, exact) in &self.replacements {
            let mut windows = create.windows(printed.len());
            let start = windows
                .position(|it| it == printed.as_bytes())
                .ok_or_else(|| Error::Changed(self.name.clone()))?;
            create.splice(start..start + printed.len(), exact.bytes());
        }
        Ok(create)
    }

    /// A plain part is ascending and has no prefix length.
    pub(crate) fn add_key_part(&mut self, name: &str, is_plain: bool) {
        let is_usable = |it: &Arc<Column>| it.name == name && it.key_literal(b"").is_some();
        let index = self.columns.iter().position(is_usable);
        self.key.push(index.filter(|_| is_plain));
    }

    fn key_columns(&self) -> Option<Vec<usize>> {
        let key: Option<Vec<usize>> = self.key.iter().copied().collect();
        key.filter(|it| !it.is_empty())
    }

    /// The rows of one query, or `None` if one query must read the whole table.
    pub(crate) fn chunk_rows(&self) -> Option<u64> {
        let rows = CHUNK_BYTES * self.rows.max(1) / self.size.max(1);
        self.key_columns().map(|_| rows.clamp(100, CHUNK_ROWS_MAX))
    }

    pub(crate) fn select_list(&self) -> String {
        let mut list: Vec<String> = self.columns.iter().map(|it| it.expression()).collect();
        if list.is_empty() {
            list.push("NULL".to_owned());
        }
        list.join(", ")
    }

    /// Reads the chunk that follows the row `after`, or the whole table in its physical order.
    pub(crate) fn select(&self, after: Option<&Row>) -> String {
        let select = format!("SELECT {} FROM {} AS t", self.select_list(), self.name);
        let Some((key, limit)) = self.key_columns().zip(self.chunk_rows()) else {
            return format!("{select} USE INDEX ()");
        };
        let filter = if let Some(row) = after {
            format!("WHERE {}", rows_after(&self.key_values(&key, row)))
        } else {
            String::new()
        };
        let order: Vec<&str> = key.iter().map(|it| &*self.columns[*it].name).collect();
        format!(
            "{select} FORCE INDEX (PRIMARY) {filter} ORDER BY t.{} LIMIT {limit}",
            order.join(", t.")
        )
    }

    /// The name of each key column, with the literal of its value in a row of [`Self::select`].
    fn key_values(&self, key: &[usize], row: &Row) -> Vec<(&str, String)> {
        let mut values = Vec::new();
        for &index in key {
            let (earlier, column) = (&self.columns[..index], &self.columns[index]);
            let position: usize = earlier.iter().map(|it| it.result_columns()).sum();
            // A primary key has no NULL, and `add_key_part` accepts only types with a literal.
            let value = row.bytes(position).unwrap_or_default();
            let literal = column.key_literal(value).unwrap_or_default();
            values.push((column.name.as_str(), literal));
        }
        values
    }

    pub(crate) fn insert_prefix(&self) -> Vec<u8> {
        let names: Vec<&str> = self.columns.iter().map(|it| &*it.name).collect();
        format!("INSERT INTO {} ({}) VALUES ", self.name, names.join(",")).into_bytes()
    }

    /// Appends a row of [`Self::select`] for a session whose character set is `binary`.
    pub(crate) fn encode(&self, row: &Row, sql: &mut Vec<u8>) -> Result<(), Error> {
        sql.push(b'(');
        self.encode_values(row, sql)?;
        sql.push(b')');
        Ok(())
    }

    pub(crate) fn encode_values(&self, row: &Row, sql: &mut Vec<u8>) -> Result<(), Error> {
        let mut index = 0;
        for column in &self.columns {
            if index > 0 {
                sql.push(b',');
            }
            match (row.bytes(index), column.encoding) {
                (None, _) => sql.extend(b"NULL"),
                (Some(value), Encoding::Number | Encoding::Unsigned) => sql.extend(value),
                (Some(value), Encoding::Double | Encoding::Bytes) => append_quoted(value, sql),
                (Some(text), Encoding::Json) => {
                    let types = row.bytes(index + 1).unwrap_or_default();
                    json::encode(text, types, sql).map_err(|it| column.json_error(it))?;
                }
            }
            index += column.result_columns();
        }
        Ok(())
    }
}

/// The condition for the rows that sort after a key, which is given as column names and literals.
/// MySQL may not use the whole index for the shorter `(a, b) > (1, 2)`.
fn rows_after(key: &[(&str, String)]) -> String {
    match key {
        [] => "FALSE".to_owned(),
        [(name, value)] => format!("{name} > {value}"),
        [(name, value), rest @ ..] => {
            let rest = rows_after(rest);
            format!("{name} > {value} OR ({name} = {value} AND ({rest}))")
        }
    }
}

/// Appends a string literal of any bytes, on one line.
pub(crate) fn append_quoted(value: &[u8], sql: &mut Vec<u8>) {
    sql.push(b'\'');
    if b"'\\\n".iter().any(|it| value.contains(it)) {
        for byte in value {
            if matches!(byte, b'\'' | b'\\' | b'\n') {
                sql.push(b'\\');
            }
            sql.push(if *byte == b'\n' { b'n' } else { *byte });
        }
    } else {
        sql.extend_from_slice(value);
    }
    sql.push(b'\'');
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_part_decides_only_if_the_earlier_parts_are_equal() {
        let key = [("a", 1), ("b", 2), ("c", 3)].map(|(name, value)| (name, value.to_string()));
        assert_eq!(rows_after(&key[..1]), "a > 1");
        assert_eq!(
            rows_after(&key),
            "a > 1 OR (a = 1 AND (b > 2 OR (b = 2 AND (c > 3))))"
        );
    }

    #[test]
    fn a_text_key_keeps_its_bytes_and_character_set() {
        let column = Column::new("a".into(), "varchar".into(), "latin1".into());
        assert_eq!(column.key_literal(b"\0'\xe9").unwrap(), "_latin1 X'0027e9'");
    }
}
