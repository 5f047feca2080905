//! `status`: summarizes the MySQLCluster's status.
//!
//! Replication lag and the next action change too often to be stored there, so they come from the
//! leading operator. If it is unreachable, only these two are reported as unavailable.

pub(crate) mod list;

use api::{
    ClusterWarning, DisruptionStatus, HaRecord, InstanceStatus, MySQLCluster, MySQLClusterStatus,
    PrimaryChangeStatus, RetainedVolume, SourcePhase, TransitionKind, TransitionStep,
};
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use tokio::io::AsyncWrite;
use wire::explanation::Explanation;

use crate::shared::backend::Backend;
use crate::shared::backups::format_backup_summary;
use crate::shared::cluster::{find_condition, is_ready};
use crate::shared::error::PluginError;
use crate::shared::events::latest_abort;
use crate::shared::exit::ExitStatus;
use crate::shared::explanation::words::{describe_action, is_action};
use crate::shared::explanation::{ExplainResponse, query_operator};
use crate::shared::fleet::lifecycle::creation_progress;
use crate::shared::fleet::runbook::Runbook;
use crate::shared::invocation::Invocation;
use crate::shared::output::{print_json, print_operator_text};
use crate::shared::text::{
    self, ColorMode, Severity, format_proxy, format_table, or_dash, printable,
};

pub(crate) async fn run(
    invocation: &Invocation<'_>,
    backend: &impl Backend,
    out: &mut (dyn AsyncWrite + Unpin),
    cluster: &str,
    operator_namespace: &str,
    check: bool,
) -> Result<ExitStatus, PluginError> {
    let target = invocation.object_ref(cluster);
    let objects = invocation.objects(backend);
    let resource = objects.require_cluster(cluster).await?;
    if invocation.is_json() {
        print_json(out, &resource.status).await?;
    } else {
        let response = query_operator(backend, target, operator_namespace).await;
        // The permission to list Events is optional.
        let events = objects.list::<Event>("").await.unwrap_or_default();
        let abort = latest_abort(&events, cluster);
        let text = format_status(&resource, &response, abort.as_deref(), invocation.color);
        print_operator_text(invocation, backend, out, &text).await?;
    }
    Ok(if check && !is_ready(&resource) {
        ExitStatus::NotReady
    } else {
        ExitStatus::Success
    })
}

fn format_status(
    resource: &MySQLCluster,
    response: &Result<ExplainResponse, PluginError>,
    abort: Option<&str>,
    color: ColorMode,
) -> String {
    let name = resource.name_any();
    let namespace = resource.namespace().unwrap_or_default();
    let Some(status) = &resource.status else {
        return format!(
            "{name} in {namespace} has no status yet. Check that the operator is running: \
             kubectl get deployment --all-namespaces -l app.kubernetes.io/name=katazuke\n"
        );
    };
    let mut text = format!(
        "{name} in {namespace}: {}{}\n",
        color.colorize(&headline(resource, status), health_severity(resource)),
        stale_status_note(resource, status)
    );
    let mut line = |label: &str, value: &str| {
        text.extend(["  ", &format!("{label:<12}"), value, "\n"]);
    };
    line("why", &or_dash(status.why.as_deref()));
    line("primary", &or_dash(status.primary.as_deref()));
    if resource.spec.proxy.is_some() {
        line("proxy", &format_proxy(&namespace, &name));
    }
    if let Some(record) = &status.ha {
        line("HA record", &format_ha_state(&name, record));
    }
    for (label, change) in [
        ("failover", &status.last_failover),
        ("switchover", &status.last_switchover),
    ] {
        let change = change.as_ref().map(format_primary_change);
        line(label, change.as_deref().unwrap_or("never"));
    }
    if let Some(abort) = abort {
        line("aborted", &printable(abort));
    }
    if let Some((spec, source)) = resource.spec.source.as_ref().zip(status.source.as_ref()) {
        let lag = source.lag_seconds.map(|seconds| match seconds {
            0 if source.phase == api::SourcePhase::CaughtUp => String::new(),
            0 => ", less than 10 s behind".to_owned(),
            _ => format!(", at least {seconds} s behind"),
        });
        let host = &spec.host;
        let phase = source.phase;
        let lag = lag.unwrap_or_default();
        line("source", &format!("{host}:{}: {phase}{lag}", spec.port));
    }
    if let Some(disruption) = &status.disruption {
        line(
            "drains",
            &format_drain_wait(disruption, &resource.spec.max_drain_wait),
        );
    }
    // A difference is part of the situation.
    let compared = find_condition(resource, api::INSTANCES_EQUAL);
    if let Some(condition) = compared.filter(|it| it.status != "False") {
        line("compared", &printable(&condition.message));
    }
    line("backup", &format_backup_summary(resource));
    let explanation = response.as_ref().map(|response| &response.explanation);
    match explanation {
        Ok(explanation) => {
            let next = explanation.next.iter().filter(|it| is_action(it));
            let next = next.map(|it| describe_next(resource, status, it));
            line("next", &or_dash(Some(&next.collect::<Vec<_>>().join("; "))));
        }
        Err(reason) => line(
            "lag",
            &format!("unavailable, as is the next action: {reason}"),
        ),
    }
    text.push('\n');
    text.push_str(&format_table(&instance_rows(
        &status.instances,
        explanation.ok(),
    )));
    text.push_str(&format_instance_messages(&status.instances));
    text.push_str(&format_abnormal_conditions(&status.conditions));
    text.push_str(&format_warnings(&status.warnings));
    text.push_str(&format_retained_pvcs(&status.retained_volumes));
    text
}

