//! Scheduling over several days, against a model of the API server.

use api::{Approval, Drill, HistoryLimit, Hypothesis, RunTemplate, Scenario};

use super::*;

fn at(text: &str) -> Timestamp {
    text.parse().unwrap()
}

fn weekly(schedule: Option<&str>) -> Calendar {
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
    Calendar {
        now: at("2026-01-01T00:00:00Z"),
        name: "weekly".to_owned(),
        created: at("2026-01-01T00:00:00Z"),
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
                approval: Approval::Automatic,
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
fn settle(day: &mut Calendar, verdict: Verdict) -> Vec<String> {
    let mut told = Vec::new();
    for _ in 0..20 {
        match plan(day) {
            Step::Wait(until) => {
                assert!(until > day.now);
                return told;
            }
            Step::Do(Action::RecordDay(status)) => {
                let text = serde_json::to_string(&status).unwrap();
                day.status = serde_json::from_str(&text).unwrap();
            }
            Step::Do(Action::CreateRun { name, spec }) => {
                let end = spec.end_by.unwrap().0;
                told.push(format!("create {name} until {end}"));
                day.runs.push(Known {
                    uid: name.clone(),
                    name,
                    created: day.now,
                    verdict: Some(verdict),
                });
            }
            Step::Do(Action::DeleteRun { name, uid }) => {
                told.push(format!("delete {name}"));
                day.runs.retain(|run| run.uid != uid);
            }
            other @ (Step::Settled | Step::Do(_)) => panic!("{other:?}"),
        }
    }
    panic!("the scheduler did not settle: {:?}", day.status);
}

#[test]
fn every_tuesday_at_ten_in_tokyo_a_run_is_made_once() {
    let mut day = weekly(Some("0 10 * * 2"));
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
    assert_eq!(
        day.status.next_run.clone().unwrap().0,
        at("2026-01-06T01:00:00Z")
    );
    day.now = at("2026-01-06T00:59:59Z");
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
    day.now = at("2026-01-06T01:00:00.5Z");
    let made = ["create weekly-29461020 until 2026-01-06T03:00:00Z"];
    assert_eq!(settle(&mut day, Verdict::Pass), made);
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
    assert_eq!(
        day.status.next_run.clone().unwrap().0,
        at("2026-01-13T01:00:00Z")
    );
    // Deleting the run within its window does not recreate it.
    day.runs.clear();
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
    assert_eq!(day.status.last_run.clone().unwrap().name, "weekly-29461020");
    // Neither does a later manual run that replaces `status.lastRun`.
    day.runs.push(Known {
        name: "weekly-by-hand".to_owned(),
        uid: "by-hand".to_owned(),
        created: day.now,
        verdict: Some(Verdict::Pass),
    });
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
    assert_eq!(day.status.last_run.unwrap().name, "weekly-by-hand");
}

#[test]
fn a_moment_that_was_missed_is_made_up_for_only_within_its_window() {
    for (wakes, runs) in [("2026-01-06T02:59:59Z", 1), ("2026-01-06T03:00:00Z", 0)] {
        let mut day = weekly(Some("0 10 * * 2"));
        settle(&mut day, Verdict::Pass);
        day.now = at(wakes);
        assert_eq!(settle(&mut day, Verdict::Pass).len(), runs, "{wakes}");
        let missed = (runs == 0).then(|| at("2026-01-06T01:00:00Z"));
        for later in [wakes, "2026-01-09T00:00:00Z"] {
            day.now = at(later);
            settle(&mut day, Verdict::Pass);
            let told = day.status.last_missed.as_ref().map(|at| at.0);
            assert_eq!(told, missed, "woke at {wakes}, seen at {later}");
        }
    }
}

#[test]
fn whoever_suspends_a_game_day_misses_nothing() {
    let mut day = weekly(Some("0 10 * * 2"));
    settle(&mut day, Verdict::Pass);
    day.spec.suspend = true;
    day.now = at("2026-01-06T09:00:00Z");
    settle(&mut day, Verdict::Pass);
    assert_eq!(day.status.last_missed, None);
}

/// A run must not start unexpectedly when maintenance ends.
#[test]
fn a_moment_that_passed_while_nothing_was_planned_is_not_made_up_for() {
    type Change = fn(&mut Calendar);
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
    for [away, back] in changes {
        let mut day = weekly(Some("0 10 * * 2"));
        settle(&mut day, Verdict::Pass);
        (day.now, day.generation) = (at("2026-01-06T00:55:00Z"), 2);
        away(&mut day);
        settle(&mut day, Verdict::Pass);
        (day.now, day.generation) = (at("2026-01-06T01:20:00Z"), 3);
        back(&mut day);
        assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
        day.now = at("2026-01-13T01:00:00Z");
        let next = ["create weekly-29471100 until 2026-01-13T03:00:00Z"];
        assert_eq!(settle(&mut day, Verdict::Pass), next);
    }
}

#[test]
fn a_game_day_that_is_made_within_the_window_waits_for_the_next() {
    let mut day = weekly(Some("0 10 * * 2"));
    day.created = at("2026-01-06T01:30:00Z");
    day.now = day.created;
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
}

#[test]
fn who_is_suspended_or_has_no_schedule_makes_no_run_and_says_so() {
    let mut day = weekly(Some("* * * * *"));
    day.spec.suspend = true;
    day.now = at("2026-01-02T00:00:00Z");
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
    assert_eq!(day.status.conditions[0].reason, "Suspended");
    let mut day = weekly(None);
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
    assert_eq!(day.status.conditions[0].reason, "ByHand");
}

#[test]
fn what_cannot_be_read_is_told_and_makes_no_run() {
    let mut day = weekly(Some("0 25 * * 2"));
    assert_eq!(settle(&mut day, Verdict::Pass), Vec::<String>::new());
    assert_eq!(day.status.conditions[0].reason, "ScheduleUnreadable");
    let mut day = weekly(Some("0 10 * * 2"));
    day.spec.time_zone = "Asia/Tokio".to_owned();
    settle(&mut day, Verdict::Pass);
    let why = day.status.why.clone().unwrap();
    assert_eq!(
        why,
        "Unknown time zone \"Asia/Tokio\". Use an IANA name such as Asia/Tokyo."
    );
    // Only a spec change can help, so no timer is set.
    assert_eq!(plan(&day), Step::Wait(Timestamp::MAX));
    let mut day = weekly(Some("0 0 30 2 *"));
    settle(&mut day, Verdict::Pass);
    assert_eq!(day.status.conditions[0].reason, "NeverComes");
}

#[test]
fn the_clock_is_put_forward_and_back_and_no_day_is_left_out_or_run_twice() {
    let mut day = weekly(Some("30 2 * * *"));
    day.spec.time_zone = "Europe/Berlin".to_owned();
    day.spec.history_limit.passed = 100;
    for (first, days) in [("2026-03-27T00:00:00Z", 5), ("2026-10-23T00:00:00Z", 5)] {
        day.created = at(first);
        day.runs.clear();
        let mut runs = 0;
        for minutes in (0..days * 24 * 60).step_by(30) {
            day.now = at(first) + jiff::SignedDuration::from_mins(minutes);
            runs += settle(&mut day, Verdict::Pass).len();
        }
        assert_eq!(runs, 5, "from {first}");
    }
}

#[test]
fn old_reports_go_and_what_was_found_is_not_pushed_out_by_what_was_refused() {
    let mut day = weekly(Some("0 * * * *"));
    let verdicts = [
        Verdict::Fail,
        Verdict::Pass,
        Verdict::Pass,
        Verdict::Pass,
        Verdict::Refused,
    ];
    let mut told = Vec::new();
    for (hour, verdict) in (1..).zip(verdicts) {
        day.now = day.created + jiff::SignedDuration::from_hours(hour);
        told.extend(settle(&mut day, verdict));
    }
    let deleted = told.iter().filter(|line| line.starts_with("delete"));
    let deleted: Vec<&String> = deleted.collect();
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
fn a_run_that_would_be_refused_is_told_before_its_day() {
    let mut seen = weekly(Some("0 10 * * 2"));
    let ready = |seen: &Calendar| match plan(seen) {
        Step::Do(Action::RecordDay(status)) => {
            let ready = &status.conditions[0];
            (ready.status.clone(), ready.message.clone())
        }
        Step::Do(_) | Step::Wait(_) | Step::Settled => panic!("expected a status update"),
    };
    assert_eq!(ready(&seen).0, "True");
    seen.refusal = Some("MySQLCluster shop was not found.".to_owned());
    let (status, message) = ready(&seen);
    assert_eq!(status, "False");
    assert!(message.ends_with("would currently be refused. MySQLCluster shop was not found."));
    seen.spec.suspend = true;
    assert_eq!(ready(&seen).0, "True");
}
