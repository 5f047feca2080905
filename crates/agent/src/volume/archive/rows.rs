//! Prints the rows of a row event in the form of SQL statements. mysql_async decodes the values.

use std::io::{self, Write};

use mysql_async::{
    Column, Value,
    binlog::{
        events::{RowsEventData, TableMapEvent},
        row::BinlogRow,
        value::BinlogValue,
    },
    consts::{ColumnFlags, ColumnType},
};
use syntax::quote;

pub(super) fn write_rows(
    output: &mut impl Write,
    rows: &RowsEventData<'_>,
    table: &TableMapEvent<'_>,
) -> io::Result<()> {
    let [database, name] = [table.database_name(), table.table_name()];
    let [database, name] = [database, name].map(|it| printable(&quote::identifier(&it)));
    if let Some(feature) = unsupported_feature(table) {
        return Err(io::Error::other(format!("{database}.{name} has {feature}")));
    }
    for row in rows.rows(table) {
        let (before, after) = row?;
        let before = before.map(|it| assignments(it, " AND ")).transpose()?;
        let after = after.map(|it| assignments(it, ", ")).transpose()?;
        match (before, after) {
            (Some(old), Some(new)) => {
                writeln!(output, "UPDATE {database}.{name} SET {new} WHERE {old};")?;
            }
            (Some(old), None) => writeln!(output, "DELETE FROM {database}.{name} WHERE {old};")?,
            (None, Some(new)) => writeln!(output, "INSERT INTO {database}.{name} SET {new};")?,
            (None, None) => break,
        }
    }
    Ok(())
}

/// Finds a column for which the library would return wrong values.
fn unsupported_feature(table: &TableMapEvent<'_>) -> Option<&'static str> {
    let count = usize::try_from(table.columns_count()).ok()?;
    (0..count).find_map(|index| {
        let kind = table.get_column_type(index).ok()??;
        match (kind, table.get_column_metadata(index)) {
            (ColumnType::MYSQL_TYPE_TYPED_ARRAY, _) => Some("a multi-valued index"),
            (ColumnType::MYSQL_TYPE_TIME2, Some([1 | 2])) => Some("a TIME(1) or TIME(2) column"),
            _ => None,
        }
    })
}

fn assignments(row: BinlogRow, separator: &str) -> io::Result<String> {
    let columns = row.columns();
    let mut parts = Vec::new();
    for (column, value) in columns.iter().zip(row.unwrap()) {
        let name = column.name_str();
        // The log has names only with binlog_row_metadata=FULL. The library numbers from 0.
        let name = match name.strip_prefix('@').map(str::parse::<u16>) {
            Some(Ok(index)) => format!("@{}", u32::from(index) + 1),
            _ => printable(&quote::identifier(&name)),
        };
        let value = match value {
            BinlogValue::Value(value) => literal(column, value),
            BinlogValue::Jsonb(json) => text_literal(
                serde_json::Value::from(json.parse()?)
                    .to_string()
                    .as_bytes(),
            ),
            BinlogValue::JsonDiff(_) => {
                return Err(io::Error::other("it has a partial update of a JSON value"));
            }
        };
        parts.push(format!("{name}={value}"));
    }
    Ok(parts.join(separator))
}

fn literal(column: &Column, value: Value) -> String {
    let is_signed = !column.flags().contains(ColumnFlags::UNSIGNED_FLAG);
    match (column.column_type(), value) {
        // The library does not extend the sign of a MEDIUMINT, and adds 1900 to the year 0000.
        (ColumnType::MYSQL_TYPE_INT24, Value::Int(number)) if is_signed => {
            (number << 40 >> 40).to_string()
        }
        (ColumnType::MYSQL_TYPE_YEAR, Value::Bytes(year)) if year == b"1900" => "'0000'".to_owned(),
        (ColumnType::MYSQL_TYPE_TIMESTAMP2, Value::Bytes(seconds)) if seconds != b"0" => {
            format!("FROM_UNIXTIME({})", String::from_utf8_lossy(&seconds))
        }
        (ColumnType::MYSQL_TYPE_SET, Value::Bytes(bits)) => {
            let bytes = bits.iter();
            let number = bytes.rfold(0, |high, low| high << 8 | u64::from(*low));
            number.to_string()
        }
        (ColumnType::MYSQL_TYPE_BIT, Value::Bytes(bits)) => hex_literal(&bits),
        (_, Value::Bytes(bytes)) => text_literal(&bytes),
        (_, value) => value.as_sql(false),
    }
}

fn text_literal(bytes: &[u8]) -> String {
    match str::from_utf8(bytes) {
        Ok(text) if text.chars().all(is_printable) => quote::literal(text),
        _ => hex_literal(bytes),
    }
}

fn hex_literal(bytes: &[u8]) -> String {
    let nibbles = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    let digits: String = nibbles
        .filter_map(|it| char::from_digit(it.into(), 16))
        .collect();
    format!("X'{digits}'")
}

/// Keeps stored text from controlling the terminal.
pub(super) fn printable(text: &str) -> String {
    text.replace(|it| !is_printable(it), " ")
}

fn is_printable(character: char) -> bool {
    !character.is_control() || matches!(character, '\n' | '\t')
}
