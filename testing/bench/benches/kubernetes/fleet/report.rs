//! Collects and formats the results of the fleet benchmark.

use std::fmt::Display;
use std::time::Duration;

use bench::statistics::percentile;
use testbed::cluster::AuditEvent;
use testbed::terminal::Table;

use super::probe::Failover;
use super::usage::count_requests;

/// The number of request kinds that are listed.
const REQUEST_KINDS_MAX: usize = 5;

/// Prints each result at once, and keeps it for the final table.
#[derive(Debug)]
pub(super) struct Report {
    table: Table,
}

impl Report {
    pub(super) fn new() -> Self {
        Self {
            table: Table::new(&["measurement", "result"]),
        }
    }

    pub(super) fn section(&mut self, title: &str) {
        println!("{title}");
        self.table.row([title]);
    }

    pub(super) fn row(&mut self, name: &str, value: impl Display) {
        println!("  {name}: {value}");
        self.table.row([format!("  {name}"), value.to_string()]);
    }

    /// Reports the medians of the probe's failovers and returns the median write gap.
    pub(super) fn failovers(
        &mut self,
        failovers: &[Failover],
        alone: Option<Duration>,
    ) -> Option<Duration> {
        let gaps: Vec<_> = failovers
            .iter()
            .map(|failover| failover.write_gap)
            .collect();
        let gap = percentile(&gaps, 50);
        let ratio = gap
            .zip(alone)
            .map(|(gap, alone)| gap.div_duration_f64(alone));
        self.row(
            &format!("probe write gap, median of {} (max)", gaps.len()),
            format!(
                "{} ({}){}",
                seconds(gap),
                seconds(percentile(&gaps, 100)),
                ratio.map_or(String::new(), |ratio| format!(", {ratio:.2}× alone"))
            ),
        );
        let splits = failovers.iter().filter_map(|failover| failover.split);
        let (to_label, to_write): (Vec<_>, Vec<_>) = splits.unzip();
        let [to_label, to_write] =
            [to_label, to_write].map(|times| seconds(percentile(&times, 50)));
        self.row(
            "probe kill to role label + label to first write",
            format!("{to_label} + {to_write}"),
        );
        gap
    }

    /// Reports the median and the 99th percentile.
    pub(super) fn distribution(&mut self, name: &str, times: &[Duration]) {
        let [median, p99] = [50, 99].map(|rank| seconds(percentile(times, rank)));
        self.row(name, format!("median {median}, p99 {p99}"));
    }

    /// Reports the totals of reads and writes, and their most frequent kinds.
    pub(super) fn requests(&mut self, requests: &[AuditEvent], format: impl Fn(u32) -> String) {
        for (title, is_write) in [("API reads", false), ("API writes", true)] {
            let counts = count_requests(requests.iter().filter(|it| it.is_write() == is_write));
            let total = counts.iter().map(|(_, count)| count).sum();
            self.row(&format!("{title}, except the Lease"), format(total));
            for (kind, count) in counts.iter().take(REQUEST_KINDS_MAX) {
                self.row(&format!("  {kind}"), format(*count));
            }
        }
    }

    pub(super) fn print(self) {
        println!("\n{}", self.table);
    }
}

pub(super) fn seconds(time: Option<Duration>) -> String {
    time.map_or("–".to_owned(), |time| {
        format!("{:.2} s", time.as_secs_f64())
    })
}
