//! Stores the latest result of each step, separately for each source tree and test configuration.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use host::{HostError, cache_folder, hash_inputs, project_root, read, write};
use serde::Deserialize;
use serde_json::json;

use super::source_hash::source_hash;
use super::step::Step;
use super::{MYSQL_VARIABLE, TestRunError};

#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
pub(super) struct StoredResult {
    pub(super) passed: bool,
    pub(super) seconds: f64,
}

/// The results for the source tree as it was when the store was opened. Each step has its own file,
/// so that concurrent runs keep each other's results.
#[derive(Debug)]
pub(super) struct ResultStore {
    checkout: PathBuf,
    source_hash: String,
    folder: PathBuf,
}

impl ResultStore {
    pub(super) fn open(mysql: &str) -> Result<Self, TestRunError> {
        let root = cache_folder().join("test-results");
        let configuration = configuration(mysql, std::env::vars_os());
        Self::open_in(&root, &project_root(), &configuration).map_err(TestRunError::SourceHash)
    }

    fn open_in(root: &Path, checkout: &Path, configuration: &str) -> Result<Self, HostError> {
        let source_hash = source_hash(checkout)?;
        Ok(Self {
            checkout: checkout.to_owned(),
            folder: root.join(&source_hash).join(configuration),
            source_hash,
        })
    }

    /// A damaged file counts as a step that has not run.
    pub(super) fn get(&self, step: &Step) -> Option<StoredResult> {
        serde_json::from_str(&read(&self.file(step)).ok()?).ok()
    }

    pub(super) fn has_passed(&self, step: &Step) -> bool {
        self.get(step).is_some_and(|result| result.passed)
    }

    /// Refuses the result if the source tree has changed, because the step may have tested either
    /// version.
    pub(super) fn put(&self, step: &Step, result: StoredResult) -> Result<(), TestRunError> {
        if source_hash(&self.checkout).map_err(TestRunError::SourceHash)? != self.source_hash {
            return Err(TestRunError::SourceChanged);
        }
        let StoredResult { passed, seconds } = result;
        let document = json!({"step": step.title, "passed": passed, "seconds": seconds});
        Ok(write(&self.file(step), document.to_string())?)
    }

    /// Named after the action, because a quick and a full step can share a title.
    fn file(&self, step: &Step) -> PathBuf {
        let key = hash_inputs(&[&format!("{:?}", step.action)]);
        self.folder.join(format!("{key}.json"))
    }
}

/// Includes variables such as `KATAZUKE_BINARY` and `KATAZUKE_SEEDS`, which change what is tested.
fn configuration(
    mysql: &str,
    environment: impl IntoIterator<Item = (OsString, OsString)>,
) -> String {
    let variables: BTreeSet<String> = environment
        .into_iter()
        .filter(|(name, _)| name != MYSQL_VARIABLE)
        .map(|(name, value)| format!("{}={}", name.display(), value.display()))
        .filter(|variable| variable.starts_with("KATAZUKE_"))
        .collect();
    let variables: Vec<&str> = variables.iter().map(String::as_str).collect();
    format!("mysql-{mysql}-{}", hash_inputs(&variables))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source_hash::tests::checkout;
    use crate::step::Action;

    const STEP: Step = Step {
        title: "seeds",
        timeout_minutes: 1,
        action: Action::Xtask("sim --seeds 1"),
    };
    const PASSED: StoredResult = StoredResult {
        passed: true,
        seconds: 2.0,
    };

    #[test]
    fn a_result_applies_only_to_its_action_configuration_and_source() {
        let (root, checkout) = (tempfile::tempdir().unwrap(), checkout());
        let open = |name| ResultStore::open_in(root.path(), checkout.path(), name).unwrap();
        open("a").put(&STEP, PASSED).unwrap();
        assert_eq!(open("a").get(&STEP), Some(PASSED));
        let action = Action::Xtask("sim --seeds 2");
        assert_eq!(open("a").get(&Step { action, ..STEP }), None);
        assert_eq!(open("b").get(&STEP), None);
        write(&checkout.path().join("new.rs"), "").unwrap();
        assert_eq!(open("a").get(&STEP), None);
    }

    #[test]
    fn a_later_failure_a_damaged_file_or_an_edit_during_the_run_is_not_a_pass() {
        let (root, checkout) = (tempfile::tempdir().unwrap(), checkout());
        let store = ResultStore::open_in(root.path(), checkout.path(), "a").unwrap();
        for passed in [true, false, true] {
            store.put(&STEP, StoredResult { passed, ..PASSED }).unwrap();
            assert_eq!(store.has_passed(&STEP), passed);
        }
        write(&store.file(&STEP), r#"{"passed":true"#).unwrap();
        assert!(!store.has_passed(&STEP));
        write(&checkout.path().join("new.rs"), "").unwrap();
        let refused = store.put(&STEP, PASSED);
        assert!(matches!(refused, Err(TestRunError::SourceChanged)));
        assert!(!store.has_passed(&STEP));
    }

    #[test]
    fn the_mysql_series_and_test_variables_select_other_results() {
        let with = |name: &str| configuration("9.7", [(name.into(), "9.7".into())]);
        let plain = configuration("9.7", []);
        assert_ne!(configuration("8.4", []), plain);
        assert_ne!(with("KATAZUKE_BINARY"), plain);
        assert_eq!(with(MYSQL_VARIABLE), plain);
        assert_eq!(with("TERM"), plain);
    }
}
