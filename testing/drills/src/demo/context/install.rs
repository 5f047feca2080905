//! Creates the demo's namespace and a temporary operator that is confined to it.
//! Objects are created rather than applied, so an existing one cannot be overwritten.

use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, PostParams};
use kube::{Api, ResourceExt};
use manifests::OPERATOR_SERVICE_ACCOUNT;
use serde_json::{Value, json};

use super::{RUN_LABEL, Run, pods};
use testbed::harness::{HarnessError, WaitOptions};
use testbed::terminal::Terminal;

pub(super) fn namespace(run: &Run<'_>, terminal: &mut Terminal) -> Result<(), HarnessError> {
    let namespace = &run.name.namespace;
    terminal.log(&format!("creating namespace {namespace}"));
    let labels = json!({"pod-security.kubernetes.io/enforce": "restricted"});
    let metadata = json!({"name": namespace, "labels": labels});
    create(
        run,
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}),
    )?;
    // The API server rejects Pods until it exists.
    let wait = WaitOptions {
        what: "the default ServiceAccount",
        seconds_max: pods::START_SECONDS_MAX,
    };
    run.harness.wait(&wait, terminal, &run.name, |harness| {
        harness.get::<ServiceAccount>(namespace, "default")?;
        Ok(Some(()))
    })
}

pub(super) fn operator(run: &Run<'_>, terminal: &mut Terminal) -> Result<(), HarnessError> {
    let namespace = &run.name.namespace;
    terminal.log("installing the CRD and a temporary operator for this namespace");
    for object in operator_objects(&run.options.image, namespace)? {
        create(run, object)?;
    }
    let wait = WaitOptions {
        what: "the operator to be available",
        seconds_max: pods::START_SECONDS_MAX,
    };
    run.harness.wait(&wait, terminal, &run.name, |harness| {
        pods::check_all(run)?;
        let deployment: Deployment = harness.get(namespace, OPERATOR_SERVICE_ACCOUNT)?;
        let available = deployment.status.and_then(|it| it.available_replicas);
        Ok((available > Some(0)).then_some(()))
    })
}

/// Creates an object with the label of this run.
pub(super) fn create(run: &Run<'_>, mut object: Value) -> Result<(), HarnessError> {
    object["metadata"]["labels"][RUN_LABEL] = json!(run.name.namespace);
    let object: DynamicObject = serde_json::from_value(object)?;
    let types = object.types.clone().unwrap_or_default();
    let api_version = types.api_version.as_str();
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, &types.kind));
    let api = match &object.metadata.namespace {
        Some(namespace) => Api::namespaced_with(run.harness.client(), namespace, &resource),
        None => Api::all_with(run.harness.client(), &resource),
    };
    let doing = format!("create {} {}", types.kind, object.name_any());
    run.harness
        .api_request(doing, api.create(&PostParams::default(), &object))?;
    Ok(())
}

/// The objects of deploy/ that the operator needs, moved to `namespace`. Its only
/// cluster-wide permission is to read Nodes.
pub fn operator_objects(image: &str, namespace: &str) -> Result<Vec<Value>, serde_json::Error> {
    let files = manifests::install(image)?;
    let mut objects = Vec::new();
    let mut namespaced_rules = Vec::new();
    for mut object in files.into_iter().flat_map(|file| file.documents) {
        let is_operator = object["metadata"]["name"] == OPERATOR_SERVICE_ACCOUNT;
        match object["kind"].as_str().unwrap_or_default() {
            // Without the label that protects it from deletion.
            "CustomResourceDefinition" => object["metadata"]["labels"] = json!({}),
            "ClusterRole" if is_operator => {
                let mut rules: Vec<Value> = serde_json::from_value(object["rules"].take())?;
                // Named objects belong to the CRD protection, which the demo turns off.
                rules.retain(|rule| rule["resourceNames"].is_null());
                let nodes = json!(["nodes"]);
                namespaced_rules.extend(rules.extract_if(.., |rule| rule["resources"] != nodes));
                object["rules"] = json!(rules);
                object["metadata"]["name"] = json!(namespace);
            }
            "ClusterRoleBinding" => {
                object["metadata"]["name"] = json!(namespace);
                object["roleRef"]["name"] = json!(namespace);
            }
            "Role" => append(&mut object["rules"], namespaced_rules.drain(..)),
            "Deployment" => {
                object["spec"]["replicas"] = json!(1);
                let watch = json!({"name": "KATAZUKE_WATCH_NAMESPACE", "value": namespace});
                let container = &mut object["spec"]["template"]["spec"]["containers"][0];
                if let Some(env) = container["env"].as_array_mut() {
                    env.retain(|variable| variable["name"] != manifests::PROTECT_CRD_VARIABLE);
                    env.push(watch);
                }
            }
            "ServiceAccount" | "RoleBinding" => {}
            _ => continue,
        }
        for pointer in ["/metadata/namespace", "/subjects/0/namespace"] {
            if let Some(value) = object.pointer_mut(pointer) {
                *value = json!(namespace);
            }
        }
        objects.push(object);
    }
    Ok(objects)
}

fn append(list: &mut Value, items: impl IntoIterator<Item = Value>) {
    if let Some(list) = list.as_array_mut() {
        list.extend(items);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operator_is_confined_to_the_namespace() {
        let objects = operator_objects("image", "demo").unwrap();
        let of_kind = |kind: &str| objects.iter().find(|it| it["kind"] == kind).unwrap();
        let outside = objects
            .iter()
            .map(|it| &it["metadata"])
            .filter(|it| it["namespace"] != "demo");
        let names: Vec<_> = outside.map(|it| it["name"].as_str().unwrap()).collect();
        let crds = [
            "mysqlclusters.mysql.katazuke.dev",
            "mysqlbackups.mysql.katazuke.dev",
            "mysqldatabases.mysql.katazuke.dev",
            "mysqlusers.mysql.katazuke.dev",
        ];
        assert_eq!(names, [crds.as_slice(), &["demo", "demo"]].concat());
        let read = ["get", "list", "watch"];
        let nodes = json!([{"apiGroups": [""], "resources": ["nodes"], "verbs": read}]);
        assert_eq!(of_kind("ClusterRole")["rules"], nodes);
        assert!(of_kind("Role").to_string().contains("mysqlclusters"));
        assert!(
            of_kind("Deployment")
                .to_string()
                .contains("KATAZUKE_WATCH_NAMESPACE")
        );
    }
}
