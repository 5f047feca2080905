//! The GameDay and GameDayRun specs. Doc comments become CRD descriptions.

#![allow(
    clippy::duplicated_attributes,
    reason = "two printer columns may have the same type or priority"
)]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::game_day_status::{GameDayRunStatus, GameDayStatus};

/// The schedule and drills of a game day.
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "mysql.katazuke.dev",
    version = "v1alpha1",
    kind = "GameDay",
    plural = "gamedays",
    singular = "gameday",
    shortname = "mygd",
    namespaced,
    status = "GameDayStatus",
    derive = "PartialEq",
    doc = "Injects faults into a MySQLCluster on a schedule and reports the results. The \
         operator, the cluster and the namespace must all allow it.",
    printcolumn(
        name = "Cluster",
        type_ = "string",
        json_path = ".spec.run.cluster",
        description = "The target cluster"
    ),
    printcolumn(
        name = "Next",
        type_ = "string",
        json_path = ".status.nextRun",
        description = "Start time of the next run"
    ),
    printcolumn(
        name = "Last",
        type_ = "string",
        json_path = ".status.lastRun.verdict",
        description = "Result of the last run"
    ),
    printcolumn(
        name = "Why",
        type_ = "string",
        json_path = ".status.why",
        description = "Status message",
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
pub struct GameDaySpec {
    /// Cron schedule, such as 0 10 * * 2 or @weekly. If unset, start runs with kubectl katazuke gameday run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// IANA time zone of the schedule, such as Asia/Tokyo.
    #[serde(default = "default_time_zone")]
    pub time_zone: String,
    /// Time allowed for a run after its scheduled time or manual creation. On expiry, faults are reverted and the run is aborted.
    #[serde(default = "default_window")]
    pub window: String,
    /// Suspends scheduling. An active run continues unless you set its spec.stop.
    #[serde(default)]
    pub suspend: bool,
    /// Seed for selecting target replicas. If unset, each run gets its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<i64>,
    /// Number of finished runs and reports to keep.
    #[serde(default)]
    pub history_limit: HistoryLimit,
    /// Template for each run.
    pub run: RunTemplate,
}

fn default_time_zone() -> String {
    "UTC".to_owned()
}

fn default_window() -> String {
    "1h".to_owned()
}

/// Number of finished runs to keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryLimit {
    /// Limit for passed runs.
    #[serde(default = "default_passed")]
    pub passed: i32,
    /// Limit for Fail and Invalid runs and, separately, for Refused and Aborted runs.
    #[serde(default = "default_others")]
    pub others: i32,
}

const fn default_passed() -> i32 {
    10
}

const fn default_others() -> i32 {
    20
}

impl Default for HistoryLimit {
    fn default() -> Self {
        Self {
            passed: default_passed(),
            others: default_others(),
        }
    }
}

/// The drills and safety limits of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunTemplate {
    /// Target MySQLCluster in this namespace.
    pub cluster: String,
    /// With Manual, a run waits for its spec.approved.
    #[serde(default)]
    pub approval: ApprovalMode,
    /// How long the cluster must be Healthy and writable before each drill.
    #[serde(default = "default_steady_for")]
    pub steady_for: String,
    /// Write gap after which faults are reverted and the run is aborted.
    #[serde(default = "default_writes_unavailable_for")]
    pub abort_after_writes_unavailable_for: String,
    /// Drills to run, in order.
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub drills: Vec<Drill>,
}

fn default_steady_for() -> String {
    "1m".to_owned()
}

fn default_writes_unavailable_for() -> String {
    "5m".to_owned()
}

/// Whether a run needs approval.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ApprovalMode {
    /// The run starts without approval.
    #[default]
    Automatic,
    /// The run waits for `spec.approved`.
    Manual,
}

/// A fault scenario and its expected outcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Drill {
    /// Name used in reports and to repeat the drill.
    pub name: String,
    /// Fault to inject. See docs/guide/game-days.md.
    pub scenario: Scenario,
    /// Target instance, Primary by default. Not for RestartEveryServer or operator faults. CutReplication always targets the primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<DrillTarget>,
    /// Restart order for RestartEveryServer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<RestartOrder>,
    /// Crash point for CrashOperator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<CrashPoint>,
    /// Fault duration. At most 30m for FreezeMysqld, SlowMysqld, FillVolume, SilenceAgent, CutReplication and ChangeSettings; 2m for FailApi, SlowApi and ConflictApi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// Target disk usage for FillVolume. Defaults to full.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fill_percent: Option<i32>,
    /// Expected outcome; defaults depend on the scenario. Losing an acknowledged write always fails.
    #[serde(default)]
    pub hypothesis: Hypothesis,
}

