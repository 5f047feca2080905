//! Inspects and truncates the binary logs and relay logs of a stopped mysqld.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

/// GTID_LOG_EVENT and GTID_TAGGED_LOG_EVENT: a transaction begins.
const GTID_EVENT_TYPES: [u8; 2] = [33, 42];
const EVENT_HEADER_LEN: usize = 19;
const MAGIC_LEN: usize = 4;

/// Returns the files listed in a log index, oldest first.
pub(crate) fn indexed_files(datadir: &Path, basename: &str) -> io::Result<Vec<PathBuf>> {
    let text = fs::read_to_string(datadir.join(format!("{basename}.index")))?;
    let names = text.lines().filter(|line| !line.is_empty());
    Ok(names
        .map(|name| datadir.join(name.trim_start_matches("./")))
        .collect())
}

pub(crate) fn last_file(datadir: &Path, basename: &str) -> io::Result<PathBuf> {
    indexed_files(datadir, basename)?
        .pop()
        .ok_or_else(|| io::Error::other(format!("the {basename} index is empty")))
}

/// Removes the last `count` transactions from a log file.
pub(crate) fn truncate_transactions(path: &Path, count: usize) -> io::Result<()> {
    let content = fs::read(path)?;
    let begins = transaction_offsets(&content);
    let at = begins
        .len()
        .checked_sub(count)
        .and_then(|index| begins.get(index))
        .ok_or_else(|| io::Error::other(format!("too few transactions in {}", path.display())))?;
    truncate(path, *at as u64)
}

/// Truncates the last event, as a torn write would.
pub(crate) fn tear_last_event(path: &Path) -> io::Result<()> {
    let length = fs::metadata(path)?.len();
    truncate(path, length - 5)
}

fn truncate(path: &Path, length: u64) -> io::Result<()> {
    let file = OpenOptions::new().write(true).open(path)?;
    file.set_len(length)?;
    file.sync_all()
}

fn transaction_offsets(content: &[u8]) -> Vec<usize> {
    let mut found = Vec::new();
    let mut at = MAGIC_LEN;
    while let Some(header) = content.get(at..at + EVENT_HEADER_LEN) {
        let size = u32::from_le_bytes([header[9], header[10], header[11], header[12]]) as usize;
        if size < EVENT_HEADER_LEN {
            break;
        }
        if GTID_EVENT_TYPES.contains(&header[4]) {
            found.push(at);
        }
        at += size;
    }
    found
}

/// The in-use flag of the format description (fact 4).
pub(crate) fn is_in_use(path: &Path) -> io::Result<bool> {
    use std::os::unix::fs::FileExt;
    let mut flags = [0];
    File::open(path)?.read_exact_at(&mut flags, (MAGIC_LEN + 17) as u64)?;
    Ok(flags[0] & 1 == 1)
}
