//! `kubectl katazuke dashboard` in Chromium, and `status` for many clusters.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;

use e2e::{BackgroundClient, Browser, ClusterFixture, Undo, plugin, test_bed};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use testbed::host::{create_folder, project_root, run, write};
use testbed::object_store::{ObjectStore, SECRET_ACCESS_KEY};

use crate::backup::{apply_credentials, store};

/// Starts the dashboard and returns its address.
pub(crate) fn serve(mut plugin: Command, options: &[&str]) -> (BackgroundClient, String) {
    let mut process = BackgroundClient::start(plugin.arg("dashboard").args(options), "");
    let output = process.wait_for_output("Ctrl-C");
    let url = output.split_whitespace().nth(1).unwrap().to_owned();
    (process, url)
}

fn screenshot_folder() -> PathBuf {
    let folder = project_root().join("target/e2e/dashboard");
    create_folder(&folder).unwrap();
    folder
}

/// Returns the status code of a request.
fn request(address: &str, line: &str, host: &str) -> u16 {
    let mut stream = TcpStream::connect(address).unwrap();
    write!(
        stream,
        "{line} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n"
    )
    .unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response.split(' ').nth(1).unwrap().parse().unwrap()
}

fn assert_access_checks(url: &str) {
    let (address, path) = url
        .strip_prefix("http://")
        .unwrap()
        .split_once('/')
        .unwrap();
    assert!(address.starts_with("127.0.0.1:"));
    let codes = [
        request(address, &format!("GET /{path}"), "localhost:1"),
        request(address, &format!("GET /{path}"), "localhost.example"),
        request(address, "GET /", address),
        request(address, &format!("GET /x{}", &path[1..]), address),
        request(address, &format!("POST /{path}"), address),
    ];
    assert_eq!(codes, [200, 403, 403, 403, 405]);
}

#[test]
fn follows_a_cluster_through_a_failover() {
    let cluster = ClusterFixture::namespace_only("dashboard");
    let (process, url) = serve(plugin(), &["--namespace", "e2e-dashboard"]);
    assert_access_checks(&url);
    let mut browser = Browser::start();
    browser.open(&url);
    browser.wait_for_text("Namespace e2e-dashboard has no MySQLCluster.");

    cluster.apply_spec(&json!({"replicas": 2}));
    let healthy = cluster.wait_until_healthy();
    browser.wait_for_text("2/2");
    browser.wait_for_text("The cluster has no backups");
    let link = browser.evaluate("document.querySelector('td a').href");
    browser.open(link.as_str().unwrap());
    let primary = healthy.primary().unwrap();
    browser.wait_for_text(&format!("Situation\nhealthy\nPrimary\n{primary}"));

    let processes = test_bed()
        .processes(&cluster.name.namespace, primary)
        .unwrap();
    let killed_at = Instant::now();
    processes.signal_mysqld(Signal::SIGKILL).unwrap();
    browser.wait_for_text("FailoverStarted");
    println!(
        "the page showed the failover after {:?}",
        killed_at.elapsed()
    );
    browser.wait_for_text("Last failover");
    cluster.wait_until_healthy();

    let markup = "<img src=x onerror=alert(1)>";
    cluster.apply_spec(&json!({"replicas": 2, "config": {"sql_mode": markup}}));
    cluster.poll_until("the problem", || {
        let text = browser.evaluate("document.getElementById('overview').innerText");
        text.as_str().unwrap().contains(markup)
    });
    assert_eq!(browser.evaluate("document.images.length"), 0);
    let listed = run(plugin().args(["status", "-A"])).unwrap();
    let line = listed
        .lines()
        .find(|it| it.starts_with("e2e-dashboard/shop "));
    assert!(line.unwrap().contains(" Warning "), "{listed}");

    let permissions = json!({"permission": {"name": "clipboard-read"}, "setting": "granted"});
    browser.call("Browser.setPermission", &permissions);
    browser.call(
        "Emulation.setFocusEmulationEnabled",
        &json!({"enabled": true}),
    );
    browser.evaluate("document.querySelector('.problem button').click()");
    browser.wait_for_text("Copied");
    let command = browser.evaluate("navigator.clipboard.readText()");
    run(plugin().args(command.as_str().unwrap().split(' ').skip(2))).unwrap();
    let runbook = browser.evaluate("document.querySelector('.problem a').href");
    browser.open(runbook.as_str().unwrap());
    browser.wait_for_text("kubectl");

    drop(process);
    browser.wait_for_text("This page is out of date");
}

