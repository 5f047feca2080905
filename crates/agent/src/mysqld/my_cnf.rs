//! Selects the my.cnf that mysqld reads.
//!
//! The mounted file changes with the spec, before the rolling restart reaches this Pod. A crashed
//! server would then restart with untested settings. Each Pod therefore keeps the first file with
//! which mysqld started successfully. A failing file is not kept, so fixes take effect.

use std::{fs, io, path::PathBuf};

use wire::layout;

use crate::{options::Options, volume::durable};

fn given(options: &Options) -> PathBuf {
    options.config_dir.join(layout::MY_CNF_FILE)
}

/// The known-good copy. It survives a node reboot but not Pod deletion.
fn kept(options: &Options) -> PathBuf {
    options.tmp_dir.join("katazuke-my.cnf")
}

/// The copy used for the current start attempt.
fn tried(options: &Options) -> PathBuf {
    options.run_dir.join("my.cnf")
}

fn there(path: PathBuf) -> Option<PathBuf> {
    path.is_file().then_some(path)
}

/// The file for initialization and for the clone recipient.
pub(crate) fn for_a_while(options: &Options) -> Option<PathBuf> {
    there(kept(options)).or_else(|| there(given(options)))
}

/// The file for the main server.
pub(crate) fn to_serve(options: &Options) -> io::Result<Option<PathBuf>> {
    if let Some(kept) = there(kept(options)) {
        return Ok(Some(kept));
    }
    let Some(given) = there(given(options)) else {
        return Ok(None);
    };
    let tried = tried(options);
    durable::write(&tried, &fs::read(given)?)?;
    Ok(Some(tried))
}

/// Keeps the current file after a successful start.
pub(crate) fn worked(options: &Options) -> io::Result<()> {
    let kept = kept(options);
    match there(tried(options)) {
        Some(tried) if !kept.is_file() => durable::write(&kept, &fs::read(tried)?),
        Some(_) | None => Ok(()),
    }
}
