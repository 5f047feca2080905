//! Exceptions to the tidy rules, with reasons. Unused entries are reported.

use std::path::Path;

use super::Finding;
use super::tree::SourceTree;

/// Test files that call sleep: path, why.
const SLEEPING_TESTS: [(&str, &str); 8] = [
    ("crates/logs/src/level.rs", "time is paused in these tests"),
    (
        "crates/operator/src/restart.rs",
        "time is paused in that test",
    ),
    (
        "xtask/tests/local_cluster.rs",
        "kills a program in the middle of its work",
    ),
    (
        "crates/operator/tests/operator_loop/fake/agent.rs",
        "the heartbeat of a fake agent",
    ),
    (
        "crates/gameday-controller/tests/game_days/environment.rs",
        "time is paused in these tests",
    ),
    (
        "crates/gameday-controller/tests/game_days/database.rs",
        "the pause of a writer, in virtual time",
    ),
    (
        "crates/operator/tests/operator_loop/fake/operator_process.rs",
        "the heartbeat of an agent of the model, in virtual time",
    ),
    (
        "crates/operator/tests/operator_loop/crashes/mod.rs",
        "time is paused in these tests",
    ),
];

pub(super) fn allows_sleep(path: &Path) -> bool {
    SLEEPING_TESTS
        .iter()
        .any(|(file, _)| Path::new(file) == path)
}

/// Reports exceptions that are no longer needed.
pub(super) fn find_unused(tree: &SourceTree) -> Vec<Finding> {
    let this = Path::new("testing/checks/src/tidy/exceptions.rs");
    let sleeping = SLEEPING_TESTS.iter().filter(|(file, _)| {
        !tree
            .text(Path::new(file))
            .is_ok_and(|text| text.contains(concat!("sleep", "(")))
    });
    sleeping
        .map(|(file, _)| {
            Finding::new(
                this,
                None,
                format!("the exception for {file} is unused; remove it"),
            )
        })
        .collect()
}
