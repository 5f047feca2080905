//! Failures that occur after a drill has passed or before its fault takes effect.

#![allow(clippy::unwrap_used, reason = "test helpers panic on unexpected state")]

mod world;

use api::{Phase, Verdict};
use jiff::SignedDuration;
use world::{KILL, World};

const TWO: &str = r#"[
    {"name": "kill", "scenario": "KillMysqld"}, {"name": "again", "scenario": "KillMysqld"}
]"#;

fn until(world: &mut World, holds: impl Fn(&World) -> bool) {
    while !holds(world) {
        world.settle();
        world.pass_a_second();
    }
}

/// Takes the given instances down after the first drill has passed.
fn relapses(drills: &str, away: &[usize], minutes: i64) -> World {
    let mut world = World::with(drills);
    until(&mut world, |world| {
        let status = world.status();
        status.phase == Phase::Steadying && !status.drills.is_empty()
    });
    for ordinal in away {
        world.servers[*ordinal].back_at = world.now + SignedDuration::from_mins(minutes);
    }
    world.play();
    world
}

#[test]
fn what_happens_until_the_next_drill_begins_counts_for_the_last() {
    let cases: [(&[usize], &str); 2] = [
        (
            &[0, 1, 2],
            "Drill kill failed after initial recovery. Writes were unavailable for 31000 ms (limit 30s).",
        ),
        (
            &[2],
            "Drill kill failed after initial recovery. The cluster did not stabilize within 5m. Cluster shop is Degraded: An instance is down.",
        ),
    ];
    for drills in [KILL, TWO] {
        for (away, why) in cases {
            let world = relapses(drills, away, 25);
            let status = world.status();
            assert_eq!(status.verdict, Some(Verdict::Fail), "{status:#?}");
            assert_eq!(status.why.as_deref(), Some(why));
            let finding = &status.findings[0];
            assert_eq!(finding.drill.as_deref(), Some("kill"));
            assert_eq!(status.drills[0].verdict, Some(Verdict::Fail));
            assert_eq!(world.broken.len(), 1, "nothing else is broken then");
        }
    }
}

#[test]
fn a_cluster_that_is_steady_again_in_time_goes_on() {
    for (drills, broken) in [(KILL, 1), (TWO, 2)] {
        let world = relapses(drills, &[2], 4);
        let status = world.status();
        assert_eq!(status.verdict, Some(Verdict::Pass), "{status:#?}");
        assert_eq!(world.broken.len(), broken);
    }
}

/// The fault request for a replica is lost. Meanwhile the primary fails for an unrelated reason.
#[test]
fn a_fault_is_not_injected_on_top_of_another() {
    let drills = r#"[{"name": "kill", "scenario": "KillMysqld", "target": "Replica"}]"#;
    for (never_fails_over, why) in [
        (true, "Cluster shop is Degraded"),
        (false, "The primary changed from shop-0 to shop-1"),
    ] {
        let mut world = World::with(drills);
        (world.never_bites, world.never_fails_over) = (true, never_fails_over);
        until(&mut world, |world| world.status().phase == Phase::Injecting);
        world.silent = Some(2);
        world.servers[0].back_at = world.now + SignedDuration::from_mins(9);
        for _ in 0..5 {
            world.pass_a_second();
            world.settle();
        }
        assert_eq!(
            world.status().phase,
            Phase::Injecting,
            "the fault may be active"
        );
        (world.never_bites, world.silent) = (false, None);
        world.play();
        let status = world.status();
        assert_eq!(status.verdict, Some(Verdict::Aborted), "{status:#?}");
        let told = status.why.unwrap();
        assert!(
            told.starts_with("Drill kill was aborted before fault injection") && told.contains(why),
            "{told}"
        );
        assert!(world.broken.is_empty(), "{:?}", world.broken);
    }
}

/// A clone or rolling restart could be the cause, so the result is inconclusive.
#[test]
fn what_goes_wrong_while_somebody_changes_the_spec_is_no_failure() {
    let cases: [(Phase, &str); 2] = [
        (Phase::Recovering, "The cluster did not recover within 5m"),
        (Phase::Steadying, "Drill kill failed after initial recovery"),
    ];
    for (phase, told) in cases {
        let mut world = World::with(KILL);
        until(&mut world, |world| {
            let status = world.status();
            status.phase == phase && !status.drills.is_empty()
        });
        world.generation += 1;
        world.servers[2].back_at = world.now + SignedDuration::from_mins(20);
        world.play();
        let status = world.status();
        assert_eq!(status.verdict, Some(Verdict::Aborted), "{status:#?}");
        let why = status.why.unwrap();
        let begins = format!(
            "The result is inconclusive because the spec of cluster shop changed during the drill. {told}"
        );
        assert!(why.starts_with(&begins), "{why}");
    }
}
