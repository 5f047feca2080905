//! Checks the recorded status against the write history, kstatus and `kubectl wait`.

use std::time::Duration;

use serde::Deserialize;

use super::recording::SignalRecording;
use super::spans::{Span, coalesce, intersect, length, longest, subtract};
use super::status::StatusVersion;
use testbed::harness::StatusSnapshot;
use testbed::workload::{WriteHistory, successful_probe_times};

/// How long the status may be stale while there is a leader. Equals `DETECTION_SECONDS_MAX`.
const STALE_STATUS_MICROS_MAX: u64 = 10_000_000;
/// A longer gap between acknowledged probes counts as an outage.
const PROBE_GAP_MICROS_MAX: u64 = 1_000_000;

/// Reports periods in which the Available condition contradicted the write history for too long.
pub(in crate::drill) fn check_available_condition(
    recording: &SignalRecording,
    history: &WriteHistory,
) -> Vec<String> {
    contradictions(recording, &successful_probe_times(history))
}

fn contradictions(recording: &SignalRecording, good: &[u64]) -> Vec<String> {
    let flowing = coalesce(good, PROBE_GAP_MICROS_MAX);
    let away: Vec<Span> = flowing
        .windows(2)
        .map(|pair| (pair[0].1, pair[1].0))
        .collect();
    // Of what Kubernetes' own proxies do late no status knows.
    let away = subtract(&away, &recording.stale_routing);
    let led = recording.leader_spans();
    let cases = [
        ("True", away, "no write was acknowledged"),
        ("False", flowing, "writes were acknowledged"),
    ];
    let mut found = Vec::new();
    for (status, facts, words) in cases {
        let said = spans_where(recording, |picture| {
            let available = picture.condition("Available");
            available.is_some_and(|available| available.status == status)
        });
        let mistaken = longest(&intersect(&intersect(&facts, &said), &led));
        if let Some(span) = mistaken.filter(|span| length(span) > STALE_STATUS_MICROS_MAX) {
            let seconds = |micros: u64| Duration::from_micros(micros).as_secs_f64();
            found.push(format!(
                "the status was Available={status} for {:.1} s starting at {:.1} s, but {words}",
                seconds(length(&span)),
                seconds(span.0.saturating_sub(recording.began_micros))
            ));
        }
    }
    found
}

/// The periods in which the status satisfied the predicate.
fn spans_where(
    recording: &SignalRecording,
    predicate: impl Fn(&StatusSnapshot) -> bool,
) -> Vec<Span> {
    let begins = recording.versions.iter().map(|version| version.at_micros);
    let ends = begins.skip(1).chain([recording.ended_micros]);
    let versions = recording.versions.iter().zip(ends);
    let so = versions.filter(|(version, _)| predicate(&version.snapshot));
    let mut spans: Vec<Span> = Vec::new();
    for (version, until) in so {
        match spans.last_mut() {
            Some((_, last)) if *last == version.at_micros => *last = until,
            Some(_) | None => spans.push((version.at_micros, until)),
        }
    }
    spans
}

/// A line of kstatus.
#[derive(Deserialize)]
struct KstatusResult {
    status: String,
    message: String,
}

/// All recorded versions as JSON lines.
pub(in crate::drill) fn kstatus_input(recording: &SignalRecording) -> String {
    let resources = recording
        .versions
        .iter()
        .map(|version| &version.snapshot.resource);
    let documents = resources.filter_map(|resource| serde_json::to_string(resource).ok());
    documents.map(|document| document + "\n").collect()
}

/// Reports versions on which kstatus and `kubectl wait --for=condition=Ready` disagree.
pub(in crate::drill) fn check_kstatus(recording: &SignalRecording, answer: &str) -> Vec<String> {
    let judged: Vec<KstatusResult> = answer
        .lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect();
    if judged.len() != recording.versions.len() {
        let versions = recording.versions.len();
        let judged = judged.len();
        return vec![format!("kstatus evaluated {judged} of {versions} versions")];
    }
    let pairs = recording.versions.iter().zip(&judged);
    let differ = pairs.filter(|(version, judged)| {
        (judged.status == "Current") != is_ready_for_kubectl_wait(&version.snapshot)
    });
    differ
        .map(
            |(StatusVersion { snapshot, .. }, KstatusResult { status, message })| {
                let ready = snapshot
                    .condition("Ready")
                    .map_or("absent", |ready| ready.status.as_str());
                format!(
                    "kstatus reports {status} ({message}), but Ready is {ready}: {}",
                    snapshot.summary()
                )
            },
        )
        .collect()
}

