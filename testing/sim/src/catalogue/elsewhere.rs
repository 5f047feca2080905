//! Catalogue faults that the simulator does not model.

/// A fault and the test or lint that covers it outside the simulator.
#[derive(Debug, Clone, Copy)]
pub struct Elsewhere {
    /// Its number.
    pub number: u16,
    /// Its name.
    pub name: &'static str,
    /// The file that shows it, from the root of the project.
    pub file: &'static str,
    /// What is found there: the test, or the rule.
    pub text: &'static str,
}

const fn elsewhere(
    number: u16,
    name: &'static str,
    file: &'static str,
    text: &'static str,
) -> Elsewhere {
    Elsewhere {
        number,
        name,
        file,
        text,
    }
}

const STORMS: &str = "crates/operator/tests/operator_loop/storms.rs";
const THROUGH: &str = "fn a_cluster_comes_through_every_storm_and_is_quiet_afterwards";

/// All unmodeled faults. A test checks that each reference exists.
pub const ELSEWHERE: &[Elsewhere] = &[
    elsewhere(
        49,
        "StaleCache",
        "crates/operator/tests/operator_loop/stale.rs",
        "fn the_deletion_of_a_former_cluster_is_not_taken_for_that_of_the_present_one",
    ),
    elsewhere(51, "WatchGap", STORMS, THROUGH),
    elsewhere(52, "ConflictStorm", STORMS, THROUGH),
    elsewhere(
        53,
        "SecretDeleted",
        "testing/e2e/tests/e2e/deletion.rs",
        "fn c6_every_child_that_somebody_deletes_comes_back_while_the_database_works",
    ),
    elsewhere(
        60,
        "SuperReadOnlyTamper",
        "crates/agent/tests/mysqld/settings.rs",
        "fn whatever_is_changed_by_hand_is_told_and_put_back",
    ),
    // It knows ages by its own steady clock; the wall clock is in no decision.
    elsewhere(
        64,
        "ClockSkew",
        "crates/core/clippy.toml",
        "std::time::SystemTime",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_shown_elsewhere_is_there() {
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        for one in ELSEWHERE {
            let text = std::fs::read_to_string(root.join(one.file)).unwrap();
            assert!(text.contains(one.text), "{}: {}", one.number, one.text);
        }
    }
}
