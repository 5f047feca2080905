//! Writes tar archives that depend only on the names, modes and contents of their files.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::Command;

use testbed::host::{rename, run};

use super::DistError;

pub(super) struct Archive(tar::Builder<File>);

impl Archive {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        Ok(Self(tar::Builder::new(File::create(path)?)))
    }

    pub(super) fn add_bytes(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.0
            .append_data(&mut header(0o644, bytes.len() as u64), name, bytes)
    }

    pub(super) fn add_file(&mut self, name: &str, mode: u32, source: &Path) -> io::Result<()> {
        let file = File::open(source)?;
        self.0
            .append_data(&mut header(mode, file.metadata()?.len()), name, file)
    }

    pub(super) fn add_directory(&mut self, name: &str, mode: u32) -> io::Result<()> {
        let mut header = header(mode, 0);
        header.set_entry_type(tar::EntryType::Directory);
        self.0.append_data(&mut header, name, io::empty())
    }

    pub(super) fn finish(self) -> io::Result<()> {
        self.0.into_inner().map(drop)
    }
}

fn header(mode: u32, size: u64) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header
}

/// Compresses a file without changing its name. The gzip program is much faster than an
/// unoptimized crate.
pub(super) fn compress(path: &Path) -> Result<(), DistError> {
    let arguments = ["--no-name", "--force", "--suffix", ".compressed", "--"];
    run(Command::new("gzip").args(arguments).arg(path))?;
    Ok(rename(&path.with_added_extension("compressed"), path)?)
}
