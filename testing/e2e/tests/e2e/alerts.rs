//! Injects faults and checks that the shipped alerts, with shortened durations, fire and resolve.
//! One test shares two clusters to save time. `monitoring.rs` covers the remaining alerts.

use e2e::{AlertWatcher, ClusterFixture, SIMULATED_ALERTS, test_bed};
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;
use testbed::cluster::LinkCut;
use testbed::harness::{AgentPasswordWatcher, Signal, extract_approval, pod_address};
use testbed::host::alerts;
use testbed::prometheus::RULES;
use testbed::terminal::Terminal;

/// About 3% of the volume: low enough to alert, but writes still succeed.
const NEARLY_FULL_BYTES: u64 = 14 * 1024 * 1024;
/// Enough changes of primary in an hour to trigger the alert.
const SWITCHOVERS: u32 = 5;

struct AlertScenario {
    shop: ClusterFixture,
    small: ClusterFixture,
    watcher: AlertWatcher,
    passwords: AgentPasswordWatcher,
}

fn cluster_alert(field: &ClusterFixture, alert: &str) -> String {
    format!("{alert} {}", field.name)
}

#[test]
fn every_alert_fires_for_its_cause_and_clears() {
    let passwords = AgentPasswordWatcher::start();
    // With shortened durations, the wait for a first comparison would fire an alert.
    let spec = json!({"replicas": 3, "comparison": {"every": 0}});
    let shop = ClusterFixture::create("alerts", &spec);
    let small = ClusterFixture::create("alerts-small", &json!({}));
    shop.wait_until_healthy();
    small.wait_until_healthy();
    let watcher = AlertWatcher::watch(&shop.name);
    let mut scenario = AlertScenario {
        shop,
        small,
        watcher,
        passwords,
    };
    scenario.watcher.wait_until_healthy();
    scenario.misconfiguration();
    scenario.frequent_switchovers_and_stale_status();
    scenario.full_and_slow_disks_errant_writes_and_lag();
    scenario.pause_and_operator_partition();
    scenario.lost_data_and_no_ackers();
    scenario.no_operator();
    let AlertScenario { shop, watcher, .. } = scenario;
    // They look back for a while.
    let late = ["KatazukePrimaryChangesOften", "KatazukeObjectFoughtOver"];
    watcher.wait_until_resolved(&late.map(|alert| cluster_alert(&shop, alert)));
    let mut shown = watcher.fired();
    shown.extend(SIMULATED_ALERTS);
    assert_eq!(shown, alerts(RULES), "every alert was seen");
}

impl AlertScenario {
    fn replicas(&self) -> [String; 2] {
        let snapshot = self.shop.wait_until_healthy();
        let pods = self.shop.pods().into_iter().map(|(name, _)| name);
        let replicas = pods.filter(|name| Some(name.as_str()) != snapshot.primary());
        replicas.collect::<Vec<_>>().try_into().unwrap()
    }

    fn misconfiguration(&mut self) {
        let [one, other] = self.replicas();
        let secret = json!({"podTemplate": {"imagePullSecrets": [{"name": "registry"}]}});
        self.small.apply_spec(&secret);
        let namespace = &self.shop.name.namespace;
        // Lowering the limit does not close existing sessions.
        let session = |_| {
            test_bed()
                .admin_session(namespace, &one, &self.passwords)
                .unwrap()
        };
        let mut sessions: Vec<_> = (0..5).map(session).collect();
        sessions[0].run("SET GLOBAL max_connections=5").unwrap();
        self.watcher.prometheus.exclude_pod(&other);
        let (shop, service) = (&self.shop, "service/shop-replica");
        let wrong = json!({"spec": {"selector": {"mysql.katazuke.dev/role": "nobody"}}});
        shop.wait_until("condition ReconcileUnstable", |snapshot| {
            shop.apply_as("argocd", service, &wrong);
            snapshot.is_condition_true("ReconcileUnstable")
        });
        let fought = cluster_alert(shop, "KatazukeObjectFoughtOver");
        self.watcher.wait_until_firing(&[fought]);
        let others = [
            cluster_alert(shop, "KatazukeConnectionsExhausted"),
            cluster_alert(&self.small, "KatazukeNotReconciled"),
            "KatazukeInstancesNotScraped".to_owned(),
        ];
        self.watcher.wait_until_firing(&others);

        shop.apply_as("argocd", service, &json!({}));
        sessions[0].run("SET GLOBAL max_connections=151").unwrap();
        self.watcher.prometheus.include_all_pods();
        self.small.apply_spec(&json!({}));
        self.small.wait_until_healthy();
        self.watcher.wait_until_resolved(&others);
    }

    fn frequent_switchovers_and_stale_status(&mut self) {
        let shop = &self.shop;
        let older = shop.wait_until_healthy();
        for change in 1..=SWITCHOVERS {
            let epoch = shop.wait_until_healthy().epoch();
            let id = format!("alerts-{change}");
            test_bed().switch_over(&shop.name, &id, None).unwrap();
            shop.wait_until("another primary", |snapshot| snapshot.epoch() > epoch);
        }
        shop.wait_until_healthy();
        // Now: the epoch of a status that is restored is an older one.
        let often = cluster_alert(shop, "KatazukePrimaryChangesOften");
        self.watcher.wait_until_firing(&[often]);
        test_bed().restore_ha_record(&shop.name, &older).unwrap();
        let snapshot = shop.wait_until("StatusBehind, with a command", |snapshot| {
            snapshot.situation() == "StatusBehind" && snapshot.message().contains("/adopt='")
        });
        let record = cluster_alert(shop, "KatazukeRecordUnusable");
        self.watcher
            .wait_until_firing(std::slice::from_ref(&record));

        approve(shop, snapshot.message(), "adopt");
        shop.wait_until_healthy();
        self.watcher.wait_until_resolved(&[record]);
    }

