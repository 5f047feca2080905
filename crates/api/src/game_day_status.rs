//! The GameDay and GameDayRun statuses. A run's status is also the controller's persistent state:
//! each fault is recorded before it is injected. Values that change with every database write do
//! not belong here.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, MicroTime, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::game_day::Scenario;

/// The observed state of a GameDay.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GameDayStatus {
    /// Spec generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready: the schedule is valid and a run would be allowed now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<Condition>,
    /// Status message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Start time of the next run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_run: Option<Time>,
    /// The most recent run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_run: Option<LastRun>,
    /// Last scheduled time missed because the controller was down or could not create the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_missed: Option<Time>,
}

/// The most recent run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LastRun {
    /// GameDayRun name.
    pub name: String,
    /// Result, once finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
}

/// The progress, faults and results of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GameDayRunStatus {
    /// Current phase.
    #[serde(default)]
    pub phase: RunPhase,
    /// Status message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// Result. Fail: an expectation was not met. Aborted: stopped early. Invalid: a fault had no effect. Refused: a safety check prevented the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// Start time, after any waiting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// Completion time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// When the cluster became Healthy and writable, if it still is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steady_since: Option<Time>,
    /// When the cluster degraded again after recovering from the last drill, if still degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsteady_since: Option<Time>,
    /// Started drills, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub drills: Vec<DrillRecord>,
    /// Write statistics for the run, once verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<WriteStatistics>,
    /// Write rate and latency over time, once verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_series: Option<Box<WriteSeries>>,
    /// Results of the checks common to all runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub invariants: Vec<Invariant>,
    /// Issues to review.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
}

/// The phase of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RunPhase {
    /// Not reconciled yet.
    #[default]
    Unseen,
    /// Waiting for approval or for another run to finish.
    Waiting,
    /// Waiting for the cluster to stabilize before the next drill.
    Steadying,
    /// Injecting a fault that has not taken effect yet.
    Injecting,
    /// Waiting for the cluster to recover.
    Recovering,
    /// Reverting faults.
    Undoing,
    /// Comparing acknowledged writes with the stored rows.
    Verifying,
    /// The verdict is final.
    Finished,
}

/// The result of a run or drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Verdict {
    /// All expectations were met.
    Pass,
    /// An expectation was not met.
    Fail,
    /// Stopped early.
    Aborted,
    /// Inconclusive, because the fault had no effect.
    Invalid,
    /// A safety check prevented fault injection.
    Refused,
}

/// One drill of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DrillRecord {
    /// Drill name.
    pub name: String,
    /// Fault scenario.
    pub scenario: Scenario,
    /// Faults, in injection order.
    pub faults: Vec<FaultRecord>,
    /// Primary before the drill.
    pub primary_before: String,
    /// Epoch before the drill.
    pub epoch_before: u64,
    /// Cluster spec generation before the drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation_before: Option<i64>,
    /// When the cluster was first observed unhealthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detected_at: Option<Time>,
    /// When a failover or switchover was first observed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decided_at: Option<Time>,
    /// When a new primary was first observed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promoted_at: Option<Time>,
    /// When the longest write gap ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_write_at: Option<Time>,
    /// When the cluster became stably Healthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy_at: Option<Time>,
    /// Primary after the drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary_after: Option<String>,
    /// Write statistics for the drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<WriteStatistics>,
    /// Result, once finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// Reason for the verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// A fault, recorded before it is injected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FaultRecord {
    /// Target instance name, or operator.
    pub instance: String,
    /// Pod UID or process identity of the exact target.
    pub hits: String,
    /// When the fault was planned.
    pub planned_at: Time,
    /// When the fault was observed to take effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub injected_at: Option<Time>,
    /// When the fault was observed to end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undone_at: Option<Time>,
}

/// Statistics of the test workload's writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WriteStatistics {
    /// Attempted writes.
    pub attempted: u64,
    /// Writes that returned success.
    pub acknowledged: u64,
    /// Writes with an unknown outcome.
    pub unknown: u64,
    /// Longest write gap.
    pub unavailable_milliseconds: u64,
    /// From the first failed or stalled write in a new session to the last. A run has the longest of its drills.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application_downtime_milliseconds: Option<u64>,
    /// Acknowledged writes found missing, once verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<u64>,
}

/// The test workload's writes in at most 300 intervals. A write counts in the interval of its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WriteSeries {
    /// Start of the first interval. Offsets are relative to it.
    pub started_at: MicroTime,
    /// Offset of the last response, which ends the last interval.
    pub duration_milliseconds: u64,
    /// Length of an interval.
    pub interval_seconds: u64,
    /// Acknowledged writes in each interval.
    pub acknowledged: Vec<u64>,
    /// Writes that failed or have an unknown outcome, in each interval.
    pub unacknowledged: Vec<u64>,
    /// Median latency of the acknowledged writes in each interval; 0 if there were none.
    pub median_latency_microseconds: Vec<u64>,
    /// Highest latency of the acknowledged writes in each interval; 0 if there were none.
    pub max_latency_microseconds: Vec<u64>,
    /// The 50 longest periods of at least 500 ms without an acknowledged write.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stalls: Vec<WriteStall>,
    /// Offsets of the first write that a new primary acknowledged, for the first 50 changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub primary_changes_milliseconds: Vec<u64>,
}

/// A period without an acknowledged write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WriteStall {
    /// Offset of its start.
    pub from_milliseconds: u64,
    /// Offset of its end.
    pub until_milliseconds: u64,
}

/// A check that every run must pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Invariant {
    /// Invariant name.
    pub name: String,
    /// Whether it held; absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub holds: Option<bool>,
    /// Details of the check.
    pub why: String,
    /// Response time of the first violating write, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
}

/// An issue to review.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// Description of the issue.
    pub text: String,
    /// Drill that found it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<String>,
    /// Command to reproduce it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repeat: Option<String>,
}
