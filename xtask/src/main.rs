//! The tasks of `cargo xtask`. The launcher in testing/runner builds and runs this program.

mod commands;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use testbed::host::format_error_chain;

/// The tasks of testing/checks.
const CHECKS: &str = "\
Checks:
  tidy     Check style, dependencies and links
  sim      Simulate the failover logic with seeded faults
  mutants  Check that the simulator detects each disabled safety rule";

/// Development tasks for Katazuke.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", after_help = CHECKS)]
struct Arguments {
    #[command(subcommand)]
    task: Task,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Manage the local multi-node Kubernetes cluster.
    Cluster(commands::cluster::Arguments),
    /// Test the local cluster on cgroup v2, in a virtual machine.
    CgroupV2Test(commands::cgroup_v2_test::Arguments),
    /// Build and load container images without a registry.
    Image(commands::image::Arguments),
    Test(runner::Arguments),
    /// Install and download what test tiers need; run by `test`.
    #[command(hide = true)]
    Fetch(commands::fetch::Arguments),
    /// Kill the operator before and after every one of its calls.
    Crashes(commands::crashes::Arguments),
    /// Regenerate manifests and reference pages.
    Generate(commands::generate::Arguments),
    /// Build the release artifacts: image, Helm chart, manifests and kubectl plugin.
    Dist(xtask::dist::Options),
    /// Inject faults and verify that no acknowledged write is lost.
    Demo(commands::demo::Arguments),
    /// Run fault drills on the local cluster.
    E2e(commands::e2e::Arguments),
    /// Inject random faults on the local cluster for a given duration.
    Soak(commands::soak::Arguments),
    /// Run benchmarks.
    Bench(commands::bench::Arguments),
    /// Write to a cluster and record each result; run inside the client namespace.
    #[command(subcommand, hide = true)]
    Workload(testbed::workload::Command),
    /// Proxy the API server with a stale cache; run inside the control plane's network.
    #[command(hide = true)]
    StaleApi(testbed::stale_api::Arguments),
    /// Delay packets; run inside a node's network namespace.
    #[command(hide = true)]
    Latency,
}

fn main() -> ExitCode {
    let done = match Arguments::parse().task {
        Task::Cluster(arguments) => commands::cluster::run(&arguments),
        Task::CgroupV2Test(arguments) => commands::cgroup_v2_test::run(&arguments),
        Task::Image(arguments) => commands::image::run(&arguments),
        Task::Test(arguments) => runner::run(&arguments).map_err(Into::into),
        Task::Fetch(arguments) => commands::fetch::run(&arguments),
        Task::Crashes(arguments) => commands::crashes::run(&arguments),
        Task::Generate(arguments) => commands::generate::run(&arguments),
        Task::Dist(options) => commands::dist::run(&options),
        Task::Demo(arguments) => commands::demo::run(&arguments),
        Task::E2e(arguments) => commands::e2e::run(&arguments),
        Task::Soak(arguments) => commands::soak::run(&arguments),
        Task::Bench(arguments) => commands::bench::run(&arguments),
        Task::Workload(command) => commands::workload::run(command),
        Task::StaleApi(arguments) => commands::stale_api::run(&arguments),
        Task::Latency => commands::cluster::latency(),
    };
    match done {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {}", format_error_chain(error.as_ref()));
            ExitCode::FAILURE
        }
    }
}
