//! Names and manifests of the objects that the fleet benchmark creates, and their series in the
//! operator's metrics.

use std::net::Ipv4Addr;

use serde_json::{Value, json};
use testbed::image::MYSQL;

/// Marks simulated MySQLClusters and their Pods and PVCs.
pub const SIMULATED_LABEL: &str = "fleet.katazuke.dev/simulated";
pub const UNSCHEDULABLE_NAMESPACE: &str = "unschedulable";
/// The name of the Node, the StorageClass and the admission policy.
pub const SIMULATED: &str = "simulated";

const NAME_PREFIX: &str = "sim";
const CLUSTERS_PER_NAMESPACE: u32 = 50;
const VOLUME_SIZE: &str = "1Gi";

pub fn cluster_name(index: u32) -> String {
    format!("{NAME_PREFIX}{index}")
}

/// The index of the simulated cluster with this name.
pub fn cluster_index(name: &str) -> Option<u32> {
    name.strip_prefix(NAME_PREFIX)?.parse().ok()
}

/// The namespaces, and the objects that keep simulated Pods from the scheduler and the provisioner.
pub fn prerequisites(clusters: u32) -> Value {
    let group = "admissionregistration.k8s.io/v1beta1";
    let metadata = json!({"name": SIMULATED});
    let bind = format!("[JSONPatch{{op: 'add', path: '/spec/nodeName', value: '{SIMULATED}'}}]");
    let mut items = vec![
        json!({
            "apiVersion": "v1", "kind": "Node", "metadata": metadata,
            "spec": {"unschedulable": true},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]},
        }),
        json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata,
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer",
        }),
        json!({
            "apiVersion": group, "kind": "MutatingAdmissionPolicy", "metadata": metadata,
            "spec": {
                "matchConstraints": {
                    "objectSelector": {"matchLabels": {SIMULATED_LABEL: "true"}},
                    "resourceRules": [{
                        "apiGroups": [""], "apiVersions": ["v1"],
                        "operations": ["CREATE"], "resources": ["pods"],
                    }],
                },
                "failurePolicy": "Fail", "reinvocationPolicy": "Never",
                "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": bind}}],
            },
        }),
        json!({
            "apiVersion": group, "kind": "MutatingAdmissionPolicyBinding", "metadata": metadata,
            "spec": {"policyName": SIMULATED},
        }),
    ];
    let first_indexes = (0..clusters).filter(|index| index % CLUSTERS_PER_NAMESPACE == 0);
    let names = first_indexes
        .map(namespace)
        .chain([UNSCHEDULABLE_NAMESPACE.to_owned()]);
    items.extend(
        names.map(
            |name| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}),
        ),
    );
    json!({"apiVersion": "v1", "kind": "List", "items": items})
}

fn namespace(index: u32) -> String {
    format!("fleet-{}", index / CLUSTERS_PER_NAMESPACE)
}

pub fn simulated_cluster(index: u32) -> Value {
    let labels = json!({SIMULATED_LABEL: "true"});
    // kube-proxy ignores Services with this label.
    let service = json!({"labels": {"service.kubernetes.io/service-proxy-name": SIMULATED}});
    let name = cluster_name(index);
    cluster(
        &json!({"name": name, "namespace": namespace(index), "labels": labels}),
        &json!({
            "replicas": fake_agent::INSTANCES, "image": MYSQL,
            "storage": {"size": VOLUME_SIZE, "storageClassName": SIMULATED, "labels": labels},
            "podTemplate": {"labels": labels, "tolerations": [{"operator": "Exists"}]},
            "primaryService": service, "replicaService": service,
        }),
    )
}

pub fn unschedulable_cluster(index: u32) -> Value {
    cluster(
        &json!({"name": format!("pending{index}"), "namespace": UNSCHEDULABLE_NAMESPACE}),
        &json!({
            "replicas": fake_agent::INSTANCES, "image": MYSQL, "storage": {"size": VOLUME_SIZE},
            "podTemplate": {"nodeSelector": {"topology.kubernetes.io/zone": "unavailable"}},
        }),
    )
}

fn cluster(metadata: &Value, spec: &Value) -> Value {
    json!({
        "apiVersion": "mysql.katazuke.dev/v1alpha1", "kind": "MySQLCluster",
        "metadata": metadata, "spec": spec,
    })
}

/// A PersistentVolume that is reserved for one PVC and never mounted.
pub fn volume(namespace: &str, pvc: &str, uid: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": format!("pvc-{uid}")},
        "spec": {
            "capacity": {"storage": VOLUME_SIZE}, "accessModes": ["ReadWriteOnce"],
            "storageClassName": SIMULATED,
            "csi": {"driver": "fleet.katazuke.dev", "volumeHandle": uid},
            "claimRef": {"namespace": namespace, "name": pvc, "uid": uid},
        },
    })
}

/// The patch that makes a Pod running and ready.
pub fn running_status(address: Ipv4Addr) -> Value {
    let now = jiff::Timestamp::now();
    json!({"status": {
        "phase": "Running", "podIP": address, "podIPs": [{"ip": address}],
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": now}],
        "containerStatuses": [{
            "name": manifests::MYSQLD_CONTAINER, "image": MYSQL, "imageID": "", "restartCount": 0,
            "ready": true, "started": true, "state": {"running": {"startedAt": now}},
        }],
    }})
}

/// The Lease whose renewals keep the Node ready.
pub fn node_lease() -> Value {
    json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": SIMULATED, "namespace": "kube-node-lease"},
        "spec": {
            "holderIdentity": SIMULATED,
            "renewTime": format!("{:.6}", jiff::Timestamp::now()),
        },
    })
}

/// Counts the simulated clusters that the operator's metrics show as Healthy.
pub fn count_healthy(metrics: &str) -> usize {
    let series = metrics
        .lines()
        .filter_map(|line| line.strip_prefix("katazuke_cluster_situation{"));
    let names = series
        .filter(|labels| labels.contains("situation=\"Healthy\""))
        .filter_map(|labels| labels.split_once("cluster=\"")?.1.split('"').next());
    names.filter_map(cluster_index).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_cluster_is_valid_and_has_a_namespace() {
        let items = prerequisites(51)["items"].as_array().unwrap().clone();
        for manifest in [simulated_cluster(50), unschedulable_cluster(0)] {
            let namespace = &manifest["metadata"]["namespace"];
            assert!(
                items
                    .iter()
                    .any(|item| item["metadata"]["name"] == *namespace)
            );
            serde_json::from_value::<api::MySQLCluster>(manifest).unwrap();
        }
        assert_eq!(cluster_index(&cluster_name(50)), Some(50));
    }

    #[test]
    fn counts_only_healthy_simulated_clusters() {
        let line = |cluster: &str, situation: &str| {
            format!(
                "katazuke_cluster_situation{{cluster=\"{cluster}\",situation=\"{situation}\"}} 1\n"
            )
        };
        let lines = [
            line("sim1", "Healthy"),
            line("sim2", "Degraded"),
            line("shop", "Healthy"),
        ];
        assert_eq!(count_healthy(&lines.concat()), 1);
    }
}
