//! OpenMetrics text encoder. A duplicate sample replaces the earlier one.

use std::{
    collections::BTreeMap,
    fmt::{self, Display, Formatter},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Sample names get the suffix `_total`.
    Counter,
    Gauge,
    Unknown,
}

/// Metadata shared by all samples of a metric.
#[derive(Debug, Clone, Copy)]
pub(super) struct Family<'a> {
    /// Excludes the `_total` suffix.
    pub(super) name: &'a str,
    pub(super) kind: Kind,
    pub(super) help: &'static str,
}

/// Label names and values, in output order.
pub(super) type Labels = Vec<(&'static str, String)>;

/// Samples grouped by family and sorted by name.
#[derive(Debug, Default)]
pub(super) struct Text(BTreeMap<String, Written>);

#[derive(Debug)]
struct Written {
    kind: Kind,
    help: &'static str,
    samples: BTreeMap<Labels, String>,
}

impl Text {
    pub(super) fn add(&mut self, family: Family<'_>, labels: Labels, value: impl Display) {
        let Family { name, kind, help } = family;
        let written = self.0.entry(name.to_owned()).or_insert_with(|| Written {
            kind,
            help,
            samples: BTreeMap::new(),
        });
        written.samples.insert(labels, value.to_string());
    }

    /// Adds a gauge without labels.
    pub(super) fn gauge(&mut self, name: &str, help: &'static str, value: impl Display) {
        let kind = Kind::Gauge;
        self.add(Family { name, kind, help }, Labels::new(), value);
    }
}

impl Display for Text {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        for (name, written) in &self.0 {
            let (kind, end) = match written.kind {
                Kind::Counter => ("counter", "_total"),
                Kind::Gauge => ("gauge", ""),
                Kind::Unknown => ("unknown", ""),
            };
            writeln!(to, "# HELP {name} {}", written.help)?;
            writeln!(to, "# TYPE {name} {kind}")?;
            for (labels, value) in &written.samples {
                write!(to, "{name}{end}")?;
                write_labels(to, labels)?;
                writeln!(to, " {value}")?;
            }
        }
        to.write_str("# EOF\n")
    }
}

fn write_labels(to: &mut Formatter<'_>, labels: &Labels) -> fmt::Result {
    if labels.is_empty() {
        return Ok(());
    }
    let mut before = '{';
    for (label, value) in labels {
        write!(to, "{before}{label}=\"")?;
        for letter in value.chars() {
            match letter {
                '\n' => to.write_str("\\n")?,
                '"' | '\\' => write!(to, "\\{letter}")?,
                _ => write!(to, "{letter}")?,
            }
        }
        to.write_str("\"")?;
        before = ',';
    }
    to.write_str("}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn families_are_told_once_and_labels_are_quoted() {
        let mut text = Text::default();
        let family = Family {
            name: "orders",
            kind: Kind::Counter,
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
        let wanted = r#"# HELP orders Orders
# TYPE orders counter
orders_total{act="Open",by="x"} 3
orders_total{act="a \"b\" \\ c\nd",by="x"} 2
# HELP up Is up
# TYPE up gauge
up 1
# EOF
"#;
        assert_eq!(text.to_string(), wanted);
    }
}
