//! Creates scheduled runs and prunes old ones. A run's name is derived from its scheduled time, so
//! a crash cannot create duplicates. A run whose window has expired is skipped.

use api::{GameDayRunSpec, GameDaySpec, GameDayStatus, LastRun, Verdict};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

use crate::action::{Action, Step};
use crate::schedule::Schedule;

/// Reason of the Ready condition when a run started now would fail a safety check.
pub const WOULD_BE_REFUSED: &str = "WouldBeRefused";

/// A GameDay and its runs.
#[derive(Debug, Clone, PartialEq)]
pub struct Calendar {
    /// The current time.
    pub now: Timestamp,
    /// Name of the GameDay.
    pub name: String,
    /// The creation timestamp.
    pub created: Timestamp,
    /// `metadata.generation`.
    pub generation: i64,
    /// The GameDay's spec.
    pub spec: GameDaySpec,
    /// The stored status.
    pub status: GameDayStatus,
    /// Its runs, in any order.
    pub runs: Vec<Known>,
    /// The reason a run started now would be refused.
    pub refusal: Option<String>,
}

/// An existing GameDayRun.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Known {
    /// The run's name.
    pub name: String,
    /// The run's UID.
    pub uid: String,
    /// The creation timestamp.
    pub created: Timestamp,
    /// The verdict, or `None` until the run finishes.
    pub verdict: Option<Verdict>,
}

/// Plans the next step for a GameDay.
pub fn plan(seen: &Calendar) -> Step {
    let schedule = schedule(&seen.spec);
    if let Ok(Some(schedule)) = &schedule
        && let Some(run) = due(seen, schedule)
    {
        return Step::Do(run);
    }
    if let Some(old) = first_beyond_the_limit(seen) {
        let Known { name, uid, .. } = old.clone();
        return Step::Do(Action::DeleteRun { name, uid });
    }
    let status = status(seen, &schedule);
    if status != seen.status {
        return Step::Do(Action::RecordDay(Box::new(status)));
    }
    Step::Wait(status.next_run.map_or(Timestamp::MAX, |next| next.0))
}

/// Validates the time zone and window even without a schedule, to report typos early.
fn schedule(spec: &GameDaySpec) -> Result<Option<Schedule>, String> {
    let cron = spec.schedule.as_deref();
    let schedule = Schedule::read(cron.unwrap_or("0 0 * * *"), &spec.time_zone, &spec.window)?;
    Ok(cron.map(|_| schedule))
}

/// Returns the name and default seed of the run scheduled at the given time.
fn run_of(seen: &Calendar, moment: Timestamp) -> (String, i64) {
    let number = moment.as_second() / 60;
    (format!("{}-{number}", seen.name), number)
}

/// Returns the action that creates the most recently scheduled run, if it may still start.
fn due(seen: &Calendar, schedule: &Schedule) -> Option<Action> {
    let moment = schedule.due(seen.now)?;
    let (name, number) = run_of(seen, moment);
    // Only a time announced in `status.nextRun` is due. This excludes times that passed while
    // suspended or unscheduled, and runs that were created and have since been deleted.
    let (last, next) = (&seen.status.last_run, &seen.status.next_run);
    let is_expected = match next {
        Some(next) => next.0 <= moment,
        // The GameDay may not have been reconciled yet.
        None => seen.status.observed_generation.is_none() && moment >= seen.created,
    };
    let had_its_run = last.as_ref().is_some_and(|last| last.name == name);
    let is_there = seen.runs.iter().any(|run| run.name == name);
    if seen.spec.suspend || !is_expected || had_its_run || is_there {
        return None;
    }
    let spec = GameDayRunSpec {
        game_day: Some(seen.name.clone()),
        seed: seen.spec.seed.unwrap_or(number),
        end_by: Some(Time(moment + schedule.window)),
        approved: false,
        stop: false,
        run: seen.spec.run.clone(),
    };
    Some(Action::CreateRun {
        name,
        spec: Box::new(spec),
    })
}

