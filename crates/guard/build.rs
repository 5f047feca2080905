//! Compiles this crate a second time, as the shared library that `guard::LIBRARY` embeds. Cargo
//! cannot do that, because the workspace links statically.

use std::{env, error::Error, fs, path::Path, process::Command};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=src");
    let library = Path::new(&env::var("OUT_DIR")?).join("guard.so");
    // The agent runs only on Linux, but its unit tests compile everywhere.
    if env::var("CARGO_CFG_TARGET_OS")? != "linux" {
        return Ok(fs::write(library, "")?);
    }
    let mut rustc = Command::new(env::var("RUSTC")?);
    rustc
        .args(["src/lib.rs", "--edition=2024", "--crate-name=guard"])
        .args(["--crate-type=cdylib", "--cfg=preloaded"])
        .args(["-Cpanic=abort", "-Copt-level=s", "-Clto", "-Cstrip=symbols"])
        // Without a libc to link against, its symbols get no version and resolve in any image.
        .args(["-Ctarget-feature=-crt-static", "-Clink-arg=-nostdlib"])
        .args(["--target", &env::var("TARGET")?])
        .args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .arg("-o")
        .arg(library);
    if !rustc.status()?.success() {
        return Err(format!("failed to run {rustc:?}").into());
    }
    Ok(())
}
