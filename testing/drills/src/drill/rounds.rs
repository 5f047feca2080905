//! Formats the results of random fault runs.

use super::DrillError;
use super::random::{Round, Survived, titles};
use super::tables::seconds;
use testbed::terminal::Table;

const HEAD: [&str; 5] = [
    "fault",
    "times",
    "failovers",
    "median write gap",
    "worst write gap",
];
const TWO: &str = "two at once";
const ALL: &str = "all";

/// One row per injected fault, one for all double faults, and a total.
pub fn rounds(rounds: &[Round]) -> Table {
    let all: Vec<&Survived> = rounds.iter().flat_map(|round| &round.survived).collect();
    let mut table = Table::new(&HEAD);
    for title in titles().chain([TWO]) {
        let ours = all.iter().copied().filter(|one| row_of(one) == title);
        let ours: Vec<&Survived> = ours.collect();
        if !ours.is_empty() {
            table.row(cells(title, &ours));
        }
    }
    table.row(cells(ALL, &all));
    table
}

fn row_of(survived: &Survived) -> &'static str {
    match survived.titles[..] {
        [one] => one,
        _ => TWO,
    }
}

fn cells(title: &str, survived: &[&Survived]) -> [String; 5] {
    let gaps = survived.iter().filter_map(|one| one.gap_milliseconds);
    let mut gaps: Vec<u64> = gaps.collect();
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
    let (low, high) = (sorted.len().checked_sub(1)? / 2, sorted.len() / 2);
    Some(u64::midpoint(sorted[low], sorted[high]))
}

/// The write totals and the command to reproduce each failed seed.
pub fn sentences(rounds: &[Round]) -> String {
    let (mut tried, mut acknowledged, mut lost, mut unknown) = (0, 0, 0, 0);
    for round in rounds {
        match &round.result {
            Ok(measured) => {
                tried += measured.attempted;
                acknowledged += measured.acknowledged;
                lost += measured.given_up;
            }
            Err(DrillError::Lost(verdict)) => {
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
    use super::super::oracle::Measured;
    use super::*;

    fn survived(titles: &[&'static str], failovers: u64, gap: Option<u64>) -> Survived {
        Survived {
            titles: titles.to_vec(),
            failovers,
            gap_milliseconds: gap,
        }
    }

    fn round(seed: u64, survived: Vec<Survived>, result: Result<Measured, DrillError>) -> Round {
        Round {
            seed,
            blows: 3,
            survived,
            result,
        }
    }

    #[test]
    fn the_table_has_a_row_for_what_happened() {
        let (kill, crash) = ("kill mysqld", "crash the node");
        let one = vec![
            survived(&[crash], 1, Some(4000)),
            survived(&[kill], 1, Some(1000)),
            survived(&[kill, crash], 2, Some(9000)),
        ];
        let other = vec![survived(&[kill], 0, Some(20)), survived(&[kill], 1, None)];
        let measured = || Ok(Measured::default());
        let table = rounds(&[round(1, one, measured()), round(2, other, measured())]);
        let picture = "\
            fault           times  failovers  median write gap  worst write gap\n\
            ───────────────────────────────────────────────────────────────────\n\
            kill mysqld         3          2             0.5 s            1.0 s\n\
            crash the node      1          1             4.0 s            4.0 s\n\
            two at once         1          2             9.0 s            9.0 s\n\
            all                 5          5             2.5 s            9.0 s\n";
        assert_eq!(table.to_string(), picture);
        assert_eq!(median(&[]), None);
    }

    #[test]
    fn writes_are_summed_and_a_seed_that_failed_is_repeated_by_its_command() {
        let measured = Measured {
            attempted: 100,
            acknowledged: 90,
            ..Measured::default()
        };
        let verdict = testbed::workload::Verdict {
            attempted: 10,
            acknowledged: 9,
            unknown: 1,
            lost: [7].into(),
            unexpected: [].into(),
            recovered: 0,
        };
        let lost = Err(DrillError::Lost(Box::new(verdict)));
        let stuck = Err(DrillError::NotSo("it hung".to_owned()));
        let rounds = [
            round(1, Vec::new(), Ok(measured)),
            round(2, Vec::new(), lost),
            round(3, Vec::new(), stuck),
        ];
        let text = "\
            110 writes attempted, 99 acknowledged, 1 lost\n\
            seeds excluded from these totals because of other failures: 1\n\
            FAILED: seed 2: cargo xtask e2e --random 3 --seed 2\n\
            FAILED: seed 3: cargo xtask e2e --random 3 --seed 3";
        assert_eq!(sentences(&rounds), text);
    }
}
