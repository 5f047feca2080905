//! Builds test recordings from text, one entry per line: time in seconds, kind and details.

use super::logs::{CLUSTER_EVALUATED, EVENT_PUBLISHED, OperatorLogLine};
use super::metrics::MetricChanges;
use super::recording::{RecordedEvent, SignalRecording};
use super::status::StatusVersion;
use testbed::harness::{MysqlClusterName, StatusSnapshot};

const SECOND: u64 = 1_000_000;

/// `0 status Healthy=True/Healthy`, `1 broken`, `2 evaluated FailingOver`,
/// `2 uncounted PrimaryUnclear` (evaluated by an operator that has just begun),
/// `2 event PrimaryElected shop-1 is the primary`, `3 counts katazuke_x{y="z"}`; an
/// operator leads all the time. A minute long.
pub(super) fn parse_recording(script: &str) -> SignalRecording {
    let of = MysqlClusterName::new("drills", "shop");
    let mut recording = SignalRecording {
        began_micros: 0,
        ended_micros: 60 * SECOND,
        fault_times: Vec::new(),
        stale_routing: Vec::new(),
        versions: Vec::new(),
        events: Vec::new(),
        lines: std::collections::BTreeSet::new(),
        counts: MetricChanges::default(),
    };
    recording.counts.record(&of, &[("a".into(), String::new())]);
    recording.counts.leader_times = (0..=60).map(|second| second * SECOND).collect();
    for line in script.lines() {
        let mut words = line.trim().splitn(3, ' ');
        let second: f64 = words.next().unwrap().parse().unwrap();
        let second = std::time::Duration::from_secs_f64(second);
        let what = words.next().unwrap();
        let rest = words.next().unwrap_or_default();
        let at_micros = u64::try_from(second.as_micros()).unwrap();
        match what {
            "broken" => recording.fault_times.push(at_micros),
            "status" => recording.versions.push(version(at_micros, rest)),
            "evaluated" => {
                let said = serde_json::json!({"message": CLUSTER_EVALUATED, "situation": rest});
                recording.lines.insert(log_line(at_micros, said));
                count(&mut recording, &series(rest));
            }
            "uncounted" => {
                let said = serde_json::json!({"message": CLUSTER_EVALUATED, "situation": rest});
                recording.lines.insert(log_line(at_micros, said));
            }
            "event" => {
                let (reason, note) = rest.split_once(' ').unwrap_or((rest, ""));
                let said = serde_json::json!({
                    "message": EVENT_PUBLISHED, "reason": reason, "note": note, "name": "shop",
                });
                recording.lines.insert(log_line(at_micros, said));
                recording.events.push(event(reason, note));
            }
            "counts" => count(&mut recording, rest),
            other => panic!("unknown entry kind: {other}"),
        }
    }
    recording
}

pub(super) fn event(reason: &str, note: &str) -> RecordedEvent {
    RecordedEvent {
        reason: reason.to_owned(),
        note: note.to_owned(),
        kind: "MySQLCluster".to_owned(),
        name: "shop".to_owned(),
    }
}

fn series(situation: &str) -> String {
    format!(
        "katazuke_cluster_situation_seconds_total{{namespace=\"drills\",cluster=\"shop\",situation=\"{situation}\"}}"
    )
}

fn count(recording: &mut SignalRecording, series: &str) {
    let led = recording.counts.leader_times.clone();
    let of = MysqlClusterName::new("drills", "shop");
    recording
        .counts
        .record(&of, &[("a".into(), format!("{series} 1"))]);
    recording.counts.leader_times = led;
}

pub(super) fn log_line(at_micros: u64, mut said: serde_json::Value) -> OperatorLogLine {
    let at = jiff::Timestamp::from_microsecond(i64::try_from(at_micros).unwrap()).unwrap();
    said["timestamp"] = serde_json::json!(at.to_string());
    for (field, value) in [
        ("pass", "a-1"),
        ("namespace", "drills"),
        ("cluster", "shop"),
    ] {
        said[field] = serde_json::json!(value);
    }
    said["epoch"] = serde_json::json!(1);
    serde_json::from_value(said).unwrap()
}

fn version(at_micros: u64, conditions: &str) -> StatusVersion {
    let conditions = conditions.split(' ').map(|condition| {
        let (kind, rest) = condition.split_once('=').unwrap();
        let (status, reason) = rest.split_once('/').unwrap_or((rest, "Any"));
        serde_json::json!({
            "type": kind, "status": status, "reason": reason, "message": "",
            "lastTransitionTime": "2026-01-01T00:00:00Z", "observedGeneration": 1,
        })
    });
    let resource = serde_json::json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
        "kind": api::KIND,
        "metadata": {"name": "shop", "namespace": "drills", "generation": 1},
        "spec": {"image": "mysql:9.7", "storage": {"size": "1Gi"}},
        "status": {"observedGeneration": 1, "conditions": conditions.collect::<Vec<_>>()},
    });
    StatusVersion {
        at_micros,
        snapshot: StatusSnapshot::new(serde_json::from_value(resource).unwrap()),
    }
}
