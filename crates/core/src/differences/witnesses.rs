//! Decides whose agreement with the primary counts against a replica (df-4).

use gtid::Uuid;

use crate::observed::Proof;
use crate::record::Evidence;

/// Removes the witnesses that may share the primary's fault. A logged cause needs no vote.
pub(super) fn keep_independent(
    mut evidence: Evidence,
    replica: Option<Uuid>,
    proof: Option<&Proof>,
) -> Evidence {
    if evidence.cause.is_none() {
        let primary = evidence.primary;
        let proof = proof.filter(|it| !may_have_unlogged_writes(it, primary, replica));
        // A clone has a new UUID, so a server that the proof lacks may be a copy of any other.
        let is_proven = |server: &Uuid| proof.is_some_and(|it| it.servers.contains(server));
        evidence
            .witnesses
            .retain(|it| is_proven(it) && is_proven(&primary));
    }
    evidence
}

/// Whether the replica may have a former primary's writes that no binary log carried to the others.
/// An unknown server may be that primary's clone, or that primary with a new UUID.
pub(super) fn may_have_unlogged_writes(
    proof: &Proof,
    primary: Uuid,
    replica: Option<Uuid>,
) -> bool {
    proof.primaries.iter().any(|it| *it != primary)
        && replica.is_none_or(|it| proof.primaries.contains(&it) || !proof.servers.contains(&it))
}
