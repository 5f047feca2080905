//! Runs the launcher of `cargo xtask` on a machine that has none of its prerequisites.

use std::process::Command;

#[test]
fn all_missing_prerequisites_are_reported_before_the_build() {
    let mut launcher = Command::new(env!("CARGO_BIN_EXE_xtask-launcher"));
    let output = launcher.arg("test").env("PATH", "/none").output().unwrap();
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success());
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
}
