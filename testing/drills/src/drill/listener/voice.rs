//! Checks that the operator reported a fault correctly (docs/testing.md, V1 to V6).

use std::collections::BTreeMap;

use gtid::GtidSet;
use katazuke_core::Situation;

use super::heard::{Happening, Heard};
use super::lines::{JUDGED, Line, TOLD, UNANSWERED};
use crate::drill::voices::{Condition, Voice};

/// The limit from a fault to its first signal: twice the drills' `silenceSeconds` of 5. The first
/// period detects the failure. The second covers confirming it, the first recovery actions (which
/// delay the status by up to 2 s) and the status update.
const FIRST_WORD_SECONDS_MAX: f64 = 10.0;
/// The limit for identical events on one object. Twice the operator's rate limit, because the
/// leader may change within the minute.
const TOLD_A_MINUTE_MAX: usize = 8;
const MINUTE_MICROS: u64 = 60_000_000;
/// A counter of seconds for each situation that was entered, however short.
const SITUATIONS: &str = "katazuke_cluster_situation_seconds_total";
/// 1 for the status that a condition has, 0 for the others.
const CONDITIONS: &str = "katazuke_cluster_condition";
const WRITES: &str = "katazuke_api_writes_total";
const REFUSALS: &str = "katazuke_cluster_refusals_total";

/// The signals that reported a fault, for the results table.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Spoken {
    /// Situation, condition, event, metric and line of the log, as cells; empty where
    /// nothing had to be heard.
    pub cells: [String; 5],
    /// From the fault to the first word of it.
    pub seconds: Option<f64>,
}

/// Returns the violations and the observed signals. Without expected signals, only the general
/// rules are checked.
pub(in crate::drill) fn amiss(voice: Option<&Voice>, heard: &Heard) -> (Vec<String>, Spoken) {
    let mut amiss = Vec::new();
    let spoken = match voice {
        Some(voice) => spoken(voice, heard, &mut amiss),
        None => Spoken::default(),
    };
    amiss.extend(unnamed_gates(heard));
    amiss.extend(repeated(heard));
    amiss.extend(without_a_pass(heard));
    amiss.extend(unnamed_transactions(heard));
    amiss.extend(without_a_field(heard));
    (amiss, spoken)
}

/// Checks that the expected signals appeared in time (V1).
fn spoken(voice: &Voice, heard: &Heard, amiss: &mut Vec<String>) -> Spoken {
    match voice {
        Voice::Says {
            situations,
            condition,
            events,
        } => {
            let spoken = of_the_cluster((situations, condition, events), heard, amiss);
            in_time(spoken, heard, amiss)
        }
        Voice::Mends { event, writes } => {
            in_time(mended(event, writes, heard, amiss), heard, amiss)
        }
        Voice::Refuses { condition, event } => {
            in_time(refused(condition, event, heard, amiss), heard, amiss)
        }
        Voice::OfTheOperator { line } => {
            let found = heard.lines(line).next().map(|line| code(&line.message));
            let log = needed(amiss, &format!("log message \"{line}\""), found);
            [
                String::new(),
                String::new(),
                String::new(),
                String::new(),
                log,
            ]
            .into()
        }
        Voice::Silent { because } => {
            let mut pictures = heard.versions.iter().map(|version| &version.picture);
            if let Some(picture) = pictures.find(|picture| !picture.is("Healthy")) {
                let said = picture.sentence();
                amiss.push(format!(
                    "V1: the cluster should have stayed Healthy ({because}): {said}"
                ));
            }
            nothing(because)
        }
    }
}

impl From<[String; 5]> for Spoken {
    fn from(cells: [String; 5]) -> Self {
        Self {
            cells,
            seconds: None,
        }
    }
}

fn nothing(because: &str) -> Spoken {
    let mut cells = <[String; 5]>::default();
    cells[0] = format!("none expected: {because}");
    cells.into()
}

fn code(words: &str) -> String {
    format!("`{words}`")
}

/// Returns the signal, or records a violation if it is missing.
fn needed(amiss: &mut Vec<String>, what: &str, found: Option<String>) -> String {
    if found.is_none() {
        amiss.push(format!("V1: missing signal: {what}"));
    }
    found.unwrap_or_default()
}

fn of_the_cluster(
    (situations, condition, events): (&[Situation], &Condition, &[&str]),
    heard: &Heard,
    amiss: &mut Vec<String>,
) -> Spoken {
    let line = judged(situations, heard);
    let found = line.and_then(|line| line.situation.clone());
    let situation = needed(
        amiss,
        &format!("a logged situation in {situations:?}"),
        found,
    );
    let condition = seen(condition, heard, amiss);
    let event = needed(
        amiss,
        &format!("an event in {events:?}"),
        event(events, heard),
    );
    let metric = counted((SITUATIONS, "situation", &situation), heard, amiss);
    let log = format!("{JUDGED}, situation={situation}");
    [situation, condition, event, metric, log]
        .map(|cell| code(&cell))
        .into()
}

