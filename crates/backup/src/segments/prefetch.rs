//! Downloads segments ahead of their reader. Their sizes are known from the list, so the memory
//! limit holds in whatever order small and large ones come.

use std::{collections::VecDeque, iter::Peekable, ops::RangeInclusive};

use futures::{FutureExt, future::RemoteHandle};

use super::SegmentSizes;
use crate::{
    error::BackupError,
    format::segment::{HEADER_BYTES_MAX, Segment},
    store::{Store, pieces::PIECE_BYTES},
};

/// About 2,000 requests per second at a latency of 30 ms. S3 allows 5,500 per prefix.
const REQUESTS_MAX: usize = 64;
/// Reserved for a segment that the list lacks.
const UNLISTED_BYTES: u64 = (HEADER_BYTES_MAX + PIECE_BYTES) as u64;

/// Yields a range of segments in order. Dropping it cancels the downloads.
pub(crate) struct Prefetcher<'a> {
    store: &'a Store,
    sizes: &'a SegmentSizes,
    budget_bytes: u64,
    unrequested: Peekable<RangeInclusive<u64>>,
    downloads: VecDeque<Download>,
}

struct Download {
    sequence: u64,
    bytes: u64,
    result: RemoteHandle<Result<Segment, BackupError>>,
}

impl<'a> Prefetcher<'a> {
    /// The budget includes the segment that was returned last, but not the separate pieces of a
    /// large segment. A segment that exceeds the budget is downloaded alone.
    pub(crate) fn new(
        store: &'a Store,
        sequences: RangeInclusive<u64>,
        sizes: &'a SegmentSizes,
        budget_bytes: u64,
    ) -> Self {
        Self {
            store,
            sizes,
            budget_bytes,
            unrequested: sequences.peekable(),
            downloads: VecDeque::new(),
        }
    }

    /// Returns the next segment with its number. A failure does not affect later segments.
    pub(crate) async fn next(&mut self) -> Option<(u64, Result<Segment, BackupError>)> {
        self.start_downloads();
        // It stays in the queue until it is complete, so that a cancelled call skips nothing.
        let result = (&mut self.downloads.front_mut()?.result).await;
        Some((self.downloads.pop_front()?.sequence, result))
    }

    fn start_downloads(&mut self) {
        let mut reserved: u64 = self.downloads.iter().map(|it| it.bytes).sum();
        while self.downloads.len() < REQUESTS_MAX
            && let Some(&sequence) = self.unrequested.peek()
        {
            let bytes = self.sizes.get(&sequence).copied().unwrap_or(UNLISTED_BYTES);
            reserved = reserved.saturating_add(bytes);
            if reserved > self.budget_bytes && !self.downloads.is_empty() {
                return;
            }
            self.unrequested.next();
            let store = self.store.clone();
            let read = async move { Segment::read(&store, sequence).await };
            // In its own task, a request cannot time out while the reader is busy.
            let (task, result) = read.remote_handle();
            tokio::spawn(task);
            self.downloads.push_back(Download {
                sequence,
                bytes,
                result,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::tests::local_store;

    /// The store is empty, so this also shows that every segment follows a failed one.
    #[tokio::test]
    async fn the_budget_holds_when_large_segments_follow_small_ones() {
        let directory = tempfile::tempdir().unwrap();
        let store = local_store(directory.path());
        let sizes = [vec![1; 100], vec![400; 10], vec![5000], vec![1; 100]].concat();
        let sizes: SegmentSizes = (0..).zip(sizes).collect();
        let mut prefetcher = Prefetcher::new(&store, 0..=210, &sizes, 1000);
        let mut held = Vec::new();
        while let Some((sequence, result)) = prefetcher.next().await {
            assert_eq!(sequence, held.len() as u64);
            assert!(matches!(result, Err(BackupError::Damaged { .. })));
            let ahead: u64 = prefetcher.downloads.iter().map(|it| it.bytes).sum();
            assert!(ahead == 0 || sizes[&sequence] + ahead <= 1000);
            held.push(prefetcher.downloads.len() + 1);
        }
        let samples = [0, 99, 100, 110, 111, 210].map(|sequence| held[sequence]);
        assert_eq!(samples, [64, 3, 2, 1, 64, 1]);
    }
}
