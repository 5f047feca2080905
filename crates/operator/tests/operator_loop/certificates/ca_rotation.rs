//! Replacing the CA while kubelets update mounted Secrets at different times.

use std::collections::BTreeMap;
use std::time::Duration;

use dial::TlsCredentials;
use k8s_openapi::ByteString;
use serde_json::json;
use sim::SimulatedCluster;

use super::{Files, set_clock, set_tls, start_with_supplied_certificate};
use crate::clusters::{SETTLE_TIME, assert_idle, event_messages, start_healthy_cluster, uids};
use crate::fake::handshake::handshake;
use crate::fake::operator_process::OperatorProcess;
use crate::fake::test_env::{GROUP, NAMESPACE, TestEnv};
use crate::secrets::{secret_text, warning_messages};

const STEP_TIMEOUT: Duration = Duration::from_mins(5);
const NEEDS_CONFIRMATION: &str = "CaRotationNeedsConfirmation";
const BLOCKED: &str = "CaRotationBlocked";
/// Each Secret, and the seconds until its Pod has loaded a change. The Pods that the operator cannot
/// check are the slowest.
const DELAYS: [(&str, u32); 5] = [
    ("shop-tls-0", 0),
    ("shop-tls-1", 60),
    ("shop-proxy-tls", 100),
    ("shop-app", 90),
    ("web-connection", 90),
];
const SERVERS: [(&str, &str); 3] = [
    ("shop-tls-0", "shop-primary.db.svc"),
    ("shop-tls-1", "shop-primary.db.svc"),
    ("shop-proxy-tls", "shop-proxy.db.svc"),
];

struct Kubelets {
    /// The mounted files, and for how many seconds they have been outdated.
    mounts: BTreeMap<&'static str, (Files, u32)>,
    stalled: Option<&'static str>,
}

impl Kubelets {
    async fn start(env: &TestEnv) -> Self {
        let mounts = DELAYS.map(|(secret, _)| (secret, (Files::read(env, secret), 0)));
        let kubelets = Self {
            mounts: mounts.into(),
            stalled: None,
        };
        kubelets.load_and_connect(env).await;
        kubelets
    }

    async fn run_until(&mut self, env: &TestEnv, what: &str, holds: impl Fn(&Self) -> bool) {
        for _ in 0..STEP_TIMEOUT.as_secs() {
            env.advance(Duration::from_secs(1)).await;
            for (secret, delay) in DELAYS {
                let current = Files::read(env, secret);
                let mount = self.mounts.get_mut(secret).unwrap();
                mount.1 += u32::from(mount.0 != current);
                if mount.1 > delay && self.stalled != Some(secret) {
                    *mount = (current, 0);
                    self.load_and_connect(env).await;
                }
            }
            let ready = env.condition("shop", "Ready");
            assert_eq!(ready["status"], "True", "{ready}");
            if holds(self) {
                return;
            }
        }
        panic!("waited for {what}: {:#}", env.status("shop"));
    }

    /// Asserts that every Pod can connect to every server.
    async fn load_and_connect(&self, env: &TestEnv) {
        self.mounts["shop-tls-0"].0.mount(env, "shop-0");
        self.mounts["shop-tls-1"].0.mount(env, "shop-1");
        for (secret, (client, _)) in &self.mounts {
            for (server, host) in SERVERS {
                let result = connect(client, &self.mounts[server].0, host).await;
                assert!(result.is_ok(), "{secret} to {server}: {result:?}");
            }
        }
    }
}

async fn connect(client: &Files, server: &Files, host: &'static str) -> std::io::Result<()> {
    // Applications have no certificate, but the simulated server requires one.
    let identity = if client.key.is_empty() {
        server
    } else {
        client
    };
    let tls = dial::tls_client_config(TlsCredentials {
        ca: &client.ca,
        certificate: &identity.certificate,
        key: &identity.key,
    });
    handshake(tls.unwrap(), host.try_into().unwrap(), server.server()).await
}

async fn start() -> (TestEnv, OperatorProcess, Kubelets) {
    let env = TestEnv::new(52, &[("shop", 2)]);
    set_clock(&env, 0);
    env.create_cluster("shop", "uid", &json!({"replicas": 2, "proxy": {}}));
    let user = json!({
        "apiVersion": GROUP, "kind": "MySQLUser",
        "metadata": {"name": "web", "namespace": NAMESPACE},
        "spec": {"cluster": "shop", "name": "web"},
    });
    env.api.put(GROUP, "mysqlusers", user);
    let process = OperatorProcess::start(&env, "operator-a", 0);
    env.wait_for("the cluster and its user", |env| {
        env.is_healthy("shop") && !secret_text(env, "web-connection", "ca.crt").is_empty()
    })
    .await;
    env.with_model("shop", SimulatedCluster::stop_writing);
    env.advance(SETTLE_TIME).await;
    let kubelets = Kubelets::start(&env).await;
    (env, process, kubelets)
}

fn signer(env: &TestEnv) -> String {
    secret_text(env, "shop-ca", "tls.crt")
}

fn warns(env: &TestEnv, reason: &str, words: &str) -> bool {
    warning_messages(env, reason).contains(words)
}

