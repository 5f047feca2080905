//! Runs `judge` and `plan` in a loop against a simple cluster model in which actions take effect
//! immediately. Checks convergence without loss of acknowledged writes. Races and random faults are
//! covered by the simulator.

use crate::world::ClusterModel;
use katazuke_core::requests::approval::{self, ApprovalKind};
use katazuke_core::waits::WaitTimers;
use katazuke_core::{Situation, judge, notation, plan};

#[test]
fn new_cluster_of_any_size_converges() {
    for replicas in [1, 2, 3, 4, 5] {
        let mut world = ClusterModel::new(replicas);
        world.run_until_healthy();
    }
}

#[test]
fn killed_primary_fails_over_and_rejoins() {
    for replicas in [3, 5] {
        let mut world = ClusterModel::healthy(replicas);
        let old = world.primary();
        world.write(5);
        world.write_unacknowledged(old, 2);
        world.kill_mysqld(old);
        world.run_until_healthy();
        assert_ne!(world.primary(), old);
    }
}

#[test]
fn killed_single_instance_restarts_in_place() {
    let mut world = ClusterModel::healthy(1);
    world.write(5);
    world.kill_mysqld(0);
    world.run_until_healthy();
    assert_eq!(world.primary(), 0);
}

#[test]
fn killed_primary_of_two_rejoins_by_truncation_or_rebuild() {
    for recovered in [false, true] {
        let mut world = ClusterModel::healthy(2);
        let old = world.primary();
        world.write(5);
        world.write_unacknowledged(old, 1);
        world.kill_mysqld(old);
        if recovered {
            world.finish_recovery(old);
        }
        world.run_until_healthy();
        assert_eq!(
            world.observed.record.generations.len(),
            usize::from(recovered),
            "{:?}",
            world.observed.record
        );
    }
}

#[test]
fn lost_node_fails_over_after_timeout_and_rejoins() {
    let mut world = ClusterModel::healthy(3);
    let old = world.primary();
    world.write(5);
    world.lose_node(old);
    world.run_until(|world| world.primary() != old && world.accepts_writes());
    world.write(5);
    world.return_node(old);
    world.run_until_healthy();
}

#[test]
fn the_advice_in_the_status_replaces_nodes_that_never_return() {
    for (replicas, lost) in [
        (3, &[2][..]),
        (3, &[0]),
        (3, &[1, 2]),
        (2, &[1]),
        (2, &[0]),
        (5, &[0, 1]),
    ] {
        let mut world = ClusterModel::healthy(replicas);
        world.write(5);
        for ordinal in lost {
            world.lose_node(*ordinal);
        }
        let says = |world: &ClusterModel, text: &str| judge(&world.observed).why.contains(text);
        for ordinal in lost {
            world.run_until(|it| says(it, &format!("If the node of shop-{ordinal} will not")));
            world.delete_node(*ordinal);
            world.run_until(|it| says(it, &format!("katazuke rebuild shop shop-{ordinal} ")));
            let value = format!("instance=shop-{ordinal} volume=claim-{ordinal}-0");
            world.observed.approvals = vec![approval::parse("shop", ApprovalKind::Rebuild, &value)];
            world.run(30);
        }
        world.run_until_healthy();
    }
}

#[test]
fn terminating_primary_switches_over_and_rejoins() {
    let mut world = ClusterModel::healthy(3);
    let old = world.primary();
    world.write(5);
    world.terminate_pod(old);
    world.run_until(|world| world.primary() != old && world.accepts_writes());
    world.replace_pod(old);
    world.run_until_healthy();
}

#[test]
fn requested_switchover_happens_once() {
    let mut world = ClusterModel::healthy(3);
    let old = world.primary();
    world.write(5);
    world.request_switchover("r1", None);
    world.run_until_healthy();
    let new = world.primary();
    assert_ne!(new, old);
    world.run_until_healthy();
    assert_eq!(world.primary(), new);
}

#[test]
fn restarted_member_is_recorded_with_new_incarnation() {
    let mut world = ClusterModel::healthy(3);
    world.write(5);
    world.lose_node(2);
    world.write(5);
    world.return_node(2);
    world.run_until_healthy();
    assert!(
        world
            .observed
            .record
            .ackers
            .iter()
            .any(|member| member.incarnation == "2")
    );
}

#[test]
fn two_failovers_in_a_row_lose_nothing() {
    let mut world = ClusterModel::healthy(3);
    for _ in 0..2 {
        world.write(5);
        let old = world.primary();
        world.kill_mysqld(old);
        world.run_until_healthy();
    }
}