/// The lowest contrast of a badge's text with its background, as WCAG 2 defines it.
const LOWEST_CONTRAST: &str = "{
    const canvas = new OffscreenCanvas(1, 1).getContext('2d');
    const luminance = (...layers) => {
        for (const color of layers) { canvas.fillStyle = color; canvas.fillRect(0, 0, 1, 1); }
        const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data].map(it => ((it / 255 + 0.055) / 1.055) ** 2.4);
        return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
    };
    const badge = document.createElement('span');
    document.body.append(badge);
    Math.min(...['Critical', 'Warning', 'Notice', 'OK'].map(level => {
        badge.className = 'badge ' + level;
        const style = getComputedStyle(badge), page = getComputedStyle(document.body).backgroundColor;
        return luminance(page, style.backgroundColor) / luminance(style.color);
    }))
}";

#[test]
fn works_by_keyboard_on_a_narrow_screen_and_leads_to_the_manual() {
    let image = format!("localhost/{}:9.7", "x".repeat(100));
    let cluster =
        ClusterFixture::create("dashboard-use", &json!({"offline": true, "image": image}));
    let (_process, url) = serve(plugin(), &["--namespace", "e2e-dashboard-use"]);
    let mut browser = Browser::start();
    browser.open(&url);
    browser.wait_for_text("spec.offline");
    browser.evaluate("document.querySelector('td a').focus()");
    cluster.apply_spec(&json!({"replicas": 3, "image": image}));
    browser.wait_for_text(&image);
    browser.press_enter();
    browser.wait_for_text("Topology");
    let text = browser.wait_for_text("(like shop-1 and shop-2)");
    let (state, _events) = text.split_once("\nEvents\n").unwrap();
    assert_eq!(state.matches("is not running").count(), 1, "{state}");
    browser.save_screenshots(&screenshot_folder(), "image");
    assert!(browser.evaluate(LOWEST_CONTRAST).as_f64().unwrap() >= 4.5);

    browser.evaluate("document.querySelector('.problem a').focus()");
    browser.press_enter();
    browser.wait_for_text("kubectl katazuke status shop -n e2e-dashboard-use");
    browser.evaluate("document.querySelector('.manual a[href*=\"#\"]').focus()");
    browser.press_enter();
    let heading = browser.evaluate("document.querySelector(':target').innerText");
    assert_eq!(heading, "A node or zone does not return");
    browser.save_screenshots(&screenshot_folder(), "guide");

    browser.open(&url);
    browser.evaluate("filter.value = 'ok'; filter.dispatchEvent(new Event('input'))");
    browser.wait_for_text("No cluster matches the filter.");
    for (path, text) in [
        ("docs/runbooks/Unknown.md", "The manual has no such page."),
        ("unknown", "This page does not exist."),
        (
            "clusters/other/shop",
            "shows only namespace e2e-dashboard-use",
        ),
        ("clusters/e2e-dashboard-use/shop/", "Topology"),
    ] {
        browser.open(&format!("{url}{path}"));
        browser.wait_for_text(text);
    }
    cluster.delete();
    browser.wait_for_text("This MySQLCluster was deleted");
}

