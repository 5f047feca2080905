//! Whitespace-insensitive source edits, used to inject bugs that tests must detect.

use serde::Deserialize;

/// A find-and-replace edit of one file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceEdit {
    /// The path relative to the repository root.
    pub file: String,
    /// The text to replace.
    pub find: String,
    /// The replacement.
    pub put: String,
}

impl SourceEdit {
    /// Returns the edited text, or the number of matches if it is not exactly one.
    pub fn apply(&self, text: &str) -> Result<String, usize> {
        let wanted: Vec<char> = self.find.chars().filter(|c| !c.is_whitespace()).collect();
        let there: Vec<(usize, char)> = text
            .char_indices()
            .filter(|(_, c)| !c.is_whitespace())
            .collect();
        let mut places = there
            .windows(wanted.len().max(1))
            .filter(|window| window.iter().map(|(_, c)| *c).eq(wanted.iter().copied()));
        let (Some(place), None) = (places.next(), places.next()) else {
            return Err(count_matches(&there, &wanted));
        };
        let first = place.first().map_or(0, |(at, _)| *at);
        let last = place.last().map_or(0, |(at, c)| at + c.len_utf8());
        let before = &text[..first];
        let after = &text[last..];
        Ok(format!("{before}{}{after}", self.put.trim_end()))
    }
}

fn count_matches(there: &[(usize, char)], wanted: &[char]) -> usize {
    there
        .windows(wanted.len().max(1))
        .filter(|window| window.iter().map(|(_, c)| *c).eq(wanted.iter().copied()))
        .count()
}
