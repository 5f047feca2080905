//! Remembers the sizes of closed log files. A replica can have tens of thousands, and they are
//! summed twice a second.

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use crate::volume::live_binlog::file_number;

/// File numbers are reused after a clone or a reset.
const AGE_MAX: Duration = Duration::from_secs(30);
/// This many of the newest files are always measured.
const UNCACHED_FILES: usize = 64;

#[derive(Debug, Default)]
pub(super) struct FileSizes {
    by_number: BTreeMap<u64, u64>,
    expiry: Option<Instant>,
}

impl FileSizes {
    /// Takes the files of one index, oldest first.
    pub(super) fn read(&mut self, paths: &[PathBuf]) -> Vec<u64> {
        let (older, newest) = paths.split_at(paths.len().saturating_sub(UNCACHED_FILES));
        let now = Instant::now();
        if older.is_empty() || self.expiry.is_none_or(|expiry| now >= expiry) {
            self.by_number.clear();
            self.expiry = Some(now + AGE_MAX);
        }
        let measure = |path: &PathBuf| fs::metadata(path).map_or(0, |file| file.len());
        let cached = older.iter().map(|path| {
            let entry = self.by_number.entry(file_number(path));
            *entry.or_insert_with(|| measure(path))
        });
        cached.chain(newest.iter().map(measure)).collect()
    }
}