#[tokio::test(start_paused = true)]
async fn no_handshake_fails_and_the_old_ca_ends() {
    let (env, process, mut kubelets) = start().await;
    let pods = uids(&env, "pods");
    let old = Files::read(&env, "shop-tls-1");
    set_tls(&env, json!({"caRotation": 1, "caRotationConfirmed": 1}));
    kubelets
        .run_until(&env, "the switch", |_| signer(&env) != old.ca)
        .await;

    // The next leader connects while the instances have certificates from different CAs.
    drop(process);
    let _next = OperatorProcess::start(&env, "operator-b", 0);
    let new = signer(&env);
    kubelets
        .run_until(&env, "the end", |_| {
            warning_messages(&env, "CaRotationInProgress").is_empty()
        })
        .await;
    kubelets
        .run_until(&env, "the last mounts", |it| {
            it.mounts.values().all(|(files, _)| files.ca == new)
        })
        .await;

    let (server, host) = SERVERS[0];
    let outdated = Files { ca: new, ..old };
    assert!(
        connect(&outdated, &kubelets.mounts[server].0, host)
            .await
            .is_err()
    );
    assert_eq!(
        event_messages(&env, "CaRotation").last().unwrap(),
        "Removed the old CA from ca.crt."
    );
    assert_eq!(uids(&env, "pods"), pods);
    assert_idle(&env).await;
}

#[tokio::test(start_paused = true)]
async fn each_phase_waits_for_a_stalled_kubelet() {
    let (env, _process, mut kubelets) = start().await;
    let old = signer(&env);
    let is_blocked = |_: &Kubelets| warns(&env, BLOCKED, "the agent of shop-1");
    kubelets.stalled = Some("shop-tls-1");
    set_tls(&env, json!({"caRotation": 1, "caRotationConfirmed": 1}));
    kubelets
        .run_until(&env, "the first warning", is_blocked)
        .await;
    assert_eq!(signer(&env), old);

    kubelets.stalled = None;
    kubelets
        .run_until(&env, "the switch", |_| signer(&env) != old)
        .await;
    kubelets.stalled = Some("shop-tls-1");
    kubelets
        .run_until(&env, "the second warning", is_blocked)
        .await;
    assert!(secret_text(&env, "shop-app", "ca.crt").contains(&old));
}

#[tokio::test(start_paused = true)]
async fn waits_for_the_users_secret_and_confirmation_and_can_be_canceled() {
    let env = TestEnv::new(53, &[("shop", 1)]);
    let encoded = |text: &str| json!(ByteString(text.into()));
    let web = encoded("web");
    let provided = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "shop-app", "namespace": NAMESPACE},
        "data": {"user": web, "password": web, "database": web, "ca.crt": web},
    });
    env.api.put("v1", "secrets", provided);
    let _process = start_healthy_cluster(&env, "shop", 1).await;
    env.with_model("shop", SimulatedCluster::stop_writing);
    let copy_ca = || {
        let bundle = encoded(&secret_text(&env, "shop-tls-0", "ca.crt"));
        env.api
            .change("secrets", "shop-app", |it| it["data"]["ca.crt"] = bundle);
    };
    copy_ca();
    let before = Files::read(&env, "shop-tls-0");
    set_tls(&env, json!({"caRotation": 2, "caRotationConfirmed": 1}));
    env.wait_until(BLOCKED, STEP_TIMEOUT, |env| {
        warns(env, BLOCKED, "Secret shop-app")
    })
    .await;
    copy_ca();
    env.wait_until(NEEDS_CONFIRMATION, STEP_TIMEOUT, |env| {
        warns(env, NEEDS_CONFIRMATION, "caRotationConfirmed to 2")
    })
    .await;
    assert_idle(&env).await;

    env.api.change("secrets", "shop-app", |it| {
        it["data"]["ca.crt"] = encoded(&before.ca);
    });
    set_tls(&env, json!({"caRotation": 2, "caRotationConfirmed": 2}));
    env.advance(SETTLE_TIME).await;
    assert_eq!(signer(&env), before.ca, "the user's Secret was reverted");

    set_tls(&env, json!({}));
    env.advance(SETTLE_TIME).await;
    assert!(Files::read(&env, "shop-tls-0") == before);
    assert_eq!(secret_text(&env, "shop-ca", "next.key"), "");
    assert_eq!(warning_messages(&env, NEEDS_CONFIRMATION), "");
}

#[tokio::test(start_paused = true)]
async fn keeps_a_supplied_certificate_and_does_not_rotate_a_new_ca() {
    let env = TestEnv::new(54, &[("shop", 1)]);
    let (_process, company) = start_with_supplied_certificate(&env).await;
    env.with_model("shop", SimulatedCluster::stop_writing);
    let old = signer(&env);
    let file = |key| secret_text(&env, "shop-tls-0", key);
    set_tls(
        &env,
        json!({"secretName": "company", "caRotation": 1, "caRotationConfirmed": 1}),
    );
    env.wait_until("the old CA to end", STEP_TIMEOUT, |_| {
        assert_eq!(file("server.crt"), company);
        assert_eq!(file("ca.crt"), file("cluster-ca.crt") + &company);
        !file("ca.crt").contains(&old)
    })
    .await;

    env.api.delete("secrets", "shop-ca");
    env.advance(SETTLE_TIME).await;
    assert_eq!(file("cluster-ca.crt"), signer(&env));
}
