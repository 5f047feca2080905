//! Checks that the stages before planning do not depend on the planner.

#![expect(clippy::disallowed_methods, reason = "the test reads source files")]

use std::path::Path;

/// The planner itself, its re-exports and the code that prints a plan.
const MAY_USE_PLANNER: [&str; 3] = ["src/plan", "src/lib.rs", "src/notation/print.rs"];

/// The module and the items that the crate root re-exports from it.
const PLANNER_NAMES: [&str; 3] = ["plan", "plan_classified", "Plan"];

fn assert_independent_of_planner(path: &Path) {
    if MAY_USE_PLANNER
        .iter()
        .any(|allowed| path.ends_with(allowed))
    {
        return;
    }
    if path.is_dir() {
        for entry in std::fs::read_dir(path).unwrap() {
            assert_independent_of_planner(&entry.unwrap().path());
        }
        return;
    }
    for line in std::fs::read_to_string(path).unwrap().lines() {
        let code = line.split_once("//").map_or(line, |(code, _)| code);
        let mut words = code.split(|c: char| !c.is_alphanumeric() && c != '_');
        assert!(
            !words.any(|word| PLANNER_NAMES.contains(&word)),
            "{} uses the planner; move the query to replication, storage or requests: {line}",
            path.display()
        );
    }
}

#[test]
fn earlier_stages_do_not_import_planner() {
    assert_independent_of_planner(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
}
