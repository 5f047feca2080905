//! Runs `judge` and `plan` in a loop against a simple cluster model in which actions take effect
//! immediately. Checks convergence without loss of acknowledged writes. Races and random faults are
//! covered by the simulator.

#![expect(
    clippy::unwrap_used,
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "tests panic on failure"
)]

mod world;

use katazuke_core::waits::Since;
use katazuke_core::{Situation, judge, notation, plan};
use world::World;

#[test]
fn a_new_cluster_of_any_size_becomes_healthy_and_quiet() {
    for replicas in [1, 2, 3, 4, 5] {
        let mut world = World::new(replicas);
        world.run_until_healthy();
    }
}

#[test]
fn a_killed_primary_is_failed_over_and_comes_back() {
    for replicas in [3, 5] {
        let mut world = World::healthy(replicas);
        let old = world.primary();
        world.write(5);
        world.write_unacknowledged(old, 2);
        world.kill_mysqld(old);
        world.run_until_healthy();
        assert_ne!(world.primary(), old);
    }
}

#[test]
fn a_killed_single_instance_starts_again_where_it_is() {
    let mut world = World::healthy(1);
    world.write(5);
    world.kill_mysqld(0);
    world.run_until_healthy();
    assert_eq!(world.primary(), 0);
}

#[test]
fn a_killed_primary_of_two_comes_back_with_its_data_or_on_a_new_volume_if_its_tail_stays() {
    for recovered in [false, true] {
        let mut world = World::healthy(2);
        let old = world.primary();
        world.write(5);
        world.write_unacknowledged(old, 1);
        world.kill_mysqld(old);
        if recovered {
            world.finish_recovery(old);
        }
        world.run_until_healthy();
        assert_eq!(
            world.seen.record.generations.len(),
            usize::from(recovered),
            "{:?}",
            world.seen.record
        );
    }
}

#[test]
fn a_lost_node_is_failed_over_after_silence_and_comes_back() {
    let mut world = World::healthy(3);
    let old = world.primary();
    world.write(5);
    world.lose_node(old);
    world.run_until(|world| world.primary() != old && world.serves());
    world.write(5);
    world.return_node(old);
    world.run_until_healthy();
}

#[test]
fn a_leaving_primary_hands_over_and_comes_back() {
    let mut world = World::healthy(3);
    let old = world.primary();
    world.write(5);
    world.leave(old);
    world.run_until(|world| world.primary() != old && world.serves());
    world.replace_pod(old);
    world.run_until_healthy();
}

#[test]
fn a_requested_switchover_happens_once() {
    let mut world = World::healthy(3);
    let old = world.primary();
    world.write(5);
    world.request("r1", None);
    world.run_until_healthy();
    let new = world.primary();
    assert_ne!(new, old);
    world.run_until_healthy();
    assert_eq!(world.primary(), new);
}

#[test]
fn a_replaced_acker_is_recorded_in_its_new_life() {
    let mut world = World::healthy(3);
    world.write(5);
    world.lose_node(2);
    world.write(5);
    world.return_node(2);
    world.run_until_healthy();
    assert!(
        world
            .seen
            .record
            .ackers
            .iter()
            .any(|member| member.incarnation == "2")
    );
}

#[test]
fn two_failovers_in_a_row_lose_nothing() {
    let mut world = World::healthy(3);
    for _ in 0..2 {
        world.write(5);
        let old = world.primary();
        world.kill_mysqld(old);
        world.run_until_healthy();
    }
}

