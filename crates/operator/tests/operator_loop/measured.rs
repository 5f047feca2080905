//! The operator's per-cluster Prometheus metrics.

use serde_json::{Value, json};

use crate::clusters::{LONG, begin};
use crate::fake::life::Life;
use crate::fake::scene::Scene;

/// Of the one series of this name that has these labels beside the cluster's.
fn value(life: &Life, name: &str, labels: &str) -> Option<f64> {
    let text = life.metrics.text();
    let series = format!(r#"katazuke_cluster_{name}{{namespace="db",cluster="shop"{labels}}} "#);
    let value = text.lines().find_map(|line| line.strip_prefix(&series))?;
    Some(value.parse().unwrap())
}

#[tokio::test(start_paused = true)]
async fn a_failover_leaves_its_situations_its_steps_and_its_gap() {
    let scene = Scene::new(21, &[("shop", 3)]);
    let life = begin(&scene, "shop", 3).await;
    let of = |situation| format!(r#",situation="{situation}""#);
    let of_step = |step| format!(r#",transition="Failover",step="{step}""#);
    assert_eq!(value(&life, "situations_total", &of("Promoting")), None);
    let former = scene.primary("shop").unwrap();
    scene.stage("shop", |stage| stage.kill_mysqld(former));
    let replaced = |scene: &Scene| {
        let another = scene.primary("shop").is_some_and(|now| now != former);
        another && scene.is_healthy("shop")
    };
    scene.until("another primary", LONG, replaced).await;

    assert_eq!(value(&life, "failovers_total", ""), Some(1.0));
    for situation in ["FailingOver", "Promoting"] {
        let times = value(&life, "situations_total", &of(situation));
        assert!(times >= Some(1.0), "{situation}: {times:?}");
        let seconds = value(&life, "situation_seconds_total", &of(situation));
        assert!(seconds.is_some(), "{situation}");
    }
    let healthy = value(&life, "situation_seconds_total", &of("Healthy"));
    assert!(healthy > Some(0.0), "{healthy:?}");
    for step in ["Fencing", "Promoting"] {
        let ended = value(&life, "step_duration_seconds_count", &of_step(step));
        assert_eq!(ended, Some(1.0), "{step}");
    }
    let gap = value(&life, "write_gap_last_seconds", "");
    assert!(gap > Some(0.0), "{gap:?}");
}

/// Clients wait for its next steps, which are written before the rest of the status.
#[tokio::test(start_paused = true)]
async fn the_status_says_that_a_failover_goes_on_from_its_first_write_on() {
    let scene = Scene::new(23, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    let former = scene.primary("shop").unwrap();
    scene.stage("shop", |stage| stage.kill_mysqld(former));
    let replaced = |scene: &Scene| scene.primary("shop").is_some_and(|now| now != former);
    scene.until("another primary", LONG, replaced).await;
    let first = scene.api.with(|store| {
        let mut states = store.history.iter().map(|change| &change.object["status"]);
        let fails_over = |status: &&Value| status["ha"]["transition"]["kind"] == "Failover";
        states
            .find(fails_over)
            .map(|status| status["situation"].clone())
    });
    assert_eq!(first, Some(json!("FailingOver")));
}

#[tokio::test(start_paused = true)]
async fn every_instance_has_its_errant_transactions_and_its_certificate() {
    let scene = Scene::new(22, &[("shop", 3)]);
    let life = begin(&scene, "shop", 3).await;
    let of = |ordinal| format!(r#",instance="shop-{ordinal}""#);
    let told = |name| [0, 1, 2].map(|ordinal| value(&life, name, &of(ordinal)));
    let is_told = |_: &Scene| {
        let authority = value(&life, "authority_expiry_time_seconds", "");
        let certificates = told("certificate_expiry_time_seconds");
        // Ninety days, and ten years.
        certificates
            .iter()
            .all(|one| *one > Some(0.0) && *one < authority)
    };
    scene.until("the certificates", LONG, is_told).await;
    assert_eq!(told("errant_transactions"), [Some(0.0); 3]);
}
