//! Argument parsing and output, one module per subcommand.

pub(crate) mod bench;
pub(crate) mod cgroup_v2_test;
pub(crate) mod cluster;
pub(crate) mod crashes;
pub(crate) mod demo;
pub(crate) mod dist;
pub(crate) mod e2e;
pub(crate) mod fetch;
pub(crate) mod generate;
pub(crate) mod image;
pub(crate) mod soak;
pub(crate) mod stale_api;
pub(crate) mod workload;

/// A task's exit code, or an error to print.
pub(crate) type TaskResult = Result<std::process::ExitCode, Box<dyn std::error::Error>>;
