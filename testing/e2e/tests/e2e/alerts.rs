//! Injects faults and checks that the shipped alerts, with shortened durations, fire and resolve.
//! One test shares two clusters to save time. `monitoring.rs` covers the remaining alerts.

use e2e::{Alarms, Field, NOT_CAUSED, stage};
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;
use testbed::cluster::Cut;
use testbed::prometheus::{RULES, alerts};
use testbed::stage::{Passwords, Signal, consent_in, pod_address};
use testbed::terminal::Terminal;

/// About 3% of the volume: low enough to alert, but writes still succeed.
const NEARLY_FULL_BYTES: u64 = 14 * 1024 * 1024;
/// Enough changes of primary in an hour to trigger the alert.
const CHANGES: u32 = 5;

struct Story {
    shop: Field,
    small: Field,
    alarms: Alarms,
    passwords: Passwords,
}

/// An alert of this cluster.
fn of(field: &Field, alert: &str) -> String {
    format!("{alert} {}", field.name)
}

#[test]
fn every_alert_fires_for_its_cause_and_clears() {
    let passwords = Passwords::listen();
    let shop = Field::with("alerts", &json!({"replicas": 3}));
    let small = Field::with("alerts-small", &json!({}));
    shop.is_healthy();
    small.is_healthy();
    let alarms = Alarms::watch(&shop.name);
    let mut story = Story {
        shop,
        small,
        alarms,
        passwords,
    };
    story.alarms.all_is_well();
    story.things_that_people_do();
    story.a_primary_that_changes_and_a_status_that_is_restored();
    story.full_and_slow_disks_errant_writes_and_lag();
    story.a_pause_and_an_operator_that_does_not_hear();
    story.lost_data_and_no_ackers();
    story.no_operator();
    let Story { shop, alarms, .. } = story;
    // They look back for a while.
    let late = ["KatazukePrimaryChangesOften", "KatazukeObjectFoughtOver"];
    alarms.clear(&late.map(|alert| of(&shop, alert)));
    let mut shown = alarms.fired();
    shown.extend(NOT_CAUSED);
    assert_eq!(shown, alerts(RULES), "every alert was seen");
}

impl Story {
    fn replicas(&self) -> [String; 2] {
        let picture = self.shop.is_healthy();
        let pods = self.shop.pods().into_iter().map(|(name, _)| name);
        let replicas = pods.filter(|name| Some(name.as_str()) != picture.primary());
        replicas.collect::<Vec<_>>().try_into().unwrap()
    }

    fn things_that_people_do(&mut self) {
        let [one, other] = self.replicas();
        let secret = json!({"podTemplate": {"imagePullSecrets": [{"name": "registry"}]}});
        self.small.set(&secret);
        let namespace = &self.shop.name.namespace;
        // They are there before the bound is lowered, and stay.
        let session = |_| stage().admin(namespace, &one, &self.passwords).unwrap();
        let mut sessions: Vec<_> = (0..5).map(session).collect();
        sessions[0].run("SET GLOBAL max_connections=5").unwrap();
        self.alarms.prometheus.overlook(&other);
        let (shop, service) = (&self.shop, "service/shop-replica");
        let wrong = json!({"spec": {"selector": {"mysql.katazuke.dev/role": "nobody"}}});
        shop.until("condition ReconcileUnstable", |picture| {
            shop.apply_as("argocd", service, &wrong);
            picture.is("ReconcileUnstable")
        });
        let fought = of(shop, "KatazukeObjectFoughtOver");
        let others = [
            of(shop, "KatazukeConnectionsExhausted"),
            of(&self.small, "KatazukeNotReconciled"),
            "KatazukeInstancesNotScraped".to_owned(),
        ];
        self.alarms.fire(&[&others[..], &[fought]].concat());

        shop.apply_as("argocd", service, &json!({}));
        sessions[0].run("SET GLOBAL max_connections=151").unwrap();
        self.alarms.prometheus.overlook_none();
        self.small.set(&json!({}));
        self.small.is_healthy();
        self.alarms.clear(&others);
    }

    fn a_primary_that_changes_and_a_status_that_is_restored(&mut self) {
        let shop = &self.shop;
        let older = shop.is_healthy();
        for change in 1..=CHANGES {
            let epoch = shop.is_healthy().epoch();
            let id = format!("alerts-{change}");
            stage().switch_over(&shop.name, &id, None).unwrap();
            shop.until("another primary", |picture| picture.epoch() > epoch);
        }
        shop.is_healthy();
        // Now: the epoch of a status that is restored is an older one.
        let often = of(shop, "KatazukePrimaryChangesOften");
        self.alarms.fire(&[often]);
        stage().restore_record(&shop.name, &older).unwrap();
        let picture = shop.until("StatusBehind, with a command", |picture| {
            picture.situation() == "StatusBehind" && picture.why().contains("/adopt='")
        });
        let record = of(shop, "KatazukeRecordUnusable");
        self.alarms.fire(std::slice::from_ref(&record));

        consent(shop, picture.why(), "adopt");
        shop.is_healthy();
        self.alarms.clear(&[record]);
    }

