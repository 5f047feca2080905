//! Checks that a cluster converges after chosen faults and requests, and loses no acknowledged write.

use katazuke_core::record::{DurabilityLevel, TransitionType};
use katazuke_core::{Ordinal, judge};
use sim::DirectedCluster;

#[test]
fn new_cluster_of_any_size_converges() {
    for replicas in [1, 2, 3, 4, 5] {
        DirectedCluster::healthy(replicas);
    }
}

#[test]
fn killed_primary_fails_over_and_rejoins() {
    for replicas in [3, 5] {
        let mut world = DirectedCluster::healthy(replicas);
        let old = world.primary();
        world.write(5);
        world.write_unacknowledged(2);
        world.kill_mysqld(old);
        world.run_until_healthy();
        assert_ne!(world.primary(), old);
    }
}

#[test]
fn killed_single_instance_restarts_in_place() {
    let mut world = DirectedCluster::healthy(1);
    world.write(5);
    world.kill_mysqld(0);
    world.run_until_healthy();
    assert_eq!(world.primary(), 0);
}

#[test]
fn killed_primary_of_two_rejoins_by_truncation_or_rebuild() {
    for recovered in [false, true] {
        let mut world = DirectedCluster::healthy(2);
        let old = world.primary();
        world.write(5);
        world.write_unacknowledged(1);
        world.kill_mysqld(old);
        if recovered {
            world.finish_recovery(old);
        }
        world.run_until_healthy();
        let record = world.observed().record;
        assert_eq!(
            record.generations.len(),
            usize::from(recovered),
            "{record:?}"
        );
    }
}

#[test]
fn lost_node_fails_over_after_timeout_and_rejoins() {
    let mut world = DirectedCluster::healthy(3);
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
        let mut world = DirectedCluster::healthy(replicas);
        world.write(5);
        for ordinal in lost {
            world.lose_node(*ordinal);
        }
        let says =
            |world: &DirectedCluster, text: &str| judge(&world.observed()).why.contains(text);
        for ordinal in lost {
            world.run_until(|it| says(it, &format!("If the node of shop-{ordinal} will not")));
            world.delete_node(*ordinal);
            world.run_until(|it| says(it, &format!("katazuke rebuild shop shop-{ordinal} ")));
            world.rebuild(*ordinal);
            world.run(30);
        }
        world.run_until_healthy();
    }
}

#[test]
fn terminating_primary_switches_over_and_rejoins() {
    let mut world = DirectedCluster::healthy(3);
    let old = world.primary();
    world.write(5);
    world.delete_pod(old);
    world.run_until(|world| {
        let kind = world.observed().record.transition.map(|it| it.kind);
        assert_ne!(kind, Some(TransitionType::Failover));
        world.primary() != old && world.accepts_writes()
    });
    world.run_until_healthy();
}

#[test]
fn shutdown_of_the_primarys_node_is_a_switchover() {
    let mut world = DirectedCluster::healthy(3);
    let old = world.primary();
    world.write(5);
    world.shut_down_node(old);
    world.run_until(|world| {
        let kind = world.observed().record.transition.map(|it| it.kind);
        assert_ne!(kind, Some(TransitionType::Failover));
        world.primary() != old && world.accepts_writes()
    });
    world.run(10);
    world.return_node(old);
    world.run_until_healthy();
}

#[test]
fn nodes_that_shut_down_together_return_in_any_order() {
    for level in [DurabilityLevel::Received, DurabilityLevel::Fsynced] {
        for order in [
            [0, 1, 2],
            [0, 2, 1],
            [1, 0, 2],
            [1, 2, 0],
            [2, 0, 1],
            [2, 1, 0],
        ] {
            let mut world = DirectedCluster::healthy_at(3, level);
            world.write(5);
            world.stop_operators(10);
            world.shut_down_node(1);
            world.shut_down_node(2);
            world.run(1);
            world.write_unacknowledged(2);
            world.shut_down_node(0);
            world.run(10);
            for ordinal in order {
                if order[2] == ordinal && (ordinal != 0 || level == DurabilityLevel::Fsynced) {
                    world.run_until(DirectedCluster::accepts_writes);
                }
                world.return_node(ordinal);
                world.run(15);
            }
            world.run_until_healthy();
        }
    }
}

