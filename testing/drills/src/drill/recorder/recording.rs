//! The signals recorded during one drill.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::time::Duration;

use k8s_openapi::api::core::v1::Event;

use super::logs::{CLUSTER_EVALUATED, EVENT_PUBLISHED, OperatorLogLine};
use super::metrics::MetricChanges;
use super::spans::{Span, coalesce, intersect, total};
use super::status::StatusVersion;
use crate::drill::stale_cache::OPERATOR_REPLICAS;

/// Leadership is scraped once a second, and a scrape can take another second.
const LEADER_SAMPLE_GAP_MICROS_MAX: u64 = 3_000_000;
/// The reporting component of the operator's events.
const CONTROLLER: &str = "katazuke";

/// An event that the operator published during the drill.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RecordedEvent {
    pub(super) reason: String,
    pub(super) note: String,
    pub(super) kind: String,
    pub(super) name: String,
}

impl RecordedEvent {
    /// Returns `None` for events from other components.
    pub(super) fn of(event: &Event) -> Option<Self> {
        let about = &event.involved_object;
        (event.reporting_component.as_deref() == Some(CONTROLLER)).then(|| Self {
            reason: event.reason.clone().unwrap_or_default(),
            note: event.message.clone().unwrap_or_default(),
            kind: about.kind.clone().unwrap_or_default(),
            name: about.name.clone().unwrap_or_default(),
        })
    }
}

/// The input of the signal checks.
#[derive(Debug, Clone)]
pub(in crate::drill) struct SignalRecording {
    pub(super) began_micros: u64,
    pub(super) ended_micros: u64,
    /// When something was broken, in order.
    pub(super) fault_times: Vec<u64>,
    /// When clients may have been led by what was before.
    pub(super) stale_routing: Vec<Span>,
    pub(super) versions: Vec<StatusVersion>,
    pub(super) events: Vec<RecordedEvent>,
    pub(super) lines: BTreeSet<OperatorLogLine>,
    pub(super) counts: MetricChanges,
}

impl SignalRecording {
    /// Lines with this message.
    pub(super) fn lines(&self, message: &str) -> impl Iterator<Item = &OperatorLogLine> {
        let message = message.to_owned();
        self.lines
            .iter()
            .filter(move |line| line.message == message)
    }

    /// One log line for each time an event was published.
    pub(super) fn event_log_lines(&self) -> impl Iterator<Item = &OperatorLogLine> {
        self.lines(EVENT_PUBLISHED)
    }

    /// The periods with an operator leader.
    pub(super) fn leader_spans(&self) -> Vec<Span> {
        coalesce(&self.counts.leader_times, LEADER_SAMPLE_GAP_MICROS_MAX)
    }

    /// Whether an operator restarted, in which case its last logs and metrics may be missing.
    pub(super) fn operators_changed(&self) -> bool {
        self.counts.container_ids.len() > OPERATOR_REPLICAS
    }

    /// The time to the first unhealthy status or event from the latest fault before it, excluding
    /// periods without a leader.
    pub(super) fn detection_time(&self) -> Option<Duration> {
        let first = self
            .fault_times
            .first()
            .copied()
            .unwrap_or(self.began_micros);
        let mut versions = self.versions.iter();
        let status = versions.find(|version| {
            version.at_micros >= first && !version.snapshot.is_condition_true("Healthy")
        });
        let mut told = self.event_log_lines().map(OperatorLogLine::at_micros);
        let event = told.find(|at| *at >= first);
        let word = status
            .map(|version| version.at_micros)
            .into_iter()
            .chain(event)
            .min()?;
        let before = self.fault_times.iter().rfind(|struck| **struck <= word);
        let struck = before.copied().unwrap_or(first);
        let led = total(&intersect(&self.leader_spans(), &[(struck, word)]));
        Some(Duration::from_micros(led))
    }

    /// Formats all signals in chronological order.
    pub(in crate::drill) fn timeline(&self) -> String {
        let mut lines: Vec<(u64, String)> = Vec::new();
        for struck in &self.fault_times {
            lines.push((*struck, "-- fault injected".to_owned()));
        }
        for version in &self.versions {
            lines.push((version.at_micros, format_status(version)));
        }
        for line in &self.lines {
            let message = &line.message;
            let situation = line.situation.as_deref();
            let reason = line.reason.as_deref().unwrap_or_default();
            let note = line.note.as_deref().unwrap_or_default();
            let words = match message.as_str() {
                CLUSTER_EVALUATED => format!("situation {}", situation.unwrap_or_default()),
                _ => format!("{message} {reason} {note}"),
            };
            lines.push((line.at_micros(), words));
        }
        for (from, until) in self.leader_spans() {
            lines.push((from, "-- operator leader active".to_owned()));
            lines.push((until, "-- no operator leader observed".to_owned()));
        }
        lines.sort();
        let mut text = String::new();
        for (at, words) in lines {
            let seconds = i128::from(at) - i128::from(self.began_micros);
            // Writing to a String does not fail.
            let _ = writeln!(text, "{:>8} ms  {words}", seconds / 1000);
        }
        text
    }
}

fn format_status(version: &StatusVersion) -> String {
    let snapshot = &version.snapshot;
    let conditions: Vec<String> = snapshot
        .resource
        .status
        .iter()
        .flat_map(|s| &s.conditions)
        .map(|one| format!("{}={}/{}", one.type_, one.status, one.reason))
        .collect();
    format!("status {}: {}", snapshot.summary(), conditions.join(" "))
}

/// When the event last occurred, plus a second because Kubernetes may truncate timestamps.
pub(in crate::drill) fn last_observed_micros(event: &Event) -> u64 {
    let series = event
        .series
        .as_ref()
        .and_then(|series| series.last_observed_time.as_ref());
    let times = [
        series.map(|time| time.0),
        event.event_time.as_ref().map(|time| time.0),
        event.last_timestamp.as_ref().map(|time| time.0),
    ];
    let last = times.into_iter().flatten().max();
    last.and_then(|time| u64::try_from(time.as_microsecond()).ok())
        .map_or(0, |micros| micros + 999_999)
}
