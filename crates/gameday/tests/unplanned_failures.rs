//! Failures that occur after a drill has passed or before its fault takes effect.

use crate::world::{KILL, RunModel};
use api::{RunPhase, Verdict};
use jiff::SignedDuration;

const TWO_DRILLS: &str = r#"[
    {"name": "kill", "scenario": "KillMysqld"}, {"name": "again", "scenario": "KillMysqld"}
]"#;

/// Takes the given instances down after the first drill has passed.
fn fail_after_first_drill(drills: &str, down: &[usize], minutes: i64) -> RunModel {
    let mut world = RunModel::with_drills(drills);
    world.run_until(|world| {
        let status = world.status();
        status.phase == RunPhase::Steadying && !status.drills.is_empty()
    });
    for ordinal in down {
        world.cluster.servers[*ordinal].available_at =
            world.cluster.now + SignedDuration::from_mins(minutes);
    }
    world.run_to_completion();
    world
}

#[test]
fn failure_between_drills_counts_against_previous_drill() {
    let cases: [(&[usize], &str); 2] = [
        (
            &[0, 1, 2],
            "Drill kill failed after initial recovery. The write gap was 31000 ms (limit 30s).",
        ),
        (
            &[2],
            "Drill kill failed after initial recovery. The cluster did not stabilize within 5m. Cluster shop is Degraded: An instance is down.",
        ),
    ];
    for drills in [KILL, TWO_DRILLS] {
        for (down, reason) in cases {
            let world = fail_after_first_drill(drills, down, 25);
            let status = world.status();
            assert_eq!(status.verdict, Some(Verdict::Fail), "{status:#?}");
            assert_eq!(status.why.as_deref(), Some(reason));
            let finding = &status.findings[0];
            assert_eq!(finding.drill.as_deref(), Some("kill"));
            assert_eq!(status.drills[0].verdict, Some(Verdict::Fail));
            assert_eq!(
                world.cluster.injected.len(),
                1,
                "nothing else is broken then"
            );
        }
    }
}

#[test]
fn run_continues_after_timely_recovery() {
    for (drills, broken) in [(KILL, 1), (TWO_DRILLS, 2)] {
        let world = fail_after_first_drill(drills, &[2], 4);
        let status = world.status();
        assert_eq!(status.verdict, Some(Verdict::Pass), "{status:#?}");
        assert_eq!(world.cluster.injected.len(), broken);
    }
}

/// The fault request for a replica is lost. Meanwhile the primary fails for an unrelated reason.
#[test]
fn unrelated_failure_prevents_injection() {
    let drills = r#"[{"name": "kill", "scenario": "KillMysqld", "target": "Replica"}]"#;
    for (never_fails_over, reason) in [
        (true, "Cluster shop is Degraded"),
        (false, "The primary changed from shop-0 to shop-1"),
    ] {
        let mut world = RunModel::with_drills(drills);
        world.cluster.ignores_faults = true;
        world.cluster.never_fails_over = never_fails_over;
        world.run_until(|world| world.status().phase == RunPhase::Injecting);
        world.cluster.servers[2].is_unresponsive = true;
        world.cluster.servers[0].available_at = world.cluster.now + SignedDuration::from_mins(9);
        for _ in 0..5 {
            world.tick();
            world.settle();
        }
        assert_eq!(
            world.status().phase,
            RunPhase::Injecting,
            "the fault may be active"
        );
        world.cluster.ignores_faults = false;
        world.cluster.servers[2].is_unresponsive = false;
        world.run_to_completion();
        let status = world.status();
        assert_eq!(status.verdict, Some(Verdict::Aborted), "{status:#?}");
        let message = status.why.unwrap();
        assert!(
            message.starts_with("Drill kill was aborted before fault injection")
                && message.contains(reason),
            "{message}"
        );
        assert!(
            world.cluster.injected.is_empty(),
            "{:?}",
            world.cluster.injected
        );
    }
}

/// A clone or rolling restart could be the cause, so the result is inconclusive.
#[test]
fn failure_during_spec_change_aborts_run() {
    let cases: [(RunPhase, &str); 2] = [
        (
            RunPhase::Recovering,
            "The cluster did not recover within 5m",
        ),
        (
            RunPhase::Steadying,
            "Drill kill failed after initial recovery",
        ),
    ];
    for (phase, message) in cases {
        let mut world = RunModel::with_drills(KILL);
        world.run_until(|world| {
            let status = world.status();
            status.phase == phase && !status.drills.is_empty()
        });
        world.generation += 1;
        world.cluster.servers[2].available_at = world.cluster.now + SignedDuration::from_mins(20);
        world.run_to_completion();
        let status = world.status();
        assert_eq!(status.verdict, Some(Verdict::Aborted), "{status:#?}");
        let reason = status.why.unwrap();
        let begins = format!(
            "The result is inconclusive because the spec of cluster shop changed during the drill. {message}"
        );
        assert!(reason.starts_with(&begins), "{reason}");
    }
}
