//! How far a comparison has come, in a form that another agent can continue from.

use std::collections::BTreeSet;

use gtid::Uuid;
use serde::{Deserialize, Serialize};

use crate::indexes::IndexDifference;
use crate::rows::Cursor;

/// The default is the start. A checkpoint holds the key of one row, so it must not be logged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Checkpoint {
    pub(crate) position: Position,
    /// The servers that are equal before the position. `None` until the first step.
    pub(crate) equal: Option<BTreeSet<Uuid>>,
    pub(crate) tables_done: u64,
    pub(crate) rows: u64,
    pub(crate) unsettled: u64,
    /// Only the first few.
    pub(crate) skipped: Vec<String>,
    pub(crate) indexes: Vec<IndexDifference>,
}

/// What is compared next. The accounts come first, then the databases by name. In each, stored
/// programs and views precede the tables.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Position {
    /// Empty before the first database.
    pub(crate) database: String,
    /// Empty before the database's first table.
    pub(crate) table: String,
    pub(crate) cursor: Cursor,
}

impl Position {
    /// Moves to the start of a table, unless that would be a step back.
    pub(crate) fn advance_to(&mut self, database: &str, table: &str) {
        if (database, table) > (self.database.as_str(), self.table.as_str()) {
            *self = Self {
                database: database.to_owned(),
                table: table.to_owned(),
                cursor: Cursor::default(),
            };
        }
    }
}