/// The fault that a drill injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Scenario {
    /// Every instance Pod is recreated.
    RestartEveryServer,
    /// One Pod is deleted.
    DeletePod,
    /// One Pod is evicted, as when its node is drained.
    EvictPod,
    /// One mysqld is killed.
    KillMysqld,
    /// One mysqld is shut down.
    StopMysqld,
    /// One mysqld is temporarily suspended.
    FreezeMysqld,
    /// One mysqld is throttled.
    SlowMysqld,
    /// One volume is temporarily filled.
    FillVolume,
    /// One agent temporarily stops responding.
    SilenceAgent,
    /// Replication from the primary is temporarily blocked.
    CutReplication,
    /// Managed settings of one mysqld are changed at runtime.
    ChangeSettings,
    /// The operator's API requests fail.
    FailApi,
    /// The operator's API requests are delayed.
    SlowApi,
    /// The operator's API writes fail with conflicts.
    ConflictApi,
    /// The operator crashes during reconciliation.
    CrashOperator,
    /// The operator loses its leader election Lease.
    LoseLease,
}

/// The instance that a drill targets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DrillTarget {
    /// The current primary.
    #[default]
    Primary,
    /// A replica, selected by the seed.
    Replica,
}

/// The order in which instances restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RestartOrder {
    /// One after another, the primary last.
    #[default]
    ReplicasFirst,
    /// One after another, the primary first.
    PrimaryFirst,
    /// All instances simultaneously.
    AllAtOnce,
}

/// The point at which the operator crashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum CrashPoint {
    /// Before its next API write.
    BeforeWrite,
    /// After its next API write, before it processes the response.
    #[default]
    AfterWrite,
}

/// The expected outcome of a drill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Hypothesis {
    /// Whether the primary should change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary: Option<ExpectedPrimary>,
    /// Maximum write gap, such as 30s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes_unavailable_at_most: Option<String>,
    /// Maximum time to become Healthy after the fault ends, such as 5m.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered_within: Option<String>,
}

/// Whether a drill is expected to change the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ExpectedPrimary {
    /// Another instance is promoted.
    Changes,
    /// The primary does not change.
    Stays,
    /// Both outcomes are acceptable.
    Either,
}

/// One run of a game day.
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "mysql.katazuke.dev",
    version = "v1alpha1",
    kind = "GameDayRun",
    plural = "gamedayruns",
    singular = "gamedayrun",
    shortname = "mygdr",
    namespaced,
    status = "GameDayRunStatus",
    derive = "PartialEq",
    doc = "One run of a GameDay, and its report.",
    printcolumn(
        name = "Cluster",
        type_ = "string",
        json_path = ".spec.run.cluster",
        description = "The target cluster"
    ),
    printcolumn(
        name = "Phase",
        type_ = "string",
        json_path = ".status.phase",
        description = "Current phase of the run"
    ),
    printcolumn(
        name = "Verdict",
        type_ = "string",
        json_path = ".status.verdict",
        description = "Result of the run"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Why",
        type_ = "string",
        json_path = ".status.why",
        description = "Status message",
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
pub struct GameDayRunSpec {
    /// Name of the parent GameDay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub game_day: Option<String>,
    /// Seed for reproducible selection of target replicas.
    #[serde(default)]
    pub seed: i64,
    /// Deadline for starting the run and reverting its faults. If unset, the run starts within an hour, or on approval, and has no time limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end_by: Option<Time>,
    /// Approves a run whose approval is Manual.
    #[serde(default)]
    pub approved: bool,
    /// Stops the run, reverts its faults and keeps the report.
    #[serde(default)]
    pub stop: bool,
    /// Copy of the GameDay's template at creation.
    pub run: RunTemplate,
}

impl GameDayRunSpec {
    /// Whether the run still needs manual approval.
    #[must_use]
    pub fn waits_for_approval(&self) -> bool {
        self.run.approval == ApprovalMode::Manual && !self.approved
    }
}
