//! Reads the alerting rules of this checkout, for tidy and the end-to-end tests.

use std::collections::BTreeSet;

/// The names of the alerts in a file of rules.
pub fn alerts(rules: &str) -> BTreeSet<&str> {
    let lines = rules.lines().map(str::trim);
    lines
        .filter_map(|line| line.strip_prefix("- alert: "))
        .collect()
}
