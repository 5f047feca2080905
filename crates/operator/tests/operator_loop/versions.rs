//! The MySQL and agent versions in `status.instances`.

use serde_json::{Value, json};

use crate::clusters::{assert_idle, healthy_shop, start_healthy_cluster};
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

fn versions(env: &TestEnv, ordinal: usize) -> Value {
    let status = env.status("shop");
    let instance = &status["instances"][ordinal];
    json!([instance["mysqlVersion"], instance["agentVersion"]])
}

#[tokio::test(start_paused = true)]
async fn versions_follow_the_agent_and_stay_while_it_is_unreachable() {
    let (env, process) = healthy_shop(11, 3).await;
    let first = versions(&env, 2);
    assert_eq!(first[1], "model");

    env.simulation().adjust_state = Some(|state| {
        if state.instance == "shop-2"
            && let wire::MysqldState::Running { server } = &mut state.mysqld
        {
            server.version.push_str("-patched");
            state.agent_version = "newer".to_owned();
        }
    });
    let patched = json!([format!("{}-patched", first[0].as_str().unwrap()), "newer"]);
    env.wait_for("the new versions", |env| versions(env, 2) == patched)
        .await;
    assert_eq!(versions(&env, 1), first);
    assert_idle(&env).await;

    drop(process);
    env.simulation().unresponsive.insert("shop-2".to_owned());
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    env.wait_for("shop-2 is unreachable", |env| {
        env.status("shop")["instances"][2]["situation"] == "Unreachable"
    })
    .await;
    assert_eq!(versions(&env, 2), patched);
}

#[tokio::test(start_paused = true)]
async fn pruned_versions_cause_no_writes_at_rest() {
    let env = TestEnv::new(12, &[("shop", 3)]);
    env.api.with_store(|store| {
        store.admission = Some(|_, object| {
            if let Some(Value::Array(instances)) = object.pointer_mut("/status/instances") {
                for instance in instances.iter_mut().filter_map(Value::as_object_mut) {
                    instance.remove("mysqlVersion");
                    instance.remove("agentVersion");
                }
            }
        });
    });
    let _process = start_healthy_cluster(&env, "shop", 3).await;
    assert_eq!(versions(&env, 0), json!([null, null]));
    assert_idle(&env).await;
}
