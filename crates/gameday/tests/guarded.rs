//! Runs that are refused or delayed by permissions, cluster health or other runs.

#![allow(clippy::unwrap_used, reason = "test helpers panic on unexpected state")]

mod world;

use api::{Phase, Verdict};
use gameday::observed::{Consent, Elsewhere, Mode};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use world::{FAIL, KILL, World};

#[test]
fn where_no_operator_leads_nothing_is_broken() {
    let mut world = World::with(KILL);
    world.is_led = false;
    world.play();
    let status = world.status();
    assert!(world.broken.is_empty());
    assert_eq!(status.verdict, Some(Verdict::Refused));
    let why = status.why.unwrap();
    assert!(why.contains("No operator has renewed its Lease"), "{why}");
}

/// All clusters depend on the operator, so operator faults exclude all other faults.
#[test]
fn while_the_operator_is_broken_no_other_run_breaks_anything() {
    let other = |breaks_operator| Elsewhere {
        run: "db/other".to_owned(),
        breaks_operator,
    };
    for (drills, breaks_operator, waits) in [
        (KILL, false, false),
        (KILL, true, true),
        (FAIL, false, true),
        (FAIL, true, true),
    ] {
        let mut world = World::with(drills);
        world.elsewhere = vec![other(breaks_operator)];
        for _ in 0..100 {
            world.settle();
            world.pass_a_second();
        }
        assert_eq!(world.broken.is_empty(), waits, "{drills} {breaks_operator}");
        world.elsewhere.clear();
        world.play();
        assert_eq!(world.status().verdict, Some(Verdict::Pass));
    }
}

#[test]
fn whoever_works_on_the_cluster_is_waited_for() {
    let mut world = World::with(KILL);
    world.mode = Mode::Paused;
    world.settle();
    let status = world.status();
    assert_eq!(status.phase, Phase::Waiting);
    assert!(
        status
            .why
            .as_ref()
            .unwrap()
            .contains("shop has spec.paused set")
    );
    world.mode = Mode::Run;
    world.play();
    assert_eq!(world.status().verdict, Some(Verdict::Pass));
}

#[test]
fn whoever_does_not_allow_it_is_named_and_nothing_begins() {
    type Change = fn(&mut World);
    let cases: [(Change, &str); 9] = [
        (|world| world.allowed.anywhere = false, "are disabled"),
        (
            |world| world.allowed.in_namespace = Consent::NoLabel,
            "mysql.katazuke.dev/game-days=allowed",
        ),
        (
            |world| world.allowed.blast_class_max = 1,
            "allows blast class 1 at most",
        ),
        (|world| world.servers.truncate(2), "has 2 instances"),
        (|world| world.spec.stop = true, "stopped"),
        (|world| world.is_deleted = true, "deleted"),
        (
            |world| world.spec.end_by = Some(Time(world.now)),
            "The run's window ended",
        ),
        (
            |world| world.spec.run.steady_for = "soon".to_owned(),
            "Invalid duration",
        ),
        (
            |world| {
                world.spec = World::with(FAIL).spec;
                world.operator = None;
            },
            "list shop in KATAZUKE_OPERATOR_FAULTS",
        ),
    ];
    for (change, why) in cases {
        let mut world = World::with(KILL);
        change(&mut world);
        let told = world.play();
        assert_eq!(told.lines().count(), 1, "{told}");
        let status = world.status();
        assert_eq!(status.verdict, Some(Verdict::Refused));
        assert!(status.why.as_ref().unwrap().contains(why), "{status:?}");
    }
}

#[test]
fn a_run_that_needs_approval_waits_for_it() {
    let mut world = World::with(KILL);
    world.spec.run.approval = api::Approval::Manual;
    world.settle();
    assert_eq!(world.status().phase, Phase::Waiting);
    assert!(!world.is_held && world.writer.is_none());
    world.spec.approved = true;
    world.play();
    assert_eq!(world.status().verdict, Some(Verdict::Pass));
}

/// An expired run keeps its last status message. Without `endBy`, the window is one hour.
#[test]
fn a_run_that_waited_for_its_whole_window_says_for_what() {
    for end in [None, Some("2026-01-06T02:00:00Z")] {
        let mut world = World::with(KILL);
        world.spec.end_by = end.map(|end| Time(end.parse().unwrap()));
        world.mode = Mode::Paused;
        let told = world.play();
        assert!(told.contains("\n3600 "), "{told}");
        let status = world.status();
        assert_eq!(status.verdict, Some(Verdict::Refused));
        let why = status.why.unwrap();
        let expected = "The run's window ended at 2026-01-06T02:00:00Z. Last status: Cluster shop has spec.paused set, so the operator would not repair it.";
        assert_eq!(why, expected);
    }
}

#[test]
fn whoever_approves_a_run_that_names_no_end_says_when() {
    let mut world = World::with(KILL);
    world.spec.run.approval = api::Approval::Manual;
    world.settle();
    world.now += jiff::SignedDuration::from_hours(72);
    world.last_acknowledged = world.now;
    world.spec.approved = true;
    world.play();
    assert_eq!(world.status().verdict, Some(Verdict::Pass));
}
