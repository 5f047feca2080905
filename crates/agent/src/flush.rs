//! Measures the fsync latency of the data volume, which every commit depends on.
//!
//! Once a second, a small file is overwritten and synced, as mysqld does with its redo log.
//! mysqld's counters are unsuitable: they omit idle periods and writes that are still hanging (fact
//! 27). One write runs at a time, and a hanging write is sampled by its age.

use std::{
    collections::VecDeque,
    fs::File,
    io,
    os::unix::fs::FileExt,
    path::Path,
    sync::{Arc, Mutex},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use tokio::{task::spawn_blocking, time::sleep};
use wire::Flush;

use crate::{agent::Agent, lock};

/// Interval between writes, and between samples of an unfinished write.
const LOOK: Duration = Duration::from_secs(1);
/// Samples in the median. One slow write is ignored; a hang shows after four seconds.
const LOOKS: usize = 7;
/// Changes below this latency are not published.
const QUICK_MILLISECONDS: u64 = 100;
/// Anything faster suggests a volatile cache (clustering.md, section 15).
const LIE: Duration = Duration::from_micros(20);
/// One file system block.
const BYTES: usize = 4096;

/// The most recent latency samples.
#[derive(Debug, Default)]
pub(crate) struct Flushes(Mutex<VecDeque<Duration>>);

impl Flushes {
    /// Returns `None` until the window is full.
    pub(crate) fn typical(&self) -> Option<Duration> {
        let mut looks: Vec<Duration> = lock(&self.0).iter().copied().collect();
        looks.sort_unstable();
        looks
            .get(LOOKS / 2)
            .copied()
            .filter(|_| looks.len() == LOOKS)
    }

    fn look(&self, took: Duration) {
        let mut looks = lock(&self.0);
        looks.truncate(LOOKS - 1);
        looks.push_front(took);
    }

    /// Discards the samples, which are meaningless after an I/O error.
    fn forget(&self) {
        lock(&self.0).clear();
    }
}

/// Measures and publishes latency indefinitely. Requires the volume lock.
pub(crate) async fn watch(agent: Arc<Agent>) {
    let mut watch = Watch {
        agent,
        told: None,
        failure: None,
    };
    loop {
        let ended = watch.write().await;
        watch.end(ended);
        sleep(LOOK).await;
    }
}

struct Watch {
    agent: Arc<Agent>,
    told: Option<Flush>,
    /// The last logged error, to avoid repeating it.
    failure: Option<String>,
}

impl Watch {
    /// Runs one write, sampling its age until it finishes.
    async fn write(&mut self) -> io::Result<Duration> {
        let path = self.agent.options.agent_dir.join("flushed");
        let begun = Instant::now();
        let mut write = spawn_blocking(move || durably(&path));
        loop {
            tokio::select! {
                ended = &mut write => return ended.map_err(io::Error::other)?,
                () = sleep(LOOK) => self.look(begun.elapsed()),
            }
        }
    }

    fn end(&mut self, ended: io::Result<Duration>) {
        let error = match ended {
            Ok(took) => return self.look(took),
            Err(error) => error.to_string(),
        };
        self.agent.flushes.forget();
        self.tell(None);
        if self.failure.as_ref() != Some(&error) {
            tracing::warn!(error, "failed to measure the data volume's fsync latency");
            self.failure = Some(error);
        }
    }

    fn look(&mut self, took: Duration) {
        self.agent.flushes.look(took);
        let Some(typical) = self.agent.flushes.typical() else {
            return;
        };
        if self.told.is_none() && typical < LIE {
            tracing::warn!(
                microseconds = typical.as_micros(),
                "fsync on the data volume is implausibly fast; a power failure may lose \
                 acknowledged writes"
            );
        }
        self.tell(Some(told(self.told, typical, SystemTime::now())));
        self.failure = None;
    }

    fn tell(&mut self, told: Option<Flush>) {
        if told == self.told {
            return;
        }
        self.agent.publish(|state| state.flush = told);
        let is_slow = |told: Flush| told.milliseconds >= QUICK_MILLISECONDS;
        match (self.told.is_some_and(is_slow), told) {
            (_, Some(now)) if is_slow(now) => tracing::warn!(
                milliseconds = now.milliseconds,
                "data volume fsync latency is high"
            ),
            (true, Some(_)) => tracing::info!("data volume fsync latency is back to normal"),
            (true | false, Some(_) | None) => {}
        }
        self.told = told;
    }
}

/// Times one write and fsync. May block indefinitely.
fn durably(path: &Path) -> io::Result<Duration> {
    let begun = Instant::now();
    let mut options = File::options();
    let file = options
        .create(true)
        .truncate(false)
        .write(true)
        .open(path)?;
    file.write_all_at(&[b'.'; BYTES], 0)?;
    file.sync_data()?;
    Ok(begun.elapsed())
}

/// Keeps the previous value while it is within a factor of two. To avoid flapping, a slow volume
/// recovers only below half of the threshold.
fn told(former: Option<Flush>, typical: Duration, now: SystemTime) -> Flush {
    let milliseconds = u64::try_from(typical.as_millis()).unwrap_or(u64::MAX);
    let was_slow = former.is_some_and(|former| former.milliseconds >= QUICK_MILLISECONDS);
    let milliseconds = match was_slow && milliseconds >= QUICK_MILLISECONDS / 2 {
        true => milliseconds.max(QUICK_MILLISECONDS),
        false => milliseconds,
    };
    let is_about = |former: &Flush| match former.milliseconds {
        ..QUICK_MILLISECONDS => milliseconds < QUICK_MILLISECONDS,
        told => (told.div_ceil(2)..told.saturating_mul(2)).contains(&milliseconds),
    };
    let since = now.duration_since(UNIX_EPOCH).unwrap_or_default();
    former.filter(is_about).unwrap_or(Flush {
        milliseconds,
        since_seconds: since.as_secs(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The published latency after each sample, in milliseconds.
    fn told_of(looks: &[u64]) -> Vec<Option<u64>> {
        let flushes = Flushes::default();
        let mut former = None;
        let look = |milliseconds: &u64| {
            flushes.look(Duration::from_millis(*milliseconds));
            let typical = flushes.typical();
            former = typical.map(|typical| told(former, typical, UNIX_EPOCH));
            former.map(|told| told.milliseconds)
        };
        looks.iter().map(look).collect()
    }

    #[test]
    fn one_slow_write_is_not_told_and_one_that_does_not_end_is_after_four_looks() {
        let looks = [1, 1, 900, 1, 1, 1, 2, 1000, 2000, 3000, 4000, 5000, 6000];
        let told = told_of(&looks);
        assert_eq!(told[..6], [None; 6]);
        let told: Vec<u64> = told[6..].iter().copied().flatten().collect();
        assert_eq!(told, [1, 1, 1, 1, 1000, 2000, 2000]);
    }

    #[test]
    fn what_is_told_stays_while_it_is_about_true() {
        let seven = |milliseconds: &u64| vec![*milliseconds; LOOKS];
        let last = |parts: &[u64]| {
            let looks: Vec<u64> = parts.iter().flat_map(seven).collect();
            told_of(&looks).last().copied().flatten()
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
    fn since_when_is_told_with_it() {
        let at = |seconds| UNIX_EPOCH + Duration::from_secs(seconds);
        let slow = Duration::from_millis(200);
        let begins = Flush {
            milliseconds: 200,
            since_seconds: 7,
        };
        assert_eq!(told(None, slow, at(7)), begins);
        assert_eq!(told(Some(begins), slow, at(9)), begins);
        let slower = Flush {
            milliseconds: 600,
            since_seconds: 9,
        };
        assert_eq!(told(Some(begins), slow * 3, at(9)), slower);
    }

    #[test]
    fn a_write_is_made_in_place() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("flushed");
        for _ in 0..3 {
            durably(&path).unwrap();
            assert_eq!(std::fs::metadata(&path).unwrap().len(), BYTES as u64);
        }
    }
}