    fn full_and_slow_disks_errant_writes_and_lag(&mut self) {
        let [errant, slow] = self.replicas();
        let (shop, small) = (&self.shop, &self.small);
        let writer = shop.writer(1);
        let processes = stage().processes(&small.name.namespace, "shop-0").unwrap();
        let volume = processes.volume().unwrap();
        volume.fill_up_to(NEARLY_FULL_BYTES).unwrap();
        let device = volume.device().unwrap();
        processes.throttle_mysqld(&device, 1).unwrap();
        let admin = |pod: &str| {
            let namespace = &shop.name.namespace;
            stage().admin(namespace, pod, &self.passwords).unwrap()
        };
        let mut lock = admin(&slow);
        lock.run("FLUSH TABLES WITH READ LOCK").unwrap();
        let mut by_hand = admin(&errant);
        for statement in [
            "SET GLOBAL super_read_only=0",
            "CREATE DATABASE errant_by_hand",
            "SET GLOBAL super_read_only=1",
        ] {
            by_hand.run(statement).unwrap();
        }
        drop(by_hand);
        let all = [
            of(small, "KatazukeDiskFilling"),
            of(small, "KatazukeDiskNearlyFull"),
            of(small, "KatazukeDiskSlow"),
            of(shop, "KatazukeErrantTransactions"),
            of(shop, "KatazukeReplicationLag"),
        ];
        self.alarms.fire(&all);

        drop(lock);
        processes.throttle_mysqld(&device, 0).unwrap();
        volume.empty().unwrap();
        let picture = shop.until("the discard command", |picture| {
            picture.told_of(&errant).contains("/discard='")
        });
        consent(shop, picture.told_of(&errant), "discard");
        shop.is_healthy();
        shop.keeps_its_promises(writer);
        self.alarms.clear(&all);
    }

    fn a_pause_and_an_operator_that_does_not_hear(&mut self) {
        let (shop, small) = (&self.shop, &self.small);
        let picture = shop.is_healthy();
        small.set(&json!({"paused": true}));
        let primary: Pod = stage()
            .get(&shop.name.namespace, picture.primary().unwrap())
            .unwrap();
        let cuts = cuts(&primary);
        for cut in &cuts {
            stage().cluster.cut(*cut).unwrap();
        }
        let all = [
            of(small, "KatazukePauseForgotten"),
            "KatazukePrimaryUnclear".to_owned(),
        ];
        self.alarms.fire(&all);
        let pages = of(shop, "KatazukeWritesUnavailable");
        let firing = self.alarms.prometheus.firing().unwrap();
        assert!(!firing.contains(&pages), "it does take writes: {firing:?}");

        for cut in &cuts {
            stage().cluster.mend(*cut).unwrap();
        }
        small.set(&json!({}));
        small.is_healthy();
        shop.is_healthy();
        self.alarms.clear(&all);
    }

    fn lost_data_and_no_ackers(&mut self) {
        let replicas = self.replicas();
        let (shop, small) = (&self.shop, &self.small);
        small.kubectl(&["delete", "--wait=false", "pvc/data-shop-0-0", "pod/shop-0"]);
        let processes = replicas.map(|pod| stage().processes(&shop.name.namespace, &pod).unwrap());
        for replica in &processes {
            replica.signal_both(Signal::SIGSTOP).unwrap();
        }
        // Whether commits wait is known when there is one.
        let writer = shop.writer(1);
        let mut all = vec![
            of(small, "KatazukeDecisionNeeded"),
            of(shop, "KatazukeWritesUnavailable"),
            of(shop, "KatazukeFailoverImpossible"),
            of(shop, "KatazukeClusterUnhealthy"),
        ];
        self.alarms.fire(&all);
        // Writes without a copy, as somebody wants it.
        shop.set(&json!({"replicas": 3, "durability": {"whenShort": "Continue"}}));
        let short = of(shop, "KatazukeNotDurable");
        self.alarms.fire(std::slice::from_ref(&short));
        writer.stop().unwrap();
        all.push(short);

        for replica in &processes {
            // The kubelet may have lost its patience, and made it anew.
            let _ = replica.signal_both(Signal::SIGCONT);
        }
        // Its data is gone for good.
        small.delete();
        shop.set(&json!({"replicas": 3}));
        shop.is_healthy();
        self.alarms.clear(&all);
    }

    fn no_operator(&mut self) {
        let alone = ["KatazukeOperatorNotLeading".to_owned()];
        stage().scale_operator(0, &mut Terminal::new()).unwrap();
        self.alarms.fire(&alone);
        stage().scale_operator(2, &mut Terminal::new()).unwrap();
        self.alarms.clear(&alone);
    }
}

/// Both directions between a Pod and every operator.
fn cuts(pod: &Pod) -> Vec<Cut> {
    let address = |pod: &Pod| pod_address(pod).unwrap();
    let operators = stage().operator_pods().unwrap();
    let cuts = operators
        .iter()
        .flat_map(|operator| Cut::between(address(operator), address(pod)));
    cuts.collect()
}

/// Applies the approval annotation suggested in a status message.
fn consent(field: &Field, said: &str, kind: &str) {
    let consent = consent_in(said, kind).unwrap();
    field.kubectl(&["annotate", "mysqlcluster/shop", "--overwrite", &consent]);
}