/// Finds the oldest run in a verdict group that exceeds its history limit. The groups are separate
/// so that repeated refusals do not displace failure reports.
fn first_beyond_the_limit(seen: &Calendar) -> Option<&Known> {
    let limit = seen.spec.history_limit;
    let kinds = [
        (limit.passed, [Verdict::Pass].as_slice()),
        (limit.others, &[Verdict::Fail, Verdict::Invalid]),
        (limit.others, &[Verdict::Refused, Verdict::Aborted]),
    ];
    kinds.into_iter().find_map(|(most, verdicts)| {
        let is_of_them = |run: &&Known| run.verdict.is_some_and(|it| verdicts.contains(&it));
        let mut runs: Vec<&Known> = seen.runs.iter().filter(is_of_them).collect();
        runs.sort_by_key(|run| (run.created, &run.name));
        let most = usize::try_from(most).unwrap_or_default().max(1);
        (runs.len() > most).then(|| runs[0])
    })
}

fn status(seen: &Calendar, schedule: &Result<Option<Schedule>, String>) -> GameDayStatus {
    let next = match schedule {
        Ok(Some(schedule)) if !seen.spec.suspend => schedule.next(seen.now),
        Ok(_) | Err(_) => None,
    };
    let (ready, reason, why) = match (schedule, next) {
        (Err(why), _) => ("False", "ScheduleUnreadable", why.clone()),
        (Ok(None), _) => (
            "True",
            "ByHand",
            "No schedule is set, so runs must be started manually.".to_owned(),
        ),
        (Ok(Some(_)), _) if seen.spec.suspend => (
            "True",
            "Suspended",
            "Scheduled runs are suspended by spec.suspend.".to_owned(),
        ),
        (Ok(Some(_)), Some(next)) => (
            "True",
            "Scheduled",
            format!("The next run starts at {next}."),
        ),
        (Ok(Some(_)), None) => (
            "False",
            "NeverComes",
            "No run will start because spec.schedule matches no date.".to_owned(),
        ),
    };
    let (ready, reason, why) = match &seen.refusal {
        Some(refusal) if ready == "True" && !seen.spec.suspend => (
            "False",
            WOULD_BE_REFUSED,
            format!("{why} A run would currently be refused. {refusal}"),
        ),
        Some(_) | None => (ready, reason, why),
    };
    GameDayStatus {
        observed_generation: Some(seen.generation),
        conditions: vec![condition(seen, ready, reason, &why)],
        why: Some(why),
        next_run: next.map(Time),
        last_run: last_run(seen),
        last_missed: last_missed(seen, schedule),
    }
}

/// Returns `status.nextRun` if its window expired without a run, otherwise the stored value.
fn last_missed(seen: &Calendar, schedule: &Result<Option<Schedule>, String>) -> Option<Time> {
    let came = || {
        let (schedule, next) = (schedule.as_ref().ok()?.as_ref()?, &seen.status.next_run);
        let next = next.as_ref()?;
        let is_over = seen.now >= next.0 + schedule.window;
        let (run, _) = run_of(seen, next.0);
        let was_made = seen.runs.iter().any(|one| one.name == run);
        (is_over && !was_made && !seen.spec.suspend).then(|| next.clone())
    };
    came().or_else(|| seen.status.last_missed.clone())
}

fn condition(seen: &Calendar, status: &str, reason: &str, message: &str) -> Condition {
    let before = seen
        .status
        .conditions
        .iter()
        .find(|before| before.type_ == "Ready");
    let since = before.filter(|before| before.status == status);
    let now = Time(Timestamp::from_second(seen.now.as_second()).unwrap_or(seen.now));
    Condition {
        type_: "Ready".to_owned(),
        status: status.to_owned(),
        reason: reason.to_owned(),
        message: message.to_owned(),
        last_transition_time: since.map_or(now, |before| before.last_transition_time.clone()),
        observed_generation: Some(seen.generation),
    }
}

/// Returns the newest run, or the stored value if all runs have been deleted.
fn last_run(seen: &Calendar) -> Option<LastRun> {
    let last = seen.runs.iter().max_by_key(|run| (run.created, &run.name));
    let last = last.map(|run| LastRun {
        name: run.name.clone(),
        verdict: run.verdict,
    });
    last.or_else(|| seen.status.last_run.clone())
}

#[cfg(test)]
mod tests;
