//! Parses a client's output and compares it with the rows in the table. Pure.

use std::collections::BTreeSet;
use std::fmt;

/// The writes that a client has reported.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    pub acknowledged: BTreeSet<u64>,
    /// The number and message of each error, in order. Such a write may have committed.
    pub errors: Vec<(u64, String)>,
    /// The duration of the slowest acknowledged write.
    pub slowest_milliseconds: u64,
    /// Only the Go client reports these.
    pub connection_attempts: usize,
    counted_bytes: usize,
}

impl Tally {
    /// Counts the lines that `output` has gained. Ignores an unterminated last line and lines in
    /// other formats, such as sysbench's report.
    pub(super) fn update(&mut self, output: &str) {
        let end = output.rfind('\n').map_or(0, |it| it + 1);
        for line in output[self.counted_bytes..end].lines() {
            let mut words = line.splitn(3, ' ');
            match (words.next(), words.next().map(str::parse), words.next()) {
                (Some("ok"), Some(Ok(number)), Some(milliseconds)) => {
                    self.acknowledged.insert(number);
                    let milliseconds = milliseconds.parse().unwrap_or_default();
                    self.slowest_milliseconds = self.slowest_milliseconds.max(milliseconds);
                }
                (Some("error"), Some(Ok(number)), Some(message)) => {
                    self.errors.push((number, message.to_owned()));
                }
                (Some("connect"), None, None) => self.connection_attempts += 1,
                _ => {}
            }
        }
        self.counted_bytes = end;
    }

    /// Describes the first difference from `rows`, which are words of the form `NUMBER:COMPLETE`.
    pub(super) fn find_difference(&self, rows: &str) -> Option<String> {
        let mut found = BTreeSet::new();
        for row in rows.split_whitespace() {
            let Some(Ok(number)) = row.strip_suffix(":1").map(str::parse::<u64>) else {
                return Some(format!("row {row} is from a partly committed transaction"));
            };
            if !found.insert(number) {
                return Some(format!("write {number} is duplicated"));
            }
            let has_failed = || self.errors.iter().any(|(failed, _)| *failed == number);
            if !self.acknowledged.contains(&number) && !has_failed() {
                return Some(format!("write {number} exists but was never reported"));
            }
        }
        let lost = self.acknowledged.difference(&found).next()?;
        Some(format!("acknowledged write {lost} is lost"))
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            to,
            "{} writes, {} errors, slowest write {} ms",
            self.acknowledged.len(),
            self.errors.len(),
            self.slowest_milliseconds
        )?;
        match self.errors.first() {
            Some((_, message)) => write!(to, "; first error: {message}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "Threads started!\nok 1 900\nerror 2 connection lost\nok 3 4\nok 4 1";

    /// The output arrives one byte at a time.
    fn tally() -> Tally {
        let mut tally = Tally::default();
        (0..=OUTPUT.len()).for_each(|end| tally.update(&OUTPUT[..end]));
        tally
    }

    #[test]
    fn counts_only_complete_lines() {
        assert_eq!(
            tally().to_string(),
            "2 writes, 1 errors, slowest write 900 ms; first error: connection lost"
        );
    }

    #[test]
    fn finds_lost_duplicated_partial_and_unreported_writes() {
        for (rows, expected) in [
            ("1:1 3:1", None),
            ("1:1 2:1 3:1", None),
            ("1:1", Some("acknowledged write 3 is lost")),
            ("1:1 1:1 3:1", Some("write 1 is duplicated")),
            (
                "1:0",
                Some("row 1:0 is from a partly committed transaction"),
            ),
            ("5:1", Some("write 5 exists but was never reported")),
        ] {
            let difference = tally().find_difference(rows);
            assert_eq!(difference.as_deref(), expected, "{rows}");
        }
    }
}
