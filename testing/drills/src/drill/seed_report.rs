//! Formats the results of random fault runs.

use super::DrillError;
use super::random::{InjectionResult, SeedResult, fault_titles};
use super::tables::seconds;
use testbed::terminal::Table;

const HEADER: [&str; 5] = [
    "fault",
    "times",
    "failovers",
    "median write gap",
    "worst write gap",
];
const DOUBLE_FAULT_ROW: &str = "two at once";
const TOTAL_ROW: &str = "all";

/// One row per injected fault, one for all double faults, and a total.
pub fn seed_table(rounds: &[SeedResult]) -> Table {
    let all: Vec<&InjectionResult> = rounds.iter().flat_map(|round| &round.completed).collect();
    let mut table = Table::new(&HEADER);
    for title in fault_titles().chain([DOUBLE_FAULT_ROW]) {
        let ours: Vec<&InjectionResult> = all
            .iter()
            .copied()
            .filter(|one| row_title(one) == title)
            .collect();
        if !ours.is_empty() {
            table.row(cells(title, &ours));
        }
    }
    table.row(cells(TOTAL_ROW, &all));
    table
}

fn row_title(survived: &InjectionResult) -> &'static str {
    match survived.titles[..] {
        [one] => one,
        _ => DOUBLE_FAULT_ROW,
    }
}

fn cells(title: &str, survived: &[&InjectionResult]) -> [String; 5] {
    let mut gaps: Vec<u64> = survived
        .iter()
        .filter_map(|one| one.gap_milliseconds)
        .collect();
    gaps.sort_unstable();
    let failovers: u64 = survived.iter().map(|one| one.failovers).sum();
    [
        title.to_owned(),
        survived.len().to_string(),
        failovers.to_string(),
        seconds(median(&gaps)),
        seconds(gaps.last().copied()),
    ]
}

fn median(sorted: &[u64]) -> Option<u64> {
    let low = sorted.len().checked_sub(1)? / 2;
    let high = sorted.len() / 2;
    Some(u64::midpoint(sorted[low], sorted[high]))
}

/// The write totals and the command to reproduce each failed seed.
pub fn seed_summary(rounds: &[SeedResult]) -> String {
    let mut tried = 0;
    let mut acknowledged = 0;
    let mut lost = 0;
    let mut unknown = 0;
    for round in rounds {
        match &round.result {
            Ok(measured) => {
                tried += measured.attempted;
                acknowledged += measured.acknowledged;
                lost += measured.accepted_losses;
            }
            Err(DrillError::VerificationFailed(verdict)) => {
                tried += verdict.attempted;
                acknowledged += verdict.acknowledged;
                lost += verdict.lost.len();
            }
            Err(_) => unknown += 1,
        }
    }
    let mut lines = vec![format!(
        "{tried} writes attempted, {acknowledged} acknowledged, {lost} lost"
    )];
    if unknown > 0 {
        lines.push(format!(
            "seeds excluded from these totals because of other failures: {unknown}"
        ));
    }
    let failed = rounds.iter().filter(|round| round.result.is_err());
    lines.extend(failed.map(|round| format!("FAILED: seed {}: {}", round.seed, round.command())));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::super::oracle::DrillMeasurement;
    use super::*;

    fn injection_result(
        titles: &[&'static str],
        failovers: u64,
        gap: Option<u64>,
    ) -> InjectionResult {
        InjectionResult {
            titles: titles.to_vec(),
            failovers,
            gap_milliseconds: gap,
        }
    }

    fn seed_result(
        seed: u64,
        completed: Vec<InjectionResult>,
        result: Result<DrillMeasurement, DrillError>,
    ) -> SeedResult {
        SeedResult {
            seed,
            injections: 3,
            completed,
            result,
        }
    }

    #[test]
    fn table_has_row_per_injected_fault() {
        let kill = "kill mysqld";
        let crash = "crash the node";
        let one = vec![
            injection_result(&[crash], 1, Some(4000)),
            injection_result(&[kill], 1, Some(1000)),
            injection_result(&[kill, crash], 2, Some(9000)),
        ];
        let other = vec![
            injection_result(&[kill], 0, Some(20)),
            injection_result(&[kill], 1, None),
        ];
        let measured = || Ok(DrillMeasurement::default());
        let table = seed_table(&[
            seed_result(1, one, measured()),
            seed_result(2, other, measured()),
        ]);
        let snapshot = "\
            fault           times  failovers  median write gap  worst write gap\n\
            ───────────────────────────────────────────────────────────────────\n\
            kill mysqld         3          2             0.5 s            1.0 s\n\
            crash the node      1          1             4.0 s            4.0 s\n\
            two at once         1          2             9.0 s            9.0 s\n\
            all                 5          5             2.5 s            9.0 s\n";
        assert_eq!(table.to_string(), snapshot);
        assert_eq!(median(&[]), None);
    }

    #[test]
    fn summary_totals_writes_and_lists_failed_seeds() {
        let measured = DrillMeasurement {
            attempted: 100,
            acknowledged: 90,
            ..DrillMeasurement::default()
        };
        let verdict = testbed::workload::DurabilityCheck {
            attempted: 10,
            acknowledged: 9,
            unknown: 1,
            lost: [7].into(),
            unexpected: [].into(),
            recovered: 0,
        };
        let lost = Err(DrillError::VerificationFailed(Box::new(verdict)));
        let stuck = Err(DrillError::Assertion("it hung".to_owned()));
        let rounds = [
            seed_result(1, Vec::new(), Ok(measured)),
            seed_result(2, Vec::new(), lost),
            seed_result(3, Vec::new(), stuck),
        ];
        let text = "\
            110 writes attempted, 99 acknowledged, 1 lost\n\
            seeds excluded from these totals because of other failures: 1\n\
            FAILED: seed 2: cargo xtask e2e --random 3 --seed 2\n\
            FAILED: seed 3: cargo xtask e2e --random 3 --seed 3";
        assert_eq!(seed_summary(&rounds), text);
    }
}
