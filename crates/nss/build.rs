//! Sets `cfg(static_glibc)` and rejects a static glibc that is too old.

use std::env;
use std::process::{Command, Stdio};

fn main() {
    println!("cargo::rerun-if-changed=glibc_version.h");
    println!("cargo::rustc-check-cfg=cfg(static_glibc)");
    if !(target_has("OS", "linux")
        && target_has("ENV", "gnu")
        && target_has("FEATURE", "crt-static"))
    {
        return;
    }
    println!("cargo::rustc-cfg=static_glibc");

    // The C compiler that links the binary has the headers of the target's glibc.
    let compiler = env::var("RUSTC_LINKER").unwrap_or_else(|_| "cc".to_owned());
    let check = Command::new(&compiler)
        .args(["-E", "glibc_version.h"])
        .stdout(Stdio::null())
        .output();
    match check {
        Ok(output) if output.status.success() => {}
        Ok(output) => {
            println!("cargo::error=the glibc version check with {compiler} failed");
            for line in String::from_utf8_lossy(&output.stderr).lines() {
                println!("cargo::error={line}");
            }
        }
        Err(error) => {
            println!("cargo::error=cannot run {compiler} to check the glibc version: {error}");
        }
    }
}

fn target_has(key: &str, value: &str) -> bool {
    env::var(format!("CARGO_CFG_TARGET_{key}"))
        .is_ok_and(|values| values.split(',').any(|found| found == value))
}