/// An operator that has nothing to do can still leave work to the user.
fn describe_next(resource: &MySQLCluster, status: &MySQLClusterStatus, action: &str) -> String {
    let follow = |runbook: Runbook| format!("follow the runbook {}", runbook.name());
    let phase = status.source.as_ref().map(|it| it.phase);
    match action.split(' ').next() {
        Some("settled") if are_logins_failing(resource) => follow(Runbook::LoginsFailing),
        Some("settled") if !status.warnings.is_empty() => "read the warnings below".to_owned(),
        Some("wait") if phase == Some(SourcePhase::Diverged) => follow(Runbook::SourceLost),
        _ => describe_action(action),
    }
}

fn format_drain_wait(disruption: &DisruptionStatus, limit: &str) -> String {
    let since = disruption.since.0;
    let message = printable(&disruption.message);
    if disruption.limit_reached {
        format!("unsafe since {since}, but allowed after spec.maxDrainWait ({limit}): {message}")
    } else {
        format!("blocked since {since}, for at most {limit}: {message}")
    }
}

fn format_warnings(warnings: &[ClusterWarning]) -> String {
    let paragraphs = warnings.iter().map(|warning| {
        let message = printable(&warning.message);
        match warning.instances.join(", ").as_str() {
            "" => format!("\nWarning {}: {message}\n", warning.reason),
            instances => format!("\nWarning {} ({instances}): {message}\n", warning.reason),
        }
    });
    paragraphs.collect()
}

/// Lists retained PVCs, which cost money and appear nowhere else in the output.
fn format_retained_pvcs(volumes: &[RetainedVolume]) -> String {
    paragraph(volumes.iter().map(|volume| {
        let RetainedVolume { name, reason, .. } = volume;
        let until = match &volume.delete_after {
            Some(at) => format!("until {}", at.0),
            None => "until you delete it".to_owned(),
        };
        format!("PVC {name} is retained {until}: {reason}\n")
    }))
}

/// Joins the lines after a blank line, or returns nothing if there are none.
fn paragraph(lines: impl Iterator<Item = String>) -> String {
    let mut text: String = lines.collect();
    if !text.is_empty() {
        text.insert(0, '\n');
    }
    text
}

fn are_logins_failing(resource: &MySQLCluster) -> bool {
    find_condition(resource, api::LOGINS_SUCCEED).is_some_and(|it| it.status == "False")
}

/// The situation describes only the instances, which can be healthy while logins fail.
fn headline(resource: &MySQLCluster, status: &MySQLClusterStatus) -> String {
    if are_logins_failing(resource) {
        return "application logins fail".to_owned();
    }
    or_dash(status.situation.as_deref().map(text::cluster_situation))
}

fn health_severity(resource: &MySQLCluster) -> Severity {
    if are_logins_failing(resource) {
        return Severity::Error;
    }
    let is_true = |kind| find_condition(resource, kind).is_some_and(|it| it.status == "True");
    match (is_true("Healthy"), is_true("Available")) {
        (true, _) => Severity::Normal,
        (false, false) if creation_progress(resource).is_none() => Severity::Error,
        (false, _) => Severity::Warning,
    }
}

/// Returns a note if the status does not describe the current generation.
fn stale_status_note(resource: &MySQLCluster, status: &MySQLClusterStatus) -> String {
    let Some(desired) = resource.metadata.generation else {
        return String::new();
    };
    match status.observed_generation {
        Some(observed) if observed == desired => String::new(),
        Some(observed) => {
            format!(
                " (observed generation {observed}; the operator has not processed generation \
                 {desired} yet)"
            )
        }
        None => " (the operator has not processed the spec yet)".to_owned(),
    }
}

fn format_ha_state(cluster: &str, record: &HaRecord) -> String {
    let ackers: Vec<String> = record
        .ackers
        .iter()
        .map(|acker| format!("{cluster}-{}", acker.ordinal))
        .collect();
    let change = record
        .transition
        .as_ref()
        .map_or_else(String::new, |change| {
            let kind = match change.kind {
                TransitionKind::Failover => "failover",
                TransitionKind::Switchover => "switchover",
                TransitionKind::Reconfigure => "semi-sync change",
            };
            let step = match change.step {
                TransitionStep::Fencing => "disconnecting the replicas from the old primary",
                TransitionStep::Demoting => "making the old primary read-only",
                TransitionStep::Promoting => "making the new primary writable",
                TransitionStep::Removing => "removing replicas",
            };
            format!("; {kind} {} is {step}", change.id)
        });
    text::format_ha_record(record.epoch, record.version, record.k, &ackers) + &change
}

