//! Checks decisions that depend on how long a condition has held.

use katazuke_core::observed::Seen;
use katazuke_core::waits::WaitTimers;
use katazuke_core::{Situation, judge, notation, plan};

/// A table size limit gives the same error, so the retries may never succeed.
#[test]
fn applier_retries_every_30_seconds_after_disk_full() {
    let snapshot = "record: v=7 e=2 primary=0/a k=1 ackers=1/b watermark=a:1-5\n\
        shop-0: running=a executed=a:1-10 last-binlog=a:8-10 writes k=1 end=2:500\n\
        shop-1: running=b executed=a:1-6 retrieved=a:7-10 reads from=a acks applier-off applier-error=\"1114 full\" pos=2:500\n";
    let mut observed = scenario::parse_snapshot(snapshot).unwrap();
    let mut waits = WaitTimers::default();
    let mut attempts = Vec::new();
    for second in 0..100 {
        observed.waits = waits.elapsed(second * 1_000);
        let planned = notation::format_plan("shop", &plan(&observed, &judge(&observed)));
        if planned.contains("order shop-1 Follow") {
            attempts.push(second);
        }
        waits.update(&observed, second * 1_000);
    }
    assert_eq!(attempts, [30, 31, 32, 62, 63, 64, 94, 95, 96]);
}

#[test]
fn slow_volume_is_reported_after_30_seconds_until_recovery() {
    let after = |latency: &str| {
        let snapshot = format!(
            "record: v=7 e=2 primary=0/a k=1 ackers=1/b watermark=a:1-5\nspec: replicas=2\n\
             shop-0: running=a executed=a:1-10 writes k=1 end=2:500 role=primary\n\
             shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica flush={latency}\n"
        );
        scenario::parse_snapshot(&snapshot).unwrap()
    };
    let slow = after("199ms");
    let quick = after("2ms");
    let mut waits = WaitTimers::default();
    let mut reported = Vec::new();
    for second in 0..80 {
        let is_slow = (10..60).contains(&second) && second != 20;
        let mut observed = if is_slow { slow.clone() } else { quick.clone() };
        waits.update(&observed, second * 1_000);
        observed.waits = waits.elapsed(second * 1_000);
        if judge(&observed).situation == Situation::Degraded {
            reported.push(second);
        }
    }
    assert_eq!(reported, (51..60).collect::<Vec<_>>());
}

/// The endpoint is removed during the failover, while shop-0 is still the recorded primary.
#[test]
fn former_primary_stays_closed_for_15_seconds_unless_its_pod_is_replaced() {
    let before = "record: v=7 e=2 primary=0/a k=1 ackers=1/b\nspec: replicas=2\n\
        shop-0: running=a executed=a:1-11 writes k=1 end=1:100 role=primary\n\
        shop-1: running=b executed=a:1-11 reads from=a acks pos=1:100 role=replica\n";
    let after = "record: v=10 e=3 primary=1/b k=1 ackers=0/a\nspec: replicas=2\n\
        shop-0: running=a executed=a:1-11 from=b acks pos=1:100\n\
        shop-1: running=b executed=a:1-11 k=1 end=1:100 writes role=primary\n";
    let opens_at = |pod_uid: &str| {
        let mut waits = WaitTimers::default();
        waits.update(&scenario::parse_snapshot(before).unwrap(), 0);
        let mut observed = scenario::parse_snapshot(after).unwrap();
        let instance = observed.instances.values_mut().next().unwrap();
        if let Seen::Present(pod) = &mut instance.pod {
            pod.uid = pod_uid.to_owned();
        }
        // A steady cluster has no passes, so the wait cannot start at the last one.
        (60..100).find(|second| {
            waits.update(&observed, second * 1_000);
            observed.waits = waits.elapsed(second * 1_000);
            let planned = notation::format_plan("shop", &plan(&observed, &judge(&observed)));
            planned.contains("order shop-0 ServeReads")
        })
    };
    assert_eq!([opens_at("pod-0"), opens_at("new")], [Some(75), Some(60)]);
}
