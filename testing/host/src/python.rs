//! Installs PyPI packages into a virtual environment in the cache directory.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::{
    HostError, Progress, build_if_missing, cache_folder, ensure_programs, hash_inputs, read, run,
    succeeds, write,
};

/// Debian packages the `venv` module's pip separately, without a program.
const DEBIAN_VENV: (&str, &str) = ("/usr/share/python-wheels", "python3-venv");

/// Returns an environment with the packages of a requirements file, creating it if it is not cached.
pub fn python_environment(requirements: &Path, progress: &Progress) -> Result<PathBuf, HostError> {
    let prefix = cache_folder().join(format!("python-{}", hash_inputs(&[&read(requirements)?])));
    // An environment contains its own path, so it cannot be renamed into place.
    let marker = prefix.with_extension("complete");
    build_if_missing(&marker, || {
        if !succeeds(Command::new("python3").args(["-c", "import ensurepip"])) {
            ensure_programs(&[DEBIAN_VENV], progress)?;
        }
        progress.step(&format!("installing {} with pip", requirements.display()));
        run(Command::new("python3")
            .args(["-m", "venv", "--clear"])
            .arg(&prefix))?;
        run(Command::new(prefix.join("bin/pip"))
            .args(["install", "--quiet", "--requirement"])
            .arg(requirements))?;
        write(&marker, "")
    })?;
    Ok(prefix)
}
