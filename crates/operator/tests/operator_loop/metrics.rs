//! The operator's per-cluster Prometheus metrics.

use serde_json::{Value, json};

use crate::clusters::{WAIT_TIMEOUT, start_healthy_cluster};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

/// Of the one series of this name that has these labels beside the cluster's.
fn sample_value(process: &OperatorProcess, name: &str, labels: &str) -> Option<f64> {
    let text = process.metrics.encode();
    let series = format!(r#"katazuke_cluster_{name}{{namespace="db",cluster="shop"{labels}}} "#);
    let value = text.lines().find_map(|line| line.strip_prefix(&series))?;
    Some(value.parse().unwrap())
}

#[tokio::test(start_paused = true)]
async fn failover_records_situations_steps_and_downtime() {
    let env = TestEnv::new(21, &[("shop", 3)]);
    let process = start_healthy_cluster(&env, "shop", 3).await;
    let of = |situation| format!(r#",situation="{situation}""#);
    let of_step = |step| format!(r#",transition="Failover",step="{step}""#);
    assert_eq!(
        sample_value(&process, "situations_total", &of("Promoting")),
        None
    );
    let former = env.primary("shop").unwrap();
    env.with_model("shop", |stage| stage.kill_mysqld(former));
    let replaced = |env: &TestEnv| {
        let another = env.primary("shop").is_some_and(|now| now != former);
        another && env.is_healthy("shop")
    };
    env.wait_until("another primary", WAIT_TIMEOUT, replaced)
        .await;

    assert_eq!(sample_value(&process, "failovers_total", ""), Some(1.0));
    for situation in ["FailingOver", "Promoting"] {
        let times = sample_value(&process, "situations_total", &of(situation));
        assert!(times >= Some(1.0), "{situation}: {times:?}");
        let seconds = sample_value(&process, "situation_seconds_total", &of(situation));
        assert!(seconds.is_some(), "{situation}");
    }
    let healthy = sample_value(&process, "situation_seconds_total", &of("Healthy"));
    assert!(healthy > Some(0.0), "{healthy:?}");
    for step in ["Fencing", "Promoting"] {
        let ended = sample_value(&process, "step_duration_seconds_count", &of_step(step));
        assert_eq!(ended, Some(1.0), "{step}");
    }
    let gap = sample_value(&process, "write_gap_last_seconds", "");
    assert!(gap > Some(0.0), "{gap:?}");
}

/// Clients wait for its next steps, which are written before the rest of the status.
#[tokio::test(start_paused = true)]
async fn first_failover_write_sets_situation() {
    let env = TestEnv::new(23, &[("shop", 3)]);
    let _process = start_healthy_cluster(&env, "shop", 3).await;
    let former = env.primary("shop").unwrap();
    env.with_model("shop", |stage| stage.kill_mysqld(former));
    let replaced = |env: &TestEnv| env.primary("shop").is_some_and(|now| now != former);
    env.wait_until("another primary", WAIT_TIMEOUT, replaced)
        .await;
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
    let env = TestEnv::new(22, &[("shop", 3)]);
    let process = start_healthy_cluster(&env, "shop", 3).await;
    let of = |ordinal| format!(r#",instance="shop-{ordinal}""#);
    let told = |name| [0, 1, 2].map(|ordinal| sample_value(&process, name, &of(ordinal)));
    let is_told = |_: &TestEnv| {
        let authority = sample_value(&process, "authority_expiry_time_seconds", "");
        let certificates = told("certificate_expiry_time_seconds");
        // Ninety days, and ten years.
        certificates
            .iter()
            .all(|one| *one > Some(0.0) && *one < authority)
    };
    env.wait_until("the certificates", WAIT_TIMEOUT, is_told)
        .await;
    assert_eq!(told("errant_transactions"), [Some(0.0); 3]);
}
