//! Selects the my.cnf that mysqld reads.
//!
//! The mounted file changes with the spec, before the rolling restart reaches this Pod. A crashed
//! server would then restart with untested settings. Each Pod therefore keeps the first file with
//! which mysqld started successfully. A failing file is not kept, so fixes take effect.

use std::{fs, io, path::PathBuf};

use wire::layout;

use crate::{options::Options, volume::durable};

fn mounted_path(options: &Options) -> PathBuf {
    options.config_dir.join(layout::MY_CNF_FILE)
}

/// The known-good copy. It survives a node reboot but not Pod deletion.
fn known_good_path(options: &Options) -> PathBuf {
    options.tmp_dir.join("katazuke-my.cnf")
}

/// The copy used for the current start attempt.
fn candidate_path(options: &Options) -> PathBuf {
    options.run_dir.join("my.cnf")
}

fn existing_file(path: PathBuf) -> Option<PathBuf> {
    path.is_file().then_some(path)
}

/// The file for initialization and for the clone recipient.
pub(crate) fn path_for_temporary_server(options: &Options) -> Option<PathBuf> {
    existing_file(known_good_path(options)).or_else(|| existing_file(mounted_path(options)))
}

/// The file for the main server.
pub(crate) fn prepare_for_server(options: &Options) -> io::Result<Option<PathBuf>> {
    if let Some(known_good) = existing_file(known_good_path(options)) {
        return Ok(Some(known_good));
    }
    let Some(mounted) = existing_file(mounted_path(options)) else {
        return Ok(None);
    };
    let candidate = candidate_path(options);
    durable::write(&candidate, &fs::read(mounted)?)?;
    Ok(Some(candidate))
}

/// Keeps the current file after a successful start.
pub(crate) fn save_known_good(options: &Options) -> io::Result<()> {
    let known_good = known_good_path(options);
    match existing_file(candidate_path(options)) {
        Some(candidate) if !known_good.is_file() => {
            durable::write(&known_good, &fs::read(candidate)?)
        }
        Some(_) | None => Ok(()),
    }
}
