//! The static binaries in the MySQL 8.4 image, whose NSS modules crash a process
//! that loads them. The `chroot_` tests need root, but not Kubernetes.

use std::fs;
use std::process::{Command, Output};

use e2e::{ClusterFixture, test_bed};
use fixtures::TestCa;
use manifests::names;
use serde_json::json;
use testbed::harness::pod_is_ready;
use testbed::host::Progress;
use testbed::image::{self, BuildProfile, MYSQL_8_4, MysqlImage};
use testbed::terminal::Terminal;

const LOOKUP_FAILED: &str = "failed to lookup address information";

/// Runs a command in the image, with no network and an empty environment.
/// `etc` replaces files in `/etc`.
fn run_in_image(command: &str, etc: &[(&str, &str)]) -> Output {
    const SCRIPT: &str = r#"
        root=$1 etc=$2 programs=$3
        shift 3
        mount --bind "$etc" "$root/etc"
        mount --bind "$programs" "$root/run"
        exec timeout 120 env -i PATH=/run "$(command -v chroot)" "$root" "$@"
    "#;
    let root = image::mysql_root(MysqlImage::V8_4, &Progress::stderr()).unwrap();
    let directory = tempfile::tempdir().unwrap();
    for name in ["nsswitch.conf", "hosts", "passwd"] {
        fs::copy(root.join("etc").join(name), directory.path().join(name)).unwrap();
    }
    for (name, text) in etc {
        fs::write(directory.path().join(name), text).unwrap();
    }
    Command::new("unshare")
        .args(["--mount", "--net", "sh", "-ec", SCRIPT, "sh"])
        .args([
            &root,
            directory.path(),
            &image::binary_dir(BuildProfile::Debug),
        ])
        .args(command.split(' '))
        .output()
        .unwrap()
}

fn verify(host: &str, etc: &[(&str, &str)]) -> Output {
    let command = format!("katazuke verify --host={host} --user=app --settle-seconds=2");
    run_in_image(&command, etc)
}

#[track_caller]
fn assert_error(output: &Output, expected: &[&str]) {
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{}: {stderr}", output.status);
    for text in expected {
        assert!(stderr.contains(text), "{text:?} is missing from: {stderr}");
    }
}

#[test]
fn chroot_verify_reports_an_unknown_host() {
    // myhostname resolves *.localhost, so this also fails if it loads without a crash.
    let host = "unknown.localhost";
    assert_error(&verify(host, &[]), &[host, LOOKUP_FAILED]);
}

#[test]
fn chroot_verify_reads_the_hosts_file_regardless_of_nsswitch_conf() {
    let etc = [
        ("nsswitch.conf", "hosts: myhostname\n"),
        ("hosts", "127.0.0.1 db.test\n"),
    ];
    // The lookup succeeds. The connection fails because the loopback interface is down.
    assert_error(&verify("db.test", &etc), &["Network is unreachable"]);
}

#[test]
fn chroot_plugin_finds_the_home_directory_without_nss_modules() {
    let etc = [
        ("nsswitch.conf", "passwd: myhostname files\n"),
        ("passwd", "root:x:0:0::/from-passwd:/bin/sh\n"),
    ];
    let output = run_in_image("kubectl-katazuke status shop", &etc);
    assert_error(&output, &["/from-passwd/.kube/config"]);
}

#[test]
fn chroot_plugin_reports_an_unknown_api_server() {
    let ca = TestCa::generate().pem();
    let kubeconfig = json!({
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test"}}],
        "clusters": [{"name": "test", "cluster": {
            "server": "https://unknown.example",
            "certificate-authority": "/etc/ca.crt",
        }}],
    });
    let output = run_in_image(
        "/usr/bin/env KUBECONFIG=/etc/kubeconfig kubectl-katazuke status shop",
        &[("ca.crt", &ca), ("kubeconfig", &kubeconfig.to_string())],
    );
    assert_error(&output, &[LOOKUP_FAILED]);
}

/// Keeps the operator scaled to zero until dropped.
struct OperatorOutage;

impl OperatorOutage {
    fn start() -> Self {
        let outage = Self;
        test_bed().scale_operator(0, &mut Terminal::new()).unwrap();
        outage
    }
}

impl Drop for OperatorOutage {
    fn drop(&mut self) {
        let restored = test_bed().scale_operator(2, &mut Terminal::new());
        if !std::thread::panicking() {
            restored.unwrap();
        }
    }
}

#[track_caller]
fn assert_no_restart(field: &ClusterFixture, pod: &str) {
    let statuses = field.field(&format!("pod/{pod}"), "/status/containerStatuses");
    for status in statuses.as_array().unwrap() {
        assert_eq!(status["restartCount"], 0, "Pod {pod} restarted: {status:#}");
    }
}

fn resolves(field: &ClusterFixture, pod: &str, host: &str) -> bool {
    // getent exits with 2 for an unknown name.
    let script = format!("getent ahosts {host} || [ $? = 2 ]");
    let addresses = field.kubectl(&["exec", pod, "-c", "mysqld", "--", "sh", "-c", &script]);
    !addresses.is_empty()
}

#[test]
fn agent_survives_an_unresolvable_peer_name() {
    MysqlImage::V8_4.check_available().unwrap();
    let field = ClusterFixture::create("mysql-image", &json!({"replicas": 2, "image": MYSQL_8_4}));
    let namespace = &field.name.namespace;
    let cluster = &field.name.name;
    let primary = field.wait_until_healthy().primary().unwrap().to_owned();
    let replica = u32::from(primary == names::instance(cluster, 0));
    let peer = names::instance_host(namespace, cluster, replica);
    let pods = field.pods();
    assert!(resolves(&field, &primary, &peer));

    // Without an operator, the primary's agent queries its peers before it restarts
    // mysqld. Without the headless Service, their names do not resolve.
    let outage = OperatorOutage::start();
    field.kubectl(&["delete", "service", &names::headless_service(cluster)]);
    field.poll_until("the peer's DNS record to expire", || {
        !resolves(&field, &primary, &peer)
    });
    test_bed().kill_mysqld(namespace, &primary).unwrap();
    field.poll_until("the agent to log the failed lookup", || {
        assert_no_restart(&field, &primary);
        let log = field.kubectl(&["logs", &primary, "-c", "mysqld"]);
        log.lines()
            .any(|line| line.contains(&peer) && line.contains(LOOKUP_FAILED))
    });

    // The MySQLCluster status is stale during the outage, so check the Pod too.
    let is_ready = || pod_is_ready(&test_bed().get(namespace, &primary).unwrap());
    field.poll_until("the primary's Pod to become unready", || !is_ready());
    drop(outage);
    field.wait_until("the cluster to recover", |status| {
        status.is_ready_and_healthy() && is_ready()
    });
    assert_eq!(field.pods(), pods);
    for (pod, _) in &pods {
        assert_no_restart(&field, pod);
    }
}
