//! When the status of a running cluster is lost or restored from an older copy, the operator takes
//! no action. The command in `status.why` rebuilds the HA record from the agents' state (R4).

use std::time::Duration;

use katazuke_core::Ordinal;
use manifests::labels::SWITCHOVER;
use serde_json::{Value, json};

use crate::fake::life::Life;
use crate::fake::scene::Scene;

const LONG: Duration = Duration::from_mins(2);
/// Sentences settle.
const SETTLES: Duration = Duration::from_secs(12);
/// Longer than any timer that would write by mistake.
const REST: Duration = Duration::from_secs(130);
const ADOPT: &str = "mysql.katazuke.dev/adopt";

fn annotate(scene: &Scene, key: &str, value: &str) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"][key] = json!(value);
    });
}

fn record(scene: &Scene) -> Value {
    scene.status("shop")["ha"].clone()
}

fn acknowledged(scene: &Scene) -> u128 {
    scene.stage("shop", |stage| stage.acknowledged())
}

/// Somebody writes another status over the present one.
fn set_back(scene: &Scene, status: &Value) {
    let mut ground = scene.ground.lock().unwrap();
    ground.set_back.insert("shop".to_owned());
    drop(ground);
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["status"] = status.clone();
    });
}

/// The command in the sentence, as a person copies it.
fn command(scene: &Scene) -> Option<String> {
    let why = scene.status("shop")["why"].as_str()?.to_owned();
    let (_, rest) = why.split_once(&format!("{ADOPT}='"))?;
    let (value, _) = rest.split_once('\'')?;
    Some(value.to_owned())
}

fn is_behind(scene: &Scene) -> bool {
    scene.status("shop")["situation"] == "StatusBehind"
}

/// Three instances that have been handed over once: the status of before, which
/// names another primary, and the scene as it is now.
async fn handed_over(seed: u64) -> (Scene, Life, Value) {
    let scene = Scene::new(seed, &[("shop", 3)]);
    let life = Life::begin(&scene, "operator-a", 0);
    scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
    scene.pass(SETTLES).await;
    let before = scene.status("shop");
    let first = scene.primary("shop").unwrap();
    let next = Ordinal((first.0 + 1) % 3);
    annotate(&scene, SWITCHOVER, &format!("monday to={next}"));
    scene
        .until("it is handed over", LONG, |scene| {
            scene.primary("shop") == Some(next) && scene.is_healthy("shop")
        })
        .await;
    scene.pass(SETTLES).await;
    (scene, life, before)
}

/// While status.ha is older than what the agents know nothing becomes of it, and
/// clients are served.
async fn nothing_is_done(scene: &Scene) {
    scene
        .until("it is told", LONG, |scene| {
            is_behind(scene) && command(scene).is_some()
        })
        .await;
    let (lost, pods, writes) = (record(scene), scene.api.all("pods"), acknowledged(scene));
    scene.pass(SETTLES).await;
    assert_eq!(record(scene), lost);
    assert_eq!(scene.api.all("pods"), pods);
    assert!(acknowledged(scene) > writes, "clients are served meanwhile");
}

/// The record that was lost goes on, far ahead of it.
async fn goes_on(scene: &Scene, lost: &Value) {
    let value = command(scene).unwrap();
    annotate(scene, ADOPT, &value);
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
    let now = record(scene);
    for same in ["epoch", "primary", "k", "ackers", "watermark"] {
        assert_eq!(now[same], lost[same], "{same}");
    }
    assert!(now["version"].as_u64() > lost["version"].as_u64().map(|version| version + 1000));
    assert_eq!(now["adopted"], Value::Null, "it counts in proofs again");
    let events = scene.api.all("events");
    let reasons = events
        .iter()
        .filter(|event| event["regarding"]["name"] == "shop");
    let told = |reason: &str| {
        reasons
            .clone()
            .filter(|event| event["reason"] == reason)
            .count()
    };
    assert_eq!(
        (told("ClusterBootstrapped"), told("ConsentHandled")),
        (1, 1)
    );
    assert_eq!(now["handledConsents"], json!([format!("adopt {value}")]));
    scene.stage("shop", sim::Stage::stop_writing);
    scene.pass(SETTLES).await;
    let writes = scene.api.writes_and_events();
    scene.pass(REST).await;
    let later = scene.api.writes_and_events();
    assert_eq!(later[writes.len()..], [] as [String; 0]);
    assert_eq!(
        record(scene)["primary"],
        lost["primary"],
        "no request is repeated"
    );
    scene.stage("shop", sim::Stage::check_end);
    assert_eq!(scene.violation(), None);
}

#[tokio::test(start_paused = true)]
async fn a_status_that_was_restored_from_an_older_copy_goes_on_by_the_command_that_it_offers() {
    for seed in 0..3 {
        let (scene, _life, before) = handed_over(seed).await;
        let lost = record(&scene);
        set_back(&scene, &before);
        nothing_is_done(&scene).await;
        goes_on(&scene, &lost).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_status_that_is_gone_altogether_goes_on_by_the_command_that_it_offers() {
    for seed in 3..6 {
        let (scene, life, _before) = handed_over(seed).await;
        let lost = record(&scene);
        set_back(&scene, &Value::Null);
        nothing_is_done(&scene).await;
        // Nothing of it is remembered: another leader goes on in the same way.
        drop(life);
        let _life = Life::begin(&scene, "operator-b", 0);
        nothing_is_done(&scene).await;
        goes_on(&scene, &lost).await;
    }
}

#[tokio::test(start_paused = true)]
async fn no_command_is_offered_while_an_agent_is_silent_and_a_primary_lost_then_is_not_replaced() {
    let (scene, _life, before) = handed_over(7).await;
    let lost = record(&scene);
    let primary = scene.primary("shop").unwrap();
    let other = format!("shop-{}", (primary.0 + 1) % 3);
    let mute = |mute: bool| {
        let mut ground = scene.ground.lock().unwrap();
        match mute {
            true => ground.mute.insert(other.clone()),
            false => ground.mute.remove(&other),
        };
    };
    mute(true);
    set_back(&scene, &before);
    let says_who = |scene: &Scene| {
        let why = scene.status("shop")["why"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        is_behind(scene) && why.contains(&format!("the agent of {other} does not answer"))
    };
    // A stream that stands goes on: the agent is dialled anew when its process is.
    let ordinal = Ordinal((primary.0 + 1) % 3);
    scene.stage("shop", |stage| stage.lose_power(ordinal, 3_000));
    scene.until("it says who is missing", LONG, says_who).await;
    assert_eq!(command(&scene), None);
    scene.stage("shop", |stage| stage.kill_mysqld(primary));
    scene.pass(SETTLES).await;
    assert_eq!(record(&scene), before["ha"]);
    mute(false);
    scene
        .until("it is offered", LONG, |scene| command(scene).is_some())
        .await;
    let value = command(&scene).unwrap();
    annotate(&scene, ADOPT, &value);
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
    assert_eq!(
        record(&scene)["primary"]["uuid"],
        lost["primary"]["uuid"],
        "it resumed"
    );
    assert_eq!(scene.violation(), None);
}
