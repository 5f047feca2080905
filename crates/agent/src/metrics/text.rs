//! OpenMetrics text encoder. A duplicate sample replaces the earlier one.

use std::{
    collections::BTreeMap,
    fmt::{self, Display, Formatter},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MetricType {
    /// Sample names get the suffix `_total`.
    Counter,
    Gauge,
    Unknown,
}

/// Metadata shared by all samples of a metric.
#[derive(Debug, Clone, Copy)]
pub(super) struct MetricFamily<'a> {
    /// Excludes the `_total` suffix.
    pub(super) name: &'a str,
    pub(super) kind: MetricType,
    pub(super) help: &'static str,
}

/// Label names and values, in output order.
pub(super) type Labels = Vec<(&'static str, String)>;

/// Samples grouped by family and sorted by name.
#[derive(Debug, Default)]
pub(super) struct MetricsEncoder(BTreeMap<String, FamilySamples>);

#[derive(Debug)]
struct FamilySamples {
    kind: MetricType,
    help: &'static str,
    samples: BTreeMap<Labels, String>,
}

impl MetricsEncoder {
    pub(super) fn add(&mut self, family: MetricFamily<'_>, labels: Labels, value: impl Display) {
        let MetricFamily { name, kind, help } = family;
        let entry = self
            .0
            .entry(name.to_owned())
            .or_insert_with(|| FamilySamples {
                kind,
                help,
                samples: BTreeMap::new(),
            });
        entry.samples.insert(labels, value.to_string());
    }

    /// Adds a gauge without labels.
    pub(super) fn gauge(&mut self, name: &str, help: &'static str, value: impl Display) {
        let kind = MetricType::Gauge;
        self.add(MetricFamily { name, kind, help }, Labels::new(), value);
    }
}

impl Display for MetricsEncoder {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        for (name, entry) in &self.0 {
            let (kind, suffix) = match entry.kind {
                MetricType::Counter => ("counter", "_total"),
                MetricType::Gauge => ("gauge", ""),
                MetricType::Unknown => ("unknown", ""),
            };
            writeln!(formatter, "# HELP {name} {}", entry.help)?;
            writeln!(formatter, "# TYPE {name} {kind}")?;
            for (labels, value) in &entry.samples {
                write!(formatter, "{name}{suffix}")?;
                write_labels(formatter, labels)?;
                writeln!(formatter, " {value}")?;
            }
        }
        formatter.write_str("# EOF\n")
    }
}

fn write_labels(formatter: &mut Formatter<'_>, labels: &Labels) -> fmt::Result {
    if labels.is_empty() {
        return Ok(());
    }
    let mut before = '{';
    for (label, value) in labels {
        write!(formatter, "{before}{label}=\"")?;
        for letter in value.chars() {
            match letter {
                '\n' => formatter.write_str("\\n")?,
                '"' | '\\' => write!(formatter, "\\{letter}")?,
                _ => write!(formatter, "{letter}")?,
            }
        }
        formatter.write_str("\"")?;
        before = ',';
    }
    formatter.write_str("}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deduplicates_samples_and_escapes_labels() {
        let mut text = MetricsEncoder::default();
        let family = MetricFamily {
            name: "orders",
            kind: MetricType::Counter,
            help: "Orders",
        };
        for (act, count) in [("Open", 1), ("a \"b\" \\ c\nd", 2), ("Open", 3)] {
            text.add(
                family,
                vec![("act", act.to_owned()), ("by", "x".into())],
                count,
            );
        }
        text.gauge("up", "Is up", 1);
        let expected = r#"# HELP orders Orders
# TYPE orders counter
orders_total{act="Open",by="x"} 3
orders_total{act="a \"b\" \\ c\nd",by="x"} 2
# HELP up Is up
# TYPE up gauge
up 1
# EOF
"#;
        assert_eq!(text.to_string(), expected);
    }
}
