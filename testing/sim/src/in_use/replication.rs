//! Models what delays a replica: limited bandwidth, long statements and the locks of its clients.

use katazuke_core::record::Ordinal;

use crate::agent::Outcome;
use crate::disk::contains_gtid;
use crate::mysqld::SourceConnection;
use crate::world::Simulation;

/// About twice the clients' rate, so that a backlog takes as long to receive as it took to write.
const RECEIVED_PER_STEP: usize = 2;
/// How long the applier waits before its agent reports it, or `CatchUp` ends the client sessions.
const LOCK_WAIT_MS: u64 = 3_000;

#[derive(Debug, Clone, Copy)]
pub(crate) struct ClientLock {
    since: u64,
    until: u64,
    /// Other clients read the locked table.
    has_readers: bool,
    pub(crate) is_reported: bool,
}

impl ClientLock {
    pub(crate) fn blocks_readers(self) -> bool {
        self.is_reported && self.has_readers
    }
}

impl Simulation {
    pub(super) fn take_client_lock(&mut self, ordinal: Ordinal, time: u64) {
        let Some(id) = self.process_of(ordinal) else {
            return;
        };
        let lock = ClientLock {
            since: self.now,
            until: self.now + time,
            has_readers: self.rng.u32(0..3) == 0,
            is_reported: false,
        };
        if let Some((server, _)) = self.server_and_data(id)
            && server.applier
            && !server.offline
        {
            server.activity.client_lock = Some(lock);
            self.counters.increment("appliers blocked by clients");
        }
    }

    pub(super) fn advance_client_lock(&mut self, id: usize) {
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let lock = &mut server.activity.client_lock;
        lock.take_if(|it| it.until <= now || server.offline || data.source.is_none());
        if let Some(lock) = lock {
            lock.is_reported = !data.relay.is_empty() && now - lock.since >= LOCK_WAIT_MS;
        }
    }

    pub(crate) fn unblock_applier(&mut self, id: usize) -> Outcome {
        if self
            .activity(id)
            .and_then(|it| it.client_lock.take())
            .is_some()
        {
            self.counters.increment("appliers unblocked");
        }
        Outcome::Done
    }

    /// `CatchUp` ends the client sessions if the applier makes no progress (fo-4).
    pub(crate) fn limit_client_lock(&mut self, id: usize) {
        let limit = self.now + LOCK_WAIT_MS;
        if let Some(lock) = self.activity(id).and_then(|it| it.client_lock.as_mut()) {
            lock.until = lock.until.min(limit);
        }
    }

    /// How many of the next `count` transactions the applier can complete now.
    pub(crate) fn applicable_count(&mut self, id: usize, count: usize) -> usize {
        let now = self.now;
        let (Some(workload), Some(data)) = (&self.workload, self.data_of(id)) else {
            return count;
        };
        let mut next = data.relay.iter().take(count).enumerate();
        let long =
            next.find_map(|(index, it)| Some((index, it.tx, *workload.apply_ms.get(&it.tx)?)));
        let Some(activity) = self.activity(id).filter(|it| it.client_lock.is_none()) else {
            return 0;
        };
        match long {
            None => count,
            Some((0, tx, time)) => {
                activity.applying.take_if(|(other, _)| *other != tx);
                let (_, until) = activity.applying.get_or_insert((tx, now + time));
                usize::from(*until <= now)
            }
            Some((index, _, _)) => index,
        }
    }

    /// How far the receiver advances in the source's log. What it has already takes no bandwidth.
    pub(crate) fn receivable_count(
        &self,
        id: usize,
        from: &SourceConnection,
        count: usize,
    ) -> usize {
        let (Some(_), Some(data), Some(source)) =
            (&self.workload, self.data_of(id), self.data_of(from.process))
        else {
            return count;
        };
        let received = data.received();
        let unread = source.log.iter().skip(from.next);
        let skipped = unread
            .take_while(|tx| contains_gtid(&received, **tx))
            .count();
        skipped + count.min(RECEIVED_PER_STEP)
    }

    /// When the applier's current transaction was written, from which MySQL derives the lag. An
    /// empty relay log thus hides a receive backlog.
    pub(crate) fn oldest_unapplied_time(&self, id: usize) -> Option<u64> {
        let written_at = &self.workload.as_ref()?.written_at;
        written_at
            .get(&self.data_of(id)?.relay.first()?.tx)
            .copied()
    }
}
