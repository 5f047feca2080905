//! Checks the recorded status against the write history, kstatus and `kubectl wait`.

use std::time::Duration;

use serde::Deserialize;

use super::heard::Heard;
use super::spans::{Span, both, joined, length, longest, without};
use super::status::Version;
use testbed::stage::Picture;
use testbed::workload::{History, good_probes};

/// How long the status may be stale while there is a leader. Equals `DETECTION_SECONDS_MAX`.
const MISTAKEN_MICROS_MAX: u64 = 10_000_000;
/// A longer gap between acknowledged probes counts as an outage.
const FLOWING_APART_MICROS_MAX: u64 = 1_000_000;

/// Reports periods in which the Available condition contradicted the write history for too long.
pub(in crate::drill) fn status_disagrees(heard: &Heard, history: &History) -> Vec<String> {
    contradictions(heard, &good_probes(history))
}

fn contradictions(heard: &Heard, good: &[u64]) -> Vec<String> {
    let flowing = joined(good, FLOWING_APART_MICROS_MAX);
    let away: Vec<Span> = flowing
        .windows(2)
        .map(|pair| (pair[0].1, pair[1].0))
        .collect();
    // Of what Kubernetes' own proxies do late no status knows.
    let away = without(&away, &heard.unled);
    let led = heard.led();
    let cases = [
        ("True", away, "no write was acknowledged"),
        ("False", flowing, "writes were acknowledged"),
    ];
    let mut found = Vec::new();
    for (status, facts, words) in cases {
        let said = said(heard, |picture| {
            let available = picture.condition("Available");
            available.is_some_and(|available| available.status == status)
        });
        let mistaken = longest(&both(&both(&facts, &said), &led));
        if let Some(span) = mistaken.filter(|span| length(span) > MISTAKEN_MICROS_MAX) {
            let seconds = |micros: u64| Duration::from_micros(micros).as_secs_f64();
            found.push(format!(
                "the status was Available={status} for {:.1} s starting at {:.1} s, but {words}",
                seconds(length(&span)),
                seconds(span.0.saturating_sub(heard.began_micros))
            ));
        }
    }
    found
}

/// The periods in which the status satisfied the predicate.
fn said(heard: &Heard, is_so: impl Fn(&Picture) -> bool) -> Vec<Span> {
    let begins = heard.versions.iter().map(|version| version.at_micros);
    let ends = begins.skip(1).chain([heard.ended_micros]);
    let versions = heard.versions.iter().zip(ends);
    let so = versions.filter(|(version, _)| is_so(&version.picture));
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
struct Judged {
    status: String,
    message: String,
}

/// All recorded versions as JSON lines.
pub(in crate::drill) fn documents(heard: &Heard) -> String {
    let resources = heard
        .versions
        .iter()
        .map(|version| &version.picture.resource);
    let documents = resources.filter_map(|resource| serde_json::to_string(resource).ok());
    documents.map(|document| document + "\n").collect()
}

/// Reports versions on which kstatus and `kubectl wait --for=condition=Ready` disagree.
pub(in crate::drill) fn kstatus_disagrees(heard: &Heard, answer: &str) -> Vec<String> {
    let judged: Vec<Judged> = answer
        .lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect();
    if judged.len() != heard.versions.len() {
        let (versions, judged) = (heard.versions.len(), judged.len());
        return vec![format!("kstatus evaluated {judged} of {versions} versions")];
    }
    let pairs = heard.versions.iter().zip(&judged);
    let differ = pairs.filter(|(version, judged)| {
        (judged.status == "Current") != is_waited_for(&version.picture)
    });
    differ
        .map(|(Version { picture, .. }, Judged { status, message })| {
            let ready = picture.condition("Ready");
            let ready = ready.map_or("absent", |ready| ready.status.as_str());
            format!(
                "kstatus reports {status} ({message}), but Ready is {ready}: {}",
                picture.sentence()
            )
        })
        .collect()
}

/// Whether Ready is True for the current generation. As in kubectl, the condition's
/// `observedGeneration` takes precedence over that of the status.
fn is_waited_for(picture: &Picture) -> bool {
    let status = picture.resource.status.as_ref();
    picture.condition("Ready").is_some_and(|ready| {
        let of_status = status.and_then(|status| status.observed_generation);
        let seen = ready.observed_generation.or(of_status);
        ready.status == "True" && seen >= picture.resource.metadata.generation
    })
}

#[cfg(test)]
mod tests {
    use super::super::tests::heard;
    use super::*;

    /// Writes are answered ten times a second, except between these seconds.
    fn except(from: u64, until: u64) -> Vec<u64> {
        let probes = (0..600).map(|tenth| tenth * 100_000);
        let away = from * 1_000_000 + 1..until * 1_000_000;
        probes.filter(|at| !away.contains(at)).collect()
    }

    const SERVES: &str = "0 status Available=True Ready=True";

    #[test]
    fn an_outage_that_the_status_does_not_tell_is_a_contradiction() {
        let silent = heard(SERVES);
        assert_eq!(contradictions(&silent, &except(20, 29)), [""; 0]);
        let found = contradictions(&silent, &except(20, 35));
        assert_eq!(
            found,
            [
                "the status was Available=True for 15.0 s starting at 20.0 s, but no write was \
                 acknowledged"
            ]
        );
        let told = heard(&format!(
            "{SERVES}\n26 status Available=False\n35 status Available=True"
        ));
        assert_eq!(contradictions(&told, &except(20, 35)), [""; 0]);
    }

    #[test]
    fn nobody_knows_where_clients_are_led_until_kube_proxy_follows() {
        let mut silent = heard(SERVES);
        silent.unled = vec![(19_000_000, 26_000_000)];
        assert_eq!(contradictions(&silent, &except(20, 35)), [""; 0]);
        assert_eq!(contradictions(&silent, &except(20, 37)).len(), 1);
    }

    #[test]
    fn nobody_contradicts_while_nobody_leads() {
        let mut silent = heard(SERVES);
        silent
            .counts
            .led
            .retain(|at| !(21_000_000..34_000_000).contains(at));
        assert_eq!(contradictions(&silent, &except(20, 35)), [""; 0]);
    }

    #[test]
    fn a_cluster_that_serves_is_not_called_unavailable_but_may_be_unknown() {
        let said = |status: &str| {
            let picture =
                format!("{SERVES}\n10 status Available={status}\n25 status Available=True");
            contradictions(&heard(&picture), &except(0, 0)).len()
        };
        assert_eq!((said("False"), said("Unknown")), (1, 0));
    }

    #[test]
    fn kstatus_and_kubectl_agree_at_every_version() {
        let heard = heard("0 status Ready=True\n1 status Ready=False");
        let line = |status: &str| format!("{{\"status\":\"{status}\",\"message\":\"m\"}}\n");
        let good = line("Current") + &line("InProgress");
        assert_eq!(kstatus_disagrees(&heard, &good), [""; 0]);
        let bad = line("Current") + &line("Current");
        assert_eq!(kstatus_disagrees(&heard, &bad).len(), 1);
        let short = line("Current");
        assert_eq!(
            kstatus_disagrees(&heard, &short),
            ["kstatus evaluated 1 of 2 versions"]
        );
        assert_eq!(documents(&heard).lines().count(), 2);
    }

    #[test]
    fn a_condition_of_a_former_spec_is_not_waited_for() {
        let mut heard = heard("0 status Ready=True");
        assert!(is_waited_for(&heard.versions[0].picture));
        heard.versions[0].picture.resource.metadata.generation = Some(2);
        assert!(!is_waited_for(&heard.versions[0].picture));
    }
}
