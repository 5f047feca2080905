//! Scheduling over several days, against a model of the API server.

use api::{ApprovalMode, Drill, HistoryLimit, Hypothesis, RunTemplate, Scenario};

use super::*;

fn timestamp(text: &str) -> Timestamp {
    text.parse().unwrap()
}

fn weekly_game_day(schedule: Option<&str>) -> ObservedGameDay {
    let drill = Drill {
        name: "restart".to_owned(),
        scenario: Scenario::RestartEveryServer,
        target: None,
        order: None,
        at: None,
        lasts: None,
        fill_percent: None,
        hypothesis: Hypothesis::default(),
    };
    ObservedGameDay {
        now: timestamp("2026-01-01T00:00:00Z"),
        name: "weekly".to_owned(),
        created: timestamp("2026-01-01T00:00:00Z"),
        generation: 1,
        spec: GameDaySpec {
            schedule: schedule.map(str::to_owned),
            time_zone: "Asia/Tokyo".to_owned(),
            window: "2h".to_owned(),
            suspend: false,
            seed: None,
            history_limit: HistoryLimit {
                passed: 2,
                others: 1,
            },
            run: RunTemplate {
                cluster: "shop".to_owned(),
                approval: ApprovalMode::Automatic,
                steady_for: "1m".to_owned(),
                abort_after_writes_unavailable_for: "5m".to_owned(),
                drills: vec![drill],
            },
        },
        status: GameDayStatus::default(),
        runs: Vec::new(),
        refusal: None,
    }
}

/// Performs planned actions until the scheduler waits. Returns the creations and deletions.
fn reconcile_until_idle(day: &mut ObservedGameDay, verdict: Verdict) -> Vec<String> {
    let mut actions = Vec::new();
    for _ in 0..20 {
        match plan(day) {
            PlanStep::Wait(until) => {
                assert!(until > day.now);
                return actions;
            }
            PlanStep::Execute(Action::UpdateGameDayStatus(status)) => {
                let text = serde_json::to_string(&status).unwrap();
                day.status = serde_json::from_str(&text).unwrap();
            }
            PlanStep::Execute(Action::CreateRun { name, spec }) => {
                let end = spec.end_by.unwrap().0;
                actions.push(format!("create {name} until {end}"));
                day.runs.push(RunSummary {
                    uid: name.clone(),
                    name,
                    created: day.now,
                    verdict: Some(verdict),
                });
            }
            PlanStep::Execute(Action::DeleteRun { name, uid }) => {
                actions.push(format!("delete {name}"));
                day.runs.retain(|run| run.uid != uid);
            }
            other @ (PlanStep::Done | PlanStep::Execute(_)) => panic!("{other:?}"),
        }
    }
    panic!("the scheduler did not settle: {:?}", day.status);
}

#[test]
fn creates_scheduled_run_once() {
    let mut day = weekly_game_day(Some("0 10 * * 2"));
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
    assert_eq!(
        day.status.next_run.clone().unwrap().0,
        timestamp("2026-01-06T01:00:00Z")
    );
    day.now = timestamp("2026-01-06T00:59:59Z");
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
    day.now = timestamp("2026-01-06T01:00:00.5Z");
    let created = ["create weekly-29461020 until 2026-01-06T03:00:00Z"];
    assert_eq!(reconcile_until_idle(&mut day, Verdict::Pass), created);
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
    assert_eq!(
        day.status.next_run.clone().unwrap().0,
        timestamp("2026-01-13T01:00:00Z")
    );
    // Deleting the run within its window does not recreate it.
    day.runs.clear();
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
    assert_eq!(day.status.last_run.clone().unwrap().name, "weekly-29461020");
    // Neither does a later manual run that replaces `status.lastRun`.
    day.runs.push(RunSummary {
        name: "weekly-by-hand".to_owned(),
        uid: "by-hand".to_owned(),
        created: day.now,
        verdict: Some(Verdict::Pass),
    });
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
    assert_eq!(day.status.last_run.unwrap().name, "weekly-by-hand");
}

#[test]
fn starts_late_run_only_within_window() {
    for (resumed_at, runs) in [("2026-01-06T02:59:59Z", 1), ("2026-01-06T03:00:00Z", 0)] {
        let mut day = weekly_game_day(Some("0 10 * * 2"));
        reconcile_until_idle(&mut day, Verdict::Pass);
        day.now = timestamp(resumed_at);
        assert_eq!(
            reconcile_until_idle(&mut day, Verdict::Pass).len(),
            runs,
            "{resumed_at}"
        );
        let missed = (runs == 0).then(|| timestamp("2026-01-06T01:00:00Z"));
        for later in [resumed_at, "2026-01-09T00:00:00Z"] {
            day.now = timestamp(later);
            reconcile_until_idle(&mut day, Verdict::Pass);
            let reported = day.status.last_missed.as_ref().map(|at| at.0);
            assert_eq!(reported, missed, "woke at {resumed_at}, seen at {later}");
        }
    }
}

#[test]
fn suspended_game_day_reports_no_missed_run() {
    let mut day = weekly_game_day(Some("0 10 * * 2"));
    reconcile_until_idle(&mut day, Verdict::Pass);
    day.spec.suspend = true;
    day.now = timestamp("2026-01-06T09:00:00Z");
    reconcile_until_idle(&mut day, Verdict::Pass);
    assert_eq!(day.status.last_missed, None);
}

