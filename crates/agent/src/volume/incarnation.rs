//! The incarnation, `<boot ID>:<token>[+<losses>]`, changes whenever received transactions may have
//! been lost.
//!
//! The kernel boot ID and an in-memory token identify the lifetime of the page cache. The loss
//! counter is stored on the volume and covers other causes, which also affect fsynced data.

use std::{fs, io, path::Path};

const BOOT_ID_PATH: &str = "/proc/sys/kernel/random/boot_id";
const TOKEN_FILE: &str = "incarnation";

/// Returns the current incarnation, creating the token if needed.
pub(crate) fn read(run_dir: &Path) -> io::Result<String> {
    let path = run_dir.join(TOKEN_FILE);
    match fs::read_to_string(&path) {
        Ok(token) if !token.trim().is_empty() => with_boot_id(token.trim()),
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
    fs::rename(&temporary, run_dir.join(TOKEN_FILE))?;
    with_boot_id(&token)
}

fn with_boot_id(token: &str) -> io::Result<String> {
    let boot_id = fs::read_to_string(BOOT_ID_PATH)?;
    Ok(format!("{}:{token}", boot_id.trim()))
}

pub(crate) fn with_loss_count(incarnation: &str, losses: u64) -> String {
    let base = incarnation.split('+').next().unwrap_or_default();
    match losses {
        0 => base.to_owned(),
        _ => format!("{base}+{losses}"),
    }
}
