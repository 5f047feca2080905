//! Volumes that no instance uses.

use std::fmt::{Display, Formatter};

use super::Observed;
use crate::record::{Generation, Ordinal, Record};

/// A claim of this cluster that no Pod uses and on which no instance is to be
/// made, as the record stands. One that is being deleted is none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeftVolume {
    /// The instance that was on it.
    pub ordinal: Ordinal,
    /// Number in its name.
    pub generation: u32,
    /// Uid of the claim.
    pub uid: String,
    /// The mark of a volume that is kept, once it has it.
    pub kept: Option<Keeping>,
}

impl LeftVolume {
    /// Somebody wrote a reason of their own into the mark, at whatever moment.
    pub(crate) fn is_kept_by_hand(&self) -> bool {
        let kept = self.kept.as_ref();
        kept.is_some_and(|kept| matches!(kept.why, KeptBecause::Other(_)))
    }
}

/// What a volume that is kept is marked with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keeping {
    /// Since when no instance uses it, in words.
    pub since: String,
    /// For how long; `None`: the words are no time, or one that is still to come.
    pub age_seconds: Option<u64>,
    /// Why it is kept.
    pub why: KeptBecause,
}

/// The reason in the mark. A deletion rests on the one that we write and read again:
/// whoever marks a volume by hand, or writes another reason, keeps it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeptBecause {
    /// Its instance was made anew on the volume of this generation.
    Replaced(u32),
    /// Anything else, or nothing.
    Other(String),
}

/// Never to be changed: claims that were marked before have these words.
/// Stored in a PVC annotation and parsed again, so this text must not be reworded.
const REPLACED_BY: &str = "it was replaced by generation ";

impl KeptBecause {
    /// Reads what stands in the mark.
    pub fn parse(text: &str) -> Self {
        let by = text.strip_prefix(REPLACED_BY);
        let by = by.and_then(|generation| generation.parse().ok());
        by.map_or_else(|| Self::Other(text.to_owned()), Self::Replaced)
    }
}

impl Display for KeptBecause {
    fn fmt(&self, to: &mut Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Replaced(by) => write!(to, "{REPLACED_BY}{by}"),
            Self::Other(text) => to.write_str(text),
        }
    }
}

impl Observed {
    /// The next record, with another volume for an instance: one that was never there, so
    /// that nobody's data is taken for it, also where the record was restored from an older
    /// copy. `None`: which there are is not known.
    pub(crate) fn on_new_volume(&self, ordinal: Ordinal) -> Option<Record> {
        let left = self.left.present()?.iter();
        let left = left.filter(|volume| volume.ordinal == ordinal);
        let instance = self.instances.get(&ordinal);
        let claim = instance.and_then(|instance| instance.claim.present());
        let newest = left
            .map(|volume| volume.generation)
            .chain(claim.map(|claim| claim.generation))
            .fold(self.record.generation(ordinal), u32::max);
        let mut next = self.record.next();
        next.generations.retain(|entry| entry.ordinal != ordinal);
        next.generations.push(Generation {
            ordinal,
            generation: newest + 1,
        });
        Some(next)
    }

    /// The claim of a volume that no instance uses.
    pub(crate) fn claim_name(&self, volume: &LeftVolume) -> String {
        format!("data-{}-{}", self.name(volume.ordinal), volume.generation)
    }

    /// The claim that an instance is on.
    pub(crate) fn claim_of(&self, ordinal: Ordinal) -> String {
        let claim = self.instances.get(&ordinal);
        let claim = claim.and_then(|instance| instance.claim.present());
        let generation =
            claim.map_or_else(|| self.record.generation(ordinal), |claim| claim.generation);
        format!("data-{}-{generation}", self.name(ordinal))
    }
}
