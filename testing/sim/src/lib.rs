//! A deterministic simulator that runs core's `judge` and `plan` against a model of MySQL,
//! Kubernetes and the network. The fault phase checks safety, and in some runs availability. In the
//! recovery phase, the cluster must become Healthy and idle, or report a situation that the faults
//! explain.
//!
//! It uses no real clock, async code or I/O, and threads only for independent runs. A seed always
//! produces the same trace.

mod agent;
mod agent_config;
mod approvals;
mod autonomous;
mod background;
mod binlog_truncation;
mod catalogue;
mod clients;
mod coverage;
mod deferred;
mod directed;
mod disk;
mod dying;
mod event;
mod explore;
mod external;
mod fault_pairs;
mod fault_schedule;
mod fault_sequences;
mod faults;
mod in_use;
mod invariants;
mod jobs;
mod kube;
mod kubelet;
mod look_ahead;
mod model_check;
mod mysqld;
mod node;
mod observe;
mod operator;
mod origin;
mod provisioning;
mod replica;
mod routine_use;
mod routing;
mod rows;
mod run;
pub mod scripted;
mod search;
mod semisync_monitor;
mod shrink;
mod shutdown;
mod shutdown_schedule;
mod signals;
mod sql_commands;
mod stalls;
mod standby;
mod state_stream;
mod storage_faults;
mod termination;
mod unreplicated;
mod world;

pub use catalogue::{Scenario, ScenarioReport, UNMODELED_FAULTS, UnmodeledFault, scenarios};
pub use coverage::{EventCounters, REQUIRED_COUNTERS};
pub use directed::DirectedCluster;
pub use explore::{Report, run_seeds};
pub use external::{CommandReply, ExternalCommand, SimulatedCluster};
pub use fault_pairs::run_fault_pairs;
pub use model_check::{
    DEFAULT_BUDGETS, EXTENDED_BUDGETS, ModelCheckReport, SearchBudget, check_budgets, check_model,
};
pub use run::{RunConfig, RunOutcome, RunVerdict, run, run_traced};
pub use search::{SearchOptions, SearchResult, find_violation};
pub use shrink::{Counterexample, shrink};