/// Whether Ready is True for the current generation. As in kubectl, the condition's
/// `observedGeneration` takes precedence over that of the status.
fn is_ready_for_kubectl_wait(picture: &StatusSnapshot) -> bool {
    let status = picture.resource.status.as_ref();
    picture.condition("Ready").is_some_and(|ready| {
        let of_status = status.and_then(|status| status.observed_generation);
        let seen = ready.observed_generation.or(of_status);
        ready.status == "True" && seen >= picture.resource.metadata.generation
    })
}

#[cfg(test)]
mod tests {
    use super::super::tests::parse_recording;
    use super::*;

    /// Writes are answered ten times a second, except between these seconds.
    fn probes_with_outage(from: u64, until: u64) -> Vec<u64> {
        let probes = (0..600).map(|tenth| tenth * 100_000);
        let away = from * 1_000_000 + 1..until * 1_000_000;
        probes.filter(|at| !away.contains(at)).collect()
    }

    const AVAILABLE_STATUS: &str = "0 status Available=True Ready=True";

    #[test]
    fn detects_unreported_outage() {
        let silent = parse_recording(AVAILABLE_STATUS);
        assert_eq!(
            contradictions(&silent, &probes_with_outage(20, 29)),
            [""; 0]
        );
        let found = contradictions(&silent, &probes_with_outage(20, 35));
        assert_eq!(
            found,
            [
                "the status was Available=True for 15.0 s starting at 20.0 s, but no write was \
                 acknowledged"
            ]
        );
        let told = parse_recording(&format!(
            "{AVAILABLE_STATUS}\n26 status Available=False\n35 status Available=True"
        ));
        assert_eq!(contradictions(&told, &probes_with_outage(20, 35)), [""; 0]);
    }

    #[test]
    fn ignores_outage_during_stale_routing() {
        let mut silent = parse_recording(AVAILABLE_STATUS);
        silent.stale_routing = vec![(19_000_000, 26_000_000)];
        assert_eq!(
            contradictions(&silent, &probes_with_outage(20, 35)),
            [""; 0]
        );
        assert_eq!(
            contradictions(&silent, &probes_with_outage(20, 37)).len(),
            1
        );
    }

    #[test]
    fn ignores_outage_without_leader() {
        let mut silent = parse_recording(AVAILABLE_STATUS);
        silent
            .counts
            .leader_times
            .retain(|at| !(21_000_000..34_000_000).contains(at));
        assert_eq!(
            contradictions(&silent, &probes_with_outage(20, 35)),
            [""; 0]
        );
    }

    #[test]
    fn serving_cluster_may_be_unknown_but_not_unavailable() {
        let said = |status: &str| {
            let picture = format!(
                "{AVAILABLE_STATUS}\n10 status Available={status}\n25 status Available=True"
            );
            contradictions(&parse_recording(&picture), &probes_with_outage(0, 0)).len()
        };
        assert_eq!((said("False"), said("Unknown")), (1, 0));
    }

    #[test]
    fn kstatus_and_kubectl_agree_at_every_version() {
        let recording = parse_recording("0 status Ready=True\n1 status Ready=False");
        let line = |status: &str| format!("{{\"status\":\"{status}\",\"message\":\"m\"}}\n");
        let good = line("Current") + &line("InProgress");
        assert_eq!(check_kstatus(&recording, &good), [""; 0]);
        let bad = line("Current") + &line("Current");
        assert_eq!(check_kstatus(&recording, &bad).len(), 1);
        let short = line("Current");
        assert_eq!(
            check_kstatus(&recording, &short),
            ["kstatus evaluated 1 of 2 versions"]
        );
        assert_eq!(kstatus_input(&recording).lines().count(), 2);
    }

    #[test]
    fn ignores_ready_condition_of_old_generation() {
        let mut recording = parse_recording("0 status Ready=True");
        assert!(is_ready_for_kubectl_wait(&recording.versions[0].snapshot));
        recording.versions[0].snapshot.resource.metadata.generation = Some(2);
        assert!(!is_ready_for_kubectl_wait(&recording.versions[0].snapshot));
    }
}
