//! Follows the object store's clock, so that a segment can record its own upload time. A restore
//! compares commit times with it, and a copy of the bucket keeps it, unlike `Last-Modified`.

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;

use crate::{format::segment::segment_key, store::Store};

const READ_INTERVAL: Duration = Duration::from_mins(10);

/// Between readings, it advances with the monotonic clock, which no change of the node's time moves.
#[derive(Default)]
pub(super) struct StoreClock {
    reading: Option<(Timestamp, Instant)>,
}

impl StoreClock {
    /// The node's time until the first reading.
    pub(super) fn now(&self) -> Timestamp {
        let advanced = |(time, at): (Timestamp, Instant)| time.checked_add(at.elapsed()).ok();
        self.reading
            .and_then(advanced)
            .unwrap_or_else(Timestamp::now)
    }

    /// Reads the time of a segment that was just created, if a reading is due. A failure must not
    /// stop archiving, and the next segment tries again.
    pub(super) async fn follow(&mut self, store: &Store, sequence: u64) {
        if self
            .reading
            .is_some_and(|it| it.1.elapsed() < READ_INTERVAL)
        {
            return;
        }
        let at = Instant::now();
        if let Ok(time) = store.written_at(&segment_key(sequence)).await {
            self.reading = Some((time.unwrap_or_else(Timestamp::now), at));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::tests::local_store;

    #[tokio::test(start_paused = true)]
    async fn follows_the_store_and_not_the_node() {
        let directory = tempfile::TempDir::new().unwrap();
        let store = local_store(directory.path());
        store.put(&segment_key(0), "x".into()).await.unwrap();
        let uploaded = Timestamp::from_second(1_000_000_000).unwrap();
        let file = std::fs::File::open(directory.path().join(segment_key(0))).unwrap();
        file.set_modified(uploaded.into()).unwrap();
        let mut clock = StoreClock::default();
        clock.follow(&store, 0).await;
        tokio::time::advance(Duration::from_secs(30)).await;
        assert_eq!(clock.now(), uploaded + Duration::from_secs(30));
    }
}
