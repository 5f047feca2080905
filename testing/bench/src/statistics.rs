//! Medians, percentiles and ranges.

use std::cmp::Ordering;

pub fn sorted<T: Copy + PartialOrd>(values: &[T]) -> Vec<T> {
    let mut values = values.to_vec();
    values.sort_by(|a, b| a.partial_cmp(b).unwrap_or(Ordering::Equal));
    values
}

/// Of two middle values, the greater one.
pub fn median<T: Copy + PartialOrd>(values: &[T]) -> Option<T> {
    sorted(values).get(values.len() / 2).copied()
}

/// The nearest-rank percentile.
pub fn percentile<T: Copy + PartialOrd>(values: &[T], rank: usize) -> Option<T> {
    let index = (values.len() * rank).div_ceil(100).checked_sub(1)?;
    sorted(values).get(index).copied()
}

/// Formats `median (minimum–maximum)`.
pub fn summarize(values: &[f64]) -> String {
    let values = sorted(values);
    match (median(&values), values.first(), values.last()) {
        (Some(median), Some(min), Some(max)) => format!("{median:.2} ({min:.2}–{max:.2})"),
        _ => "–".to_owned(),
    }
}

/// Summarizes the ratio of each round to the same round of `baseline`.
pub fn summarize_ratios(values: &[f64], baseline: &[f64]) -> String {
    let ratios: Vec<_> = values.iter().zip(baseline).map(|(a, b)| a / b).collect();
    summarize(&ratios)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn percentile_uses_nearest_rank() {
        let times: Vec<_> = (1..=300).rev().map(Duration::from_secs).collect();
        assert_eq!(percentile(&times, 50), Some(Duration::from_secs(150)));
        assert_eq!(percentile(&times, 99), Some(Duration::from_secs(297)));
        assert_eq!(percentile(&times[..1], 50), Some(times[0]));
        assert_eq!(percentile(&times[..0], 50), None);
    }

    #[test]
    fn ratios_are_taken_within_each_round() {
        let summary = summarize_ratios(&[8.0, 1.0, 9.0, 4.0], &[2.0, 1.0, 3.0, 2.0]);
        assert_eq!(summary, "3.00 (1.00–4.00)");
    }
}
