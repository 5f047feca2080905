//! Extracts the Grafana dashboard's queries and substitutes their variables.

use serde_json::Value;

use super::PrometheusError;

/// A PromQL query of the dashboard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query {
    /// The title of its panel, or the name of its variable.
    pub of: String,
    /// As Prometheus gets it.
    pub expr: String,
}

/// Values for Grafana's built-in variables.
const BUILT_IN: [(&str, &str); 3] = [
    ("$__rate_interval", "20s"),
    ("$__interval", "10s"),
    ("$__range", "60s"),
];

/// Every query of the dashboard, for one cluster.
pub fn queries(
    dashboard: &str,
    namespace: &str,
    cluster: &str,
) -> Result<Vec<Query>, PrometheusError> {
    let dashboard: Value = serde_json::from_str(dashboard)?;
    let mut found = Vec::new();
    for variable in each(&dashboard["templating"]["list"]) {
        let query = variable["query"]["query"].as_str();
        let series = query.and_then(|query| query.strip_prefix("label_values("));
        // `label_values(series, label)`
        let series = series.and_then(|rest| rest.rsplit_once(','));
        if let Some((series, _)) = series {
            found.push(Query {
                of: text(&variable["name"]),
                expr: series.to_owned(),
            });
        }
    }
    of_panels(&dashboard["panels"], &mut found);
    for query in &mut found {
        let chosen = [("$namespace", namespace), ("$cluster", cluster)];
        for (variable, value) in BUILT_IN.into_iter().chain(chosen) {
            query.expr = query.expr.replace(variable, value);
        }
    }
    Ok(found)
}

/// Recurses into collapsed rows, which contain their panels.
fn of_panels(panels: &Value, found: &mut Vec<Query>) {
    for panel in each(panels) {
        for target in each(&panel["targets"]) {
            found.push(Query {
                of: text(&panel["title"]),
                expr: text(&target["expr"]),
            });
        }
        of_panels(&panel["panels"], found);
    }
}

fn each(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
