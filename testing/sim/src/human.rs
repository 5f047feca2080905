//! Models an administrator who approves recovery actions, sometimes with a stale annotation. Also
//! computes, independently of core, the data loss that an approval permits.

use gtid::GtidSet;
use katazuke_core::consent::{Consent, Kind, Subject, offers, parse};
use katazuke_core::record::Record;
use katazuke_core::{Situation, judge};

use crate::event::Event;
use crate::faults::Fault;
use crate::world::World;

impl World {
    /// Returns `false` if no recovery action is offered.
    pub(crate) fn human_consents(&mut self) -> bool {
        let observed = self.observe(self.api.lease.0, self.api.record.clone());
        let situation = judge(&observed).situation;
        let Some(offer) = offers(&observed, situation).into_iter().next() else {
            return false;
        };
        self.tally.count(match offer.kind {
            Kind::AcceptLoss => "data loss approvals",
            Kind::Choose => "primaries chosen",
            Kind::Discard => "discard approvals",
            Kind::Rebuild => "rebuild approvals",
            Kind::Adopt => "adoption approvals",
        });
        self.say(|| format!("APPROVAL {} {}", offer.kind.word(), offer.text));
        if let Ok(Subject::Tail { gtids, .. }) = &offer.subject {
            let gtids = gtids.clone();
            self.let_go = self.let_go.union(&gtids);
        }
        self.api.consents.retain(|former| former.kind != offer.kind);
        self.api.consents.push(offer);
        true
    }

    /// Submits approvals for the previous epoch, which the operator must ignore.
    pub(crate) fn human_errs(&mut self) {
        let observed = self.observe(self.api.lease.0, self.api.record.clone());
        let situation = judge(&observed).situation;
        let stale: Vec<Consent> = offers(&observed, situation)
            .iter()
            .filter_map(of_yesterday)
            .collect();
        for consent in stale {
            self.tally.count("stale approvals");
            self.say(|| format!("STALE APPROVAL {} {}", consent.kind.word(), consent.text));
            self.api
                .consents
                .retain(|former| former.kind != consent.kind);
            self.api.consents.push(consent);
        }
    }

    /// Considers approving during the fault phase, in situations that may need an administrator.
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

    /// Returns the transactions that this HA record update may lose, or `None` if no approval
    /// matches its epoch, instance and GTID set.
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

    /// Whether a handled approval in the HA record selected a primary.
    pub(crate) fn names_a_primary(handled: &str) -> bool {
        [Kind::AcceptLoss, Kind::Choose]
            .into_iter()
            .any(|kind| handled.starts_with(kind.word()))
    }

    /// Returns all transactions that clients committed or read.
    fn told(&self) -> GtidSet {
        self.acknowledged.union(&self.weakly).union(&self.read)
    }

    /// Excludes an approved loss from the durability checks.
    pub(crate) fn exempt(&mut self, gone: &GtidSet) {
        if !gone.is_empty() {
            self.tally.count("approvals that lost data");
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