#[test]
fn primary_resumes_after_total_power_loss() {
    let mut world = ClusterModel::healthy(3);
    world.write(5);
    let old = world.primary();
    for ordinal in 0..3 {
        world.lose_node(ordinal);
    }
    world.run(20);
    for ordinal in 0..3 {
        world.return_node(ordinal);
    }
    world.run_until_healthy();
    assert_eq!(world.primary(), old);
}

#[test]
fn fenced_instance_stays_stopped_until_unfenced() {
    for (replicas, fenced) in [(3, 1), (3, 0), (5, 4), (5, 0)] {
        let mut world = ClusterModel::healthy(replicas);
        world.write(5);
        world.fence(Some(fenced));
        world.run_until(|world| world.is_stopped(fenced));
        assert_ne!(world.primary(), fenced);
        world.write(5);
        // The fence holds even through a failover.
        let old = world.primary();
        world.run_until(ClusterModel::accepts_writes);
        if replicas == 5 {
            world.kill_mysqld(old);
            world.run_until(|world| world.primary() != old && world.accepts_writes());
        }
        world.run(20);
        assert!(world.is_stopped(fenced) && world.accepts_writes());
        world.fence(None);
        world.run_until_healthy();
    }
}

#[test]
fn fence_stays_pending_if_it_would_block_writes() {
    let mut world = ClusterModel::healthy(2);
    for fenced in [0, 1] {
        world.write(5);
        world.fence(Some(fenced));
        world.run(20);
        assert!(!world.is_stopped(fenced) && world.accepts_writes());
        assert_eq!(world.primary(), 0);
    }
}

#[test]
fn failover_does_not_activate_pending_fence() {
    // Two instances, or three with one node down.
    for replicas in [2, 3] {
        let mut world = ClusterModel::healthy(replicas);
        world.write(5);
        if replicas == 3 {
            world.lose_node(2);
            world.run(40);
        }
        world.fence(Some(0));
        world.run(20);
        assert_eq!(world.primary(), 0);
        world.kill_mysqld(0);
        world.run_until(|world| world.primary() == 1 && world.accepts_writes());
        world.write(5);
        world.run(20);
        assert!(!world.is_stopped(0) && world.accepts_writes());
        world.fence(None);
        if replicas == 3 {
            world.return_node(2);
        }
        world.run_until_healthy();
    }
}

/// An administrator may be working on the files, so an active fence is never lifted automatically.
#[test]
fn active_fence_survives_loss_of_other_replicas() {
    let mut world = ClusterModel::healthy(3);
    world.fence(Some(1));
    world.run_until(|world| world.is_stopped(1));
    world.run(1);
    world.lose_node(2);
    world.run(120);
    assert!(world.is_stopped(1) && !world.accepts_writes());
    let reason = judge(&world.observed).why;
    assert!(reason.contains("kubectl katazuke unfence"), "{reason}");
    world.fence(None);
    world.run_until(ClusterModel::accepts_writes);
    world.return_node(2);
    world.run_until_healthy();
}

/// Every attempt interrupts writes for several seconds.
#[test]
fn blocked_automatic_switchover_retries_once_a_minute() {
    let mut world = ClusterModel::healthy(3);
    world.write(5);
    world.long_transaction(true);
    world.fence(Some(0));
    world.run(150);
    assert_eq!(world.freezes_rejected, 3);
    assert!(world.primary() == 0 && world.accepts_writes());
    let reason = judge(&world.observed).why;
    let fragments = [
        "a long transaction or lock on shop-0",
        "retries within 60 s",
    ];
    assert!(
        fragments.iter().all(|fragments| reason.contains(fragments)),
        "{reason}"
    );
    // A user's request bypasses the retry interval.
    world.request_switchover("r1", None);
    world.run(5);
    assert_eq!(world.freezes_rejected, 4);
    world.long_transaction(false);
    world.run_until(|world| world.is_stopped(0) && world.accepts_writes());
}

/// A transaction can take far longer to apply than to write, without showing as lag beforehand.
#[test]
fn switchover_to_stalled_applier_bounds_write_downtime() {
    let mut world = ClusterModel::healthy(3);
    world.stall_appliers(true);
    world.write(5);
    world.fence(Some(0));
    let mut downtime = Vec::new();
    for second in 0..150 {
        world.run(1);
        if !world.accepts_writes() {
            downtime.push(second);
        }
    }
    assert!(world.primary() == 0 && world.accepts_writes());
    let attempts = downtime
        .windows(2)
        .filter(|pair| pair[1] > pair[0] + 1)
        .count()
        + 1;
    // By the time of a retry, the GTIDs show that the targets are behind.
    assert!(attempts == 1 && downtime.len() <= 10, "{downtime:?}");
    world.stall_appliers(false);
    world.run_until(|world| world.is_stopped(0) && world.accepts_writes());
}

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
