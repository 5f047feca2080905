//! Measures the fsync latency of the data volume, which every commit depends on.
//!
//! Once a second, a small file is overwritten and synced, as mysqld does with its redo log.
//! mysqld's counters are unsuitable: they omit idle periods and writes that are still hanging (fact
//! 27). One write runs at a time, and a hanging write is sampled by its age.

use std::{
    fs::File,
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use tokio::{task::spawn_blocking, time::sleep};
use wire::FsyncLatency;

use crate::state::published::PublishedState;
use crate::util::schedule::sleep_aligned;
use crate::volume::fsync_samples::FsyncSamples;

/// Interval between writes, and between samples of an unfinished write.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// Changes below this latency are not published.
const SLOW_THRESHOLD_MILLISECONDS: u64 = 100;
/// Anything faster suggests a volatile cache (clustering.md, section 15).
const MIN_PLAUSIBLE_LATENCY: Duration = Duration::from_micros(20);
/// One file system block.
const PROBE_BYTES: usize = 4096;

/// Measures and publishes latency indefinitely. Requires the volume lock.
pub(crate) async fn monitor_latency(
    agent_dir: PathBuf,
    samples: Arc<FsyncSamples>,
    state: Arc<PublishedState>,
) {
    let mut monitor = FsyncMonitor {
        path: agent_dir.join("flushed"),
        samples,
        state,
        published: None,
        failure: None,
    };
    loop {
        let result = monitor.probe().await;
        monitor.record_result(result);
        sleep_aligned(SAMPLE_INTERVAL).await;
    }
}

struct FsyncMonitor {
    path: PathBuf,
    samples: Arc<FsyncSamples>,
    state: Arc<PublishedState>,
    published: Option<FsyncLatency>,
    /// The last logged error, to avoid repeating it.
    failure: Option<String>,
}

impl FsyncMonitor {
    /// Runs one write, sampling its age until it finishes.
    async fn probe(&mut self) -> io::Result<Duration> {
        let path = self.path.clone();
        let started = Instant::now();
        let mut write = spawn_blocking(move || time_fsync(&path));
        loop {
            tokio::select! {
                result = &mut write => return result.map_err(io::Error::other)?,
                () = sleep(SAMPLE_INTERVAL) => self.record_sample(started.elapsed()),
            }
        }
    }

    fn record_result(&mut self, result: io::Result<Duration>) {
        let error = match result {
            Ok(latency) => return self.record_sample(latency),
            Err(error) => error.to_string(),
        };
        self.samples.clear();
        self.publish(None);
        if self.failure.as_ref() != Some(&error) {
            tracing::warn!(error, "failed to measure the data volume's fsync latency");
            self.failure = Some(error);
        }
    }

    fn record_sample(&mut self, latency: Duration) {
        self.samples.record_sample(latency);
        let Some(median) = self.samples.median() else {
            return;
        };
        if self.published.is_none() && median < MIN_PLAUSIBLE_LATENCY {
            tracing::warn!(
                microseconds = median.as_micros(),
                "fsync on the data volume is implausibly fast; a power failure may lose \
                 acknowledged writes"
            );
        }
        self.publish(Some(latency_to_publish(
            self.published,
            median,
            SystemTime::now(),
        )));
        self.failure = None;
    }

    fn publish(&mut self, published: Option<FsyncLatency>) {
        if published == self.published {
            return;
        }
        self.state.publish(|state| state.fsync_latency = published);
        let is_slow =
            |published: FsyncLatency| published.milliseconds >= SLOW_THRESHOLD_MILLISECONDS;
        match (self.published.is_some_and(is_slow), published) {
            (_, Some(now)) if is_slow(now) => tracing::warn!(
                milliseconds = now.milliseconds,
                "data volume fsync latency is high"
            ),
            (true, Some(_)) => tracing::info!("data volume fsync latency is back to normal"),
            (true | false, Some(_) | None) => {}
        }
        self.published = published;
    }
}

/// Times one write and fsync. May block indefinitely.
fn time_fsync(path: &Path) -> io::Result<Duration> {
    let started = Instant::now();
    let mut options = File::options();
    let file = options
        .create(true)
        .truncate(false)
        .write(true)
        .open(path)?;
    file.write_all_at(&[b'.'; PROBE_BYTES], 0)?;
    file.sync_data()?;
    Ok(started.elapsed())
}

/// Keeps the previous value while it is within a factor of two. To avoid flapping, a slow volume
/// recovers only below half of the threshold.
fn latency_to_publish(
    previous: Option<FsyncLatency>,
    median: Duration,
    now: SystemTime,
) -> FsyncLatency {
    let milliseconds = u64::try_from(median.as_millis()).unwrap_or(u64::MAX);
    let was_slow =
        previous.is_some_and(|previous| previous.milliseconds >= SLOW_THRESHOLD_MILLISECONDS);
    let milliseconds = if was_slow && milliseconds >= SLOW_THRESHOLD_MILLISECONDS / 2 {
        milliseconds.max(SLOW_THRESHOLD_MILLISECONDS)
    } else {
        milliseconds
    };
    let is_close = |previous: &FsyncLatency| match previous.milliseconds {
        ..SLOW_THRESHOLD_MILLISECONDS => milliseconds < SLOW_THRESHOLD_MILLISECONDS,
        published => (published.div_ceil(2)..published.saturating_mul(2)).contains(&milliseconds),
    };
    let since = now.duration_since(UNIX_EPOCH).unwrap_or_default();
    previous.filter(is_close).unwrap_or(FsyncLatency {
        milliseconds,
        since_seconds: since.as_secs(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::fsync_samples::WINDOW_SIZE;

    /// The published latency after each sample, in milliseconds.
    fn published_latencies(samples: &[u64]) -> Vec<Option<u64>> {
        let window = FsyncSamples::default();
        let mut previous = None;
        let sample = |milliseconds: &u64| {
            window.record_sample(Duration::from_millis(*milliseconds));
            let median = window.median();
            previous = median.map(|median| latency_to_publish(previous, median, UNIX_EPOCH));
            previous.map(|published| published.milliseconds)
        };
        samples.iter().map(sample).collect()
    }

    #[test]
    fn ignores_outlier_and_reports_hang_after_four_samples() {
        let samples = [1, 1, 900, 1, 1, 1, 2, 1000, 2000, 3000, 4000, 5000, 6000];
        let published = published_latencies(&samples);
        assert_eq!(published[..6], [None; 6]);
        let published: Vec<u64> = published[6..].iter().copied().flatten().collect();
        assert_eq!(published, [1, 1, 1, 1, 1000, 2000, 2000]);
    }

    #[test]
    fn ignores_small_changes() {
        let seven = |milliseconds: &u64| vec![*milliseconds; WINDOW_SIZE];
        let last = |parts: &[u64]| {
            let samples: Vec<u64> = parts.iter().flat_map(seven).collect();
            published_latencies(&samples).last().copied().flatten()
        };
        assert_eq!(last(&[3, 99]), Some(3));
        assert_eq!(last(&[3, 100]), Some(100));
        assert_eq!(last(&[3, 200, 101, 399]), Some(200));
        assert_eq!(last(&[3, 200, 400]), Some(400));
        assert_eq!(last(&[3, 200, 50]), Some(200));
        assert_eq!(last(&[3, 800, 50]), Some(100));
        assert_eq!(last(&[3, 800, 49]), Some(49));
    }

    #[test]
    fn reports_time_of_last_change() {
        let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
        let slow = Duration::from_millis(200);
        let begins = FsyncLatency {
            milliseconds: 200,
            since_seconds: 7,
        };
        assert_eq!(latency_to_publish(None, slow, at(7)), begins);
        assert_eq!(latency_to_publish(Some(begins), slow, at(9)), begins);
        let slower = FsyncLatency {
            milliseconds: 600,
            since_seconds: 9,
        };
        assert_eq!(latency_to_publish(Some(begins), slow * 3, at(9)), slower);
    }

    #[test]
    fn probe_overwrites_in_place() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("flushed");
        for _ in 0..3 {
            time_fsync(&path).unwrap();
            assert_eq!(std::fs::metadata(&path).unwrap().len(), PROBE_BYTES as u64);
        }
    }
}
