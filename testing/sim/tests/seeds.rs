//! Runs the regression seeds and a few others, and checks that runs are deterministic.

use sim::{RunVerdict, run, run_traced};

fn regression_seeds() -> Vec<u64> {
    include_str!("../seeds.txt")
        .lines()
        .filter_map(|line| line.split_whitespace().next()?.parse().ok())
        .collect()
}

#[test]
fn regression_seeds_pass() {
    for seed in regression_seeds().into_iter().chain(0..20) {
        let outcome = run(seed);
        assert!(
            !matches!(outcome.end, RunVerdict::Violated(_)),
            "seed {seed}: {:?}; see cargo xtask sim --seed {seed}",
            outcome.end
        );
    }
}

#[test]
fn runs_are_deterministic() {
    for seed in 0..5 {
        assert_eq!(run(seed).hash, run_traced(seed).hash, "seed {seed}");
    }
}

#[test]
fn restored_adopted_and_corrected_clusters_start() {
    for (seed, origin) in [
        (34, "Corrected"),
        (37, "Restored"),
        (41, "CorrectedRestore"),
        (51, "RestoredBesidePvcs"),
        (98, "Replaced"),
        (101, "Adopted"),
        (105, "AdoptedWithoutBackup"),
        (115, "StatusLost"),
    ] {
        let outcome = run(seed);
        assert_eq!(outcome.end.violated_invariant(), None, "seed {seed}");
        let starts = outcome.tally.get(&format!("first starts ({origin})"));
        assert_eq!(starts, 1, "seed {seed}");
    }
}
