//! Katazuke's custom resources: types, defaults and CEL validation rules.
//!
//! The types accept more than the rules do. A resource admitted by an older version must still
//! deserialize, or it would break the watch for all resources. `manifests::validate` checks a spec
//! again before objects are built from it.

mod crd;
mod display;
mod forced;
mod game_day;
mod game_day_rules;
mod game_day_status;
mod ha;
mod period;
mod pod_template;
mod rules;
mod spec;
mod status;

pub use crd::{crd, game_day_crds};
pub use forced::{FORCED_SETTINGS, Forced, forced};
pub use game_day::{
    Approval, CrashPoint, Drill, GameDay, GameDayRun, GameDayRunSpec, GameDaySpec, HistoryLimit,
    Hypothesis, PrimaryAfterwards, RestartOrder, RunTemplate, Scenario, Target,
};
pub use game_day_status::{
    DrillRecord, FaultRecord, Finding, GameDayRunStatus, GameDayStatus, Invariant, LastRun, Phase,
    Verdict, Writes,
};
pub use ha::{
    Acker, BootstrapRecord, DeposedRecord, GivenUpRecord, HaRecord, PrimaryRecord, TransitionKind,
    TransitionRecord, TransitionStep, VolumeRecord,
};
pub use period::period_seconds;
pub use pod_template::PodTemplate;
pub use spec::{
    Acknowledge, Adopt, Deletion, Durability, Failover, GameDays, MySQLCluster, MySQLClusterSpec,
    OnScaleDown, Policy, Reads, Rebuild, RebuildPolicy, Resources, ServiceTemplate, ServiceType,
    Storage, WhenShort,
};
pub use status::{
    Archive, Archives, Change, InstanceStatus, MySQLClusterStatus, RetainedVolume, Role,
    is_wanted_false,
};

/// The API group.
pub const GROUP: &str = "mysql.katazuke.dev";
/// The version that is stored and served.
pub const VERSION: &str = "v1alpha1";
/// The kind of the cluster resource.
pub const KIND: &str = "MySQLCluster";
