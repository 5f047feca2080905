//! Checks the fault catalogue itself. `cargo xtask sim --catalogue` runs its scenarios.

use sim::{UNMODELED_FAULTS, scenarios};

#[test]
fn scenarios_are_unique_and_sorted() {
    assert!(
        scenarios()
            .windows(2)
            .all(|pair| pair[0].number < pair[1].number)
    );
    let names: std::collections::BTreeSet<_> = scenarios().iter().map(|one| one.name).collect();
    assert_eq!(names.len(), scenarios().len());
}

#[test]
fn detects_missing_and_forbidden_counters() {
    let kill = scenarios().iter().find(|one| one.number == 1).unwrap();
    let outcome = kill.run(0, false);
    assert_eq!(kill.check_outcome(&outcome), None);
    let mut never = *kill;
    never.never = kill.each;
    assert!(never.check_outcome(&outcome).is_some());
    let mut other = *kill;
    other.each = &["acknowledged data uncertain"];
    assert!(other.check_outcome(&outcome).is_some());
}

#[test]
fn referenced_tests_exist() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for one in UNMODELED_FAULTS {
        let text = std::fs::read_to_string(root.join(one.file)).unwrap();
        assert!(text.contains(one.text), "{}: {}", one.number, one.text);
    }
}
