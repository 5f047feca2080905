//! Decides the remaining steps of `move --cancel` (sb-6).

use api::PromotionPolicy;
use serde_json::json;

use super::plan::{Change, Plan};
use super::site::{Observed, Pair, Side};
use crate::shared::standby::{
    awaits_peer, is_standby, last_demotion, pending_demotion, pending_promotion, policy,
};

/// How often the command waits for the standby's confirmation, which normally takes a second or two.
const CONFIRMATION_POLLS_MAX: u32 = 6;

/// A pass makes only the first change. The operator enables the writes once the standby has
/// confirmed that it will not take over. An older or unreachable standby confirms nothing, so after
/// `polls` the command relies on its own read of a standby without a promotion request.
pub(super) fn plan(pair: &Pair<Observed>, polls: u32) -> Plan {
    let Pair { from, to } = pair;
    if !is_standby(&to.cluster) {
        return give_up(pair);
    }
    let mut changes = Vec::new();
    if policy(&to.cluster).is_some() {
        let fields = json!({"promote": null, "promoteAfter": null, "accept": null});
        changes.extend(Change::needed(
            pair,
            Side::To,
            "Withdraw the promotion",
            fields,
        ));
    }
    let promote = |purpose: &'static str, policy: PromotionPolicy| {
        let after = last_demotion(&from.cluster);
        let fields =
            json!({"demote": null, "promote": policy, "promoteAfter": after, "accept": null});
        Change::needed(pair, Side::From, purpose, fields)
    };
    let requested = pending_promotion(&from.cluster);
    if requested.is_some() && polls >= CONFIRMATION_POLLS_MAX {
        changes.extend(promote(
            "Enable the writes without the standby's confirmation",
            PromotionPolicy::Force,
        ));
    } else if pending_demotion(&from.cluster).is_some()
        || (is_standby(&from.cluster) && requested.is_none())
    {
        // Without `promote`, the spec would describe a standby and cause the warning SourceIgnored.
        changes.extend(promote(
            "Withdraw the demotion",
            PromotionPolicy::WhenDemoted,
        ));
    } else if from.is_writable() && policy(&from.cluster) == Some(PromotionPolicy::Force) {
        changes.extend(promote(
            "Remove the forced promotion",
            PromotionPolicy::WhenDemoted,
        ));
    }
    let wait = (changes.is_empty() && !from.is_writable()).then(|| from.why());
    Plan {
        obstacles: Vec::new(),
        changes,
        wait,
    }
}

/// The standby was promoted first. A request for the writes must not remain beside it.
fn give_up(pair: &Pair<Observed>) -> Plan {
    let Pair { from, to } = pair;
    // Without `awaits_peer`, a valid request belongs to the move back.
    let is_left_over = is_standby(&from.cluster)
        && (awaits_peer(&from.cluster) || pending_promotion(&from.cluster).is_none());
    let fields = json!({"promote": null, "promoteAfter": null});
    let change = Change::needed(pair, Side::From, "Give up the cancellation", fields)
        .filter(|_| is_left_over);
    let obstacle = change.is_none().then(|| {
        format!(
            "The move cannot be cancelled, because {} is already promoted. Finish the move without \
             --cancel, and then move back.",
            to.label
        )
    });
    Plan {
        obstacles: obstacle.into_iter().collect(),
        changes: change.into_iter().collect(),
        wait: None,
    }
}
