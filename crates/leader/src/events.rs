//! Formatting of Kubernetes Event fields, shared by all controllers.

use std::hash::{DefaultHasher, Hash, Hasher};

/// The API server rejects notes longer than 1 KiB.
const NOTE_BYTES_MAX: usize = 1000;

/// Builds an Event's `action`. Events with the same reason, object and action form a series, so
/// hashing the note into it keeps different messages apart.
pub fn series_action(reason: &str, note: &str) -> String {
    let mut hasher = DefaultHasher::new();
    note.hash(&mut hasher);
    format!("{reason}-{:08x}", hasher.finish() >> 32)
}

/// Truncates a note to the Event size limit, marking the cut with an ellipsis.
pub fn truncate_note(mut note: String) -> String {
    if note.len() > NOTE_BYTES_MAX {
        note.truncate(note.floor_char_boundary(NOTE_BYTES_MAX));
        note.push('…');
    }
    note
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncates_long_note_at_char_boundary() {
        let note = truncate_note("é".repeat(600));
        assert!(note.len() <= 1003);
        assert!(note.ends_with('…'));
        assert_eq!(truncate_note("short".into()), "short");
    }
}
