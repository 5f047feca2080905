//! Runs that are stopped, deleted, disallowed or lose their controller leave no fault active.

#![allow(clippy::unwrap_used, reason = "test helpers panic on unexpected state")]

mod world;

use api::{Phase, Verdict};
use gameday::observed::Mode;
use jiff::Timestamp;
use wire::Fault;
use world::{FAIL, FREEZE, KILL, World};

/// Aborts the run in each way, at every second of its duration.
#[test]
fn whenever_a_run_is_ended_what_it_broke_is_undone_at_once() {
    let ends: [fn(&mut World); 7] = [
        |world| world.spec.stop = true,
        |world| world.is_deleted = true,
        |world| world.allowed.blast_class_max = 0,
        |world| world.allowed.anywhere = false,
        |world| world.mode = Mode::Paused,
        |world| world.mode = Mode::Offline,
        |world| world.is_account_changed = true,
    ];
    for drills in [FREEZE, FAIL] {
        let (mut undone, mut running) = (0, World::with(drills));
        for second in 0..200 {
            for end in ends {
                let mut world = running.clone();
                undone += usize::from(world.is_broken());
                end(&mut world);
                world.settle();
                // The operator polls once a second.
                world.pass_a_second();
                world.settle();
                assert!(!world.is_broken() && !world.is_held, "second {second}");
                let Some(verdict) = world.status().verdict else {
                    // A run that has not started waits for maintenance to end.
                    let works_on_it = world.mode != Mode::Run || world.is_account_changed;
                    assert!(works_on_it && world.status().phase == Phase::Waiting);
                    continue;
                };
                let expected = [Verdict::Refused, Verdict::Aborted, Verdict::Pass];
                assert!(expected.contains(&verdict), "second {second}: {verdict:?}");
            }
            running.settle();
            running.pass_a_second();
        }
        assert!(undone > 500, "it was broken only {undone} times");
    }
}

/// Two runs for one cluster: the second is stopped while it waits for the first.
#[test]
fn a_run_that_ends_while_it_waits_leaves_the_faults_of_others_alone() {
    let mut world = World::with(KILL);
    world.spec.run.approval = api::Approval::Manual;
    world.settle();
    assert_eq!(world.status().phase, Phase::Waiting);
    let freeze = Fault::Freeze { seconds: 600 };
    let theirs = ("run-2/freeze/shop-0".to_owned(), freeze, Timestamp::MAX);
    world.servers[0].active.push(theirs.clone());
    world.spec.stop = true;
    let told = world.play();
    assert_eq!(world.servers[0].active, [theirs], "{told}");
    assert_eq!(world.status().verdict, Some(Verdict::Refused));
}

/// Faults are reverted on a removed instance as long as its Pod exists.
#[test]
fn an_instance_that_is_taken_out_in_the_middle_is_undone() {
    let drills = r#"[
        {"name": "freeze", "scenario": "FreezeMysqld", "target": "Replica", "lasts": "2m"}
    ]"#;
    let mut world = World::with(drills);
    world.servers.push(world.servers[2].clone());
    world.servers[3].name = "shop-3".to_owned();
    world.replicas = 4;
    // The third of three replicas.
    world.spec.seed = 2;
    while !world.is_broken() {
        world.settle();
        world.pass_a_second();
    }
    world.replicas = 3;
    let told = world.settle().join("\n");
    assert!(told.contains("undo shop-3"), "{told}");
    assert!(!world.is_broken() && !world.is_held);
    let status = world.status();
    assert_eq!(status.verdict, Some(Verdict::Aborted));
    let why = "Instance shop-3 is being removed from cluster shop while it has an active fault. Start a new run after the maintenance.";
    assert_eq!(status.why.as_deref(), Some(why));
}

/// The controller crashes before or after each step and restarts later without its writer. Faults
/// must expire on their own and must not be repeated.
#[test]
fn a_controller_that_dies_at_any_step_leaves_no_fault_behind() {
    for (drills, most) in [(KILL, 1), (FREEZE, 1), (FAIL, 2)] {
        let (mut aborted, mut steps) = (0, 0);
        for (dies_at, is_done) in (0..).flat_map(|step| [(step, false), (step, true)]) {
            let mut world = World::with(drills);
            if !dies(&mut world, dies_at, is_done) {
                break;
            }
            steps += 1;
            for _ in 0..150 {
                world.pass_a_second();
            }
            assert!(!world.is_broken(), "step {dies_at}");
            world.writer = world.writer.filter(|_| world.compared);
            let told = world.play();
            let status = world.status();
            assert!(world.broken.len() <= most, "{:?}\n{told}", world.broken);
            assert!(!world.is_broken() && !world.is_held);
            assert_eq!(status.phase, Phase::Finished);
            aborted += usize::from(status.verdict == Some(Verdict::Aborted));
        }
        assert!(steps > 20 && aborted > 3, "{aborted} of {steps}");
    }
}

/// Runs until just before or after the given step. Returns false if the run has fewer steps.
fn dies(world: &mut World, dies_at: usize, is_done: bool) -> bool {
    let (mut step, mut last) = (0, None);
    loop {
        match gameday::plan(&world.observe()) {
            gameday::Step::Do(action) if last.as_ref() == Some(&action) => {
                last = None;
                world.pass_a_second();
            }
            gameday::Step::Do(action) => {
                last = Some(action.clone());
                if step < dies_at || is_done {
                    world.act(action);
                }
                if step == dies_at {
                    return true;
                }
                step += 1;
            }
            gameday::Step::Wait(_) => world.pass_a_second(),
            gameday::Step::Settled => return false,
        }
    }
}

/// The seconds for which an unreachable agent delays the deletion of a run.
fn is_held_for(world: &mut World) -> i64 {
    while !world.is_broken() {
        world.settle();
        world.pass_a_second();
    }
    world.silent = Some(0);
    world.is_deleted = true;
    let begun = world.now;
    world.play();
    world.now.duration_since(begun).as_secs()
}

#[test]
fn an_agent_that_does_not_confirm_holds_a_deletion_only_until_its_timer_has_run_out() {
    let mut world = World::with(FREEZE);
    let held = is_held_for(&mut world);
    assert!((120..=190).contains(&held), "held for {held} s");
    let findings = world.status().findings;
    assert!(
        findings[0]
            .text
            .contains("to confirm that all faults were reverted"),
        "{findings:?}"
    );
}

/// The agent keeps reporting an active fault: mysqld cannot be resumed or does not exit.
#[test]
fn an_agent_that_cannot_undo_holds_a_deletion_no_longer() {
    for (drills, longest) in [(FREEZE, 120..=190), (KILL, 50..=65)] {
        let mut world = World::with(drills);
        world.never_undoes = true;
        while !world.is_broken() {
            world.settle();
            world.pass_a_second();
        }
        world.is_deleted = true;
        let begun = world.now;
        world.play();
        let held = world.now.duration_since(begun).as_secs();
        assert!(longest.contains(&held), "{drills}: held for {held} s");
        let findings = world.status().findings;
        assert!(findings[0].text.contains("shop-0"), "{findings:?}");
    }
}

/// Deleting the Pods also removes their agents and faults.
#[test]
fn a_namespace_that_is_deleted_waits_for_nobody_who_went_with_it() {
    let mut world = World::with(FREEZE);
    world.is_namespace_ending = true;
    let held = is_held_for(&mut world);
    assert!(held <= 2, "held for {held} s");
}
