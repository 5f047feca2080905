//! Parses a container log line: the node's timestamp, followed by Katazuke's JSON or arbitrary
//! text. Unrecognized lines are kept as they are.

use k8s_openapi::jiff::Timestamp;
use serde::Serialize;
use serde_json::{Map, Value};

/// Fields omitted from the `key=value` list because they have their own column or describe the
/// reconciliation pass (docs/reference/logs.md).
const HIDDEN_FIELDS: [&str; 11] = [
    "timestamp",
    "level",
    "target",
    "message",
    "pass",
    "namespace",
    "cluster",
    "task",
    "situation",
    "epoch",
    "version",
];

#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct LogLine {
    /// The logger's timestamp, falling back to the node's.
    pub(crate) at: Option<Timestamp>,
    pub(crate) pod: String,
    /// The log level, or empty if the line has none.
    pub(crate) level: String,
    pub(crate) text: String,
    /// The original fields, if the line is JSON.
    pub(crate) fields: Option<Map<String, Value>>,
}

impl LogLine {
    /// Parses a line such as `2026-11-30T21:04:07.900000000Z {"timestamp":…}`.
    pub(crate) fn parse(pod: &str, text: &str) -> Self {
        let (node, rest) = text
            .split_once(' ')
            .and_then(|(time, rest)| Some((Some(time.parse().ok()?), rest)))
            .unwrap_or((None, text));
        let Ok(fields) = serde_json::from_str::<Map<String, Value>>(rest) else {
            return Self {
                at: node,
                pod: pod.to_owned(),
                level: String::new(),
                text: rest.to_owned(),
                fields: None,
            };
        };
        let field = |key: &str| fields.get(key).and_then(Value::as_str).unwrap_or_default();
        let logged_at = field("timestamp").parse().ok();
        Self {
            at: logged_at.or(node),
            pod: pod.to_owned(),
            level: field("level").to_owned(),
            text: format_fields(&fields),
            fields: Some(fields),
        }
    }

    /// Whether an operator log line names this cluster or no cluster at all.
    pub(crate) fn matches_cluster(&self, namespace: &str, cluster: &str) -> bool {
        let Some(fields) = &self.fields else {
            return true;
        };
        let field_matches = |key: &str, expected: &str| {
            let value = fields.get(key);
            value.is_none_or(|value| value.as_str() == Some(expected))
        };
        field_matches("namespace", namespace) && field_matches("cluster", cluster)
    }
}

/// Formats mysqld lines as `mysqld InnoDB MY-012345: text` and others as `message key=value`.
fn format_fields(fields: &Map<String, Value>) -> String {
    let field = |key: &str| fields.get(key).and_then(Value::as_str);
    let message = field("message").unwrap_or_default();
    if field("target") == Some("mysqld") {
        return match (field("subsystem"), field("code")) {
            (Some(subsystem), Some(code)) => format!("mysqld {subsystem} {code}: {message}"),
            (_, _) => format!("mysqld: {message}"),
        };
    }
    let mut text = message.to_owned();
    for (key, value) in fields {
        if !HIDDEN_FIELDS.contains(&key.as_str()) {
            let value = value
                .as_str()
                .map_or_else(|| value.to_string(), quote_if_needed);
            text.extend([" ", key, "=", &value]);
        }
    }
    text
}

fn quote_if_needed(text: &str) -> String {
    if text.contains(' ') || text.is_empty() {
        format!("\"{text}\"")
    } else {
        text.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_timestamp_level_and_message() {
        let parse = |text: &str| {
            let LogLine {
                at, level, text, ..
            } = LogLine::parse("shop-0", text);
            (at.map(|at| at.to_string()), level, text)
        };
        let some = |at: &str| Some(at.to_owned());
        let node = "2026-11-30T21:04:07.9Z";
        let json = r#"{"timestamp":"2026-11-30T21:04:07.850Z","level":"INFO","message":"event","note":"a b","n":3,"target":"x","pass":"a1b2c3-1"}"#;
        assert_eq!(
            parse(&format!("{node} {json}")),
            (
                some("2026-11-30T21:04:07.85Z"),
                "INFO".into(),
                "event n=3 note=\"a b\"".into()
            )
        );
        let mysqld = r#"{"timestamp":"2026-11-30T21:04:07.850Z","level":"ERROR","message":"no","code":"MY-1","subsystem":"InnoDB","target":"mysqld"}"#;
        assert_eq!(
            parse(&format!("{node} {mysqld}")).2,
            "mysqld InnoDB MY-1: no"
        );
        assert_eq!(
            parse(&format!("{node} thread panicked")),
            (
                some("2026-11-30T21:04:07.9Z"),
                String::new(),
                "thread panicked".into()
            )
        );
        assert_eq!(parse("{}").0, None);
        assert_eq!(parse("no time"), (None, String::new(), "no time".into()));
    }

    #[test]
    fn filters_out_other_clusters() {
        let about = |json: &str| LogLine::parse("o", json).matches_cluster("db", "shop");
        assert!(about(r#"{"namespace":"db","cluster":"shop"}"#));
        assert!(about(r#"{"message":"became leader"}"#));
        assert!(about("thread panicked"));
        assert!(!about(r#"{"namespace":"db","cluster":"shop-2"}"#));
        assert!(!about(r#"{"namespace":"web","cluster":"shop"}"#));
        assert!(!about(r#"{"namespace":"db","cluster":"till"}"#));
    }
}
