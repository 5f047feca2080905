//! Where things are kept. Never the system's own folders: what a task makes is
//! in the project or in the user's cache.

use std::fs::{File, OpenOptions};
use std::path::{Path, PathBuf};

use super::{HostError, create_folder};

/// The top folder of this checkout.
pub fn project_root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).unwrap_or(here).to_path_buf()
}

/// This program, also after cargo has built it anew while it ran: Linux then
/// says "(deleted)" behind the name at which the new one stands.
pub fn this_program() -> std::io::Result<PathBuf> {
    let path = std::env::current_exe()?;
    let text = path.to_string_lossy();
    Ok(text
        .strip_suffix(" (deleted)")
        .map_or_else(|| path.clone(), PathBuf::from))
}

/// What takes minutes to make and is the same for every checkout.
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

/// Makes a thing of the cache unless it is there. Two tasks that want the same
/// at once do not disturb each other: the second waits and finds it made. So
/// `make` must let the thing appear last, and complete.
pub fn made_once<E: From<HostError>>(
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
        doing: "lock",
        path: path.into(),
        source,
    };
    let mut options = OpenOptions::new();
    let file = options.create(true).truncate(false).write(true).open(path);
    let file = file.map_err(failed)?;
    file.lock().map_err(failed)?;
    Ok(file)
}
