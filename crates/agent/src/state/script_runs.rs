//! The init scripts of MySQLDatabase resources that a mysqld process is running.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use wire::sql_object::Sensitive;

/// The scripts that this mysqld has started and whose results are not recorded yet, by database.
#[derive(Debug, Default)]
pub(crate) struct ScriptRuns(pub(crate) BTreeMap<String, ScriptRun>);

#[derive(Debug)]
pub(crate) struct ScriptRun {
    pub(crate) attempt: u32,
    pub(crate) result: Arc<OnceLock<ScriptResult>>,
}

#[derive(Debug)]
pub(crate) enum ScriptResult {
    Succeeded,
    Failed { error: Sensitive, report: String },
    Disconnected,
}
