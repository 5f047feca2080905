//! Models clusters that do not simply start empty: restores, adoptions and corrected specs.
//!
//! The data that such a cluster must start with counts as acknowledged, so an empty database
//! violates I1.
//!
//! - I26: The HA record initializes only an instance's newest volume, and does not leave a volume
//!   on which a restore is working or has finished.

use gtid::GtidSet;
use katazuke_core::observed::{
    FirstPvcs, FirstStart, OutdatedPvc, PendingRestore, PvcChange, RestoredPvc,
};
use katazuke_core::record::{Ordinal, Record, Version, VolumeGeneration};

use crate::disk::gtid_set;
use crate::event::Event;
use crate::faults::Fault;
use crate::world::Simulation;

const FIRST: Ordinal = Ordinal(0);
/// The generation that `kubectl katazuke restore --replace` chooses.
const REPLACEMENT_GENERATION: u32 = 1;
/// How long the search for a predecessor's backups takes.
const SEARCH_MS: u64 = 2_000;
const STEP_MS: u64 = 500;

/// How a cluster gets its first data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// It starts empty, after a correction of volumes on which the initialization fails.
    Corrected,
    /// A restore succeeds, although `spec.storage` changes meanwhile.
    Restored,
    /// A restore fails until `spec.storage` is corrected.
    CorrectedRestore,
    /// A restore leaves the PVCs of an earlier cluster behind, which `ignore-volumes` names.
    RestoredBesidePvcs,
    /// `kubectl katazuke restore --replace` hands over a restored PVC.
    Replaced,
    /// It adopts volumes, although its manifest names an outdated backup.
    Adopted,
    /// It adopts volumes after the search for a predecessor's backups has found none.
    AdoptedWithoutBackup,
    /// It has replaced another cluster long ago, and loses its status while it is stopped.
    StatusLost,
}

impl Origin {
    const ALL: [Self; 8] = [
        Self::Corrected,
        Self::Restored,
        Self::CorrectedRestore,
        Self::RestoredBesidePvcs,
        Self::Replaced,
        Self::Adopted,
        Self::AdoptedWithoutBackup,
        Self::StatusLost,
    ];

    /// Four seeds in 64, none of them in seeds.txt, take the origins in turn.
    pub(crate) fn of(seed: u64) -> Option<Self> {
        let position = [34, 37, 41, 51].iter().position(|it| *it == seed % 64)?;
        Some(Self::ALL[position + if seed % 128 < 64 { 0 } else { 4 }])
    }

    /// Whether the volumes come from a cluster that has run in the simulation.
    pub(crate) fn reuses_volumes(self) -> bool {
        self.is_adoption() || self == Self::StatusLost
    }

    fn is_adoption(self) -> bool {
        matches!(self, Self::Adopted | Self::AdoptedWithoutBackup)
    }

    fn has_restore_source(self) -> bool {
        matches!(
            self,
            Self::Restored | Self::CorrectedRestore | Self::RestoredBesidePvcs | Self::Adopted
        )
    }

    /// Whether the PVCs of generation 0 belong to an earlier cluster.
    fn has_earlier_pvcs(self) -> bool {
        self.is_adoption() || matches!(self, Self::RestoredBesidePvcs | Self::Replaced)
    }

    fn is_too_small(self, generation: u32) -> bool {
        generation == 0 && matches!(self, Self::Corrected | Self::CorrectedRestore)
    }
}

/// The progress of a first start.
#[derive(Debug, Clone)]
pub(crate) struct Start {
    origin: Origin,
    began_at: u64,
    /// When the restore finishes, or the user corrects the spec or requests the adoption.
    ready_at: u64,
    backup: GtidSet,
    /// The generation of the first instance's volume that holds the backup.
    restored: Option<u32>,
}

