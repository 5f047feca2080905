//! Formats the write gaps of repeated faults.

use testbed::terminal::Table;

use crate::statistics::median;

/// The measurements for one kind of fault.
#[derive(Debug, Default)]
pub struct FaultTimings {
    /// The fault.
    pub title: String,
    /// Write gaps in milliseconds.
    pub gaps: Vec<u64>,
    /// The application's downtimes in milliseconds.
    pub downtimes: Vec<u64>,
    /// The write gaps through the proxy, for switchovers.
    pub proxy_gaps: Vec<u64>,
    /// Seconds to Healthy, where it can be.
    pub healthy: Vec<f64>,
    /// The write gaps of the bare script, where there is one.
    pub floor: Vec<u64>,
}

/// Formats the medians and ranges.
pub fn table(rows: &[FaultTimings]) -> Table {
    let mut table = Table::new(&[
        "fault",
        "runs",
        "write gap",
        "(min – max)",
        "floor",
        "ratio",
        "application downtime",
        "through the proxy",
        "(min – max)",
        "ratio",
        "Healthy after",
    ]);
    for row in rows {
        let healthy = median(&row.healthy);
        let floor = median(&row.floor);
        let [direct, direct_range, direct_ratio] = gap_cells(&row.gaps, floor);
        let [proxy, proxy_range, proxy_ratio] = gap_cells(&row.proxy_gaps, floor);
        table.row([
            row.title.clone(),
            row.gaps.len().to_string(),
            direct,
            direct_range,
            format_gap(floor),
            direct_ratio,
            format_gap(median(&row.downtimes)),
            proxy,
            proxy_range,
            proxy_ratio,
            healthy.map_or("–".to_owned(), |seconds| format!("{seconds:.1} s")),
        ]);
    }
    table
}

/// The median, the range and the median's ratio to the floor.
pub fn gap_cells(gaps: &[u64], floor: Option<u64>) -> [String; 3] {
    let range = gaps.iter().min().zip(gaps.iter().max());
    let percent = median(gaps)
        .zip(floor)
        .and_then(|(gap, floor)| (gap * 100).checked_div(floor));
    [
        format_gap(median(gaps)),
        range.map_or("–".to_owned(), |(min, max)| {
            format!("{min} ms – {max} ms")
        }),
        percent.map_or("–".to_owned(), |it| {
            format!("{}.{:02}×", it / 100, it % 100)
        }),
    ]
}

pub fn format_gap(milliseconds: Option<u64>) -> String {
    milliseconds.map_or("–".to_owned(), |gap| format!("{gap} ms"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_shows_median_and_range() {
        let rows = [FaultTimings {
            title: "x".into(),
            gaps: vec![900, 100, 300],
            downtimes: vec![950, 120, 340],
            proxy_gaps: vec![240, 250, 230],
            healthy: vec![3.0, 1.0, 2.0],
            floor: vec![200, 500, 100],
        }];
        let text = table(&rows).to_string();
        assert!(
            text.contains("300 ms") && text.contains("100 ms – 900 ms"),
            "{text}"
        );
        assert!(text.contains("2.0 s") && text.contains("1.50×"), "{text}");
        assert!(text.contains("340 ms"), "{text}");
        assert!(text.contains("240 ms") && text.contains("1.20×"), "{text}");
    }
}
