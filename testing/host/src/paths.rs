//! Paths of the project and the user's cache directory.

use std::fs::{File, OpenOptions};
use std::path::{Path, PathBuf};

use super::{HostError, create_folder};

/// The root directory of this checkout.
pub fn project_root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).unwrap_or(here).to_path_buf()
}

/// The path of this executable, without the " (deleted)" suffix that Linux adds after a rebuild.
pub fn current_executable() -> std::io::Result<PathBuf> {
    let path = std::env::current_exe()?;
    let text = path.to_string_lossy();
    Ok(text
        .strip_suffix(" (deleted)")
        .map_or_else(|| path.clone(), PathBuf::from))
}

/// The directory for slow-to-build artifacts, shared by all checkouts.
pub fn cache_folder() -> PathBuf {
    let from = |name: &str| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    from("XDG_CACHE_HOME")
        .or_else(|| from("HOME").map(|home| home.join(".cache")))
        .unwrap_or_else(|| project_root().join("target"))
        .join("katazuke")
}

/// Builds a cache entry under a lock unless it exists. `make` must create the entry atomically, as
/// its last step.
pub fn build_if_missing<E: From<HostError>>(
    thing: &Path,
    make: impl FnOnce() -> Result<(), E>,
) -> Result<(), E> {
    if thing.exists() {
        return Ok(());
    }
    let _lock = lock(&thing.with_extension("lock"))?;
    if thing.exists() { Ok(()) } else { make() }
}

/// Waits for an exclusive lock, which is held until the file is dropped. It
/// excludes other threads as well as other processes.
pub(super) fn lock(path: &Path) -> Result<File, HostError> {
    if let Some(folder) = path.parent() {
        create_folder(folder)?;
    }
    let failed = |source| HostError::File {
        operation: "lock",
        path: path.into(),
        source,
    };
    let mut options = OpenOptions::new();
    let file = options
        .create(true)
        .truncate(false)
        .write(true)
        .open(path)
        .map_err(failed)?;
    file.lock().map_err(failed)?;
    Ok(file)
}
