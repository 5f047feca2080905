//! Exceptions to the tidy rules, with reasons. Limits may only be lowered, and unused entries are
//! reported.

use std::path::Path;

use super::Finding;
use super::tree::SourceTree;

/// The maximum length of a Rust file.
pub(super) const LINES_MAX: usize = 500;

/// Files over [`LINES_MAX`]: path, its own limit, why it is one file.
const LONG_FILES: [(&str, usize, &str); 0] = [];

/// Test files that call sleep: path, why.
const SLEEPING_TESTS: [(&str, &str); 8] = [
    ("crates/logs/src/level.rs", "time is paused in these tests"),
    (
        "crates/operator/src/cluster/supervisor.rs",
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
        "crates/operator/tests/operator_loop/crashes.rs",
        "time is paused in these tests",
    ),
];

pub(super) fn lines_max(path: &Path) -> usize {
    let own = LONG_FILES
        .iter()
        .find(|(file, _, _)| Path::new(file) == path);
    own.map_or(LINES_MAX, |(_, lines, _)| *lines)
}

pub(super) fn allows_sleep(path: &Path) -> bool {
    SLEEPING_TESTS
        .iter()
        .any(|(file, _)| Path::new(file) == path)
}

/// Reports exceptions that are no longer needed.
pub(super) fn find_unused(tree: &SourceTree) -> Vec<Finding> {
    let this = Path::new("xtask/src/tidy/exceptions.rs");
    let long = LONG_FILES.iter().filter(|(file, _, _)| {
        tree.text(Path::new(file))
            .map_or(0, |text| text.lines().count())
            <= LINES_MAX
    });
    let sleeping = SLEEPING_TESTS.iter().filter(|(file, _)| {
        !tree
            .text(Path::new(file))
            .is_ok_and(|text| text.contains(concat!("sleep", "(")))
    });
    let files = long
        .map(|(file, _, _)| file)
        .chain(sleeping.map(|(file, _)| file));
    files
        .map(|file| {
            Finding::new(
                this,
                None,
                format!("the exception for {file} is unused; remove it"),
            )
        })
        .collect()
}
