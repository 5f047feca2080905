//! Messages about the demotion of a cluster to a standby.

use super::standby::command;
use super::{Render, primary_name, terminated};
use crate::observed::Observed;
use crate::reason::DemotionReason;

const POSTPONED: &str = "The demotion is postponed, and the cluster keeps accepting writes.";

impl Render for DemotionReason {
    fn render(&self, observed: &Observed) -> String {
        match self {
            Self::OldAgent(instance) => format!(
                "{POSTPONED} The agent of {} is too old. To update the agents, run {}.",
                observed.name(*instance),
                command(observed, "restart")
            ),
            Self::Checking => "The demotion is waiting for the check of spec.source, and the \
                 cluster keeps accepting writes. The settings reach the Pods within about two minutes."
                .to_owned(),
            Self::Blocked(cause) => format!("{POSTPONED} Cause: {}", terminated(cause)),
            Self::PeerComparing => format!(
                "{POSTPONED} The other cluster is still comparing its data with this one. WARNING: \
                 Rows that were not compared may differ. To accept that, add PendingComparison to \
                 spec.source.accept of both clusters."
            ),
            Self::PeerIncomplete => format!(
                "{POSTPONED} The other cluster has not compared the objects in its condition \
                 SourceMatches. WARNING: They may differ. To accept that, add IncompleteComparison \
                 to spec.source.accept of both clusters."
            ),
            Self::StoppingWrites => format!(
                "The cluster is being demoted. {} becomes read-only once no long statement is running \
                 and the other cluster has caught up.",
                primary_name(observed)
            ),
            Self::AwaitsPeer => "The cluster is demoted and read-only until it can follow a \
                 writable source. Promote the cluster in spec.source, or cancel the move \
                 (docs/guide/regions.md)."
                .to_owned(),
            Self::PeerLacks(gtids) => format!(
                "The demoted cluster stays read-only without replication, because its source lacks \
                 some of its transactions. Nothing is discarded. Copy what you need from them to the \
                 source, and create this standby again (docs/guide/regions.md). Transactions that \
                 only this cluster has: {gtids}."
            ),
            Self::NotNamed(id) => format!(
                "The promotion is ignored, because the request may be older than the last demotion. \
                 Remove spec.source.promote or, if you do want the promotion, set \
                 spec.source.promoteAfter to {id}."
            ),
            Self::AwaitedOnSource => "The promotion is waiting for the demotion of the source. Set \
                 spec.source.demote on that MySQLCluster."
                .to_owned(),
        }
    }
}
