//! Game day certificates exist only while both the operator flag and the cluster spec allow game
//! days. Changing either leaves Pods untouched.

use serde_json::{Value, json};

use crate::clusters::{LONG, begin, is_quiet, told};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

/// What is let in by the three instances, as it stands in their Secrets.
fn let_in(scene: &Scene) -> [Value; 3] {
    ["shop-tls-0", "shop-tls-1", "shop-tls-2"].map(|name| {
        let secret = scene.api.get("secrets", NAMESPACE, name);
        secret.unwrap()["data"]["gameday.crt"].clone()
    })
}

/// The certificate in the Secret of whoever breaks things.
fn issued(scene: &Scene) -> Value {
    let secret = scene.api.get("secrets", NAMESPACE, "shop-gameday");
    secret.map_or(Value::Null, |secret| secret["data"]["tls.crt"].clone())
}

pub(crate) fn is_armed(scene: &Scene) -> bool {
    let issued = issued(scene);
    issued.is_string() && let_in(scene).iter().all(|one| *one == issued)
}

pub(crate) fn is_disarmed(scene: &Scene) -> bool {
    let secret = scene.api.get("secrets", NAMESPACE, "shop-gameday");
    secret.is_none() && let_in(scene).iter().all(Value::is_null)
}

pub(crate) fn allow(scene: &Scene, game_days: &Value) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["gameDays"] = game_days.clone();
    });
}

fn pods(scene: &Scene) -> Vec<Value> {
    let pods = scene.api.all("pods");
    let lasting = |pod: &Value| json!([pod["metadata"]["uid"], pod["metadata"]["annotations"]]);
    pods.iter().map(lasting).collect()
}

#[tokio::test(start_paused = true)]
async fn a_cluster_is_armed_while_its_spec_says_so_and_no_pod_is_touched() {
    let scene = Scene::new(30, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    is_quiet(&scene).await;
    assert!(is_disarmed(&scene), "the flag alone arms nothing");
    let before = pods(&scene);

    allow(&scene, &json!({"blastClassMax": 2}));
    scene.until("it is armed", LONG, is_armed).await;
    let said = |scene: &Scene| scene.condition("shop", "GameDaysAllowed")["status"] == "True";
    scene.until("that is said", LONG, said).await;
    is_quiet(&scene).await;
    assert_eq!(pods(&scene), before);

    allow(&scene, &Value::Null);
    scene
        .until("nothing of it is left", LONG, is_disarmed)
        .await;
    let unsaid = |scene: &Scene| scene.condition("shop", "GameDaysAllowed").is_null();
    scene.until("nothing is said of it", LONG, unsaid).await;
    is_quiet(&scene).await;
    assert_eq!(pods(&scene), before);
}

#[tokio::test(start_paused = true)]
async fn an_operator_without_the_flag_takes_everything_back_and_says_so() {
    let scene = Scene::new(31, &[("shop", 3)]);
    let life = begin(&scene, "shop", 3).await;
    allow(&scene, &json!({"blastClassMax": 2}));
    scene.until("it is armed", LONG, is_armed).await;
    drop(life);

    scene.ground.lock().unwrap().is_disarmed = true;
    let _next = Life::begin(&scene, "operator-b", 0);
    scene
        .until("nothing of it is left", LONG, is_disarmed)
        .await;
    let said = |scene: &Scene| scene.condition("shop", "GameDaysAllowed");
    let refused = |scene: &Scene| said(scene)["reason"] == "OperatorNotArmed";
    scene.until("that is said", LONG, refused).await;
    assert_eq!(
        said(&scene)["message"],
        "Game days cannot run: spec.gameDays allows faults up to blast class 2, but game days \
         are disabled in the operator. Remove spec.gameDays, or enable them: kubectl --namespace \
         katazuke-system set env deployment/katazuke-operator KATAZUKE_GAME_DAYS=true"
    );
    assert!(scene.is_healthy("shop"));
    is_quiet(&scene).await;
}

#[tokio::test(start_paused = true)]
async fn a_certificate_that_somebody_else_puts_back_is_taken_out_again() {
    let scene = Scene::new(32, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    let restored = json!({"data": {"gameday.crt": "eA=="}});
    scene.apply_as("backup", "secrets", "shop-tls-1", &restored);
    scene.until("it is gone", LONG, is_disarmed).await;
    let heard = |scene: &Scene| {
        let all = told(scene, "FieldPutBack");
        all.iter()
            .any(|note| note.contains(".data.gameday.crt of Secret shop-tls-1"))
    };
    scene.until("that is told", LONG, heard).await;
    is_quiet(&scene).await;
}
