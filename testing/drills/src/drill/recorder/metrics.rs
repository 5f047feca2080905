//! Scrapes operator metrics through the API server. Scrapes run every second because counters reset
//! on a restart or a change of leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, Client};
use manifests::OPERATOR_NAMESPACE;
use wire::layout::PROBE_PORT;

use testbed::harness::{MysqlClusterName, TestHarness};
use testbed::workload::wall_micros;

/// Needed because the Pod proxy blocks on a frozen operator.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(1);
/// A series for the situation that a cluster is in.
const SITUATION: &str = "katazuke_cluster_situation";
/// Exported by the leader only.
const LEADER_SAMPLE: &str = "katazuke_leading 1";

/// Container ID and series. Counters start at 0 in each container.
type SeriesKey = (String, String);

/// Tracks which series changed since the first scrape.
#[derive(Debug, Clone, Default)]
pub(super) struct MetricChanges {
    last: BTreeMap<SeriesKey, f64>,
    /// Those that are not what they were before the fault.
    grown: BTreeSet<String>,
    /// When an operator said that it leads.
    pub(super) leader_times: Vec<u64>,
    /// Lives of operators, in the order in which they were seen.
    pub(super) container_ids: Vec<String>,
}

impl MetricChanges {
    /// Returns the container ID and metrics of each operator that responds.
    pub(super) async fn scrape_operators(client: &Client) -> Vec<(String, String)> {
        let pods: Api<Pod> = Api::namespaced(client.clone(), OPERATOR_NAMESPACE);
        let all = ListParams::default();
        let Ok(Ok(list)) = tokio::time::timeout(SCRAPE_TIMEOUT, pods.list(&all)).await else {
            return Vec::new();
        };
        let lives = list.items.iter().filter_map(pod_and_container_id);
        let asked = lives.map(|(pod, life)| async move {
            let answer = tokio::time::timeout(SCRAPE_TIMEOUT, scrape_pod(client, &pod)).await;
            Some((life, answer.ok()?.ok()?))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Records a scrape. The first one is the baseline.
    pub(super) fn record(&mut self, of: &MysqlClusterName, answers: &[(String, String)]) {
        let is_first = self.container_ids.is_empty();
        for (life, text) in answers {
            if !self.container_ids.contains(life) {
                self.container_ids.push(life.clone());
            }
            if text.lines().any(|line| line == LEADER_SAMPLE) {
                self.leader_times.push(wall_micros());
            }
            for (series, value) in text.lines().filter_map(|line| parse_sample(line, of)) {
                let key = (life.clone(), series.to_owned());
                // A lower value means the counter was reset, as after a leader change.
                let grew = match self.last.insert(key, value) {
                    Some(last) => last.to_bits() != value.to_bits(),
                    None => !is_first,
                };
                if grew {
                    self.grown.insert(series.to_owned());
                }
            }
        }
    }

    /// Whether a series with this name and label changed or appeared.
    pub(super) fn has_changed(&self, name: &str, label: &str, value: &str) -> bool {
        let mut grown = self.grown.iter();
        grown.any(|series| series_matches(series, name, (label, value)))
    }
}

/// Whether a series has this name and this label.
fn series_matches(series: &str, name: &str, (label, value): (&str, &str)) -> bool {
    let label = format!("{label}=\"{value}\"");
    let labels = series
        .strip_prefix(name)
        .and_then(|rest| rest.strip_prefix('{')?.strip_suffix('}'));
    labels.is_some_and(|labels| labels.split(',').any(|one| one == label))
}

/// Whether the leader's metrics report Healthy. The status may be stale without a leader.
pub(in crate::drill) fn leader_reports_healthy(
    harness: &TestHarness,
    of: &MysqlClusterName,
) -> bool {
    let answers = harness.block_on(MetricChanges::scrape_operators(&harness.client()));
    answers.iter().any(|(_, text)| is_healthy(text, of))
}

fn is_healthy(text: &str, of: &MysqlClusterName) -> bool {
    let leads = text.lines().any(|line| line == LEADER_SAMPLE);
    let mut samples = text.lines().filter_map(|line| parse_sample(line, of));
    let healthy = ("situation", "Healthy");
    leads
        && samples.any(|(series, value)| series_matches(series, SITUATION, healthy) && value > 0.0)
}

fn pod_and_container_id(pod: &Pod) -> Option<(String, String)> {
    let statuses = pod.status.as_ref()?.container_statuses.as_ref()?;
    let life = statuses.first()?.container_id.clone()?;
    Some((pod.metadata.name.clone()?, life))
}

async fn scrape_pod(client: &Client, pod: &str) -> Result<String, kube::Error> {
    let path =
        format!("/api/v1/namespaces/{OPERATOR_NAMESPACE}/pods/{pod}:{PROBE_PORT}/proxy/metrics");
    let request = http::Request::get(path)
        .body(Vec::new())
        .map_err(|error| kube::Error::Service(Box::new(error)))?;
    client.request_text(request).await
}

/// Parses a sample, skipping comments and other clusters.
fn parse_sample<'a>(line: &'a str, of: &MysqlClusterName) -> Option<(&'a str, f64)> {
    let (series, value) = line.rsplit_once(' ')?;
    let of_another = series.contains("cluster=\"")
        && !(series.contains(&format!("cluster=\"{}\"", of.name))
            && series.contains(&format!("namespace=\"{}\"", of.namespace)));
    let is_comment = line.starts_with('#');
    (!of_another && !is_comment).then_some((series, value.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECONDS: &str = "katazuke_cluster_situation_seconds_total";

    fn scrape_response(life: &str, situation: &str, seconds: f64) -> (String, String) {
        let text = format!(
            "# TYPE {SECONDS} counter\n\
             {SECONDS}{{namespace=\"drills\",cluster=\"shop\",situation=\"{situation}\"}} {seconds}\n\
             {SECONDS}{{namespace=\"drills\",cluster=\"till\",situation=\"Blocked\"}} 9\n\
             katazuke_leading 1\n"
        );
        (life.to_owned(), text)
    }

    fn counts(answers: &[(String, String)]) -> MetricChanges {
        let mut counts = MetricChanges::default();
        for answer in answers {
            let of = MysqlClusterName::new("drills", "shop");
            counts.record(&of, std::slice::from_ref(answer));
        }
        counts
    }

    #[test]
    fn only_leader_metrics_determine_health() {
        let series = r#"katazuke_cluster_situation{namespace="drills",cluster="shop",situation="#;
        let of = MysqlClusterName::new("drills", "shop");
        for (text, expected) in [
            (format!("katazuke_leading 1\n{series}\"Healthy\"}} 1"), true),
            (
                format!("katazuke_leading 0\n{series}\"Healthy\"}} 1"),
                false,
            ),
            (
                format!("katazuke_leading 1\n{series}\"Degraded\"}} 1"),
                false,
            ),
            ("katazuke_leading 1".to_owned(), false),
        ] {
            assert_eq!(is_healthy(&text, &of), expected, "{text}");
        }
    }

    #[test]
    fn detects_increased_and_new_counters() {
        let was = scrape_response("a", "Degraded", 3.0);
        let grew = |counts: &MetricChanges, value| counts.has_changed(SECONDS, "situation", value);
        assert!(!grew(&counts(&[was.clone(), was.clone()]), "Degraded"));
        let more = counts(&[was.clone(), scrape_response("a", "Degraded", 3.001)]);
        assert!(grew(&more, "Degraded"));
        assert!(!grew(&more, "Blocked"), "belongs to another cluster");
        let new = counts(&[was.clone(), scrape_response("a", "FailingOver", 0.0)]);
        assert!(grew(&new, "FailingOver"));
        let another = counts(&[was, scrape_response("b", "Degraded", 0.5)]);
        assert!(grew(&another, "Degraded"), "counters restart at 0");
        assert_eq!(another.container_ids, ["a", "b"]);
        assert_eq!(another.leader_times.len(), 2);
    }
}
