//! Runs the model checker with small budgets. `cargo xtask sim --exhaustive` runs the full ones.

use sim::{Budget, exhaust_small};

fn budget(faults: u8, late: u8, requests: u8) -> Budget {
    Budget {
        faults,
        late,
        stale: 0,
        writes: 1,
        requests,
        versions: 12,
    }
}

#[test]
fn one_fault_is_survived_in_every_state() {
    let found = exhaust_small(budget(1, 0, 0), 1_000_000);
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
fn a_switchover_with_an_action_that_comes_late_loses_nothing() {
    let found = exhaust_small(budget(0, 1, 1), 1_000_000);
    assert_eq!(found.broken, None, "{:#?}", found.path);
    assert!(found.complete && found.situations.contains_key("SwitchingOver"));
}

#[test]
fn a_bound_that_is_reached_is_said() {
    let found = exhaust_small(budget(2, 0, 0), 1_000);
    assert!(!found.complete && found.states >= 1_000);
}
