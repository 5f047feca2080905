//! Finds the one host that can use a PersistentVolume, if there is only one.

use k8s_openapi::api::core::v1::{Node, NodeSelectorTerm, PersistentVolume};
use kube::ResourceExt;

/// The labels that name a single host. Any other, such as a zone, may be shared by future Nodes.
const HOST_LABELS: [&str; 7] = [
    "kubernetes.io/hostname",
    "topology.topolvm.io/node",
    "topology.topolvm.cybozu.com/node",
    "openebs.io/nodeid",
    "openebs.io/nodename",
    "directpv.min.io/node",
    "topology.hostpath.csi/node",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct VolumeHost {
    /// The label that has `name` as its value; `None` if it is the Node's own name.
    pub label: Option<&'static str>,
    pub name: String,
}

impl VolumeHost {
    /// The terms of a node affinity are alternatives, so all must name the same host.
    pub(crate) fn of(volume: &PersistentVolume) -> Option<Self> {
        let affinity = volume.spec.as_ref()?.node_affinity.as_ref()?;
        let terms = &affinity.required.as_ref()?.node_selector_terms;
        let mut hosts = terms.iter().map(Self::of_term);
        let first = hosts.next()??;
        hosts.all(|it| it.as_ref() == Some(&first)).then_some(first)
    }

    fn of_term(term: &NodeSelectorTerm) -> Option<Self> {
        let fields = term.match_fields.iter().flatten();
        let names = fields.filter(|it| it.key == "metadata.name");
        let labels = term.match_expressions.iter().flatten().filter_map(|it| {
            let label = HOST_LABELS.into_iter().find(|label| *label == it.key)?;
            Some((Some(label), it))
        });
        let mut requirements = names.map(|it| (None, it)).chain(labels);
        requirements.find_map(|(label, it)| match it.values.as_deref()? {
            [name] if it.operator == "In" => Some(Self {
                label,
                name: name.clone(),
            }),
            _ => None,
        })
    }

    /// The name always counts, because a CSI driver labels a Node only after it has registered.
    pub(crate) fn is(&self, node: &Node) -> bool {
        node.metadata.name.as_ref() == Some(&self.name)
            || self.label.and_then(|it| node.labels().get(it)) == Some(&self.name)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn host(terms: &Value) -> Option<(Option<&'static str>, String)> {
        let spec = json!({"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}});
        let volume = serde_json::from_value(json!({"spec": spec})).unwrap();
        VolumeHost::of(&volume).map(|it| (it.label, it.name))
    }

    #[test]
    fn only_an_affinity_for_one_host_names_a_host() {
        let rule = |key, operator, values: &[&str]| json!({"key": key, "operator": operator, "values": values});
        let term = |rules: &[&Value]| json!({"matchExpressions": rules});
        let [hostname, topolvm, ..] = HOST_LABELS;
        let [a, b] = ["a", "b"].map(|it| rule(hostname, "In", &[it]));
        let zone = rule("topology.kubernetes.io/zone", "In", &["a"]);
        let by_name = json!({"matchFields": [rule("metadata.name", "In", &["a"])]});
        for (terms, label) in [
            (json!([term(&[&a])]), Some(hostname)),
            (json!([term(&[&zone, &a]), term(&[&a])]), Some(hostname)),
            (
                json!([term(&[&rule(topolvm, "In", &["a"])])]),
                Some(topolvm),
            ),
            (json!([by_name]), None),
        ] {
            assert_eq!(host(&terms), Some((label, "a".to_owned())), "{terms}");
        }
        for terms in [
            json!([]),
            json!([term(&[&zone])]),
            json!([term(&[&a]), term(&[&b])]),
            json!([term(&[&a]), term(&[&zone])]),
            json!([term(&[&rule(hostname, "In", &["a", "b"])])]),
            json!([term(&[&rule(hostname, "NotIn", &["a"])])]),
        ] {
            assert_eq!(host(&terms), None, "{terms}");
        }
    }
}
