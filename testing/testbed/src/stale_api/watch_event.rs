//! Decodes watch streams. Parses only each object's identity, not its data.

use serde::{Deserialize, Serialize};

/// The type of a watch event and the identity of its object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct WatchEventSummary {
    /// `ADDED`, `MODIFIED`, `DELETED`.
    pub change: String,
    /// `Pod`.
    pub kind: String,
    /// Empty for what has none.
    pub namespace: String,
    pub name: String,
    /// Which very object.
    pub uid: String,
}

impl WatchEventSummary {
    /// Whether the event is for the given object.
    pub fn matches_object(&self, kind: &str, namespace: &str, uid: &str) -> bool {
        self.kind == kind && self.namespace == namespace && self.uid == uid
    }
}

#[derive(Deserialize)]
struct Event {
    #[serde(rename = "type")]
    change: String,
    object: Object,
}

#[derive(Deserialize)]
struct Object {
    #[serde(default)]
    kind: String,
    #[serde(default)]
    metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Metadata {
    namespace: String,
    name: String,
    uid: String,
}

/// Reassembles JSON lines from stream chunks.
#[derive(Debug, Default)]
pub(super) struct WatchDecoder {
    rest: Vec<u8>,
}

impl WatchDecoder {
    /// Returns the events that `bytes` completes, skipping bookmarks and errors.
    pub(super) fn decode(&mut self, bytes: &[u8]) -> Vec<WatchEventSummary> {
        self.rest.extend_from_slice(bytes);
        let Some(end) = self.rest.iter().rposition(|byte| *byte == b'\n') else {
            return Vec::new();
        };
        let later = self.rest.split_off(end + 1);
        let whole = std::mem::replace(&mut self.rest, later);
        whole
            .split(|byte| *byte == b'\n')
            .filter_map(parse_event)
            .collect()
    }
}

fn parse_event(line: &[u8]) -> Option<WatchEventSummary> {
    let Event { change, object } = serde_json::from_slice(line).ok()?;
    let Object { kind, metadata } = object;
    let Metadata {
        namespace,
        name,
        uid,
    } = metadata;
    (!uid.is_empty()).then_some(WatchEventSummary {
        change,
        kind,
        namespace,
        name,
        uid,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_chunked_events_and_skips_bookmarks() {
        let event = r#"{"type":"ADDED","object":{"kind":"Pod","metadata":{"namespace":"db","name":"shop-0","uid":"a"}}}"#;
        let bookmark =
            r#"{"type":"BOOKMARK","object":{"kind":"Pod","metadata":{"resourceVersion":"7"}}}"#;
        let stream = format!("{event}\n{bookmark}\n{event}\n{event}");
        let mut lines = WatchDecoder::default();
        let told: Vec<WatchEventSummary> = stream
            .as_bytes()
            .chunks(7)
            .flat_map(|piece| lines.decode(piece))
            .collect();
        assert_eq!(told.len(), 2, "the last one is not whole yet");
        assert!(
            told.iter()
                .all(|told| told.matches_object("Pod", "db", "a"))
        );
        assert_eq!(lines.decode(b"\n").len(), 1);
    }
}
