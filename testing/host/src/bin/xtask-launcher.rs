//! The entry point of `cargo xtask`. It compiles in seconds, and xtask in minutes, so it checks the
//! prerequisites of the README's commands first. xtask parses the arguments and checks the other tasks.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use host::{
    HostError, Needs, Progress, cargo_command, check_platform, check_prerequisites,
    ensure_packages, format_command, format_error_chain, local_kube, project_root, start,
};
use nix::sys::statvfs::statvfs;

/// The disk space of a first run (docs/performance.md), with room for the volumes.
const DEMO_GIB: u128 = 10;
const TESTS_GIB: u128 = 30;

fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    launch(&arguments).unwrap_or_else(|error| {
        eprintln!("error: {}", format_error_chain(&error));
        ExitCode::FAILURE
    })
}

fn launch(arguments: &[OsString]) -> Result<ExitCode, HostError> {
    let task = arguments.first().and_then(|task| task.to_str());
    if let Some("bench" | "cgroup-v2-test" | "cluster" | "e2e" | "image" | "soak") = task {
        check_platform()?;
    }
    if let Some(needs) = needs_of(arguments) {
        check_prerequisites(needs)?;
        warn_about_disk_space(needs);
        if !build_and_install()? {
            return Ok(ExitCode::FAILURE);
        }
    }
    let mut run = cargo("run");
    // xtask replaces this process, and so receives its signals.
    let source = run.arg("--").args(arguments).exec();
    let command = format_command(&run);
    Err(HostError::Start { command, source })
}

/// `None` if the task might not use the local cluster.
fn needs_of(arguments: &[OsString]) -> Option<Needs> {
    let texts = arguments.iter().filter_map(|argument| argument.to_str());
    let words: Vec<&str> = texts.flat_map(|text| text.split('=')).collect();
    let has_any = |options: &[&str]| words.iter().any(|word| options.contains(word));
    if has_any(&["-h", "--help", "--context", "--list", "--tier", "--step"]) {
        return None;
    }
    match *words.first()? {
        "demo" if has_any(&["8.4"]) => Some(Needs::Mysql84),
        "demo" => Some(Needs::LocalCluster),
        "test" => Some(Needs::AllTests),
        _ => None,
    }
}

/// Not an error, because earlier runs may have filled the caches.
fn warn_about_disk_space(needs: Needs) {
    let needed = match needs {
        Needs::LocalCluster | Needs::Mysql84 => DEMO_GIB,
        Needs::AllTests => TESTS_GIB,
    };
    let root = project_root();
    let Ok(disk) = statvfs(&root) else { return };
    let free = (u128::from(disk.blocks_available()) * u128::from(disk.fragment_size())) >> 30;
    if free < needed {
        eprintln!(
            "warning: the file system of {} has {free} GiB free, and a first run needs about \
             {needed} GiB; free some space, or the run may fail",
            root.display()
        );
    }
}

/// Installs the local cluster's programs while xtask compiles. Returns whether it compiled.
fn build_and_install() -> Result<bool, HostError> {
    let mut build = start(&mut cargo("build"))?;
    let progress = Progress::stderr();
    let installed = ensure_packages(&progress).and_then(|()| local_kube(&progress));
    if installed.is_err() {
        // Cargo may already have exited.
        let _ = build.kill();
    }
    let has_compiled = build.wait().is_ok_and(|status| status.success());
    installed.map(|_| has_compiled)
}

fn cargo(subcommand: &str) -> Command {
    let mut cargo = cargo_command();
    cargo.args([subcommand, "--bin", "xtask"]);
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
            ("test --full", Some(Needs::AllTests)),
            ("demo --context=kind-kind --image katazuke:demo", None),
            ("demo --help", None),
            ("test --tier pure", None),
            ("tidy", None),
            ("", None),
        ] {
            let arguments: Vec<_> = line.split_whitespace().map(OsString::from).collect();
            assert_eq!(needs_of(&arguments), expected, "{line}");
        }
    }
}
