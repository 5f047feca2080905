//! Chooses the priority of a cluster's requests in the API budget.

use katazuke_core::observed::Role;
use katazuke_core::replication::semisync::serves_writes;
use katazuke_core::{Action, Plan, Situation};
use tokio::time::Instant;

use super::decision::PassDecision;
use crate::k8s::budget::Priority;

/// Work that restores writes comes first, and a cluster's first start last.
pub(super) fn request_priority(decision: &PassDecision, now: Instant) -> Priority {
    let is_urgent = match decision.judgement.situation {
        Situation::Bootstrapping => return Priority::Background,
        Situation::FailingOver | Situation::SwitchingOver | Situation::Resuming => true,
        // Recording the end of a promotion can wait for other clusters' failovers.
        Situation::Promoting => !decision
            .observed
            .primary_server()
            .is_some_and(serves_writes),
        Situation::WritesWaiting => matches!(decision.plan, Plan::Do(_)),
        // These can last, and have no step that restores writes at once.
        Situation::PrimaryUnclear
        | Situation::Blocked
        | Situation::Diverged
        | Situation::AckedDataMissing
        | Situation::AckedDataUncertain
        | Situation::ApplierBroken
        | Situation::StatusBehind
        | Situation::Opening
        | Situation::DiskFull
        | Situation::Unprotected
        | Situation::Degraded
        | Situation::Healthy
        | Situation::Paused
        | Situation::Offline
        | Situation::Deleting => false,
    };
    if is_urgent || routes_writes(&decision.plan) {
        Priority::Failover(now)
    } else {
        Priority::Repair
    }
}

fn routes_writes(plan: &Plan) -> bool {
    let routes = |action: &Action| {
        matches!(
            action,
            Action::PinPrimaryService { to: Some(_) }
                | Action::SetFallbackEndpoint { to: Some(_) }
                | Action::SetRoleLabel {
                    role: Some(Role::Promoted),
                    ..
                }
        )
    };
    matches!(plan, Plan::Do(actions) if actions.iter().any(routes))
}
