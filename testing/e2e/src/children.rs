//! Access to a cluster's child objects through kubectl.

use serde_json::Value;
use testbed::harness::MysqlClusterName;

use crate::{ClusterFixture, test_bed};

/// Every kind of child.
const KINDS: &str =
    "pods,services,configmaps,secrets,persistentvolumeclaims,poddisruptionbudgets.policy";

impl ClusterFixture {
    /// The sorted names of all child objects, such as `service/shop-primary`.
    pub fn children(&self) -> Vec<String> {
        let label = format!("{}={}", manifests::labels::CLUSTER, self.name.name);
        let words = ["get", KINDS, "--selector", &label, "--output", "name"];
        let listed = self.kubectl(&words);
        let mut names: Vec<String> = listed.lines().map(str::to_owned).collect();
        names.sort();
        names
    }

    /// An object with its managed fields, or null if it does not exist.
    pub fn json(&self, object: &str) -> Value {
        let flags = [
            "--ignore-not-found",
            "--output=json",
            "--show-managed-fields",
        ];
        let text = self.kubectl(&[&["get", object][..], &flags[..]].concat());
        match text.trim() {
            "" => Value::Null,
            text => serde_json::from_str(text).unwrap(),
        }
    }

    /// The value at a JSON pointer, or null.
    pub fn field(&self, object: &str, pointer: &str) -> Value {
        let json = self.json(object);
        json.pointer(pointer).cloned().unwrap_or_default()
    }

    /// Force-applies fields as another field manager.
    pub fn apply_as(&self, manager: &str, object: &str, fields: &Value) {
        let live = self.json(object);
        let mut wanted = fields.clone();
        for key in ["apiVersion", "kind"] {
            wanted[key] = live[key].clone();
        }
        for key in ["name", "namespace"] {
            wanted["metadata"][key] = live["metadata"][key].clone();
        }
        test_bed().apply_as(manager, &wanted.to_string()).unwrap();
    }

    /// Names and uids of its Pods.
    pub fn pods(&self) -> Vec<(String, String)> {
        pods_of(&self.name)
    }

    /// Waits until exactly these Pods, sorted by name, are ready endpoints of the replica Service.
    pub fn wait_for_read_endpoints(&self, expected: &[String]) {
        let what = format!("the replica Service to select {expected:?}");
        self.poll_until(&what, || self.read_endpoints() == expected);
    }

    /// The Pods that are ready endpoints of the replica Service, sorted by name.
    pub fn read_endpoints(&self) -> Vec<String> {
        let selector = format!(
            "--selector=kubernetes.io/service-name={}-replica",
            self.name.name
        );
        let slices = self.kubectl(&["get", "endpointslices", &selector, "--output=json"]);
        let slices: Value = serde_json::from_str(&slices).unwrap();
        let slices = slices["items"].as_array().unwrap().iter();
        let mut pods: Vec<String> = slices
            .filter_map(|slice| slice["endpoints"].as_array())
            .flatten()
            .filter(|endpoint| endpoint["conditions"]["ready"] == true)
            .filter_map(|endpoint| endpoint["targetRef"]["name"].as_str())
            .map(str::to_owned)
            .collect();
        pods.sort_unstable();
        pods
    }

    /// The messages of the namespace's events with this reason.
    pub fn event_messages(&self, reason: &str) -> Vec<String> {
        let selector = format!("reason={reason}");
        let words = [
            "get",
            "events",
            "--field-selector",
            &selector,
            "--output",
            "json",
        ];
        let events: Value = serde_json::from_str(&self.kubectl(&words)).unwrap();
        let items = events["items"].as_array().cloned().unwrap_or_default();
        let note = |event: Value| event["message"].as_str().unwrap_or_default().to_owned();
        items.into_iter().map(note).collect()
    }
}

fn pods_of(name: &MysqlClusterName) -> Vec<(String, String)> {
    let pods = test_bed().pods(name).unwrap();
    let named = pods
        .into_iter()
        .map(|pod| (pod.metadata.name.unwrap(), pod.metadata.uid.unwrap()));
    named.collect()
}
