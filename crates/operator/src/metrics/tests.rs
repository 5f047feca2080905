//! Checks the metrics against docs/metrics.md and the baseline, and tests series removal.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use katazuke_core::Situation;
use tokio::time::Instant;

use super::*;
use crate::writes::Object;

const PAGE: &str = include_str!("../../../../docs/metrics.md");

fn shop() -> ClusterLabels {
    ClusterLabels {
        namespace: "db".into(),
        cluster: "shop".into(),
    }
}

fn condition_labels() -> ConditionLabels {
    ConditionLabels {
        condition: "Ready".into(),
        status: "True",
    }
}

fn instance_labels() -> InstanceLabels {
    InstanceLabels {
        instance: "shop-0".into(),
    }
}

fn role_labels() -> RoleLabels {
    RoleLabels {
        instance: "shop-0".into(),
        role: RoleLabel::Primary,
    }
}

fn step_labels() -> StepLabels {
    StepLabels {
        transition: "Failover".into(),
        step: "Fencing".into(),
    }
}

fn write_labels() -> WriteLabels {
    WriteLabels {
        verb: "PATCH".into(),
        resource: "pods".into(),
    }
}

/// Uses another cluster's Pod, because write counts outlive their cluster by a minute.
fn object() -> Object {
    Object {
        namespace: "db".into(),
        resource: "pods".into(),
        name: "mall-0".into(),
    }
}

const REFUSAL: RefusalLabels = RefusalLabels {
    act: "Open",
    gate: "Stale",
};
const ORDER: OrderLabels = OrderLabels {
    act: "Open",
    outcome: "done",
};
const ERROR: ErrorLabels = ErrorLabels {
    step: ErrorStep::Act.name(),
    reason: "RecordConflict",
};

/// Adds a series to every family, because empty families are not exported.
fn fill(metrics: &Metrics) {
    let Metrics {
        registry: _,
        situations,
        condition,
        role,
        errant_transactions,
        epoch,
        instances_ready,
        ackers,
        acknowledgements,
        settings_drifted,
        instances_leaving,
        volumes_left,
        ackers_removed,
        failovers,
        switchovers,
        write_gap,
        write_gap_last,
        step,
        authority_expiry,
        certificate_expiry,
        refusals,
        field_conflicts: _,
        writes,
        api_writes,
        order,
        orders,
        errors,
        // Without labels.
        pass: _,
        reconcile: _,
        panics: _,
        leading: _,
        broken_on_purpose: _,
        agents_connected: _,
    } = metrics;
    let (shop, now) = (&shop(), Instant::now());
    situations.judged(shop, Situation::Healthy, now);
    condition.of(shop, condition_labels()).set(1);
    role.of(shop, role_labels()).set(1);
    errant_transactions.of(shop, instance_labels()).set(0);
    certificate_expiry.of(shop, instance_labels()).set(1);
    step.of(shop, step_labels()).observe(0.1);
    refusals.of(shop, REFUSAL).inc();
    write_gap.get_or_create(shop).observe(0.1);
    write_gap_last.get_or_create(shop).set(0.1);
    for gauge in [epoch, instances_ready, ackers, acknowledgements] {
        gauge.get_or_create(shop).set(1);
    }
    for gauge in [settings_drifted, instances_leaving, volumes_left] {
        gauge.get_or_create(shop).set(1);
    }
    authority_expiry.get_or_create(shop).set(1);
    for counter in [ackers_removed, failovers, switchovers] {
        counter.get_or_create(shop).inc();
    }
    writes.note(object(), now);
    api_writes.get_or_create(&write_labels()).inc();
    order.get_or_create(&ActLabels { act: "Open" }).observe(0.1);
    orders.get_or_create(&ORDER).inc();
    errors.get_or_create(&ERROR).inc();
    metrics.conflict("Service", "spec.type", "helm", OnConflict::Yield);
}

/// Returns a `| name | type | labels |` row for each family, using the sample names.
fn rows(text: &str) -> Vec<String> {
    let mut rows = BTreeMap::new();
    let (mut name, mut kind) = ("", "");
    for line in text.lines() {
        if let Some(family) = line.strip_prefix("# TYPE ") {
            (name, kind) = family.split_once(' ').unwrap();
        } else if !line.starts_with('#') {
            let labels = line.split_once('{').map_or("", |(_, labels)| labels);
            let labels: Vec<String> = labels
                .split("\",")
                .filter_map(|label| Some(label.split_once('=')?.0))
                .filter(|label| *label != "le")
                .map(|label| format!("`{label}`"))
                .collect();
            let end = if kind == "counter" { "_total" } else { "" };
            let labels = match labels.as_slice() {
                [] => String::new(),
                labels => format!("{} ", labels.join(", ")),
            };
            rows.insert(name, format!("| `{name}{end}` | {kind} | {labels}|"));
        }
    }
    rows.into_values().collect()
}

#[test]
fn the_page_lists_every_metric_of_the_operator_and_no_other() {
    let metrics = Metrics::new();
    fill(&metrics);
    let mut given = rows(&metrics.text());
    let others = ["| `katazuke_agent_", "| `katazuke_gameday_"];
    let is_ours = |line: &&str| {
        line.starts_with("| `katazuke_") && !others.iter().any(|other| line.starts_with(other))
    };
    let mut listed: Vec<String> = PAGE
        .lines()
        .filter(is_ours)
        .map(|row| row.split_inclusive('|').take(4).collect())
        .collect();
    given.sort();
    listed.sort();
    assert_eq!(given, listed);
}

#[test]
fn nothing_is_left_of_a_cluster_that_is_gone() {
    let metrics = Metrics::new();
    fill(&metrics);
    let mall = ClusterLabels {
        cluster: "mall".into(),
        ..shop()
    };
    metrics.epoch.get_or_create(&mall).set(1);
    assert!(metrics.text().contains("shop"));
    metrics.forget(&shop());
    let text = metrics.text();
    assert!(!text.contains("shop"), "{text}");
    assert!(text.contains("mall"), "{text}");
}

#[test]
fn the_name_of_another_manager_spoils_nothing() {
    let metrics = Metrics::new();
    metrics.conflict("Service", "spec.type", "a \"b\"\\\n", OnConflict::Take);
    let text = metrics.text();
    let told = r#"manager="a \"b\"\\\n","#;
    assert!(text.contains(told), "{text}");
}

#[test]
fn metrics_match_baseline() {
    let metrics = Metrics::new();
    fill(&metrics);
    let replica = RoleLabels {
        role: RoleLabel::Replica,
        ..role_labels()
    };
    metrics.role.of(&shop(), replica).set(1);
    metrics.conflict("Service", "spec.type", "helm", OnConflict::Take);
    let condition = Condition {
        type_: "Ready".into(),
        status: "True".into(),
        reason: String::new(),
        message: String::new(),
        observed_generation: None,
        last_transition_time: Time(jiff::Timestamp::UNIX_EPOCH),
    };
    metrics.set_conditions(&shop(), &[condition]);
    for step in [
        ErrorStep::Lead,
        ErrorStep::Resources,
        ErrorStep::Clustering,
        ErrorStep::Act,
    ] {
        metrics.failed(step, crate::definition::OUTDATED);
    }
    compat::assert_lines(
        "metrics/operator.txt",
        compat::describe::metrics(&metrics.text()),
    );
}
