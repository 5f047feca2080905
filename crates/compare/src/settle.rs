//! Tells a real difference from a change that is on its way to the standby.
//!
//! The servers are never at the same transaction, and neither may be stopped. So an item is equal
//! as soon as one attempt reads the same on both. It differs only if both keep their values for
//! many attempts, between which each server commits what the other one had.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use mysql_async::Opts;
use tokio::time::{Instant, sleep, sleep_until};

use crate::server::{Error, Server, Side};

/// A value that alternates at random survives this many attempts once in 4^16 times.
const STABLE_ATTEMPTS: u32 = 16;
/// An item that has changed this often without agreeing is given up.
const CHANGES_MAX: u32 = 8;
/// Grows with each stable attempt, so that the attempts do not keep step with a periodic writer.
const DELAY_STEP: Duration = Duration::from_millis(13);

/// Summarizes a multiset of rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Digest {
    pub(crate) rows: u64,
    /// The sum of the rows' 64-bit hashes.
    pub(crate) sum: u128,
}

pub(crate) type Digests<K> = BTreeMap<K, Digest>;
/// An item on the source and on the standby.
pub(crate) type Pair = [Option<Digest>; 2];

/// Reads a set of items from either server.
pub(crate) trait Probe: Sync {
    type Key: Ord + Clone + Send + Sync;

    /// May omit the items outside `only`.
    fn read(
        &self,
        server: &mut Server,
        only: Option<&BTreeSet<Self::Key>>,
    ) -> impl Future<Output = Result<Digests<Self::Key>, Error>> + Send;

    /// What one read counts toward the load limit.
    fn bytes(&self) -> u64 {
        0
    }
}

struct Suspect {
    pair: Pair,
    stable_attempts: u32,
    changes: u32,
}

pub(crate) struct Mismatches<K> {
    suspects: BTreeMap<K, Suspect>,
    pub(crate) different: BTreeMap<K, Pair>,
    /// How many items kept changing.
    pub(crate) unsettled: u64,
}

impl<K: Ord + Clone> Mismatches<K> {
    fn new(read: &[Digests<K>; 2]) -> Self {
        let suspects = unequal(read).map(|(key, pair)| {
            let suspect = Suspect {
                pair,
                stable_attempts: 0,
                changes: 0,
            };
            (key.clone(), suspect)
        });
        Self {
            suspects: suspects.collect(),
            different: BTreeMap::new(),
            unsettled: 0,
        }
    }

    fn record(&mut self, read: &[Digests<K>; 2]) {
        self.suspects.retain(|key, suspect| {
            let pair = pair_of(read, key);
            if pair[0] == pair[1] {
                return false;
            }
            if pair == suspect.pair {
                suspect.stable_attempts += 1;
            } else {
                (suspect.pair, suspect.stable_attempts) = (pair, 0);
                suspect.changes += 1;
            }
            if suspect.stable_attempts == STABLE_ATTEMPTS {
                self.different.insert(key.clone(), pair);
            }
            self.unsettled += u64::from(suspect.changes == CHANGES_MAX);
            suspect.stable_attempts < STABLE_ATTEMPTS && suspect.changes < CHANGES_MAX
        });
    }

    /// The delay before the next attempt, or `None` if every item is decided.
    fn next_delay(&self) -> Option<Duration> {
        let attempts = self.suspects.values().map(|it| it.stable_attempts).max()?;
        Some(DELAY_STEP * attempts)
    }
}

fn pair_of<K: Ord>(read: &[Digests<K>; 2], key: &K) -> Pair {
    read.each_ref().map(|digests| digests.get(key).copied())
}

pub(crate) fn unequal<K: Ord>(read: &[Digests<K>; 2]) -> impl Iterator<Item = (&K, Pair)> {
    let [source, standby] = read;
    let extra = standby.keys().filter(|key| !source.contains_key(key));
    let pairs = source.keys().chain(extra).map(|it| (it, pair_of(read, it)));
    pairs.filter(|(_, pair)| pair[0] != pair[1])
}

pub struct Servers {
    pub(crate) source: Server,
    pub(crate) standby: Server,
    pub(crate) bytes_per_second: u64,
}

