//! The operator's per-cluster Prometheus metrics.

use std::time::Duration;

use serde_json::{Value, json};

use crate::clusters::healthy_shop;
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

/// The value of the cluster's series with this name and these additional labels.
pub(crate) fn sample_value(process: &OperatorProcess, name: &str, labels: &str) -> Option<f64> {
    let text = process.metrics.encode();
    let series = format!(r#"katazuke_cluster_{name}{{namespace="db",cluster="shop"{labels}}} "#);
    let value = text.lines().find_map(|line| line.strip_prefix(&series))?;
    Some(value.parse().unwrap())
}

#[tokio::test(start_paused = true)]
async fn failover_records_situations_steps_and_downtime() {
    let (env, process) = healthy_shop(21, 3).await;
    let label = |situation| format!(r#",situation="{situation}""#);
    let step_labels = |step| format!(r#",transition="Failover",step="{step}""#);
    assert_eq!(
        sample_value(&process, "situations_total", &label("Promoting")),
        None
    );
    let previous = env.primary("shop").unwrap();
    env.with_model("shop", |model| model.kill_mysqld(previous));
    let has_failed_over = |env: &TestEnv| {
        let has_new_primary = env.primary("shop").is_some_and(|now| now != previous);
        has_new_primary && env.is_healthy("shop")
    };
    env.wait_for("a new primary", has_failed_over).await;

    assert_eq!(sample_value(&process, "failovers_total", ""), Some(1.0));
    for situation in ["FailingOver", "Promoting"] {
        let count = sample_value(&process, "situations_total", &label(situation));
        assert!(count >= Some(1.0), "{situation}: {count:?}");
        let seconds = sample_value(&process, "situation_seconds_total", &label(situation));
        assert!(seconds.is_some(), "{situation}");
    }
    let healthy = sample_value(&process, "situation_seconds_total", &label("Healthy"));
    assert!(healthy > Some(0.0), "{healthy:?}");
    for step in ["Fencing", "Promoting"] {
        let count = sample_value(&process, "step_duration_seconds_count", &step_labels(step));
        assert_eq!(count, Some(1.0), "{step}");
    }
    let downtime = sample_value(&process, "write_gap_last_seconds", "");
    assert!(downtime > Some(0.0), "{downtime:?}");
}

/// The failover steps are written before the rest of the status, to keep write downtime short. The
/// first of these writes must therefore also set the situation.
#[tokio::test(start_paused = true)]
async fn first_failover_write_sets_situation() {
    let (env, _process) = healthy_shop(23, 3).await;
    let previous = env.primary("shop").unwrap();
    env.with_model("shop", |model| model.kill_mysqld(previous));
    let has_failed_over = |env: &TestEnv| env.primary("shop").is_some_and(|now| now != previous);
    env.wait_for("a new primary", has_failed_over).await;
    let first = env.api.with_store(|store| {
        let mut states = store.history.iter().map(|change| &change.object["status"]);
        let fails_over = |status: &&Value| status["ha"]["transition"]["kind"] == "Failover";
        states
            .find(fails_over)
            .map(|status| status["situation"].clone())
    });
    assert_eq!(first, Some(json!("FailingOver")));
}

#[tokio::test(start_paused = true)]
async fn exports_errant_transactions_and_certificate_expiry_per_instance() {
    let (env, process) = healthy_shop(22, 3).await;
    let label = |ordinal| format!(r#",instance="shop-{ordinal}""#);
    let per_instance =
        |name| [0, 1, 2].map(|ordinal| sample_value(&process, name, &label(ordinal)));
    let is_exported = |_: &TestEnv| {
        let ca_expiry = sample_value(&process, "authority_expiry_time_seconds", "");
        let certificates = per_instance("certificate_expiry_time_seconds");
        // Instance certificates last 90 days, and the CA ten years.
        certificates
            .iter()
            .all(|expiry| *expiry > Some(0.0) && *expiry < ca_expiry)
    };
    env.wait_for("the certificate expiry metrics are exported", is_exported)
        .await;
    assert_eq!(per_instance("errant_transactions"), [Some(0.0); 3]);
}

#[tokio::test(start_paused = true)]
async fn write_gap_includes_the_scan_of_the_binary_log() {
    let (env, process) = healthy_shop(24, 3).await;
    env.with_model("shop", sim::SimulatedCluster::stop_writing);
    env.advance(Duration::from_secs(20)).await;
    env.simulation().adjust_state = Some(|state| {
        if let wire::MysqldState::Running { server } = &mut state.mysqld {
            // Writing the application's account would be a completed commit.
            server.app_ready = true;
            if let Some(replication) = &mut server.replication {
                replication.position = wire::BinlogPosition::default();
            }
        }
    });
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] = json!("r-1");
    });
    let switchover = |env: &TestEnv| env.status("shop")["lastSwitchover"].clone();
    env.wait_for("a switchover", |env| switchover(env).is_object())
        .await;
    env.advance(Duration::from_secs(4)).await;
    let gap = |env: &TestEnv| switchover(env)["writeGapMilliseconds"].as_u64();
    assert_eq!(gap(&env), None);

    env.simulation().adjust_state = None;
    env.wait_for("the write gap", |env| gap(env).is_some())
        .await;
    assert!(matches!(gap(&env), Some(4_000..6_000)), "{:?}", gap(&env));
    assert_eq!(
        sample_value(&process, "write_gap_seconds_count", ""),
        Some(1.0)
    );
}
