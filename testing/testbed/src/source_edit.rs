//! Whitespace-insensitive source edits, used to inject bugs that tests must detect.

use serde::Deserialize;

/// One change of one file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Edit {
    /// From the top of the tree.
    pub file: String,
    /// What stands there.
    pub find: String,
    /// What stands there instead.
    pub put: String,
}

impl Edit {
    /// The text with the change; else how often the wanted place is there.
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
            return Err(places_of(&there, &wanted));
        };
        let first = place.first().map_or(0, |(at, _)| *at);
        let last = place.last().map_or(0, |(at, c)| at + c.len_utf8());
        let (before, after) = (&text[..first], &text[last..]);
        Ok(format!("{before}{}{after}", self.put.trim_end()))
    }
}

fn places_of(there: &[(usize, char)], wanted: &[char]) -> usize {
    there
        .windows(wanted.len().max(1))
        .filter(|window| window.iter().map(|(_, c)| *c).eq(wanted.iter().copied()))
        .count()
}
