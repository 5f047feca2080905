//! Runs that are stopped, deleted, disallowed or lose their controller leave no fault active.

use crate::world::{FAIL, FREEZE, KILL, RunModel};
use api::{RunPhase, Verdict};
use gameday::observed::ClusterMode;
use gameday_model::ActiveFault;
use wire::AgentFault;

/// Aborts the run in each way, at every second of its duration.
#[test]
fn abort_at_any_time_reverts_faults() {
    let ends: [fn(&mut RunModel); 7] = [
        |world| world.spec.stop = true,
        |world| world.is_deleted = true,
        |world| world.allowed.blast_class_max = 0,
        |world| world.allowed.globally_enabled = false,
        |world| world.mode = ClusterMode::Paused,
        |world| world.mode = ClusterMode::Offline,
        |world| world.is_account_changed = true,
    ];
    for drills in [FREEZE, FAIL] {
        let mut undone = 0;
        let mut running = RunModel::with_drills(drills);
        for second in 0..200 {
            for end in ends {
                let mut world = running.clone();
                undone += usize::from(world.cluster.has_active_fault());
                end(&mut world);
                world.settle();
                // The operator polls once a second.
                world.tick();
                world.settle();
                assert!(
                    !world.cluster.has_active_fault() && !world.has_finalizer,
                    "second {second}"
                );
                let Some(verdict) = world.status().verdict else {
                    // A run that has not started waits for maintenance to end.
                    let in_maintenance =
                        world.mode != ClusterMode::Running || world.is_account_changed;
                    assert!(in_maintenance && world.status().phase == RunPhase::Waiting);
                    continue;
                };
                let expected = [Verdict::Refused, Verdict::Aborted, Verdict::Pass];
                assert!(expected.contains(&verdict), "second {second}: {verdict:?}");
            }
            running.settle();
            running.tick();
        }
        assert!(undone > 500, "it was broken only {undone} times");
    }
}

/// Two runs for one cluster: the second is stopped while it waits for the first.
#[test]
fn stopping_waiting_run_keeps_faults_of_other_runs() {
    let mut world = RunModel::with_drills(KILL);
    world.spec.run.approval = api::ApprovalMode::Manual;
    world.settle();
    assert_eq!(world.status().phase, RunPhase::Waiting);
    let other_fault = ActiveFault {
        id: "run-2/freeze/shop-0".to_owned(),
        fault: AgentFault::Freeze { seconds: 600 },
        since: world.cluster.now,
    };
    world.cluster.servers[0].active.push(other_fault.clone());
    world.spec.stop = true;
    let transcript = world.run_to_completion();
    assert_eq!(
        world.cluster.servers[0].active,
        [other_fault],
        "{transcript}"
    );
    assert_eq!(world.status().verdict, Some(Verdict::Refused));
}

/// Faults are reverted on a removed instance as long as its Pod exists.
#[test]
fn reverts_fault_on_scaled_down_instance() {
    let drills = r#"[
        {"name": "freeze", "scenario": "FreezeMysqld", "target": "Replica", "lasts": "2m"}
    ]"#;
    let mut world = RunModel::with_drills(drills);
    world.cluster.scale(4);
    world.replicas = 4;
    // The third of three replicas.
    world.spec.seed = 2;
    world.run_until(|world| world.cluster.has_active_fault());
    world.replicas = 3;
    let transcript = world.settle().join("\n");
    assert!(transcript.contains("undo shop-3"), "{transcript}");
    assert!(!world.cluster.has_active_fault() && !world.has_finalizer);
    let status = world.status();
    assert_eq!(status.verdict, Some(Verdict::Aborted));
    let reason = "Instance shop-3 is being removed from cluster shop while it has an active fault. Start a new run after the maintenance.";
    assert_eq!(status.why.as_deref(), Some(reason));
}

/// The controller crashes before or after each step and restarts later without its writer. Faults
/// must expire on their own and must not be repeated.
#[test]
fn controller_crash_at_any_step_leaves_no_fault() {
    for (drills, most) in [(KILL, 1), (FREEZE, 1), (FAIL, 2)] {
        let mut aborted = 0;
        let mut steps = 0;
        for (crash_step, is_done) in (0..).flat_map(|step| [(step, false), (step, true)]) {
            let mut world = RunModel::with_drills(drills);
            if !run_until_crash(&mut world, crash_step, is_done) {
                break;
            }
            steps += 1;
            for _ in 0..150 {
                world.tick();
            }
            assert!(!world.cluster.has_active_fault(), "step {crash_step}");
            world.writer = world.writer.filter(|_| world.verified);
            let transcript = world.run_to_completion();
            let status = world.status();
            assert!(
                world.cluster.injected.len() <= most,
                "{:?}\n{transcript}",
                world.cluster.injected
            );
            assert!(!world.cluster.has_active_fault() && !world.has_finalizer);
            assert_eq!(status.phase, RunPhase::Finished);
            aborted += usize::from(status.verdict == Some(Verdict::Aborted));
        }
        assert!(steps > 20 && aborted > 3, "{aborted} of {steps}");
    }
}

/// Runs until just before or after the given step. Returns false if the run has fewer steps.
fn run_until_crash(world: &mut RunModel, crash_step: usize, is_done: bool) -> bool {
    let mut step = 0;
    let mut last = None;
    loop {
        match gameday::plan(&world.observe()) {
            gameday::PlanStep::Execute(action) if last.as_ref() == Some(&action) => {
                last = None;
                world.tick();
            }
            gameday::PlanStep::Execute(action) => {
                last = Some(action.clone());
                if step < crash_step || is_done {
                    world.execute(action);
                }
                if step == crash_step {
                    return true;
                }
                step += 1;
            }
            gameday::PlanStep::Wait(_) => world.tick(),
            gameday::PlanStep::Done => return false,
        }
    }
}

/// The seconds for which an unreachable agent delays the deletion of a run.
fn deletion_delay_seconds(world: &mut RunModel) -> i64 {
    world.run_until(|world| world.cluster.has_active_fault());
    world.cluster.servers[0].is_unresponsive = true;
    world.is_deleted = true;
    let started = world.cluster.now;
    world.run_to_completion();
    world.cluster.now.duration_since(started).as_secs()
}

#[test]
fn unreachable_agent_delays_deletion_until_fault_expires() {
    let mut world = RunModel::with_drills(FREEZE);
    let held = deletion_delay_seconds(&mut world);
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
fn failed_revert_delays_deletion_until_fault_expires() {
    for (drills, longest) in [(FREEZE, 120..=190), (KILL, 50..=65)] {
        let mut world = RunModel::with_drills(drills);
        world.cluster.never_reverts_faults = true;
        world.run_until(|world| world.cluster.has_active_fault());
        world.is_deleted = true;
        let started = world.cluster.now;
        world.run_to_completion();
        let held = world.cluster.now.duration_since(started).as_secs();
        assert!(longest.contains(&held), "{drills}: held for {held} s");
        let findings = world.status().findings;
        assert!(findings[0].text.contains("shop-0"), "{findings:?}");
    }
}

/// Deleting the Pods also removes their agents and faults.
#[test]
fn terminating_namespace_skips_unreachable_agents() {
    let mut world = RunModel::with_drills(FREEZE);
    world.is_namespace_terminating = true;
    let held = deletion_delay_seconds(&mut world);
    assert!(held <= 2, "held for {held} s");
}
