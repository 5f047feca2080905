//! The entry point of `cargo xtask`. It compiles much faster than xtask, so it runs `test` itself
//! and checks the prerequisites of the demo. xtask and `checks` handle the other tasks.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use clap::Parser;
use host::{
    HostError, Needs, Progress, cargo_command, check_platform, check_prerequisites,
    ensure_packages, format_command, format_error_chain, local_kube, start,
};
use runner::process::program_of;
use runner::warn_about_disk_space;

/// The peak disk use of a first run (docs/performance.md), rounded up.
const DEMO_GIB: u128 = 11;

fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    launch(&arguments).unwrap_or_else(|error| {
        eprintln!("error: {}", format_error_chain(error.as_ref()));
        ExitCode::FAILURE
    })
}

fn launch(arguments: &[OsString]) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let task = arguments.first().and_then(|task| task.to_str());
    if task == Some("test") {
        return Ok(runner::run(&runner::Arguments::parse_from(arguments))?);
    }
    if let Some("bench" | "cgroup-v2-test" | "cluster" | "e2e" | "image" | "soak") = task {
        check_platform()?;
    }
    if let Some(needs) = needs_of(arguments) {
        check_prerequisites(needs)?;
        warn_about_disk_space(DEMO_GIB);
        if !build_and_install()? {
            return Ok(ExitCode::FAILURE);
        }
    }
    let mut run = cargo("run", task.unwrap_or_default());
    // The task replaces this process, and so receives its signals.
    let source = run.arg("--").args(arguments).exec();
    let command = format_command(&run);
    Err(HostError::Start { command, source }.into())
}

/// `None` if the task might not use the local cluster.
fn needs_of(arguments: &[OsString]) -> Option<Needs> {
    let texts = arguments.iter().filter_map(|argument| argument.to_str());
    let words: Vec<&str> = texts.flat_map(|text| text.split('=')).collect();
    let has_any = |options: &[&str]| words.iter().any(|word| options.contains(word));
    if has_any(&["-h", "--help", "--context"]) {
        return None;
    }
    match *words.first()? {
        "demo" if has_any(&["8.4"]) => Some(Needs::Mysql84),
        "demo" => Some(Needs::LocalCluster),
        _ => None,
    }
}

/// Installs the local cluster's programs while xtask compiles. Returns whether it compiled.
fn build_and_install() -> Result<bool, HostError> {
    let mut build = start(&mut cargo("build", "demo"))?;
    let progress = Progress::stderr();
    // Go comes first: if it cannot be installed, no Debian package has been added in vain.
    let installed = local_kube(&progress).and_then(|_| ensure_packages(&progress));
    if installed.is_err() {
        // Cargo may already have exited.
        let _ = build.kill();
    }
    let has_compiled = build.wait().is_ok_and(|status| status.success());
    installed.map(|()| has_compiled)
}

fn cargo(subcommand: &str, task: &str) -> Command {
    let mut cargo = cargo_command();
    cargo.args([subcommand, "--bin", program_of(task)]);
    cargo
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tasks_that_always_use_the_local_cluster_are_checked() {
        for (line, expected) in [
            ("demo --keep", Some(Needs::LocalCluster)),
            ("demo --mysql=8.4", Some(Needs::Mysql84)),
            ("demo --context=kind-kind --image katazuke:demo", None),
            ("demo --help", None),
            ("tidy", None),
            ("", None),
        ] {
            let arguments: Vec<_> = line.split_whitespace().map(OsString::from).collect();
            assert_eq!(needs_of(&arguments), expected, "{line}");
        }
    }
}
