//! Decides whether the cluster still needs a manually fenced non-member, so that a failover does
//! not make a pending fence take effect. An instance already stopped for its fence stays stopped,
//! because an administrator may be working on its files.

use crate::observed::{Observed, Seen};
use crate::plan::{GONE_MILLISECONDS, comes};
use crate::record::Ordinal;
use crate::semisync::{k_needed, others};
use crate::standing::standing;
use crate::waits::is_short_for;

/// Whether too few other replicas are available, or commits have lacked replicas for too long.
pub(super) fn is_missed(observed: &Observed, ordinal: Ordinal) -> bool {
    let needed = k_needed(observed) as usize;
    if needed == 0 || observed.is_extra(ordinal) {
        return false;
    }
    // A cluster that has never reached its initial k does not accept writes yet.
    let is_new = observed.record.k == 0 && observed.record.epoch <= 1;
    // With this few instances, the fence cannot have taken effect.
    let is_needed_always = observed.instances.len() < needed + 2;
    if is_new || is_needed_always {
        return true;
    }
    if observed.by_hand.out.contains(&ordinal) {
        return false;
    }
    let there = others(observed).filter(|other| stands_in(observed, *other, ordinal));
    there.count() < needed || is_short_for(observed, GONE_MILLISECONDS)
}

fn stands_in(observed: &Observed, other: Ordinal, absent: Ordinal) -> bool {
    if other == absent || is_silent(observed, other) {
        return false;
    }
    if observed.record.acker(other).is_some() {
        return true;
    }
    if observed.is_extra(other) {
        return false;
    }
    match observed.is_fenced_by_hand(other) {
        // Of several instances with a pending fence, the lowest ordinal rejoins first.
        true => other < absent && !observed.by_hand.out.contains(&other),
        // An instance that needs a clone or is excluded will not acknowledge soon.
        false => observed.agent(other).is_none() || comes(&standing(observed, other)),
    }
}

fn is_silent(observed: &Observed, ordinal: Ordinal) -> bool {
    let agent = observed.instances.get(&ordinal).map(|seen| &seen.agent);
    let silence_max = observed.spec.silence_milliseconds;
    matches!(agent, Some(Seen::Unknown(silence)) if silence.milliseconds >= silence_max)
}
