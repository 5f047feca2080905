//! Drill results as tables, for the terminal and in Markdown.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::oracle::DrillMeasurement;
use super::recorder::ObservedSignals;
use super::run::DrillReport;
use testbed::terminal::Table;

/// Formats milliseconds as seconds, or a dash if unknown.
pub(super) fn seconds(milliseconds: Option<u64>) -> String {
    milliseconds.map_or("–".to_owned(), |milliseconds| {
        let time = std::time::Duration::from_millis(milliseconds);
        format!("{:.1} s", time.as_secs_f64())
    })
}

fn cells(report: &DrillReport) -> [String; 6] {
    let (result, gap, healthy, acknowledged) = match &report.result {
        Ok(measured) => (
            "passed".to_owned(),
            seconds(measured.gap_milliseconds),
            format!("{:.1} s", measured.healthy_seconds),
            acknowledged(measured),
        ),
        Err(why) => {
            let dash = || "–".to_owned();
            (
                format!("FAILED: {}", error_summary(why)),
                dash(),
                dash(),
                dash(),
            )
        }
    };
    [
        report.number.to_string(),
        report.name.clone(),
        gap,
        healthy,
        acknowledged,
        result,
    ]
}

/// The first line of an error, without the local timeline path.
pub(super) fn error_summary(why: &str) -> &str {
    let first = why.lines().next().unwrap_or_default();
    first
        .split_once(" (timeline: ")
        .map_or(first, |(what, _)| what)
}

fn acknowledged(measured: &DrillMeasurement) -> String {
    match measured.accepted_losses {
        0 => measured.acknowledged.to_string(),
        some => format!("{}; {some} lost with approval", measured.acknowledged),
    }
}

const RESULTS_HEADER: [&str; 6] = [
    "no.",
    "fault",
    "write gap",
    "Healthy after the fault",
    "acknowledged, 0 lost",
    "result",
];

/// The results table for the terminal.
pub fn table(reports: &[DrillReport]) -> Table {
    let mut table = Table::new(&RESULTS_HEADER);
    for report in reports {
        table.row(cells(report));
    }
    table
}

/// The results in Markdown, merged into the table of an earlier run.
pub fn results_markdown(former: &str, reports: &[DrillReport]) -> String {
    let rows = reports.iter().map(|report| (report.number, cells(report)));
    merge_rows(former, &RESULTS_HEADER, rows)
}

const SIGNALS_HEADER: [&str; 8] = [
    "no.",
    "fault",
    "situation",
    "condition",
    "event",
    "metric",
    "operator log",
    "first signal after",
];

/// The observed signals in Markdown, merged into an earlier table. A failed drill keeps its
/// previous row.
pub fn signals_markdown(former: &str, reports: &[DrillReport]) -> String {
    let rows = reports.iter().filter_map(|report| {
        let measured = report.result.as_ref().ok()?;
        Some((report.number, signal_cells(report, &measured.signals)))
    });
    merge_rows(former, &SIGNALS_HEADER, rows)
}

fn signal_cells(report: &DrillReport, spoken: &ObservedSignals) -> [String; 8] {
    let words = spoken.cells.iter().map(|cell| {
        if cell.is_empty() {
            "–".to_owned()
        } else {
            cell.clone()
        }
    });
    let seconds = spoken.seconds.map(|seconds| format!("{seconds:.1} s"));
    let mut cells = [report.number.to_string(), report.name.clone()]
        .into_iter()
        .chain(words)
        .chain([seconds.unwrap_or("–".to_owned())]);
    std::array::from_fn(|_| cells.next().unwrap_or_default())
}

fn merge_rows<const N: usize>(
    former: &str,
    head: &[&str; N],
    new: impl Iterator<Item = (u16, [String; N])>,
) -> String {
    let number = |row: &str| row.split('|').nth(1)?.trim().parse::<u16>().ok();
    let mut rows: BTreeMap<u16, String> = former
        .lines()
        .filter_map(|row| Some((number(row)?, row.to_owned())))
        .collect();
    rows.extend(new.map(|(number, cells)| (number, format!("| {} |", cells.join(" | ")))));
    let mut text = format!("| {} |\n|{}\n", head.join(" | "), "---|".repeat(N));
    for row in rows.values() {
        // Writing to a String does not fail.
        let _ = writeln!(text, "{row}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(number: u16, result: Result<DrillMeasurement, String>) -> DrillReport {
        DrillReport {
            number,
            name: format!("Drill{number}"),
            result,
            seconds: 1.0,
        }
    }

    #[test]
    fn skipped_drill_keeps_its_row() {
        let former = results_markdown(
            "",
            &[
                report(2, Ok(DrillMeasurement::default())),
                report(30, Err("it burnt\nat both ends".to_owned())),
            ],
        );
        let table = results_markdown(
            &former,
            &[
                report(7, Ok(DrillMeasurement::default())),
                report(30, Ok(DrillMeasurement::default())),
            ],
        );
        let numbers: Vec<&str> = table
            .lines()
            .skip(2)
            .filter_map(|row| row.split('|').nth(1))
            .map(str::trim)
            .collect();
        assert_eq!(numbers, ["2", "7", "30"]);
        assert!(former.contains("FAILED: it burnt |"), "{former}");
        assert!(!table.contains("burnt"), "{table}");
    }

    #[test]
    fn error_summary_omits_timeline_path() {
        let why = "signal checks failed (timeline: target/e2e/a.txt):\nno event";
        assert_eq!(error_summary(why), "signal checks failed");
        assert_eq!(error_summary("it burnt (twice)"), "it burnt (twice)");
    }

    #[test]
    fn failed_drill_keeps_previous_signals() {
        let signals = |seconds| {
            let cells = ["Blocked", "", "", "", ""].map(str::to_owned);
            let signals = ObservedSignals {
                cells,
                seconds: Some(seconds),
            };
            Ok(DrillMeasurement {
                signals,
                ..DrillMeasurement::default()
            })
        };
        let former = signals_markdown("", &[report(2, signals(1.0)), report(3, signals(1.0))]);
        let failed = report(2, Err("it burnt".to_owned()));
        let table = signals_markdown(&former, &[failed, report(3, signals(2.0))]);
        let rows: Vec<&str> = table.lines().skip(2).collect();
        assert_eq!(
            rows,
            [
                "| 2 | Drill2 | Blocked | – | – | – | – | 1.0 s |",
                "| 3 | Drill3 | Blocked | – | – | – | – | 2.0 s |",
            ]
        );
    }
}
