//! Finds the operator that manages a cluster.

use k8s_openapi::api::apps::v1::Deployment;
use manifests::{OPERATOR_NAMESPACE, OPERATOR_SERVICE_ACCOUNT};
use serde_json::Value;

use crate::shared::backend::Backend;
use crate::shared::objects::{ALL_NAMESPACES, Objects};

/// Selects the operator's Pods. Must match the labels in `deploy/`.
pub(crate) const OPERATOR_SELECTOR: &str =
    "app.kubernetes.io/name=katazuke,app.kubernetes.io/component=operator";
pub(crate) const OPERATOR_CONTAINER: &str = "operator";
pub(crate) const OPERATOR_BINARY: &str = "/usr/bin/katazuke";

/// Returns `requested`, unless it is the default and the operator runs in another namespace.
///
/// Any user who can create a Deployment can imitate the operator's, so this does not choose among
/// several candidates.
pub(crate) async fn resolve(
    backend: &impl Backend,
    cluster_namespace: &str,
    requested: &str,
) -> String {
    if requested != OPERATOR_NAMESPACE {
        return requested.to_owned();
    }
    let list = async |namespace| {
        let objects = Objects::new(backend.client(), namespace);
        objects.list_untyped::<Deployment>(OPERATOR_SELECTOR).await
    };
    let deployments = match list(ALL_NAMESPACES).await {
        Ok(deployments) => deployments,
        // The user's permissions may be limited to some namespaces. If the operator is not found,
        // the command reports its own error for the default namespace.
        Err(_) => [
            list(OPERATOR_NAMESPACE).await.unwrap_or_default(),
            list(cluster_namespace).await.unwrap_or_default(),
        ]
        .concat(),
    };
    let selected = select(&deployments, cluster_namespace).unwrap_or_else(|candidates| {
        backend.warn(&format!(
            "found operators in namespaces {}; select one with --operator-namespace",
            candidates.join(", ")
        ));
        OPERATOR_NAMESPACE
    });
    selected.to_owned()
}

/// The namespace of the operator that manages `cluster_namespace`, or the ambiguous candidates.
fn select<'a>(deployments: &'a [Value], cluster_namespace: &str) -> Result<&'a str, Vec<&'a str>> {
    let candidates: Vec<&str> = deployments
        .iter()
        .filter(|it| it["metadata"]["name"] == OPERATOR_SERVICE_ACCOUNT)
        .filter(|it| watch_namespace(it).is_none_or(|watched| watched == cluster_namespace))
        .filter_map(|it| it["metadata"]["namespace"].as_str())
        .collect();
    match candidates.as_slice() {
        [only] => Ok(only),
        all if all.is_empty() || all.contains(&OPERATOR_NAMESPACE) => Ok(OPERATOR_NAMESPACE),
        _ => Err(candidates),
    }
}

fn watch_namespace(deployment: &Value) -> Option<&str> {
    let env = deployment.pointer("/spec/template/spec/containers/0/env")?;
    let mut variables = env.as_array()?.iter();
    variables.find(|it| it["name"] == "KATAZUKE_WATCH_NAMESPACE")?["value"].as_str()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn operator(namespace: &str, watched: Option<&str>) -> Value {
        let env = watched.map(|it| json!([{"name": "KATAZUKE_WATCH_NAMESPACE", "value": it}]));
        json!({
            "metadata": {"name": OPERATOR_SERVICE_ACCOUNT, "namespace": namespace},
            "spec": {"template": {"spec": {"containers": [{"env": env}]}}},
        })
    }

    #[test]
    fn selects_the_default_namespace_or_the_only_candidate() {
        let deployments = [
            operator(OPERATOR_NAMESPACE, Some("mall")),
            operator("ops", Some("db")),
            operator("platform", None),
        ];
        assert_eq!(select(&deployments, "other"), Ok("platform"));
        assert_eq!(select(&deployments, "mall"), Ok(OPERATOR_NAMESPACE));
        assert_eq!(select(&deployments, "db"), Err(vec!["ops", "platform"]));
        assert_eq!(select(&[], "db"), Ok(OPERATOR_NAMESPACE));
    }
}