impl Servers {
    /// Connects to both servers. The comparison reads at most `bytes_per_second` from the source.
    pub async fn connect(
        source: Opts,
        standby: Opts,
        bytes_per_second: u64,
    ) -> Result<Self, Error> {
        Ok(Self {
            standby: Server::connect(Side::Standby, standby).await?,
            source: Server::connect(Side::Source, source).await?,
            bytes_per_second: bytes_per_second.max(1),
        })
    }

    pub async fn close(self) {
        tokio::join!(self.source.close(), self.standby.close());
    }

    /// Waits until the standby has what the source has committed so far.
    pub(crate) async fn wait_for_standby(&mut self) -> Result<(), Error> {
        let executed = self.source.executed().await?;
        self.standby.wait_for(&executed).await
    }

    /// Waits until the source shows what the standby has received from it. A semi-sync source sends
    /// a transaction before it commits it. The standby's own transactions never reach the source.
    async fn wait_for_source(&mut self) -> Result<(), Error> {
        let uuid = self.source.query_texts("SELECT @@server_uuid").await?;
        let uuid = uuid
            .concat()
            .parse()
            .map_err(|_| Error::Invalid(Side::Source, "server_uuid"))?;
        let applied = self.standby.executed().await?;
        let committed = self.source.executed().await?;
        let received = committed
            .uuids()
            .fold(applied.only(uuid), |set, it| set.union(&applied.only(it)));
        self.source.wait_for(&received).await
    }

    /// Waits until a read of `bytes` that began at `start` is within the load limit.
    pub(crate) fn throttle(&self, start: Instant, bytes: u64) -> impl Future<Output = ()> + use<> {
        let micros = bytes.saturating_mul(1_000_000) / self.bytes_per_second;
        sleep_until(start + Duration::from_micros(micros))
    }

    /// Reads both servers at once, without waiting for the standby.
    pub(crate) async fn read<P: Probe>(
        &mut self,
        probe: &P,
    ) -> Result<[Digests<P::Key>; 2], Error> {
        let start = Instant::now();
        let (source, standby) = tokio::join!(
            probe.read(&mut self.source, None),
            probe.read(&mut self.standby, None)
        );
        self.throttle(start, probe.bytes()).await;
        Ok([source?, standby?])
    }

    /// Reads the items until each is equal, different or given up.
    pub(crate) async fn settle<P: Probe>(
        &mut self,
        probe: &P,
    ) -> Result<Mismatches<P::Key>, Error> {
        let mut mismatches = Mismatches::new(&self.read(probe).await?);
        while let Some(delay) = mismatches.next_delay() {
            sleep(delay).await;
            self.wait_for_source().await?;
            let only = mismatches.suspects.keys().cloned().collect();
            let start = Instant::now();
            let source = probe.read(&mut self.source, Some(&only)).await?;
            self.wait_for_standby().await?;
            let standby = probe.read(&mut self.standby, Some(&only)).await?;
            mismatches.record(&[source, standby]);
            self.throttle(start, probe.bytes()).await;
        }
        Ok(mismatches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the numbers of different and unsettled items, given one item's values by attempt.
    fn settle(values: impl Fn(u128) -> [u128; 2]) -> (usize, u64) {
        let read = |attempt| values(attempt).map(|sum| [((), Digest { rows: 1, sum })].into());
        let mut mismatches = Mismatches::new(&read(0));
        for attempt in 1.. {
            if mismatches.next_delay().is_none() {
                break;
            }
            mismatches.record(&read(attempt));
        }
        (mismatches.different.len(), mismatches.unsettled)
    }

    #[test]
    fn only_a_stable_mismatch_is_a_difference() {
        assert_eq!(settle(|_| [1, 2]), (1, 0));
        assert_eq!(settle(|attempt| [attempt.min(5), 9]), (1, 0));
        assert_eq!(settle(|attempt| [1, u128::from(attempt == 15)]), (0, 0));
        assert_eq!(settle(|attempt| [attempt, attempt + 1]), (0, 1));
        assert_eq!(settle(|attempt| [0, 1 + attempt / 10]), (0, 1));
    }
}
