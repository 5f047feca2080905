//! A human: reads what is offered when nothing else goes on, and consents to it,
//! sometimes to something of yesterday first. The checker's own reading of a
//! consent is here, too: what a write of the record may give up because of one.

use gtid::GtidSet;
use katazuke_core::consent::{Consent, Kind, Subject, offers, parse};
use katazuke_core::record::Record;
use katazuke_core::{Situation, judge};

use crate::event::Event;
use crate::faults::Fault;
use crate::world::World;

impl World {
    /// Consents to the first thing that is offered; `false` where nothing is.
    pub(crate) fn human_consents(&mut self) -> bool {
        let observed = self.observe(self.api.lease.0, self.api.record.clone());
        let situation = judge(&observed).situation;
        let Some(offer) = offers(&observed, situation).into_iter().next() else {
            return false;
        };
        self.tally.count(match offer.kind {
            Kind::AcceptLoss => "losses accepted",
            Kind::Choose => "primaries chosen",
            Kind::Discard => "tails let go",
            Kind::Rebuild => "volumes given up",
            Kind::Adopt => "records rebuilt",
        });
        self.say(|| format!("HUMAN {} {}", offer.kind.word(), offer.text));
        if let Ok(Subject::Tail { gtids, .. }) = &offer.subject {
            let gtids = gtids.clone();
            self.let_go = self.let_go.union(&gtids);
        }
        self.api.consents.retain(|former| former.kind != offer.kind);
        self.api.consents.push(offer);
        true
    }

    /// One of yesterday, which fits nothing: of another epoch.
    pub(crate) fn human_errs(&mut self) {
        let observed = self.observe(self.api.lease.0, self.api.record.clone());
        let situation = judge(&observed).situation;
        let stale: Vec<Consent> = offers(&observed, situation)
            .iter()
            .filter_map(of_yesterday)
            .collect();
        for consent in stale {
            self.tally.count("consents that fit nothing");
            self.say(|| format!("HUMAN errs: {} {}", consent.kind.word(), consent.text));
            self.api
                .consents
                .retain(|former| former.kind != consent.kind);
            self.api.consents.push(consent);
        }
    }

    /// In the first phase: only where no server can still acknowledge.
    pub(crate) fn human_looks(&mut self) {
        let situation = self.last.as_ref().map(|last| last.situation);
        let hopeless = match situation {
            Some(
                Situation::AckedDataMissing
                | Situation::AckedDataUncertain
                | Situation::Diverged
                | Situation::Degraded,
            ) => true,
            Some(_) | None => false,
        };
        match hopeless && self.rng.bool() {
            true => {
                self.human_errs();
                self.after(3_000, Event::Fault(Fault::Consent));
            }
            false if hopeless => {
                self.human_consents();
            }
            false => {}
        }
    }

    /// What goes with this write because a human consented to it; `None`: it
    /// rests on no consent that is there, by its epoch, instance and set.
    pub(crate) fn consented(&self, now: &Record, next: &Record) -> Option<GtidSet> {
        let primary = next.primary.as_ref()?;
        let named = |consent: &&Consent| match &consent.subject {
            Ok(Subject::Primary {
                epoch,
                instance,
                gtids,
            }) => {
                *epoch == now.epoch
                    && *instance == primary.ordinal
                    && *gtids == next.watermark
                    && next.epoch > now.epoch
                    && next.handled_consents != now.handled_consents
            }
            Ok(Subject::Tail { .. } | Subject::Volume { .. } | Subject::Record { .. }) | Err(_) => {
                false
            }
        };
        self.api
            .consents
            .iter()
            .find(named)
            .map(|_| self.told().subtract(&next.watermark))
    }

    /// By what the record remembers of a consent.
    pub(crate) fn names_a_primary(handled: &str) -> bool {
        [Kind::AcceptLoss, Kind::Choose]
            .into_iter()
            .any(|kind| handled.starts_with(kind.word()))
    }

    /// Whatever somebody was told or saw.
    fn told(&self) -> GtidSet {
        self.acknowledged.union(&self.weakly).union(&self.read)
    }

    /// Exactly these are given up, and nothing else.
    pub(crate) fn exempt(&mut self, gone: &GtidSet) {
        if !gone.is_empty() {
            self.tally.count("losses that were accepted");
        }
        self.acknowledged = self.acknowledged.subtract(gone);
        self.weakly = self.weakly.subtract(gone);
        self.read = self.read.subtract(gone);
    }
}

fn of_yesterday(offer: &Consent) -> Option<Consent> {
    let Ok(Subject::Primary { epoch, .. }) = &offer.subject else {
        return None;
    };
    let (now, before) = (format!("epoch={epoch} "), format!("epoch={} ", epoch - 1));
    Some(parse(
        "shop",
        offer.kind,
        &offer.text.replacen(&now, &before, 1),
    ))
}