#[test]
fn requested_switchover_happens_once() {
    let mut world = DirectedCluster::healthy(3);
    let old = world.primary();
    world.write(5);
    world.request_switchover();
    world.run_until_healthy();
    let new = world.primary();
    assert_ne!(new, old);
    world.run_until_healthy();
    assert_eq!(world.primary(), new);
}

#[test]
fn restarted_member_is_recorded_with_new_incarnation() {
    let mut world = DirectedCluster::healthy(3);
    let incarnation = |it: &DirectedCluster| {
        let record = it.observed().record;
        record.acker(Ordinal(2)).unwrap().incarnation.clone()
    };
    let before = incarnation(&world);
    world.write(5);
    world.lose_node(2);
    world.write(5);
    world.return_node(2);
    world.run_until_healthy();
    let after = incarnation(&world);
    assert_ne!(after, before);
    assert_eq!(
        after,
        world.observed().agent(Ordinal(2)).unwrap().incarnation
    );
}

#[test]
fn two_failovers_in_a_row_lose_nothing() {
    let mut world = DirectedCluster::healthy(3);
    for _ in 0..2 {
        world.write(5);
        let old = world.primary();
        world.kill_mysqld(old);
        world.run_until_healthy();
    }
}

#[test]
fn primary_resumes_after_total_power_loss() {
    let mut world = DirectedCluster::healthy(3);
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
        let mut world = DirectedCluster::healthy(replicas);
        world.write(5);
        world.fence(Some(fenced));
        world.run_until(|world| world.is_stopped(fenced));
        assert_ne!(world.primary(), fenced);
        world.write(5);
        // The fence holds even through a failover.
        let old = world.primary();
        world.run_until(DirectedCluster::accepts_writes);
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
    let mut world = DirectedCluster::healthy(2);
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
        let mut world = DirectedCluster::healthy(replicas);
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
    let mut world = DirectedCluster::healthy(3);
    world.fence(Some(1));
    world.run_until(|world| world.is_stopped(1));
    world.run(1);
    world.lose_node(2);
    world.run(120);
    assert!(world.is_stopped(1) && !world.accepts_writes());
    let reason = judge(&world.observed()).why;
    assert!(reason.contains("kubectl katazuke unfence"), "{reason}");
    world.fence(None);
    world.run_until(DirectedCluster::accepts_writes);
    world.return_node(2);
    world.run_until_healthy();
}

/// Every attempt interrupts writes for several seconds.
#[test]
fn blocked_automatic_switchover_retries_once_a_minute() {
    let mut world = DirectedCluster::healthy(3);
    world.write(5);
    world.begin_long_transaction(160);
    world.fence(Some(0));
    world.run(150);
    assert_eq!(world.freezes_rejected(), 3);
    assert!(world.primary() == 0 && world.accepts_writes());
    let reason = judge(&world.observed()).why;
    let fragments = [
        "a long transaction or lock on shop-0",
        "retries within 60 s",
    ];
    assert!(
        fragments.iter().all(|fragments| reason.contains(fragments)),
        "{reason}"
    );
    // A user's request bypasses the retry interval.
    world.request_switchover();
    world.run(5);
    assert_eq!(world.freezes_rejected(), 4);
    world.run_until(|world| world.is_stopped(0) && world.accepts_writes());
}

/// A transaction can take far longer to apply than to write, without showing as lag beforehand.
#[test]
fn switchover_to_stalled_applier_bounds_write_downtime() {
    let mut world = DirectedCluster::healthy(3);
    world.silence_look_ahead();
    world.stall_appliers(160);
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
    assert!(
        attempts == 1 && (1..=10).contains(&downtime.len()),
        "{downtime:?}"
    );
    world.run_until(|world| world.is_stopped(0) && world.accepts_writes());
}
