//! Event messages for rolling back transactions by binlog truncation or re-cloning.

use katazuke_core::Observed;
use katazuke_core::observed::Agent;
use katazuke_core::record::Ordinal;
use katazuke_core::standing::{Standing, standing};

/// Describes a binlog truncation. A command that resumes one finds no errant transactions, so it is
/// reported only once.
pub(super) fn trimmed(observed: &Observed, of: Ordinal, epoch: u64) -> Option<String> {
    let Standing::ToTrim { errant, .. } = standing(observed, of) else {
        return None;
    };
    let server = observed.agent(of).and_then(Agent::addressee)?;
    (!errant.is_empty()).then(|| {
        format!(
            "Rolling back unacknowledged transactions {errant} by truncating the binary log. \
             They are saved in {}/{server}-{epoch}. The instance keeps its other data and \
             rejoins with a new server UUID.",
            wire::layout::ARCHIVE_DIR
        )
    })
}

pub(super) fn discarded(observed: &Observed, of: Ordinal, epoch: u64) -> String {
    let undone = "are being saved to a file and rolled back by re-cloning the instance";
    let Standing::ToDiscard { errant, why, .. } = standing(observed, of) else {
        return format!("Unacknowledged transactions of epoch {epoch} {undone}.");
    };
    match errant.is_empty() {
        true => format!("Unacknowledged transactions of epoch {epoch} {undone}: {why}"),
        false => format!("Unacknowledged transactions {errant} of epoch {epoch} {undone}: {why}"),
    }
}
