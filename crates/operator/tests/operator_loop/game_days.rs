//! Game day certificates exist only while both the operator flag and the cluster spec allow game
//! days. Changing either leaves Pods untouched.

use serde_json::{Value, json};

use crate::clusters::{assert_idle, event_messages, healthy_shop};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{NAMESPACE, TestEnv};

/// The game day certificate that each agent trusts, from its instance's TLS Secret.
fn pinned_certificates(env: &TestEnv) -> [Value; 3] {
    ["shop-tls-0", "shop-tls-1", "shop-tls-2"].map(|name| {
        let secret = env.api.get("secrets", NAMESPACE, name);
        secret.unwrap()["data"]["gameday.crt"].clone()
    })
}

/// The game day controller's client certificate, from Secret `shop-gameday`.
fn issued_certificate(env: &TestEnv) -> Value {
    let secret = env.api.get("secrets", NAMESPACE, "shop-gameday");
    secret.map_or(Value::Null, |secret| secret["data"]["tls.crt"].clone())
}

pub(crate) fn game_days_enabled(env: &TestEnv) -> bool {
    let issued = issued_certificate(env);
    issued.is_string()
        && pinned_certificates(env)
            .iter()
            .all(|pinned| *pinned == issued)
}

pub(crate) fn game_days_disabled(env: &TestEnv) -> bool {
    let secret = env.api.get("secrets", NAMESPACE, "shop-gameday");
    secret.is_none() && pinned_certificates(env).iter().all(Value::is_null)
}

pub(crate) fn set_game_days(env: &TestEnv, game_days: &Value) {
    env.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["gameDays"] = game_days.clone();
    });
}

fn pods(env: &TestEnv) -> Vec<Value> {
    let pods = env.api.all("pods");
    let identity = |pod: &Value| json!([pod["metadata"]["uid"], pod["metadata"]["annotations"]]);
    pods.iter().map(identity).collect()
}

#[tokio::test(start_paused = true)]
async fn spec_toggles_game_days_without_changing_pods() {
    let (env, _process) = healthy_shop(30, 3).await;
    assert_idle(&env).await;
    assert!(
        game_days_disabled(&env),
        "the operator flag alone must not enable game days"
    );
    let before = pods(&env);

    set_game_days(&env, &json!({"blastClassMax": 2}));
    env.wait_for(
        "the game day certificate is issued and pinned",
        game_days_enabled,
    )
    .await;
    let is_allowed = |env: &TestEnv| env.condition("shop", "GameDaysAllowed")["status"] == "True";
    env.wait_for("condition GameDaysAllowed is updated", is_allowed)
        .await;
    assert_idle(&env).await;
    assert_eq!(pods(&env), before);

    set_game_days(&env, &Value::Null);
    env.wait_for("the game day certificates are removed", game_days_disabled)
        .await;
    let is_condition_removed = |env: &TestEnv| env.condition("shop", "GameDaysAllowed").is_null();
    env.wait_for("condition GameDaysAllowed is removed", is_condition_removed)
        .await;
    assert_idle(&env).await;
    assert_eq!(pods(&env), before);
}

#[tokio::test(start_paused = true)]
async fn operator_without_flag_removes_certificates() {
    let (env, process) = healthy_shop(31, 3).await;
    set_game_days(&env, &json!({"blastClassMax": 2}));
    env.wait_for(
        "the game day certificate is issued and pinned",
        game_days_enabled,
    )
    .await;
    drop(process);

    env.simulation().game_days_disabled = true;
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    env.wait_for("the game day certificates are removed", game_days_disabled)
        .await;
    let condition = |env: &TestEnv| env.condition("shop", "GameDaysAllowed");
    let refused = |env: &TestEnv| condition(env)["reason"] == "OperatorNotArmed";
    env.wait_for("condition GameDaysAllowed is updated", refused)
        .await;
    assert_eq!(
        condition(&env)["message"],
        "Game days cannot run: spec.gameDays allows faults up to blast class 2, but game days \
         are disabled in the operator. Remove spec.gameDays, or enable them with the Helm value \
         gameDays.enabled or with KATAZUKE_GAME_DAYS=true in Deployment katazuke-operator."
    );
    assert!(env.is_healthy("shop"));
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn removes_externally_restored_certificate() {
    let (env, _process) = healthy_shop(32, 3).await;
    let restored = json!({"data": {"gameday.crt": "eA=="}});
    env.apply_as("backup", "secrets", "shop-tls-1", &restored);
    env.wait_for("the game day certificate is removed", game_days_disabled)
        .await;
    let has_event = |env: &TestEnv| {
        let all = event_messages(env, "FieldPutBack");
        all.iter()
            .any(|note| note.contains(".data.gameday.crt of Secret shop-tls-1"))
    };
    env.wait_for("a FieldPutBack Event", has_event).await;
    assert_idle(&env).await;
}
