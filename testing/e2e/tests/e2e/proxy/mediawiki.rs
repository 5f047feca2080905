//! Debian's MediaWiki runs through the proxy Service. Each of its requests logs in again, takes named
//! locks, and uses a second connection while the first has a transaction.

use e2e::BackgroundClient;
use testbed::host::{Progress, write};
use testbed::tools;

use super::{CLOSED, Load, OnError, ProxiedCluster, json, test_bed};

const SWITCHOVERS: u32 = 10;

#[test]
fn is_installed_and_edited_during_switchovers() {
    let progress = Progress::stderr();
    tools::PHP.install(&progress).unwrap();
    let packages = tools::MEDIAWIKI.map(|package| package.install(&progress).unwrap());
    let proxied = ProxiedCluster::create("proxy-wiki", &json!({"replicas": 3, "proxy": {}}), &[]);
    let cluster = &proxied.cluster;
    let mut load = Load::start(cluster, &[], OnError::Fail);

    let folder = tempfile::tempdir().unwrap();
    let database = test_bed().app_credentials(&cluster.name).unwrap().database;
    let client = cluster.service_client("proxy");
    let mut command = client.python("mediawiki_site.py");
    command.arg(database).arg(folder.path()).args(packages);
    let mut wiki = BackgroundClient::start(&mut command, "");
    wiki.wait_for_output("Creating tables");
    let mut edits = || wiki.output().matches("edited\n").count();
    for number in 1..=SWITCHOVERS {
        let primary = load.switch_over(number);
        let before = edits();
        println!("switchover {number}: {primary} is primary after {before} edits");
        cluster.poll_until("more edits", || edits() > before + 2);
    }
    write(&folder.path().join("stop"), "").unwrap();
    wiki.wait_for_output("verified");

    let counters = proxied.counters();
    println!("{counters:#?}");
    assert!(!counters.keys().any(|series| series.starts_with(CLOSED)));
}
