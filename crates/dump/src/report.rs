//! The result of checking a dump.

use std::collections::{BTreeMap, BTreeSet};

/// Bounds the report for a file that is not a dump at all.
const OBSTACLES_MAX: usize = 1000;

#[derive(Debug, Default)]
pub struct Report {
    /// How the imported statements differ from the dump.
    pub changes: BTreeSet<String>,
    /// The first line at which each obstacle occurs.
    obstacles: BTreeMap<String, usize>,
}

impl Report {
    /// Returns the obstacles in file order.
    pub fn obstacles(&self) -> Vec<String> {
        let mut obstacles: Vec<_> = self.obstacles.iter().collect();
        obstacles.sort_by_key(|(_, line)| **line);
        obstacles
            .iter()
            .map(|(message, line)| format!("line {line}: {message}"))
            .collect()
    }

    pub(crate) fn add_change(&mut self, message: &str) {
        self.changes.insert(printable(message));
    }

    pub(crate) fn add_obstacle(&mut self, line: usize, message: &str) {
        let message = if self.obstacles.len() < OBSTACLES_MAX {
            printable(message)
        } else {
            format!("Only the first {OBSTACLES_MAX} obstacles are listed.")
        };
        self.obstacles.entry(message).or_insert(line);
    }
}

fn printable(message: &str) -> String {
    message.replace(char::is_control, " ")
}
