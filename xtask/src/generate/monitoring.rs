//! Generates the PrometheusRule from `monitoring/rules.yaml`, the PodMonitors and plain scrape
//! configurations.

use std::path::PathBuf;

use manifests::{OPERATOR_NAMESPACE, monitoring};
use serde_json::{Value, json};

use super::{GenerateError, GeneratedFile, HEADER};
use testbed::prometheus::RULES;

pub(super) fn files() -> Result<Vec<GeneratedFile>, GenerateError> {
    let mut objects = monitoring::pod_monitors()?;
    objects.push(rule_object()?);
    let objects: Result<Vec<String>, _> = objects.iter().map(serde_yaml_ng::to_string).collect();
    let scraped = json!({"scrape_configs": monitoring::scrape_configs()});
    Ok(vec![
        monitoring_file("prometheus-operator.yaml", &objects?.join("---\n")),
        monitoring_file("scrape-configs.yaml", &serde_yaml_ng::to_string(&scraped)?),
    ])
}

pub(super) fn rule_object() -> Result<Value, GenerateError> {
    let rules: Value = serde_yaml_ng::from_str(RULES)?;
    Ok(json!({
        "apiVersion": "monitoring.coreos.com/v1",
        "kind": "PrometheusRule",
        "metadata": {"name": "katazuke", "namespace": OPERATOR_NAMESPACE},
        "spec": rules,
    }))
}

fn monitoring_file(name: &str, text: &str) -> GeneratedFile {
    GeneratedFile {
        path: PathBuf::from("monitoring").join(name),
        text: format!("{HEADER}{text}"),
    }
}
