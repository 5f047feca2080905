//! Compares the write gaps of the database in use with those of the empty database.

use testbed::terminal::Table;

use super::{FAULTS, Usage};
use crate::bench::{format_gap, gap_cells, median};

/// One measured fault.
#[derive(Debug)]
pub(super) struct Sample {
    pub(super) fault: &'static str,
    pub(super) usage: Usage,
    pub(super) gap_milliseconds: u64,
    /// `writeGapMilliseconds` in the status.
    pub(super) reported_milliseconds: Option<u64>,
    /// sysbench's transactions in each second.
    pub(super) rates: Vec<u64>,
}

/// The medians for each fault and database.
pub(super) fn table(samples: &[Sample]) -> Table {
    let mut table = Table::new(&[
        "fault",
        "database",
        "runs",
        "write gap",
        "(min – max)",
        "ratio to empty",
        "gap in the status",
        "sysbench tps",
    ]);
    for fault in FAULTS.map(|fault| fault.title()) {
        let runs = |usage| {
            samples
                .iter()
                .filter(move |it| it.fault == fault && it.usage == usage)
        };
        let gaps = |usage| -> Vec<u64> { runs(usage).map(|it| it.gap_milliseconds).collect() };
        for usage in Usage::ALL {
            let [gap, range, ratio] = gap_cells(&gaps(usage), median(&gaps(Usage::Empty)));
            let reported: Vec<u64> = runs(usage)
                .filter_map(|it| it.reported_milliseconds)
                .collect();
            let rates: Vec<u64> = runs(usage).flat_map(|it| &it.rates).copied().collect();
            table.row([
                fault.to_owned(),
                usage.title().to_owned(),
                runs(usage).count().to_string(),
                gap,
                range,
                ratio,
                format_gap(median(&reported)),
                median(&rates).map_or("–".to_owned(), |rate| rate.to_string()),
            ]);
        }
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_is_compared_with_its_own_empty_runs() {
        let samples = [
            (0, Usage::Empty, 500, Some(450)),
            (1, Usage::Empty, 800, None),
            (0, Usage::InUse, 900, Some(850)),
            (0, Usage::InUse, 550, Some(500)),
            (0, Usage::InUse, 600, Some(580)),
        ];
        let samples = samples.map(|(fault, usage, gap, reported): (usize, _, _, _)| Sample {
            fault: FAULTS[fault].title(),
            usage,
            gap_milliseconds: gap,
            reported_milliseconds: reported,
            rates: vec![20],
        });
        let text = table(&samples).to_string();
        let unpadded = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(
            text.lines().skip(2).map(unpadded).collect::<Vec<_>>(),
            [
                "planned switchover empty 1 500 ms 500 ms – 500 ms 1.00× 450 ms 20",
                "planned switchover in use 3 600 ms 550 ms – 900 ms 1.20× 580 ms 20",
                "kill -9 the primary's mysqld empty 1 800 ms 800 ms – 800 ms 1.00× – 20",
                "kill -9 the primary's mysqld in use 0 – – – – –",
            ]
        );
    }
}
