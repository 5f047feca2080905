//! Models the Kubernetes API server: Pods, PVCs, annotations, the Lease and the HA record.

use std::collections::{BTreeMap, BTreeSet};

use katazuke_core::consent::Consent;
use katazuke_core::observed::{ByHand, Request, Role};
use katazuke_core::record::{Ordinal, Record};

use crate::event::Event;
use crate::world::World;

/// A Pod object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Pod {
    pub(crate) uid: String,
    pub(crate) generation: u32,
    pub(crate) role: Option<Role>,
    pub(crate) deleting: bool,
    /// Its container has started: it has an address.
    pub(crate) process: Option<usize>,
}

/// The objects stored in the API server.
#[derive(Debug, Clone)]
pub(crate) struct Api {
    pub(crate) record: Record,
    pub(crate) pods: BTreeMap<Ordinal, Pod>,
    pub(crate) claims: BTreeSet<(Ordinal, u32)>,
    pub(crate) request: Option<Request>,
    /// Annotations by which a human consents.
    pub(crate) consents: Vec<Consent>,
    /// The annotation that keeps instances out of service.
    pub(crate) by_hand: ByHand,
    /// Who leads, renewed when.
    pub(crate) lease: (usize, u64),
    /// Unreachable until.
    pub(crate) down_until: u64,
}

impl Api {
    pub(crate) fn new() -> Api {
        Api {
            record: Record::default(),
            pods: BTreeMap::new(),
            claims: BTreeSet::new(),
            request: None,
            consents: Vec::new(),
            by_hand: ByHand::default(),
            lease: (0, 0),
            down_until: 0,
        }
    }
}

impl World {
    /// Updates the HA record with compare-and-swap (R1).
    pub(crate) fn write_record(&mut self, operator: usize, over: u64, record: Record) {
        if !self.api_answers() {
            return;
        }
        if self.api.record.version != over {
            self.tally.count("HA record conflicts");
            return;
        }
        self.check_record(&record);
        self.api.record = record;
        if self.rng.u32(0..20) == 0 {
            self.tally.count("responses lost");
            return;
        }
        let delay = self.between(2, 30);
        self.operators[operator].record = self.api.record.clone();
        self.after(delay, Event::PassAtOnce(operator));
    }
}