impl Simulation {
    /// Creates the MySQLCluster, and schedules faults for its first start.
    pub(crate) fn create_cluster(&mut self, origin: Origin) {
        let mut backup = GtidSet::new();
        if origin.reuses_volumes() {
            self.delete_cluster();
        } else if origin != Origin::Corrected {
            let server = self.fresh_uuid();
            backup = gtid_set((1..=20).map(|number| (server, number)));
            self.acknowledged = backup.clone();
        }
        if origin.has_earlier_pvcs() {
            let earlier = self.ordinals().map(|ordinal| (ordinal, 0));
            self.api.claims.extend(earlier);
        }
        self.trace(|| format!("the cluster is created ({origin:?})"));
        self.start = Some(Start {
            origin,
            began_at: self.now,
            ready_at: self.now + self.random_between(0, 12_000),
            backup,
            restored: None,
        });
        self.schedule(0, Event::Start);
        for _ in 0..self.rng.u32(0..4) {
            let at = self.random_between(0, 15_000);
            let fault = self.random_start_fault();
            self.schedule(at, Event::Fault(fault));
        }
    }

    /// These lose no volume, so the first start needs no further help.
    fn random_start_fault(&mut self) -> Fault {
        let victim = Some(Ordinal(self.rng.u32(0..self.config.replicas)));
        let operator = self.rng.usize(0..2);
        let time = self.random_between(500, 9_000);
        match self.rng.u32(0..7) {
            0 => Fault::OperatorDies(operator, time),
            1 => Fault::OperatorPauses(operator, time),
            2 => Fault::ApiDown(time),
            3 => Fault::KillAgent(victim),
            4 => Fault::Delete(victim),
            5 => Fault::ForceDelete(victim),
            _ => Fault::NodeDies(victim, time),
        }
    }

    /// Leaves only the PVCs. Actions that are still under way fail, because they name the old UID.
    fn delete_cluster(&mut self) {
        for id in 0..self.processes.len() {
            self.kill_process(id);
        }
        self.queue
            .retain(|_, it| !matches!(it, Event::Send { .. } | Event::Act { .. }));
        self.api.pods.clear();
        self.api.record = Record::default();
        self.routing.pinned = None;
        self.last = None;
        for operator in &mut self.operators {
            operator.record = Record::default();
            operator.crash(self.now);
        }
    }

    /// One step of the restore Job, the plugin or the administrator.
    pub(crate) fn advance_start(&mut self) {
        let Some(start) = &self.start else { return };
        let (origin, is_ready) = (start.origin, self.now >= start.ready_at);
        let record = &self.api.record;
        if record.primary.is_some() {
            self.counters
                .increment(&format!("first starts ({origin:?})"));
            return;
        }
        let generation = record.generation(FIRST);
        let is_own = generation > 0 || !origin.has_earlier_pvcs();
        let is_restoring =
            is_own && origin.has_restore_source() && self.pending_restore(start, record).is_some();
        let is_handing_over =
            origin == Origin::Replaced && is_ready && generation == REPLACEMENT_GENERATION;
        if is_restoring || is_handing_over {
            self.api.claims.insert((FIRST, generation));
            if let Some(start) = &mut self.start
                && is_ready
                && !origin.is_too_small(generation)
            {
                start.restored = Some(generation);
            }
        } else if origin == Origin::StatusLost && is_ready {
            self.approve_first_offer();
        }
        self.schedule(STEP_MS, Event::Start);
    }

    /// The transactions with which the agent initializes its volume, or `None` if that fails.
    pub(crate) fn initial_gtids(&self, id: usize) -> Option<GtidSet> {
        let process = self.process(id)?;
        match &self.start {
            Some(start) if start.origin.is_too_small(process.generation) => None,
            Some(start) if start.restored == Some(process.generation) => Some(start.backup.clone()),
            Some(_) | None => Some(GtidSet::new()),
        }
    }

