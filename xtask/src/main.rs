//! The command line of the project's tasks. A switchboard only: every task is
//! a module of its own with its own arguments.

mod commands;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// Tasks of this project.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask")]
struct Arguments {
    #[command(subcommand)]
    task: Task,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// A local Kubernetes with several nodes.
    Cluster(commands::cluster::Arguments),
    /// Test the local cluster on cgroup v2, in a virtual machine.
    CgroupV2Test(commands::cgroup_v2_test::Arguments),
    /// Images, made without a registry.
    Image(commands::image::Arguments),
    /// Run the linters and tests that CI runs, or all tests with --full.
    Test(commands::test::Arguments),
    /// The core against a model of MySQL, Kubernetes and the network, with faults by seed.
    Sim(commands::sim::Arguments),
    /// Switch each rule off in turn and see that a seed misses it.
    Mutants(commands::mutants::Arguments),
    /// Kill the operator before and after every one of its calls.
    Crashes(commands::crashes::Arguments),
    /// Bytes that nobody would write, for as long as asked.
    Fuzz(commands::fuzz::Arguments),
    /// Check the rules that a program can check.
    Tidy,
    /// Write the files that follow from the code.
    Generate(commands::generate::Arguments),
    /// Break a cluster and show that no acknowledged write is lost.
    Demo(commands::demo::Arguments),
    /// The faults of the catalogue, by their numbers, on the local Kubernetes.
    E2e(commands::e2e::Arguments),
    /// Faults by chance on the local Kubernetes, until the time is up.
    Soak(commands::soak::Arguments),
    /// Measure the demo's faults several times, or one thing.
    Bench(commands::bench::Arguments),
    /// Write to a cluster and remember every answer; run inside the client namespace.
    #[command(subcommand, hide = true)]
    Workload(testbed::workload::Command),
    /// An API server that answers from an old cache; run inside the control plane's network.
    #[command(hide = true)]
    StaleApi(testbed::stale::Arguments),
    /// Hold packets back; run inside the network of a node.
    #[command(hide = true)]
    Latency,
}

fn main() -> ExitCode {
    let done = match Arguments::parse().task {
        Task::Cluster(arguments) => commands::cluster::run(&arguments),
        Task::CgroupV2Test(arguments) => commands::cgroup_v2_test::run(&arguments),
        Task::Image(arguments) => commands::image::run(&arguments),
        Task::Test(arguments) => commands::test::run(&arguments),
        Task::Sim(arguments) => Ok(commands::sim::run(&arguments)),
        Task::Mutants(arguments) => commands::mutants::run(&arguments),
        Task::Crashes(arguments) => commands::crashes::run(&arguments),
        Task::Generate(arguments) => commands::generate::run(&arguments),
        Task::Demo(arguments) => commands::demo::run(&arguments),
        Task::E2e(arguments) => commands::e2e::run(&arguments),
        Task::Soak(arguments) => commands::soak::run(&arguments),
        Task::Bench(arguments) => commands::bench::run(&arguments),
        Task::Fuzz(arguments) => Ok(commands::fuzz::run(&arguments)),
        Task::Tidy => commands::tidy::run(),
        Task::Workload(command) => commands::workload::run(command),
        Task::StaleApi(arguments) => commands::stale_api::run(&arguments),
        Task::Latency => commands::cluster::latency(),
    };
    match done {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {}", commands::with_causes(error.as_ref()));
            ExitCode::FAILURE
        }
    }
}
