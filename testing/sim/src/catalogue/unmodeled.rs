//! Catalogue faults that the simulator does not model.

/// A fault and the test or lint that covers it outside the simulator.
#[derive(Debug, Clone, Copy)]
pub struct UnmodeledFault {
    pub number: u16,
    pub name: &'static str,
    /// The covering file, relative to the repository root.
    pub file: &'static str,
    /// The test or lint in that file.
    pub text: &'static str,
}

const fn unmodeled(
    number: u16,
    name: &'static str,
    file: &'static str,
    text: &'static str,
) -> UnmodeledFault {
    UnmodeledFault {
        number,
        name,
        file,
        text,
    }
}

const API_FAULT_TEST_FILE: &str = "crates/operator/tests/operator_loop/storms.rs";
const API_FAULT_TEST: &str = "fn cluster_recovers_from_fault_storms";

/// All unmodeled faults. A test checks that each reference exists.
pub const UNMODELED_FAULTS: &[UnmodeledFault] = &[
    unmodeled(
        49,
        "StaleCache",
        "crates/operator/tests/operator_loop/stale_cache.rs",
        "fn stale_deletion_does_not_affect_recreated_cluster",
    ),
    unmodeled(51, "WatchGap", API_FAULT_TEST_FILE, API_FAULT_TEST),
    unmodeled(52, "ConflictStorm", API_FAULT_TEST_FILE, API_FAULT_TEST),
    unmodeled(
        53,
        "SecretDeleted",
        "testing/e2e/tests/e2e/deletion/mod.rs",
        "fn c6_recreates_deleted_objects_under_load",
    ),
    unmodeled(
        60,
        "SuperReadOnlyTamper",
        "testing/mysqld/tests/mysqld/settings.rs",
        "fn reports_and_reverts_manual_changes",
    ),
    // Ages come from the monotonic clock, and no decision uses the wall clock.
    unmodeled(
        64,
        "ClockSkew",
        "crates/core/clippy.toml",
        "std::time::SystemTime",
    ),
];