    /// The `adopt-volumes` annotation requests an adoption only while the record is empty.
    pub(crate) fn is_adoption_requested(&self, record: &Record) -> bool {
        let is_annotated = |it: &Start| it.origin.is_adoption() && self.now >= it.ready_at;
        record.version == Version(0) && self.start.as_ref().is_some_and(is_annotated)
    }

    pub(crate) fn has_foreign_data(&self, record: &Record) -> bool {
        let has_earlier_pvcs = |it: &Start| it.origin.has_earlier_pvcs();
        self.start.as_ref().is_some_and(has_earlier_pvcs)
            && record.primary.is_none()
            && !self.is_adoption_requested(record)
            && self.api.claims.iter().all(|(_, it)| *it == 0)
    }

    pub(crate) fn observe_first_start(&self, record: &Record) -> FirstStart {
        if record.primary.is_some() {
            return FirstStart::default();
        }
        let Some(start) = &self.start else {
            return FirstStart {
                never_started: Some(FirstPvcs::default()),
                ..FirstStart::default()
            };
        };
        let origin = start.origin;
        let is_replacement = matches!(origin, Origin::Replaced | Origin::StatusLost);
        let has_served = origin == Origin::StatusLost || self.is_adoption_requested(record);
        let has_never_started = !has_served && !is_replacement && !self.has_foreign_data(record);
        FirstStart {
            has_served,
            has_restore_source: origin.has_restore_source(),
            pending_restore: self.pending_restore(start, record),
            restored_pvc: is_replacement.then_some(RestoredPvc {
                generation: REPLACEMENT_GENERATION,
                is_own: start.restored.is_some(),
            }),
            never_started: has_never_started.then(|| self.first_pvcs(start, record)),
        }
    }

    fn pending_restore(&self, start: &Start, record: &Record) -> Option<PendingRestore> {
        let origin = start.origin;
        let is_searching =
            origin == Origin::AdoptedWithoutBackup && self.now < start.began_at + SEARCH_MS;
        let generation = record.generation(FIRST);
        let is_pending = (origin.has_restore_source() || is_searching)
            && record.bootstrap.is_none()
            && start.restored != Some(generation);
        let earlier = self.ordinals().filter(|_| origin.has_earlier_pvcs());
        let free = |ordinal| VolumeGeneration {
            ordinal,
            generation: 1,
        };
        is_pending.then(|| PendingRestore {
            message: None,
            is_failing: origin.is_too_small(generation),
            has_unignored_data: origin == Origin::Adopted && self.has_foreign_data(record),
            free_generations: earlier.map(free).collect(),
        })
    }

    fn first_pvcs(&self, start: &Start, record: &Record) -> FirstPvcs {
        let has_spec_changed = start.origin == Origin::Restored
            || (start.origin.is_too_small(0) && self.now >= start.ready_at);
        let is_outdated = |it: &Ordinal| {
            has_spec_changed && record.generation(*it) == 0 && self.api.claims.contains(&(*it, 0))
        };
        let pvc = OutdatedPvc {
            change: PvcChange::Unsuitable,
            is_own: true,
        };
        let outdated = self.ordinals().filter(is_outdated);
        FirstPvcs {
            outdated: outdated.map(|ordinal| (ordinal, pvc)).collect(),
            unbound: None,
        }
    }

    /// Checks I26 before the HA record is updated.
    pub(crate) fn check_first_volume(&mut self, next: &Record) {
        let now = &self.api.record;
        let Some(start) = self.start.as_ref().filter(|_| now.primary.is_none()) else {
            return;
        };
        let generation = next.generation(FIRST);
        let newest = crate::observe::pvc_uid(FIRST, generation);
        let why = if next.bootstrap.iter().any(|it| it.volume != newest) {
            "the volume to initialize is not the newest"
        } else if start.origin == Origin::Restored && generation > 0 {
            "the volume of a working restore is left"
        } else {
            return;
        };
        self.report_violation("I26 FirstVolumeIsKept", why.to_owned());
    }
}