#[test]
fn all_at_once_lose_power_and_the_same_primary_comes_back() {
    let mut world = World::healthy(3);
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
fn a_fenced_instance_stays_stopped_and_comes_back_when_it_is_unfenced() {
    for (replicas, fenced) in [(3, 1), (3, 0), (5, 4), (5, 0)] {
        let mut world = World::healthy(replicas);
        world.write(5);
        world.fence(Some(fenced));
        world.run_until(|world| world.is_stopped(fenced));
        assert_ne!(world.primary(), fenced);
        world.write(5);
        // The fence holds even through a failover.
        let old = world.primary();
        world.run_until(World::serves);
        if replicas == 5 {
            world.kill_mysqld(old);
            world.run_until(|world| world.primary() != old && world.serves());
        }
        world.run(20);
        assert!(world.is_stopped(fenced) && world.serves());
        world.fence(None);
        world.run_until_healthy();
    }
}

#[test]
fn a_fence_that_would_stop_writes_waits_until_there_is_another_acker() {
    let mut world = World::healthy(2);
    for fenced in [0, 1] {
        world.write(5);
        world.fence(Some(fenced));
        world.run(20);
        assert!(!world.is_stopped(fenced) && world.serves());
        assert_eq!(world.primary(), 0);
    }
}

#[test]
fn a_fence_that_waits_does_not_begin_with_the_loss_of_the_primary() {
    // Two instances, or three with one node down.
    for replicas in [2, 3] {
        let mut world = World::healthy(replicas);
        world.write(5);
        if replicas == 3 {
            world.lose_node(2);
            world.run(40);
        }
        world.fence(Some(0));
        world.run(20);
        assert_eq!(world.primary(), 0);
        world.kill_mysqld(0);
        world.run_until(|world| world.primary() == 1 && world.serves());
        world.write(5);
        world.run(20);
        assert!(!world.is_stopped(0) && world.serves());
        world.fence(None);
        if replicas == 3 {
            world.return_node(2);
        }
        world.run_until_healthy();
    }
}

/// An administrator may be working on the files, so an active fence is never lifted automatically.
#[test]
fn an_instance_that_was_stopped_for_its_fence_stays_stopped_also_when_all_others_are_lost() {
    let mut world = World::healthy(3);
    world.fence(Some(1));
    world.run_until(|world| world.is_stopped(1));
    world.run(1);
    world.lose_node(2);
    world.run(120);
    assert!(world.is_stopped(1) && !world.serves());
    let why = judge(&world.seen).why;
    assert!(why.contains("kubectl katazuke unfence"), "{why}");
    world.fence(None);
    world.run_until(World::serves);
    world.return_node(2);
    world.run_until_healthy();
}

/// Every attempt interrupts writes for several seconds.
#[test]
fn a_hand_over_that_nobody_waits_for_is_tried_once_a_minute_while_a_transaction_hinders_it() {
    let mut world = World::healthy(3);
    world.write(5);
    world.long_transaction(true);
    world.fence(Some(0));
    world.run(150);
    assert_eq!(world.freezes_refused, 3);
    assert!(world.primary() == 0 && world.serves());
    let why = judge(&world.seen).why;
    let words = [
        "a long transaction or lock on shop-0",
        "retries within 60 s",
    ];
    assert!(words.iter().all(|words| why.contains(words)), "{why}");
    // A user's request bypasses the retry interval.
    world.request("r1", None);
    world.run(5);
    assert_eq!(world.freezes_refused, 4);
    world.long_transaction(false);
    world.run_until(|world| world.is_stopped(0) && world.serves());
}

/// A transaction can take far longer to apply than to write, without showing as lag beforehand.
#[test]
fn a_hand_over_to_one_that_does_not_get_to_apply_keeps_clients_waiting_for_seconds_once_a_minute() {
    let mut world = World::healthy(3);
    world.stall_appliers(true);
    world.write(5);
    world.fence(Some(0));
    let mut away = Vec::new();
    for second in 0..150 {
        world.run(1);
        if !world.serves() {
            away.push(second);
        }
    }
    assert!(world.primary() == 0 && world.serves());
    let attempts = away.windows(2).filter(|it| it[1] > it[0] + 1).count() + 1;
    assert!(attempts == 3 && away.len() <= 3 * 10, "{away:?}");
    world.stall_appliers(false);
    world.run_until(|world| world.is_stopped(0) && world.serves());
}

/// A table size limit gives the same error, so the retries may never succeed.
#[test]
fn an_applier_that_lacked_room_is_started_again_once_in_half_a_minute() {
    let picture = "record: v=7 e=2 primary=0/a k=1 ackers=1/b watermark=a:1-5\n\
        shop-0: running=a executed=a:1-10 last-binlog=a:8-10 writes k=1 end=2:500\n\
        shop-1: running=b executed=a:1-6 retrieved=a:7-10 reads from=a acks applier-off applier-error=\"1114 full\" pos=2:500\n";
    let mut observed = notation::observed(picture).unwrap();
    let mut waits = Since::default();
    let mut attempts = Vec::new();
    for second in 0..100 {
        observed.waits = waits.so_far(second * 1_000);
        let planned = notation::plan("shop", &plan(&observed, &judge(&observed)));
        if planned.contains("order shop-1 Follow") {
            attempts.push(second);
        }
        waits.count(&observed, second * 1_000);
    }
    assert_eq!(attempts, [30, 31, 32, 62, 63, 64, 94, 95, 96]);
}

#[test]
fn a_slow_volume_is_told_after_half_a_minute_and_no_longer_than_it_is_slow() {
    let after = |flush: &str| {
        let picture = format!(
            "record: v=7 e=2 primary=0/a k=1 ackers=1/b watermark=a:1-5\nspec: replicas=2\n\
             shop-0: running=a executed=a:1-10 writes k=1 end=2:500 role=primary\n\
             shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica flush={flush}\n"
        );
        notation::observed(&picture).unwrap()
    };
    let (slow, quick) = (after("199ms"), after("2ms"));
    let mut waits = Since::default();
    let mut told = Vec::new();
    for second in 0..80 {
        let is_slow = (10..60).contains(&second) && second != 20;
        let mut observed = if is_slow { slow.clone() } else { quick.clone() };
        waits.count(&observed, second * 1_000);
        observed.waits = waits.so_far(second * 1_000);
        if judge(&observed).situation == Situation::Degraded {
            told.push(second);
        }
    }
    assert_eq!(told, (51..60).collect::<Vec<_>>());
}
