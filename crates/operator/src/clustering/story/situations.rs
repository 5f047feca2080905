//! Events for changes of the cluster's situation.

use katazuke_core::{Judgement, Observed, Situation};

use super::{Told, cluster};
use crate::events::Reason;

/// Returns the event for entering a situation. The previous situation comes from the last pass or,
/// for a new leader, from the status.
pub(crate) fn situation(
    former: Option<&str>,
    observed: &Observed,
    judgement: &Judgement,
) -> Option<Told> {
    if former == Some(judgement.situation.word()) {
        return None;
    }
    let reason = match judgement.situation {
        Situation::StatusBehind => Reason::StatusBehind,
        Situation::Diverged => Reason::Diverged,
        Situation::AckedDataMissing => Reason::AckedDataMissing,
        Situation::AckedDataUncertain => Reason::AckedDataUncertain,
        Situation::ApplierBroken => Reason::ApplierBroken,
        Situation::Blocked => Reason::Blocked,
        Situation::PrimaryUnclear => Reason::PrimarySuspected,
        Situation::Resuming if is_first_start(former, observed) => return None,
        Situation::Resuming => Reason::ResumeStarted,
        Situation::DiskFull => Reason::DiskFull,
        Situation::WritesWaiting => Reason::WritesWaiting,
        Situation::Unprotected => Reason::Unprotected,
        Situation::Degraded => Reason::ClusterDegraded,
        Situation::Healthy => Reason::ClusterHealthy,
        Situation::Deleting
        | Situation::Paused
        | Situation::Offline
        | Situation::Bootstrapping
        | Situation::FailingOver
        | Situation::SwitchingOver
        | Situation::Promoting
        | Situation::Opening => return None,
    };
    Some(cluster(reason, judgement.why.clone()))
}

/// Whether a newly bootstrapped primary is starting for the first time. An adopted primary has
/// served before.
fn is_first_start(former: Option<&str>, observed: &Observed) -> bool {
    former == Some(Situation::Bootstrapping.word()) && observed.record.adopted.is_none()
}

#[cfg(test)]
mod tests {
    use katazuke_core::judge;

    use super::*;

    #[test]
    fn a_new_cluster_resumes_nothing_and_one_of_a_single_instance_does() {
        let told = |record: &str, former| {
            let picture = format!("spec: replicas=1\nrecord: {record}\nshop-0: gated=a\n");
            let observed = katazuke_core::notation::observed(&picture).unwrap();
            let judgement = judge(&observed);
            assert_eq!(judgement.situation, Situation::Resuming);
            situation(Some(former), &observed, &judgement).map(|told| told.happening.reason)
        };
        let record = "v=2 e=1 primary=0/a k=0";
        assert_eq!(told(record, "Bootstrapping"), None);
        assert_eq!(told(record, "Healthy"), Some(Reason::ResumeStarted));
        let adopted = "v=1002 e=1 primary=0/a k=0 adopted=1002";
        assert_eq!(told(adopted, "Bootstrapping"), Some(Reason::ResumeStarted));
    }
}
