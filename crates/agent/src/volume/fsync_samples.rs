//! The recent fsync latencies of the data volume.

use std::{collections::VecDeque, sync::Mutex, time::Duration};

use crate::util::lock;

/// Samples in the median. One slow write is ignored; a hang shows after four seconds.
pub(crate) const WINDOW_SIZE: usize = 7;

#[derive(Debug, Default)]
pub(crate) struct FsyncSamples(Mutex<VecDeque<Duration>>);

impl FsyncSamples {
    /// Returns `None` until the window is full.
    pub(crate) fn median(&self) -> Option<Duration> {
        let mut samples: Vec<Duration> = lock(&self.0).iter().copied().collect();
        samples.sort_unstable();
        samples
            .get(WINDOW_SIZE / 2)
            .copied()
            .filter(|_| samples.len() == WINDOW_SIZE)
    }

    pub(crate) fn record_sample(&self, latency: Duration) {
        let mut samples = lock(&self.0);
        samples.truncate(WINDOW_SIZE - 1);
        samples.push_front(latency);
    }

    /// Discards the samples, which are meaningless after an I/O error.
    pub(crate) fn clear(&self) {
        lock(&self.0).clear();
    }
}
