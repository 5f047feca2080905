//! The exact encoding of rows, for callers that select the rows themselves.

use std::sync::Arc;

use mysql_async::Row;

use crate::table::{Column, Table};
use crate::{Error, opaque};

pub struct RowEncoder(Table);

impl RowEncoder {
    /// Takes the quoted name and the data type of each column.
    pub fn new<'a>(columns: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let columns =
            columns.map(|(name, kind)| Column::new(name.into(), kind.into(), String::new()));
        Self(Table {
            columns: columns.map(Arc::new).collect(),
            ..Table::default()
        })
    }

    /// The first result columns of a query whose table has the alias `t`.
    pub fn select_list(&self) -> String {
        self.0.select_list()
    }

    /// Appends the row's values, separated by commas.
    pub fn append(&self, row: &Row, sql: &mut Vec<u8>) -> Result<(), Error> {
        self.0.encode_values(row, sql)
    }

    /// Makes statements with such values a script for `mysql --binary-mode`. It may create a function
    /// in the default database, which it drops again.
    pub fn client_script(statements: &[u8]) -> Vec<u8> {
        let (before, after) = opaque::client_statements(statements);
        let start = format!("{before}SET NAMES binary;\n");
        let end = format!("SET NAMES utf8mb4;\n{after}");
        [start.as_bytes(), statements, end.as_bytes()].concat()
    }
}