#[test]
fn explains_a_denied_request_and_a_lost_api_server() {
    let cluster = ClusterFixture::create("dashboard-denied", &json!({"offline": true}));
    cluster.kubectl(&["create", "serviceaccount", "viewer"]);
    let token = cluster.kubectl(&["create", "token", "viewer"]);
    let config = cluster.kubectl(&["config", "view", "--flatten", "--output=json"]);
    let mut config: Value = serde_json::from_str(&config).unwrap();
    config["users"][0]["user"] = json!({"token": token.trim()});
    let file = NamedTempFile::new().unwrap();
    write(file.path(), config.to_string()).unwrap();
    let viewer = || {
        let mut command = plugin();
        command.env("KUBECONFIG", file.path());
        command
    };
    let denied = "you may not list mysqlclusters.mysql.katazuke.dev in all namespaces";
    let error = run(viewer().args(["status", "-A"]))
        .unwrap_err()
        .to_string();
    assert!(error.contains(denied), "{error}");
    let mut browser = Browser::start();
    let (_all, url) = serve(viewer(), &[]);
    browser.open(&url);
    assert!(!browser.wait_for_text(denied).contains("No namespace has"));

    cluster.kubectl(&[
        "create",
        "role",
        "viewer",
        "--verb=list,watch",
        "--resource=mysqlclusters",
    ]);
    let account = "--serviceaccount=e2e-dashboard-denied:viewer";
    cluster.kubectl(&["create", "rolebinding", "viewer", "--role=viewer", account]);
    let namespace = ["--namespace", "e2e-dashboard-denied"];
    cluster.poll_until("the role", || {
        run(viewer().arg("status").args(namespace)).is_ok()
    });
    let mut watch =
        BackgroundClient::start(viewer().args(["status", "--watch"]).args(namespace), "");
    watch.wait_for_output("e2e-dashboard-denied/shop");
    let (_one, url) = serve(viewer(), &namespace);
    browser.open(&format!("{url}clusters/e2e-dashboard-denied/shop"));
    browser.wait_for_text("you may not list events.events.k8s.io in namespace");
    browser.open(&url);
    browser.wait_for_text("e2e-dashboard-denied/shop");

    test_bed().cluster.api_server_kill().unwrap();
    let restart = Undo(|| test_bed().cluster.api_server_start().unwrap());
    let text = browser.wait_for_text("the API server cannot be reached");
    assert!(text.contains("Not updated since") && text.contains("e2e-dashboard-denied/shop"));
    watch.wait_for_output("the API server cannot be reached");
    let color = browser.evaluate("getComputedStyle(document.querySelector('.title')).filter");
    assert_eq!(color, "grayscale(1)");
    browser.save_screenshots(&screenshot_folder(), "lost");
    drop(restart);
    cluster.delete();
    let empty = "Namespace e2e-dashboard-denied has no MySQLCluster.";
    assert!(!browser.wait_for_text(empty).contains("Not updated"));
    watch.wait_for_output(empty);
}

/// Also saves the screenshots of the manual.
#[test]
fn ranks_a_healthy_cluster_whose_bucket_rejects_its_keys() {
    let _store = ObjectStore::start(&test_bed().cluster).unwrap();
    let backed_up = |namespace, replicas: u32, key| {
        // A cluster that searches an unreadable store does not start.
        let backup = json!({"store": store(), "restorePredecessor": false});
        let cluster =
            ClusterFixture::create_in(namespace, &json!({"replicas": replicas, "backup": backup}));
        apply_credentials(&cluster, key);
        cluster
    };
    let shop = backed_up("sales", 3, SECRET_ACCESS_KEY);
    let rejected = backed_up("billing", 1, "wrong");
    let _parked = ClusterFixture::create_in("staging", &json!({"offline": true}));
    rejected.wait_until_healthy();
    shop.wait_until_healthy();
    let (_process, url) = serve(plugin(), &[]);
    let mut browser = Browser::start();
    browser.open(&format!("{url}clusters/sales/shop"));
    browser.wait_for_text("Restorable to any point in time.");
    browser.wait_for_text("Passed");
    shop.run_plugin("switchover");
    browser.wait_for_text("Last switchover");
    browser.wait_for_text("Situation\nhealthy");
    browser.save_screenshots(&screenshot_folder(), "cluster");

    rejected.wait_until("the rejection", |it| {
        let mut conditions = it.resource.status.iter().flat_map(|it| &it.conditions);
        conditions.any(|it| it.reason == "StoreAccessDenied")
    });
    let listed = run(plugin().args(["status", "-A", "-o", "json"])).unwrap();
    let worst = &serde_json::from_str::<Value>(&listed).unwrap()["clusters"][0];
    let found = json!([worst["namespace"], worst["situation"], worst["level"]]);
    assert_eq!(found, json!(["billing", "Healthy", "Warning"]), "{listed}");
    println!("{}", run(plugin().args(["status", "-A"])).unwrap());
    browser.open(&url);
    browser.save_screenshots(&screenshot_folder(), "fleet");
    browser.evaluate("filter.value = 'STAGING'; filter.dispatchEvent(new Event('input'))");
    assert!(!browser.wait_for_text("staging/shop").contains("sales/shop"));
    browser.open(&format!("{url}clusters/billing/shop"));
    browser.save_screenshots(&screenshot_folder(), "problem");
}
