//! The condition that tells the creation of a cluster from an outage.

use serde_json::json;

use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::TestEnv;

#[tokio::test(start_paused = true)]
async fn a_new_cluster_is_progressing_until_it_is_healthy() {
    for replicas in [1, 2, 3, 5] {
        let env = TestEnv::new(7, &[("shop", replicas)]);
        let _process = OperatorProcess::start(&env, "operator-a", 0);
        env.create_cluster("shop", "uid-of-shop", &json!({"replicas": replicas}));
        env.wait_for("the cluster is Healthy", |env| {
            let status = env.status("shop");
            let is_creating = env.condition("shop", "Healthy")["status"] == "False";
            let expected = json!(is_creating.then_some("True"));
            assert_eq!(
                env.condition("shop", "Progressing")["status"],
                expected,
                "{status}"
            );
            env.is_healthy("shop")
        })
        .await;
    }
}