/// Requires the condition in at least one status version.
fn seen(condition: &Condition, heard: &Heard, amiss: &mut Vec<String>) -> String {
    let found = heard.versions.iter().find_map(|version| {
        let found = version.picture.condition(condition.kind)?;
        let is_it = condition.reason.is_none_or(|reason| reason == found.reason);
        (found.status == condition.status && is_it).then(|| in_words(condition, &found.reason))
    });
    let wanted = in_words(condition, condition.reason.unwrap_or("any reason"));
    needed(amiss, &wanted, found)
}

fn refused(condition: &Condition, reason: &str, heard: &Heard, amiss: &mut Vec<String>) -> Spoken {
    let metric = counted((CONDITIONS, "condition", condition.kind), heard, amiss);
    let condition = seen(condition, heard, amiss);
    let event = needed(amiss, reason, event(&[reason], heard));
    let log = format!("{TOLD}, reason={reason}");
    let [condition, event, metric, log] = [condition, event, metric, log].map(|cell| code(&cell));
    [String::new(), condition, event, metric, log].into()
}

fn mended(reason: &str, writes: &str, heard: &Heard, amiss: &mut Vec<String>) -> Spoken {
    let event = needed(amiss, reason, event(&[reason], heard));
    let metric = counted((WRITES, "resource", writes), heard, amiss);
    let log = format!("{TOLD}, reason={reason}");
    let [event, metric, log] = [event, metric, log].map(|cell| code(&cell));
    [String::new(), String::new(), event, metric, log].into()
}

fn counted(
    (name, label, value): (&str, &str, &str),
    heard: &Heard,
    amiss: &mut Vec<String>,
) -> String {
    let metric = format!("{name}{{{label}=\"{value}\"}}");
    let grew = heard.counts.grew(name, label, value);
    needed(amiss, &metric, grew.then(|| metric.clone()))
}

/// Checks the time to the first signal, which need not be an expected one.
fn in_time(spoken: Spoken, heard: &Heard, amiss: &mut Vec<String>) -> Spoken {
    let seconds = heard.first_word().map(|word| word.as_secs_f64());
    if let Some(seconds) = seconds.filter(|seconds| *seconds > FIRST_WORD_SECONDS_MAX) {
        amiss.push(format!(
            "V1: the first signal appeared after {seconds:.1} s with an active leader; the \
             limit is {FIRST_WORD_SECONDS_MAX} s"
        ));
    }
    Spoken { seconds, ..spoken }
}

fn in_words(condition: &Condition, reason: &str) -> String {
    format!("{}={} ({reason})", condition.kind, condition.status)
}

/// Finds a log line with one of `situations`, or any but Healthy if the list is empty. Prefers one
/// that is also in the metrics, which a new leader updates only after it has reached all agents.
fn judged<'a>(situations: &[Situation], heard: &'a Heard) -> Option<&'a Line> {
    let words: Vec<String> = situations.iter().map(|one| format!("{one:?}")).collect();
    let healthy = format!("{:?}", Situation::Healthy);
    let is_one = |situation: &String| match words.is_empty() {
        true => *situation != healthy,
        false => words.contains(situation),
    };
    let lines = heard.lines(JUDGED);
    let lines: Vec<&Line> = lines
        .filter(|line| line.situation.as_ref().is_some_and(is_one))
        .collect();
    let is_counted = |line: &&Line| {
        let situation = line.situation.as_ref();
        situation.is_some_and(|one| heard.counts.grew(SITUATIONS, "situation", one))
    };
    let counted = lines.iter().copied().find(is_counted);
    counted.or_else(|| lines.first().copied())
}

/// Finds a reason that appears both as an event and in the log.
fn event(reasons: &[&str], heard: &Heard) -> Option<String> {
    let mut events = heard.events.iter().map(|event| &event.reason);
    let found = events.find(|reason| reasons.contains(&reason.as_str()))?;
    let mut told = heard.told().filter_map(|line| line.reason.as_ref());
    told.find(|reason| *reason == found).cloned()
}

/// A rejected command's event must name the failed precondition, matching the metric's `gate` label
/// (V2).
fn unnamed_gates(heard: &Heard) -> Vec<String> {
    let refused = heard.events.iter();
    let refused = refused.filter(|event| event.reason == "OrderRefused");
    let unnamed = refused.filter(|event| {
        let gate = event
            .note
            .split_once(" (")
            .and_then(|(_, rest)| rest.split_once("): "));
        // The counters of an operator that died went with it.
        let is_counted =
            |gate: &str| heard.operators_changed() || heard.counts.grew(REFUSALS, "gate", gate);
        gate.is_none_or(|(gate, _)| gate.is_empty() || !is_counted(gate))
    });
    unnamed
        .map(|event| {
            format!(
                "V2: rejection reason missing from the event or metric: {}",
                event.note
            )
        })
        .collect()
}

