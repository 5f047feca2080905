//! The incarnation, `<boot ID>:<token>[+<losses>]`, changes whenever received transactions may have
//! been lost.
//!
//! The kernel boot ID and an in-memory token identify the lifetime of the page cache. The loss
//! counter is stored on the volume and covers other causes, which also affect fsynced data.

use std::{fs, io, path::Path};

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
const TOKEN: &str = "incarnation";

/// Returns the current incarnation, creating the token if needed.
pub(crate) fn read(run_dir: &Path) -> io::Result<String> {
    let path = run_dir.join(TOKEN);
    match fs::read_to_string(&path) {
        Ok(token) if !token.trim().is_empty() => Ok(join(&boot_id()?, token.trim())),
        Ok(_) => renew(run_dir),
        Err(error) if error.kind() == io::ErrorKind::NotFound => renew(run_dir),
        Err(error) => Err(error),
    }
}

/// Replaces the token. Must be called before deleting relay logs or data.
pub(crate) fn renew(run_dir: &Path) -> io::Result<String> {
    let token = uuid::Uuid::new_v4().to_string();
    let temporary = run_dir.join("incarnation.tmp");
    fs::write(&temporary, &token)?;
    fs::rename(&temporary, run_dir.join(TOKEN))?;
    Ok(join(&boot_id()?, &token))
}

fn boot_id() -> io::Result<String> {
    Ok(fs::read_to_string(BOOT_ID)?.trim().to_owned())
}

/// Replaces the loss counter of an incarnation.
pub(crate) fn after(incarnation: &str, losses: u64) -> String {
    let life = incarnation.split('+').next().unwrap_or_default();
    match losses {
        0 => life.to_owned(),
        _ => format!("{life}+{losses}"),
    }
}

fn join(boot_id: &str, token: &str) -> String {
    format!("{boot_id}:{token}")
}
