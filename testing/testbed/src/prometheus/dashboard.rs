//! Extracts the Grafana dashboard's queries and substitutes their variables.

use serde_json::Value;

use super::PrometheusError;

/// A PromQL query of the dashboard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DashboardQuery {
    /// The title of its panel, or the name of its variable.
    pub title: String,
    /// As Prometheus gets it.
    pub expr: String,
}

/// Values for Grafana's built-in variables.
const BUILT_IN_VARIABLES: [(&str, &str); 3] = [
    ("$__rate_interval", "20s"),
    ("$__interval", "10s"),
    ("$__range", "60s"),
];

/// Every query of the dashboard, for one cluster.
pub fn queries(
    dashboard: &str,
    namespace: &str,
    cluster: &str,
) -> Result<Vec<DashboardQuery>, PrometheusError> {
    let dashboard: Value = serde_json::from_str(dashboard)?;
    let mut found = Vec::new();
    for variable in array_items(&dashboard["templating"]["list"]) {
        let query = variable["query"]["query"].as_str();
        let series = query.and_then(|query| query.strip_prefix("label_values("));
        // `label_values(series, label)`
        let series = series.and_then(|rest| rest.rsplit_once(','));
        if let Some((series, _)) = series {
            found.push(DashboardQuery {
                title: string_value(&variable["name"]),
                expr: series.to_owned(),
            });
        }
    }
    collect_panel_queries(&dashboard["panels"], &mut found);
    for query in &mut found {
        let chosen = [("$namespace", namespace), ("$cluster", cluster)];
        for (variable, value) in BUILT_IN_VARIABLES.into_iter().chain(chosen) {
            query.expr = query.expr.replace(variable, value);
        }
    }
    Ok(found)
}

/// Recurses into collapsed rows, which contain their panels.
fn collect_panel_queries(panels: &Value, found: &mut Vec<DashboardQuery>) {
    for panel in array_items(panels) {
        for target in array_items(&panel["targets"]) {
            found.push(DashboardQuery {
                title: string_value(&panel["title"]),
                expr: string_value(&target["expr"]),
            });
        }
        collect_panel_queries(&panel["panels"], found);
    }
}

fn array_items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn string_value(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