/// Limits repeated events. Messages that differ only in numbers count as identical (V3).
fn repeated(heard: &Heard) -> Vec<String> {
    let mut times: BTreeMap<(&str, &str, String), Vec<u64>> = BTreeMap::new();
    for line in heard.told() {
        let reason = line.reason.as_deref().unwrap_or_default();
        let name = line.name.as_deref().unwrap_or_default();
        let words = without_numbers(line.note.as_deref().unwrap_or_default());
        let told = times.entry((reason, name, words)).or_default();
        told.push(line.at_micros());
    }
    let too_often = times.into_iter().filter(|(_, times)| {
        let mut windows = times.windows(TOLD_A_MINUTE_MAX + 1);
        windows.any(|window| window[TOLD_A_MINUTE_MAX] - window[0] < MINUTE_MICROS)
    });
    too_often
        .map(|((reason, name, words), times)| {
            format!(
                "V3: event {reason} was published {} times for {name}, exceeding \
                 {TOLD_A_MINUTE_MAX} per minute: {words}",
                times.len()
            )
        })
        .collect()
}

/// Without the numbers that stand alone: `shop-1` is a name.
fn without_numbers(note: &str) -> String {
    let words = note.split(' ').filter(|word| {
        let bare = word.trim_matches(|letter: char| !letter.is_alphanumeric());
        bare.is_empty() || !bare.chars().all(|letter| letter.is_ascii_digit())
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Every event must have a log line that identifies its reconcile pass (V4).
fn without_a_pass(heard: &Heard) -> Vec<String> {
    let is_of_no_pass =
        |line: &&Line| line.pass.is_none() || line.cluster.is_none() || line.epoch.is_none();
    let lines = heard.told().filter(is_of_no_pass).map(|line| {
        let reason = line.reason.as_deref().unwrap_or_default();
        format!("V4: the log line of event {reason} lacks pass, cluster or epoch")
    });
    let has_a_line = |event: &Happening| {
        let sent = UNANSWERED.iter().flat_map(|message| heard.lines(message));
        heard.told().chain(sent).any(|line| {
            line.reason.as_ref() == Some(&event.reason)
                && line.note.as_ref() == Some(&event.note)
                && line.name.as_ref() == Some(&event.name)
        })
    };
    // Whoever died between the two took the line along.
    let events = heard.events.iter().filter(|_| !heard.operators_changed());
    let events = events.filter(|event| !has_a_line(event)).map(|event| {
        let Happening { reason, name, .. } = event;
        format!("V4: no log line for event {reason} on {name}")
    });
    lines.chain(events).collect()
}

/// Errant and rolled-back transactions must be reported by GTID (V5).
fn unnamed_transactions(heard: &Heard) -> Vec<String> {
    let status = heard.versions.iter().filter_map(|version| {
        let status = version.picture.resource.status.as_ref()?;
        let unnamed = status.instances.iter().find(|instance| {
            let gtids = instance.errant_gtids.as_deref().unwrap_or_default();
            instance.situation == "ErrantUnproven" && !names_transactions(gtids)
        })?;
        Some(format!("V5: the status of {} names no GTIDs", unnamed.name))
    });
    let about = ["ErrantUnproven", "TailTrimmed", "TailKept"];
    let events = heard
        .events
        .iter()
        .filter(|event| about.contains(&event.reason.as_str()) && !names_transactions(&event.note));
    let events = events.map(|event| format!("V5: {} names no GTIDs: {}", event.reason, event.note));
    let mut unnamed: Vec<String> = status.chain(events).collect();
    unnamed.dedup();
    unnamed
}

/// Looks only for a server UUID and one digit, because long GTID sets are truncated.
fn names_transactions(text: &str) -> bool {
    text.split([' ', ',']).any(|word| {
        let (server, first) = (word.get(..37), word.get(37..38));
        let is_server = server.filter(|server| server.ends_with(':'));
        let first = first.filter(|first| first.chars().all(|letter| letter.is_ascii_digit()));
        let gtid = is_server.zip(first);
        gtid.is_some_and(|(server, _)| format!("{server}1").parse::<GtidSet>().is_ok())
    })
}

/// An event for a reverted variable must name the spec field to use, if there is one (V6).
fn without_a_field(heard: &Heard) -> Vec<String> {
    let put_back = heard.events.iter();
    let put_back = put_back.filter(|event| event.reason == "SettingPutBack");
    let silent = put_back.filter(|event| {
        !event.note.contains("set spec.") && !event.note.contains("no field of the spec")
    });
    silent
        .map(|event| {
            format!(
                "V6: the event names no spec field to set instead: {}",
                event.note
            )
        })
        .collect()
}

#[cfg(test)]
mod tests;
