//! Checks the agent's metrics against the documentation and the baseline.

use serde_json::json;

use super::*;

const PAGE: &str = include_str!("../../../../docs/metrics.md");
const A: &str = "3e11fa47-71ca-11e1-9e33-c80aa9429562";

/// A replica state that produces every metric.
fn replica() -> AgentState {
    let position = json!({"file": 3, "offset": 400});
    let server = json!({
        "uuid": A,
        "version": "9.7.4",
        "executed": format!("{A}:1-9"),
        "read_only": true,
        "offline": false,
        "binlog_end": position,
        "last_binlog_gtids": "",
        "semi_sync": {"enabled": false, "k": 1, "waiting": 0, "no_tx": 0},
        "replication": {
            "host": "shop-0",
            "receiver": "Yes",
            "applier": true,
            "retrieved": "",
            "position": position,
            "semi_sync_enabled": true,
            "semi_sync_active": true,
            "lag_seconds": 2,
        },
    });
    let state = json!({
        "instance": "shop-1",
        "agent_version": "1",
        "cluster_uid": "uid",
        "incarnation": "life",
        "seen": {"version": 7, "epoch": 2},
        "volume": {"kind": "Locked"},
        "mysqld": {"kind": "Running", "server": server},
        "disk": {"total_bytes": 100, "free_bytes": 60},
    });
    serde_json::from_value(state).unwrap()
}

fn own(state: AgentState) -> String {
    let mut text = Text::default();
    let known = Known {
        state,
        uptime: Duration::from_secs(5),
        operator_silent: Duration::ZERO,
        certificate_expiry: Some(1_800_000_000),
        flush: Some(Duration::from_micros(1500)),
    };
    add_own(&mut text, &known);
    text.to_string()
}

#[test]
fn the_page_lists_every_metric_of_the_agent_and_no_other() {
    let text = own(replica());
    let types = text
        .lines()
        .filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' '));
    let mut given: Vec<String> = types
        .map(|(name, kind)| format!("| `{name}` | {kind} | |"))
        .collect();
    let rows = PAGE
        .lines()
        .filter(|line| line.starts_with("| `katazuke_agent_"));
    let mut listed: Vec<String> = rows
        .map(|row| row.split_inclusive('|').take(4).collect())
        .collect();
    given.sort();
    listed.sort();
    assert_eq!(given, listed);
}

#[test]
fn what_is_known_is_told_in_numbers() {
    let text = own(replica());
    for line in [
        "katazuke_agent_certificate_expiry_time_seconds 1800000000",
        "katazuke_agent_disk_flush_seconds 0.0015",
        "katazuke_agent_disk_used_bytes 40",
        "katazuke_agent_mysqld_executed_transactions 9",
        "katazuke_agent_mysqld_lag_seconds 2",
        "katazuke_agent_mysqld_serving 1",
        "katazuke_agent_version_seen 7",
    ] {
        assert!(text.lines().any(|told| told == line), "{line}\n{text}");
    }
    assert!(text.ends_with("# EOF\n"));
}

#[test]
fn metrics_match_baseline() {
    compat::assert_lines(
        "metrics/agent.txt",
        compat::describe::metrics(&own(replica())),
    );
}