/// A run must not start unexpectedly when maintenance ends.
#[test]
fn skips_runs_due_while_suspended_or_unscheduled() {
    type Change = fn(&mut ObservedGameDay);
    let changes: [[Change; 2]; 2] = [
        [
            |day| day.spec.suspend = true,
            |day| day.spec.suspend = false,
        ],
        [
            |day| day.spec.schedule = None,
            |day| day.spec.schedule = Some("0 10 * * 2".to_owned()),
        ],
    ];
    for [disable, enable] in changes {
        let mut day = weekly_game_day(Some("0 10 * * 2"));
        reconcile_until_idle(&mut day, Verdict::Pass);
        (day.now, day.generation) = (timestamp("2026-01-06T00:55:00Z"), 2);
        disable(&mut day);
        reconcile_until_idle(&mut day, Verdict::Pass);
        (day.now, day.generation) = (timestamp("2026-01-06T01:20:00Z"), 3);
        enable(&mut day);
        assert_eq!(
            reconcile_until_idle(&mut day, Verdict::Pass),
            Vec::<String>::new()
        );
        day.now = timestamp("2026-01-13T01:00:00Z");
        let next = ["create weekly-29471100 until 2026-01-13T03:00:00Z"];
        assert_eq!(reconcile_until_idle(&mut day, Verdict::Pass), next);
    }
}

#[test]
fn new_game_day_waits_for_next_scheduled_time() {
    let mut day = weekly_game_day(Some("0 10 * * 2"));
    day.created = timestamp("2026-01-06T01:30:00Z");
    day.now = day.created;
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
}

#[test]
fn reports_suspended_and_unscheduled_game_days() {
    let mut day = weekly_game_day(Some("* * * * *"));
    day.spec.suspend = true;
    day.now = timestamp("2026-01-02T00:00:00Z");
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
    assert_eq!(day.status.conditions[0].reason, "Suspended");
    let mut day = weekly_game_day(None);
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
    assert_eq!(day.status.conditions[0].reason, "ByHand");
}

#[test]
fn reports_invalid_schedule() {
    let mut day = weekly_game_day(Some("0 25 * * 2"));
    assert_eq!(
        reconcile_until_idle(&mut day, Verdict::Pass),
        Vec::<String>::new()
    );
    assert_eq!(day.status.conditions[0].reason, "ScheduleUnreadable");
    let mut day = weekly_game_day(Some("0 10 * * 2"));
    day.spec.time_zone = "Asia/Tokio".to_owned();
    reconcile_until_idle(&mut day, Verdict::Pass);
    let reason = day.status.why.clone().unwrap();
    assert_eq!(
        reason,
        "Unknown time zone \"Asia/Tokio\". Use an IANA name such as Asia/Tokyo."
    );
    // Only a spec change can help, so no timer is set.
    assert_eq!(plan(&day), PlanStep::Wait(Timestamp::MAX));
    let mut day = weekly_game_day(Some("0 0 30 2 *"));
    reconcile_until_idle(&mut day, Verdict::Pass);
    assert_eq!(day.status.conditions[0].reason, "NeverComes");
}

#[test]
fn runs_once_per_day_across_dst_changes() {
    let mut day = weekly_game_day(Some("30 2 * * *"));
    day.spec.time_zone = "Europe/Berlin".to_owned();
    day.spec.history_limit.passed = 100;
    for (first, days) in [("2026-03-27T00:00:00Z", 5), ("2026-10-23T00:00:00Z", 5)] {
        day.created = timestamp(first);
        day.runs.clear();
        let mut runs = 0;
        for minutes in (0..days * 24 * 60).step_by(30) {
            day.now = timestamp(first) + jiff::SignedDuration::from_mins(minutes);
            runs += reconcile_until_idle(&mut day, Verdict::Pass).len();
        }
        assert_eq!(runs, 5, "from {first}");
    }
}

#[test]
fn prunes_history_per_verdict_group() {
    let mut day = weekly_game_day(Some("0 * * * *"));
    let verdicts = [
        Verdict::Fail,
        Verdict::Pass,
        Verdict::Pass,
        Verdict::Pass,
        Verdict::Refused,
    ];
    let mut actions = Vec::new();
    for (hour, verdict) in (1..).zip(verdicts) {
        day.now = day.created + jiff::SignedDuration::from_hours(hour);
        actions.extend(reconcile_until_idle(&mut day, verdict));
    }
    let deleted: Vec<&String> = actions
        .iter()
        .filter(|line| line.starts_with("delete"))
        .collect();
    assert_eq!(deleted, ["delete weekly-29453880"]);
    let kept = day.runs.iter().filter_map(|run| run.verdict);
    let expected = [
        Verdict::Fail,
        Verdict::Pass,
        Verdict::Pass,
        Verdict::Refused,
    ];
    assert_eq!(kept.collect::<Vec<_>>(), expected);
}

#[test]
fn reports_refusal_before_run_is_due() {
    let mut observed = weekly_game_day(Some("0 10 * * 2"));
    let ready = |observed: &ObservedGameDay| match plan(observed) {
        PlanStep::Execute(Action::UpdateGameDayStatus(status)) => {
            let ready = &status.conditions[0];
            (ready.status.clone(), ready.message.clone())
        }
        PlanStep::Execute(_) | PlanStep::Wait(_) | PlanStep::Done => {
            panic!("expected a status update")
        }
    };
    assert_eq!(ready(&observed).0, "True");
    observed.refusal = Some("MySQLCluster shop was not found.".to_owned());
    let (status, message) = ready(&observed);
    assert_eq!(status, "False");
    assert!(message.ends_with("would currently be refused. MySQLCluster shop was not found."));
    observed.spec.suspend = true;
    assert_eq!(ready(&observed).0, "True");
}
