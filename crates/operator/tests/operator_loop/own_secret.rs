//! A user-provided `<cluster>-app` Secret is used with its credentials unchanged.

use k8s_openapi::ByteString;
use serde_json::{Value, json};

use crate::clusters::{LONG, SETTLES, begin, is_quiet};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

fn put(scene: &Scene, keys: &[(&str, &str)], owners: &Value) {
    let encoded = |value: &str| json!(ByteString(value.as_bytes().to_vec()));
    let data = keys
        .iter()
        .map(|(key, value)| ((*key).to_owned(), encoded(value)));
    let data: serde_json::Map<String, Value> = data.collect();
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "Opaque", "data": data,
        "metadata": {"name": "shop-app", "namespace": NAMESPACE, "ownerReferences": owners},
    });
    scene.api.put("v1", "secrets", secret);
}

fn secret(scene: &Scene) -> Value {
    let secret = scene.api.get("secrets", NAMESPACE, "shop-app");
    secret.unwrap_or_default()
}

const WHOLE: [(&str, &str); 3] = [("user", "web"), ("password", "p"), ("database", "orders")];

#[tokio::test(start_paused = true)]
async fn a_secret_that_was_there_first_is_used_and_stays_its_owners() {
    let scene = Scene::new(70, &[("shop", 1)]);
    put(&scene, &WHOLE, &Value::Null);
    let before = secret(&scene);
    let _life = begin(&scene, "shop", 1).await;
    let is_well = |scene: &Scene| scene.condition("shop", "Reconciled")["status"] == "True";
    scene.until("nothing is amiss", LONG, is_well).await;
    is_quiet(&scene).await;
    let mut now = secret(&scene);
    let trust = now["data"].as_object_mut().unwrap().remove("ca.crt");
    assert!(trust.is_some_and(|trust| trust.is_string()));
    assert_eq!(now["data"], before["data"]);
    for key in ["labels", "annotations", "ownerReferences"] {
        assert_eq!(now["metadata"][key], before["metadata"][key], "{key}");
    }
    scene.api.delete("mysqlclusters", "shop");
    scene.pass(SETTLES).await;
    assert_eq!(secret(&scene)["data"]["user"], before["data"]["user"]);
}

/// As one that an operator for secrets makes, and writes as a whole again and again.
#[tokio::test(start_paused = true)]
async fn a_secret_that_another_controller_made_is_used_and_never_written() {
    let scene = Scene::new(71, &[("shop", 1)]);
    let external = json!([{
        "apiVersion": "external-secrets.io/v1", "kind": "ExternalSecret", "name": "shop-app",
        "uid": "uid-of-external", "controller": true,
    }]);
    // The fake garbage collector wants an owner that is there.
    let owner = json!({
        "apiVersion": "external-secrets.io/v1", "kind": "ExternalSecret",
        "metadata": {"name": "shop-app", "namespace": NAMESPACE, "uid": "uid-of-external"},
    });
    scene
        .api
        .put("external-secrets.io/v1", "externalsecrets", owner);
    put(&scene, &WHOLE, &external);
    let before = secret(&scene);
    let _life = begin(&scene, "shop", 1).await;
    let is_well = |scene: &Scene| scene.condition("shop", "Reconciled")["status"] == "True";
    scene.until("nothing is amiss", LONG, is_well).await;
    is_quiet(&scene).await;
    assert_eq!(secret(&scene), before);
}

#[tokio::test(start_paused = true)]
async fn a_secret_that_was_there_first_and_will_not_do_is_told_with_what_to_write() {
    for (seed, keys, said) in [
        (
            72,
            vec![("user", "web")],
            "User-provided Secret shop-app is missing keys (password, database), so the \
             cluster's Pods cannot start. Add them",
        ),
        (
            73,
            vec![("user", "root"), ("password", "p"), ("database", "d")],
            "Secret shop-app is invalid: user is root, a reserved account name. The \
             application's MySQL account is created from this Secret; correct the value",
        ),
    ] {
        let scene = Scene::new(seed, &[("shop", 1)]);
        put(&scene, &keys, &Value::Null);
        let _life = Life::begin(&scene, "operator-a", 0);
        scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
        let message = |scene: &Scene| scene.condition("shop", "Reconciled")["message"].to_string();
        let is_said = |scene: &Scene| message(scene).contains(said);
        scene.until(said, LONG, is_said).await;
        assert!(
            !message(&scene).contains("delete secret"),
            "{}",
            message(&scene)
        );
    }
}
