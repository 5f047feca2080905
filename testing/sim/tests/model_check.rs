//! Runs the model checker with small budgets. `cargo xtask sim --exhaustive` runs the full ones.

use sim::{SearchBudget, check_model};

fn budget(faults: u8, late: u8, requests: u8) -> SearchBudget {
    SearchBudget {
        faults,
        late,
        stale: 0,
        writes: 1,
        requests,
        signals: 0,
        lapses: 0,
        versions: 12,
    }
}

#[test]
fn invariants_hold_with_one_fault() {
    let found = check_model(budget(1, 0, 0), 1_000_000);
    assert_eq!(found.broken, None, "{:#?}", found.path);
    assert!(found.complete);
    for seen in ["FailingOver", "Promoting", "PrimaryUnclear"] {
        assert!(
            found.situations.contains_key(seen),
            "{:?}",
            found.situations
        );
    }
}

#[test]
fn switchover_with_delayed_action_is_lossless() {
    let found = check_model(budget(0, 1, 1), 1_000_000);
    assert_eq!(found.broken, None, "{:#?}", found.path);
    assert!(found.complete && found.situations.contains_key("SwitchingOver"));
}

#[test]
fn signal_at_any_time_is_lossless() {
    let budget = SearchBudget {
        signals: 1,
        ..budget(0, 0, 0)
    };
    let found = check_model(budget, 1_000_000);
    assert_eq!(found.broken, None, "{:#?}", found.path);
    assert!(found.complete && found.situations.contains_key("SwitchingOver"));
}

#[test]
fn reports_incomplete_search_at_state_limit() {
    let found = check_model(budget(2, 0, 0), 1_000);
    assert!(!found.complete && found.states >= 1_000);
}
