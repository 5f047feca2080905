//! Derives the new MySQLCluster from the source's spec.
//!
//! Under another name, the new cluster runs beside the source and must not claim its addresses.
//! Under the same name, it replaces a lost source and keeps them. Metadata is never copied: it has
//! requests for the source's instances and the tracking labels of GitOps tools.

use api::{MySQLCluster, MySQLClusterSpec, PodTemplate, ProxySpec, RestoreSpec, ServiceTemplate};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::ResourceExt;
use manifests::labels::CLUSTER;

use crate::PluginError;
use crate::backup::backup_spec;
use crate::cli::RestoreArgs;

/// The Pod labels whose value is the cluster's name.
const NAME_LABELS: [&str; 2] = [CLUSTER, "app.kubernetes.io/instance"];

/// Returns the cluster, and notes on what the user may not expect.
pub(super) fn build(
    source: &MySQLCluster,
    args: &RestoreArgs,
    target: RestoreSpec,
) -> Result<(MySQLCluster, Vec<String>), PluginError> {
    let name = &args.name;
    let source_name = source.name_any();
    let backup = backup_spec(source)?;
    let path = [source.namespace(), Some(source.name_any()), source.uid()];
    let restore = RestoreSpec {
        store: backup.store.clone(),
        cluster: path.into_iter().flatten().collect::<Vec<_>>().join("/"),
        ..target
    };
    let mut spec = copy_spec(&source.spec, restore);
    spec.replicas = args.replicas.unwrap_or(spec.replicas);
    if args.without_backups {
        spec.backup = None;
    }
    let mut notes = Vec::new();
    if *name != source_name {
        let omitted = omit_exclusive_settings(&mut spec).join(", ");
        if !omitted.is_empty() {
            notes.push(format!(
                "Not copied from {source_name}: {omitted}. Set them if {name} replaces it."
            ));
        }
        rename_in_selectors(&mut spec.pod_template, &source_name, name);
        if !spec.pod_template.labels.is_empty() {
            notes.push(format!(
                "Warning: {name} has the Pod labels of {source_name}. Check that your own \
                 Services do not select its Pods."
            ));
        }
        if spec.backup.is_some() {
            notes.push(format!(
                "{name} writes its own backups to {}. They remain after it is deleted.",
                backup.store.url
            ));
        }
    }
    let mut cluster = MySQLCluster::new(name, spec);
    cluster.metadata.namespace = source.namespace();
    if args.accept_inexact {
        let key = wire::backup::ACCEPT_INEXACT_RESTORE.to_owned();
        cluster.annotations_mut().insert(key, "true".to_owned());
    }
    Ok((cluster, notes))
}

/// The source's Service holds the port.
fn without_node_port(service: ServiceTemplate) -> ServiceTemplate {
    ServiceTemplate {
        node_port: None,
        ..service
    }
}

/// Lists every field, so that a new one needs a decision.
fn copy_spec(source: &MySQLClusterSpec, restore: RestoreSpec) -> MySQLClusterSpec {
    let source = source.clone();
    MySQLClusterSpec {
        replicas: source.replicas,
        image: source.image,
        storage: source.storage,
        resources: source.resources,
        config: source.config,
        config_map_ref: source.config_map_ref,
        components: source.components,
        pod_template: source.pod_template,
        primary_service: without_node_port(source.primary_service),
        replica_service: without_node_port(source.replica_service),
        proxy: source.proxy.map(|proxy| ProxySpec {
            service: without_node_port(proxy.service),
            ..proxy
        }),
        // The source's names and certificate do not identify the new cluster.
        tls: None,
        password: source.password,
        durability: source.durability,
        deletion: source.deletion,
        backup: source.backup,
        rebuild: source.rebuild,
        reads: source.reads,
        max_replica_lag_seconds: source.max_replica_lag_seconds,
        failover: source.failover,
        maintenance_window: source.maintenance_window,
        max_drain_wait: source.max_drain_wait,
        comparison: source.comparison,
        restore: Some(restore),
        adopt: None,
        source: None,
        game_days: None,
        offline: false,
        paused: false,
    }
}

/// Resets the settings that do not suit a second cluster, and returns their paths.
fn omit_exclusive_settings(spec: &mut MySQLClusterSpec) -> Vec<&'static str> {
    let mut omitted = Vec::new();
    // Annotations claim DNS names and addresses. Without them, a load balancer may be public.
    let services = [
        ("spec.primaryService", &mut spec.primary_service),
        ("spec.replicaService", &mut spec.replica_service),
    ];
    let proxy = spec.proxy.as_mut();
    let proxy = proxy.map(|proxy| ("spec.proxy.service", &mut proxy.service));
    for (path, service) in services.into_iter().chain(proxy) {
        if std::mem::take(service) != ServiceTemplate::default() {
            omitted.push(path);
        }
    }
    if std::mem::take(&mut spec.deletion.protection) {
        omitted.push("spec.deletion.protection");
    }
    // The PVC may attach to only one node, where the source's archiver runs.
    let on_pvc = spec.backup.take_if(|it| it.store.url.starts_with("pvc://"));
    if on_pvc.is_some() {
        omitted.push("spec.backup");
    }
    omitted
}

/// Makes the rules that spread the source's Pods spread the new Pods. Unchanged, a required
/// anti-affinity would exclude every node that runs an instance of the source.
fn rename_in_selectors(template: &mut PodTemplate, old: &str, new: &str) {
    let affinity = template.affinity.as_mut();
    if let Some(rules) = affinity.and_then(|it| it.pod_anti_affinity.as_mut()) {
        let required = &mut rules.required_during_scheduling_ignored_during_execution;
        let preferred = &mut rules.preferred_during_scheduling_ignored_during_execution;
        let preferred = preferred
            .iter_mut()
            .flatten()
            .map(|weighted| &mut weighted.pod_affinity_term);
        for term in required.iter_mut().flatten().chain(preferred) {
            rename_in_selector(term.label_selector.as_mut(), old, new);
        }
    }
    for constraint in &mut template.topology_spread_constraints {
        rename_in_selector(constraint.label_selector.as_mut(), old, new);
    }
}

fn rename_in_selector(selector: Option<&mut LabelSelector>, old: &str, new: &str) {
    let Some(selector) = selector else { return };
    let names_cluster = |key: &str| NAME_LABELS.contains(&key);
    let labels = selector
        .match_labels
        .iter_mut()
        .flatten()
        .filter_map(|(key, value)| names_cluster(key).then_some(value));
    let expressions = selector
        .match_expressions
        .iter_mut()
        .flatten()
        .filter(|expression| names_cluster(&expression.key));
    let values = expressions.flat_map(|expression| expression.values.iter_mut().flatten());
    for value in labels.chain(values).filter(|value| *value == old) {
        new.clone_into(value);
    }
}
