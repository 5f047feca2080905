//! Runs the launcher of `cargo xtask` on a machine whose only program is a failing `cargo`.

#![allow(clippy::unwrap_used, reason = "test helpers panic on failure")]

use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

/// Returns the output of a run that must fail.
fn launch(arguments: &[&str]) -> String {
    let programs = tempfile::tempdir().unwrap();
    let cargo = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/failing-cargo.sh");
    symlink(cargo, programs.path().join("cargo")).unwrap();
    let mut launcher = Command::new(env!("CARGO_BIN_EXE_xtask-launcher"));
    launcher.args(arguments).env_clear();
    launcher.envs([("PATH", programs.path()), ("HOME", programs.path())]);
    let output = launcher.output().unwrap();
    assert!(!output.status.success());
    String::from_utf8([output.stderr, output.stdout].concat()).unwrap()
}

#[test]
fn all_missing_prerequisites_are_reported_before_the_build() {
    let message = launch(&["test", "--ci", "--fetch"]);
    let expected: &[&str] = if cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        &[
            "apt-get install",
            "go.dev/doc/install",
            "install micromamba",
        ]
    } else {
        &["docs/tutorial.md"]
    };
    for advice in expected {
        assert!(message.contains(advice), "{advice}: {message}");
    }
    assert!(!message.contains("called: "), "{message}");
}

#[test]
fn the_default_run_stops_at_the_first_failure_and_names_what_it_omitted() {
    let output = launch(&["test"]);
    let calls = output.lines().filter_map(|it| it.strip_prefix("called: "));
    assert_eq!(calls.collect::<Vec<_>>(), ["fetch", "fmt", "test"]);
    for advice in [
        "--step pure/cargo-test-core",
        "Not run after the failure: pure/tidy",
        "cargo xtask test --ci --skip-default",
    ] {
        assert!(output.contains(advice), "{advice}: {output}");
    }
}

#[test]
fn a_named_tier_continues_after_a_failure() {
    let output = launch(&["test", "--tier", "pure"]);
    assert!(output.contains("called: clippy"), "{output}");
}
