//! Models the external source of a standby cluster, and checks its promotion (section 18).

use gtid::{GtidSet, Uuid};
use katazuke_core::observed::{SourceLink, SourceRequest, SourceState};

use crate::disk::insert_gtid;
use crate::event::Event;
use crate::mysqld::CommitOrigin;
use crate::world::Simulation;

const SOURCE_UUID: Uuid = Uuid::from_bytes([0x55; 16]);
const TICK_MS: u64 = 100;
/// The most transactions that the applier has waiting for acknowledgements.
const APPLIER_WORKERS: usize = 4;

/// A server outside the cluster, and the administrator's plan to leave it.
#[derive(Debug, Clone)]
pub(crate) struct ExternalSource {
    pub(crate) committed: GtidSet,
    count: u64,
    pub(crate) request: SourceRequest,
    /// What is requested, and when. The source may still be writable then.
    promotion: (SourceRequest, u64),
    read_only_at: u64,
    /// An administrator has accepted the loss of transactions.
    pub(crate) is_loss_accepted: bool,
}

impl Simulation {
    /// Makes about one seed in ten a standby, none of them in seeds.txt. A separate RNG draws the
    /// promotion, which may fall among the faults or never happen.
    pub(crate) fn add_source(&mut self, seed: u64) {
        if seed % 16 != 14 && seed % 32 != 7 {
            return;
        }
        let mut dice = fastrand::Rng::with_seed(seed ^ 0x0050_0ce5);
        let request = match dice.u32(0..5) {
            0 => SourceRequest::Follow,
            1 => SourceRequest::ForcePromote,
            _ => SourceRequest::Promote,
        };
        let at = dice.u64(30_000..75_000);
        self.source = Some(ExternalSource {
            committed: GtidSet::new(),
            count: 0,
            request: SourceRequest::Follow,
            promotion: (request, at),
            read_only_at: match request {
                SourceRequest::Promote => at + dice.u64(0..5_000),
                SourceRequest::Follow | SourceRequest::ForcePromote => u64::MAX,
            },
            is_loss_accepted: request == SourceRequest::ForcePromote,
        });
        self.schedule(TICK_MS, Event::Source);
    }

    /// Commits on the source, and runs the applier of every open standby primary.
    pub(crate) fn run_source(&mut self) {
        self.schedule(TICK_MS, Event::Source);
        let (now, commits) = (self.now, self.writing && self.rng.bool());
        let Some(source) = &mut self.source else {
            return;
        };
        if now >= source.promotion.1 {
            source.request = source.promotion.0;
        }
        let is_read_only = now >= source.read_only_at;
        if commits && !is_read_only {
            source.count += 1;
            insert_gtid(&mut source.committed, (SOURCE_UUID, source.count));
        }
        let committed = source.committed.clone();
        for id in 0..self.processes.len() {
            if !self.is_suspended(id) && !self.is_disk_full(id) {
                self.apply_from_source(id, &committed, is_read_only);
            }
        }
    }

    fn apply_from_source(&mut self, id: usize, committed: &GtidSet, is_read_only: bool) {
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        if server.source.is_none() || server.freezing.is_some() {
            return;
        }
        let missing = crate::invariants::transactions(&committed.subtract(&data.logged));
        for tx in missing.take(APPLIER_WORKERS.saturating_sub(server.waiting.len())) {
            // These commits are checked like those of a client.
            server.append_and_wait(data, tx, CommitOrigin::Client);
        }
        let state = match (is_read_only, server.executed(data).contains(committed)) {
            (false, _) => SourceState::Following,
            (true, false) => SourceState::CatchingUp,
            (true, true) => SourceState::CaughtUp,
        };
        server.source = Some(link(state));
        self.release(id);
    }

    /// Called when a server starts to accept client writes.
    pub(crate) fn check_promotion(&mut self, executed: &GtidSet) {
        let Some(source) = &self.source else {
            return;
        };
        let lost = source.committed.subtract(executed);
        let lost = lost.subtract(&self.unacknowledged_commits);
        let is_writable = self.now < source.read_only_at;
        if self.api.record.standby {
            let why = "client writes were enabled before the promotion".to_owned();
            self.report_violation("I15 StandbyIsReadOnly", why);
        } else if !source.is_loss_accepted && (is_writable || !lost.is_empty()) {
            let why = format!("promoted without {lost} (source writable: {is_writable})");
            self.report_violation("I16 PromotionLosesNothing", why);
        }
        self.counters.increment("standbys promoted");
    }
}

pub(crate) fn link(state: SourceState) -> SourceLink {
    SourceLink {
        state,
        lag_seconds: 0,
    }
}