fn format_primary_change(change: &PrimaryChangeStatus) -> String {
    let gap = change
        .write_gap_milliseconds
        .map_or_else(String::new, |gap| {
            format!(", write downtime {}.{:02} s", gap / 1000, gap % 1000 / 10)
        });
    let PrimaryChangeStatus { at, from, to, .. } = change;
    format!("{}: {from} → {to}{gap}: {}", at.0, change.reason)
}

fn instance_rows(
    statuses: &[InstanceStatus],
    explanation: Option<&Explanation>,
) -> Vec<Vec<String>> {
    let header = [
        "INSTANCE",
        "ROLE",
        "SITUATION",
        "LAG",
        "PVC",
        "ROLLBACKS",
        "MYSQL",
        "AGENT",
    ];
    let lag = |name: &str| {
        let observed = explanation?.instances.iter().find(|it| it.name == name)?;
        Some(format!("{} s", observed.lag_seconds?))
    };
    let mut rows = vec![header.map(str::to_owned).to_vec()];
    rows.extend(statuses.iter().map(|instance| {
        let role = instance.role.map(text::role_name);
        let archives = instance.archives.as_ref();
        vec![
            instance.name.clone(),
            or_dash(role),
            text::instance_situation(&instance.situation).to_owned(),
            or_dash(lag(&instance.name).as_deref()),
            or_dash(instance.volume.as_deref()),
            archives.map_or_else(|| or_dash(None), |archives| archives.count.to_string()),
            printable(&or_dash(instance.mysql_version.as_deref())),
            printable(&or_dash(instance.agent_version.as_deref())),
        ]
    }));
    rows
}

fn format_instance_messages(statuses: &[InstanceStatus]) -> String {
    let lines = statuses.iter().filter_map(|instance| {
        let message = instance.message.as_ref()?;
        let name = &instance.name;
        Some(if message.starts_with(&format!("{name} ")) {
            format!("\n{message}\n")
        } else {
            format!("\n{name}: {message}\n")
        })
    });
    lines.collect()
}

/// Lists the conditions whose status differs from that of a healthy cluster.
fn format_abnormal_conditions(conditions: &[Condition]) -> String {
    let abnormal = conditions.iter().filter(|condition| {
        let desired = if api::has_negative_polarity(&condition.type_) {
            "False"
        } else {
            "True"
        };
        condition.status != desired
    });
    paragraph(abnormal.map(|condition| {
        format!(
            "{} is {} since {} ({}): {}\n",
            condition.type_,
            condition.status,
            condition.last_transition_time.0,
            condition.reason,
            printable(&condition.message)
        )
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_with_failing_logins_is_not_called_healthy() {
        let resource = serde_json::json!({
            "metadata": {"name": "shop"},
            "spec": {"image": "mysql:9.7", "storage": {"size": "1Gi"}},
            "status": {"situation": "Healthy", "conditions": [
                {"type": "Healthy", "status": "True", "lastTransitionTime": "2027-01-01T00:00:00Z"},
                {"type": "LoginsSucceed", "status": "False", "lastTransitionTime": "2027-01-01T00:00:00Z"},
            ]},
        });
        let resource: MySQLCluster = serde_json::from_value(resource).unwrap();
        let status = resource.status.as_ref().unwrap();
        assert_eq!(headline(&resource, status), "application logins fail");
        assert!(matches!(health_severity(&resource), Severity::Error));
    }

    #[test]
    fn the_next_step_includes_what_only_the_user_can_do() {
        use serde_json::json;
        let warned = json!({"warnings": [{"reason": "SourceIgnored", "message": "Text."}]});
        let source = |phase| json!({"source": {"phase": phase}});
        for (status, action, expected) in [
            (json!({}), "settled", "nothing to do"),
            (warned, "settled", "read the warnings below"),
            (source("Demoted"), "wait Text.", "wait: Text."),
            (
                source("Diverged"),
                "wait Text.",
                "follow the runbook KatazukeSourceLost",
            ),
        ] {
            let spec = json!({"image": "mysql:9.7", "storage": {"size": "1Gi"}});
            let resource = json!({"metadata": {}, "spec": spec, "status": status});
            let resource: MySQLCluster = serde_json::from_value(resource).unwrap();
            let status = resource.status.as_ref().unwrap();
            assert_eq!(describe_next(&resource, status, action), expected);
        }
    }

    #[test]
    fn names_what_a_drain_waits_for() {
        let lines = [false, true].map(|limit_reached| {
            let disruption = serde_json::json!({
                "since": "2027-01-01T00:00:00Z", "reason": "ReplicaBehind",
                "message": "shop-1 is behind.", "limitReached": limit_reached,
            });
            format_drain_wait(&serde_json::from_value(disruption).unwrap(), "10m")
        });
        assert_eq!(
            lines,
            [
                "blocked since 2027-01-01T00:00:00Z, for at most 10m: shop-1 is behind.",
                "unsafe since 2027-01-01T00:00:00Z, but allowed after spec.maxDrainWait (10m): \
             shop-1 is behind.",
            ]
        );
    }
}