    fn full_and_slow_disks_errant_writes_and_lag(&mut self) {
        let [errant, slow] = self.replicas();
        let shop = &self.shop;
        let small = &self.small;
        let writer = shop.writer(1);
        let processes = test_bed()
            .processes(&small.name.namespace, "shop-0")
            .unwrap();
        let volume = processes.volume().unwrap();
        volume.fill_leaving(NEARLY_FULL_BYTES).unwrap();
        let device = volume.device().unwrap();
        processes.throttle_mysqld(&device, 1).unwrap();
        let admin = |pod: &str| {
            let namespace = &shop.name.namespace;
            test_bed()
                .admin_session(namespace, pod, &self.passwords)
                .unwrap()
        };
        let mut lock = admin(&slow);
        lock.run("FLUSH TABLES WITH READ LOCK").unwrap();
        admin(&errant).commit_errant_transaction().unwrap();
        let all = [
            cluster_alert(small, "KatazukeDiskFilling"),
            cluster_alert(small, "KatazukeDiskNearlyFull"),
            cluster_alert(small, "KatazukeDiskSlow"),
            cluster_alert(shop, "KatazukeErrantTransactions"),
            cluster_alert(shop, "KatazukeReplicationLag"),
        ];
        self.watcher.wait_until_firing(&all);

        drop(lock);
        processes.throttle_mysqld(&device, 0).unwrap();
        volume.remove_filler().unwrap();
        let snapshot = shop.wait_until("the discard command", |snapshot| {
            snapshot.instance_message(&errant).contains("/discard='")
        });
        approve(shop, snapshot.instance_message(&errant), "discard");
        shop.wait_until_healthy();
        shop.stop_and_verify(writer);
        self.watcher.wait_until_resolved(&all);
    }

    fn pause_and_operator_partition(&mut self) {
        let shop = &self.shop;
        let small = &self.small;
        let snapshot = shop.wait_until_healthy();
        small.apply_spec(&json!({"paused": true}));
        let primary: Pod = test_bed()
            .get(&shop.name.namespace, snapshot.primary().unwrap())
            .unwrap();
        let cuts = operator_partitions(&primary);
        for cut in &cuts {
            test_bed().cluster.cut_link(*cut).unwrap();
        }
        let all = [
            cluster_alert(small, "KatazukePauseForgotten"),
            "KatazukePrimaryUnclear".to_owned(),
        ];
        self.watcher.wait_until_firing(&all);
        let pages = cluster_alert(shop, "KatazukeWritesUnavailable");
        let firing = self.watcher.prometheus.firing_alerts().unwrap();
        assert!(!firing.contains(&pages), "it does take writes: {firing:?}");

        for cut in &cuts {
            test_bed().cluster.restore_link(*cut).unwrap();
        }
        small.apply_spec(&json!({}));
        small.wait_until_healthy();
        shop.wait_until_healthy();
        self.watcher.wait_until_resolved(&all);
    }

    fn lost_data_and_no_ackers(&mut self) {
        let replicas = self.replicas();
        let shop = &self.shop;
        let small = &self.small;
        small.kubectl(&["delete", "--wait=false", "pvc/data-shop-0-0", "pod/shop-0"]);
        let processes =
            replicas.map(|pod| test_bed().processes(&shop.name.namespace, &pod).unwrap());
        for replica in &processes {
            replica.signal_both(Signal::SIGSTOP).unwrap();
        }
        // Whether commits wait is known when there is one.
        let writer = shop.writer(1);
        let mut all = vec![
            cluster_alert(small, "KatazukeDecisionNeeded"),
            cluster_alert(shop, "KatazukeWritesUnavailable"),
            cluster_alert(shop, "KatazukeFailoverImpossible"),
            cluster_alert(shop, "KatazukeClusterUnhealthy"),
        ];
        self.watcher.wait_until_firing(&all);
        // Allow commits without a replica copy.
        shop.apply_spec(&json!({"replicas": 3, "durability": {"whenShort": "Continue"}}));
        let short = cluster_alert(shop, "KatazukeNotDurable");
        self.watcher.wait_until_firing(std::slice::from_ref(&short));
        writer.stop().unwrap();
        all.push(short);

        for replica in &processes {
            // The kubelet may have restarted the container.
            let _ = replica.signal_both(Signal::SIGCONT);
        }
        // Its data is gone for good.
        small.delete();
        shop.apply_spec(&json!({"replicas": 3}));
        shop.wait_until_healthy();
        self.watcher.wait_until_resolved(&all);
    }

    fn no_operator(&mut self) {
        let alone = ["KatazukeOperatorNotLeading".to_owned()];
        test_bed().scale_operator(0, &mut Terminal::new()).unwrap();
        self.watcher.wait_until_firing(&alone);
        test_bed().scale_operator(2, &mut Terminal::new()).unwrap();
        self.watcher.wait_until_resolved(&alone);
    }
}

/// Both directions between a Pod and every operator.
fn operator_partitions(pod: &Pod) -> Vec<LinkCut> {
    let address = |pod: &Pod| pod_address(pod).unwrap();
    let operators = test_bed().operator_pods().unwrap();
    let cuts = operators
        .iter()
        .flat_map(|operator| LinkCut::between(address(operator), address(pod)));
    cuts.collect()
}

/// Applies the approval annotation suggested in a status message.
fn approve(field: &ClusterFixture, said: &str, kind: &str) {
    let approval = extract_approval(said, kind).unwrap();
    field.kubectl(&["annotate", "mysqlcluster/shop", "--overwrite", &approval]);
}
