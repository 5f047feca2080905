//! Advice for a replica whose node or zone may never return. Only an administrator can know that,
//! so the operator does not act by itself.

use crate::differences::repair::is_protected;
use crate::observed::{Observed, Seen};
use crate::reason::{InstanceReason, LostNodeRemedy};
use crate::record::Ordinal;
use crate::replication::primary_health::{PrimaryState, classify_primary};
use crate::requests::manual_fence;

/// Longer than a normal replacement of a Pod.
pub(crate) const LOST_NODE_ADVICE_MILLISECONDS: u64 = 120_000;

/// Returns the next step for a replica. There is none without a running primary, because a
/// failover may need that replica's data.
pub(super) fn advice(observed: &Observed, ordinal: Ordinal) -> Option<InstanceReason> {
    let primary = observed.record.primary.as_ref()?;
    if observed.agent(ordinal).is_some()
        || observed.is_surplus(ordinal)
        || manual_fence::is_active_or_imminent(observed, ordinal)
        || observed.record.is_replacing_primary()
        || classify_primary(observed, primary) != PrimaryState::Responding
    {
        return None;
    }
    let instance = observed.instances.get(&ordinal)?;
    let pod = instance.pod.present()?;
    // A terminating PVC disappears with its Pod, and both remedies remove the Pod.
    let pvc = instance.pvc.present().filter(|pvc| !pvc.deleting)?;
    let is_long_unreachable = matches!(&instance.agent, Seen::Unknown(failure)
        if failure.milliseconds >= LOST_NODE_ADVICE_MILLISECONDS);
    // A new volume would not help a Pod that cannot be scheduled with a new one.
    let keeps_used_volume = pvc.served && pvc.generation == observed.record.generation(ordinal);
    let remedy = match pod.problem_reason.as_deref() {
        None if is_long_unreachable => LostNodeRemedy::DeleteNode,
        Some("Unschedulable") if keeps_used_volume => {
            if may_have_only_copy(observed, ordinal) {
                LostNodeRemedy::RecoverVolume
            } else {
                LostNodeRemedy::Rebuild
            }
        }
        None | Some(_) => return None,
    };
    Some(InstanceReason::LostNode(ordinal, remedy))
}

/// Whether the primary may lack committed data: after a forced promotion, with a reconstructed
/// record, or while its rows are in doubt.
fn may_have_only_copy(observed: &Observed, ordinal: Ordinal) -> bool {
    let record = &observed.record;
    record.deposed.iter().any(|former| !former.strict)
        || record.adopted.is_some()
        || is_protected(observed, ordinal)
}
