//! Reads results of the text protocol, which has only strings and NULL.

use std::{borrow::Cow, str::FromStr};

use mysql_async::{Row, Value, prelude::ColumnIndex};

/// Reads a column by name or position. An absent column counts as NULL.
pub trait Columns {
    /// `None` for NULL.
    fn bytes(&self, column: impl ColumnIndex) -> Option<&[u8]>;

    /// `None` for NULL and for invalid UTF-8.
    fn optional_text(&self, column: impl ColumnIndex) -> Option<String> {
        self.parse(column)
    }

    /// Empty for NULL and for invalid UTF-8.
    fn text(&self, column: impl ColumnIndex) -> String {
        self.optional_text(column).unwrap_or_default()
    }

    /// Empty for NULL. Invalid UTF-8, such as a binary literal in a definition, is replaced.
    fn lossy_text(&self, column: impl ColumnIndex) -> Cow<'_, str> {
        String::from_utf8_lossy(self.bytes(column).unwrap_or_default())
    }

    fn parse<T: FromStr>(&self, column: impl ColumnIndex) -> Option<T> {
        str::from_utf8(self.bytes(column)?).ok()?.parse().ok()
    }

    /// False for NULL.
    fn has(&self, column: impl ColumnIndex, value: &str) -> bool {
        self.bytes(column) == Some(value.as_bytes())
    }

    fn is_true(&self, column: impl ColumnIndex) -> bool {
        self.has(column, "1")
    }
}

impl Columns for Row {
    fn bytes(&self, column: impl ColumnIndex) -> Option<&[u8]> {
        let Value::Bytes(bytes) = self.as_ref(column.idx(self.columns_ref())?)? else {
            return None;
        };
        Some(bytes)
    }
}

/// The first columns of a row, as [`Columns::lossy_text`] reads them.
pub fn texts<const N: usize>(row: &Row) -> [String; N] {
    std::array::from_fn(|index| row.lossy_text(index).into_owned())
}

/// A column of the first row.
pub fn first_text(rows: &[Row], column: &str) -> Option<String> {
    rows.first()?.optional_text(column)
}

/// A column of every row in which it is not NULL.
pub fn column_texts<T: FromIterator<String>>(rows: &[Row], column: &str) -> T {
    rows.iter()
        .filter_map(|row| row.optional_text(column))
        .collect()
}

/// The result of `SHOW VARIABLES` or `SHOW STATUS`.
pub fn variables_of<T: FromIterator<(String, String)>>(rows: &[Row]) -> T {
    let pair = |row: &Row| Some((row.parse("Variable_name")?, row.parse("Value")?));
    rows.iter().filter_map(pair).collect()
}

#[cfg(test)]
mod tests {
    use mysql_async::{Column, consts::ColumnType};

    use super::*;

    #[test]
    fn reads_null_absent_and_binary_columns() {
        let column =
            |name: &str| Column::new(ColumnType::MYSQL_TYPE_STRING).with_name(name.as_bytes());
        let row = mysql_common::row::new_row(
            vec!["1".into(), "".into(), Value::NULL, b"a\xff".into()],
            ["one", "empty", "null", "binary"].map(column).into(),
        );
        let names = ["one", "empty", "null", "binary", "absent"];
        assert_eq!(
            names.map(|it| row.optional_text(it)),
            [Some("1".into()), Some(String::new()), None, None, None]
        );
        assert_eq!(names.map(|it| row.text(it)), ["1", "", "", "", ""]);
        assert_eq!(texts(&row), ["1", "", "", "a\u{fffd}", ""]);
        assert_eq!(
            names.map(|it| row.parse(it)),
            [Some(1), None, None, None, None]
        );
        assert_eq!(
            names.map(|it| row.has(it, "")),
            [false, true, false, false, false]
        );
    }
}
