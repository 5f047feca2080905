//! Formats each event as a flat JSON object that includes its span fields, so queries use
//! `.cluster` instead of `.spans[0].cluster`. On a name collision the event takes precedence, then
//! the innermost span.

use std::fmt::{self, Debug};

use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, FormattedFields};
use tracing_subscriber::registry::LookupSpan;

/// Keys that start every line. A field with one of these names gets a `_` suffix.
const RESERVED_KEYS: [&str; 4] = ["timestamp", "level", "target", "message"];

pub(crate) struct FlatJsonFormat;

impl<S, N> FormatEvent<S, N> for FlatJsonFormat
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'w> FormatFields<'w> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut event_fields = JsonFieldVisitor::default();
        event.record(&mut event_fields);
        let mut fields = Map::new();
        for span in context
            .event_scope()
            .into_iter()
            .flat_map(tracing_subscriber::registry::Scope::from_root)
        {
            if let Some(text) = span.extensions().get::<FormattedFields<N>>()
                && let Ok(span_fields) = serde_json::from_str::<Map<String, Value>>(&text.fields)
            {
                fields.extend(span_fields);
            }
        }
        fields.extend(event_fields.0);
        let mut timestamp = String::new();
        SystemTime.format_time(&mut Writer::new(&mut timestamp))?;
        // Records from the `log` crate carry their real target in a field.
        let logged = fields.remove("log.target");
        fields.retain(|name, _| !name.starts_with("log."));
        let metadata = event.metadata();
        let target = logged.unwrap_or_else(|| metadata.target().into());
        write!(
            writer,
            "{{\"timestamp\":{},\"level\":\"{}\",\"target\":{target}",
            Value::from(timestamp),
            metadata.level(),
        )?;
        if let Some(message) = fields.remove("message") {
            write!(writer, ",\"message\":{message}")?;
        }
        for (name, value) in &fields {
            let suffix = if RESERVED_KEYS.contains(&name.as_str()) {
                "_"
            } else {
                ""
            };
            write!(
                writer,
                ",{}:{value}",
                Value::from(format!("{name}{suffix}"))
            )?;
        }
        writeln!(writer, "}}")
    }
}

#[derive(Default)]
struct JsonFieldVisitor(Map<String, Value>);

impl JsonFieldVisitor {
    fn insert(&mut self, field: &Field, value: impl Into<Value>) {
        let name = field.name();
        let name = name.strip_prefix("r#").unwrap_or(name);
        self.0.insert(name.to_owned(), value.into());
    }
}

impl Visit for JsonFieldVisitor {
    fn record_f64(&mut self, field: &Field, value: f64) {
        self.insert(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.insert(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.insert(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.insert(field, value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.insert(field, value);
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.insert(field, format!("{value:?}"));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;
    use crate::{LogOptions, subscriber};

    #[derive(Clone, Default)]
    struct CapturedOutput(Arc<Mutex<Vec<u8>>>);

    impl std::io::Write for CapturedOutput {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().write(bytes)
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    /// Captures log lines and removes their timestamps.
    fn capture_lines(emit: impl FnOnce()) -> Vec<Value> {
        let output = CapturedOutput::default();
        let writer = output.clone();
        let (subscriber, _level) = subscriber(&LogOptions::default(), move || writer.clone());
        tracing::subscriber::with_default(subscriber, emit);
        let text = String::from_utf8(output.0.lock().unwrap().clone()).unwrap();
        let without_time = |line: &str| {
            let mut line: Value = serde_json::from_str(line).unwrap();
            let time = line.as_object_mut().unwrap().remove("timestamp");
            assert!(time.unwrap().as_str().unwrap().ends_with('Z'));
            line
        };
        text.lines().map(without_time).collect()
    }

    #[test]
    fn flattens_span_fields() {
        let lines = capture_lines(|| {
            let pass =
                tracing::error_span!("pass", cluster = "shop", epoch = tracing::field::Empty);
            let _in_pass = pass.enter();
            pass.record("epoch", 3);
            let inner = tracing::error_span!("inner", cluster = "other", step = 1);
            inner.in_scope(|| tracing::warn!(target: "t", step = 2, note = "a \"b\"\n", "said"));
            tracing::info!(message = "plain");
        });
        assert_eq!(
            lines,
            [
                serde_json::json!({"level": "WARN", "target": "t", "message": "said", "cluster": "other", "epoch": 3, "step": 2, "note": "a \"b\"\n"}),
                serde_json::json!({"level": "INFO", "target": "logs::json::tests", "message": "plain", "cluster": "shop", "epoch": 3}),
            ]
        );
    }

    #[test]
    fn fields_do_not_overwrite_reserved_keys() {
        let lines = capture_lines(|| tracing::info!(level = "high", target = true, "x"));
        assert_eq!(
            lines,
            [
                serde_json::json!({"level": "INFO", "target": "logs::json::tests", "message": "x", "level_": "high", "target_": true})
            ]
        );
    }
}
