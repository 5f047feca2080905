//! Messages about a standby cluster and its source.

use super::{Render, optional, primary_name, terminated};
use crate::observed::Observed;
use crate::reason::StandbyReason;

impl Render for StandbyReason {
    fn render(&self, observed: &Observed) -> String {
        let primary = primary_name(observed);
        match self {
            Self::Seeding { instance, job } => {
                let stage = job.as_ref().and_then(|job| job.split_once(": "));
                format!(
                    "{} is getting the initial data of the standby.{}",
                    observed.name(*instance),
                    optional(stage.map(|(_, stage)| format!("Current step: {stage}.")))
                )
            }
            Self::Healthy => {
                "The cluster is a read-only standby that replicates from spec.source.".to_owned()
            }
            Self::Connecting => {
                format!("The standby primary {primary} is connecting to the source.")
            }
            Self::Unreachable(error) => format!(
                "The standby primary {primary} cannot query the source, so its data may be out of \
                 date. Check spec.source and its Secret. Cause: {}",
                terminated(error)
            ),
            Self::Stopped(cause) => format!(
                "The standby primary {primary} is not replicating from the source, so its data may \
                 be out of date. Replication resumes once this is corrected: {}",
                terminated(cause)
            ),
            Self::Diverged(gtids) => format!(
                "The standby has diverged: it applied transactions that the source rolled back. \
                 Its rows can differ from the source's, and replication can fail. Create a new \
                 standby, then delete this one. Extra transactions: {gtids}."
            ),
            Self::Lagging(seconds) => format!(
                "The standby is at least {seconds} s behind the source, so reads are stale and a \
                 promotion takes longer. Check the applier of {primary} and the source's write rate."
            ),
            Self::PromotionAwaitsReadOnlySource => "The promotion is postponed because the source \
                 can still commit transactions. On the source, run `SET GLOBAL super_read_only=ON` \
                 and stop any replication into it. If it is a MySQLCluster, pause it first."
                .to_owned(),
            Self::PromotionAwaitsTransactions => {
                "The promotion is waiting for the source's last transactions.".to_owned()
            }
            Self::PromotionNeedsForce => {
                "The promotion is postponed because the standby cannot be \
                 confirmed to equal the source. WARNING: A forced promotion permanently loses the \
                 transactions that were not received. To accept that, set spec.source.promote to \
                 Force."
                    .to_owned()
            }
            Self::Promoting => format!(
                "The standby is being promoted. {primary} accepts writes once it has applied the \
                 transactions it received."
            ),
        }
    }
}
