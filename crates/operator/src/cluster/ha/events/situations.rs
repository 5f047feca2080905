//! Events for changes of the cluster's situation.

use api::Reason;
use katazuke_core::observed::OperatingMode;
use katazuke_core::{Judgement, Observed, Situation, is_only_instance_restarting};

use super::{HaEvent, cluster_event};

/// Returns the event for entering a situation. The previous situation comes from the last pass or,
/// for a new leader, from the status.
pub(crate) fn situation_change_event(
    previous: Option<&str>,
    observed: &Observed,
    judgement: &Judgement,
) -> Option<HaEvent> {
    if previous == Some(judgement.situation.as_str()) {
        return None;
    }
    let reason = match judgement.situation {
        Situation::StatusBehind => Reason::StatusBehind,
        Situation::Diverged => Reason::Diverged,
        Situation::AckedDataMissing => Reason::AckedDataMissing,
        Situation::AckedDataUncertain => Reason::AckedDataUncertain,
        Situation::ApplierBroken => Reason::ApplierBroken,
        Situation::Blocked => Reason::Blocked,
        Situation::PrimaryUnclear if is_only_instance_restarting(observed) => return None,
        Situation::PrimaryUnclear => Reason::PrimarySuspected,
        Situation::Resuming if is_first_start(previous, observed) => return None,
        Situation::Resuming => Reason::ResumeStarted,
        Situation::DiskFull => Reason::DiskFull,
        Situation::WritesWaiting => Reason::WritesWaiting,
        Situation::Unprotected => Reason::Unprotected,
        Situation::Degraded => Reason::ClusterDegraded,
        Situation::Healthy => Reason::ClusterHealthy,
        Situation::Paused => Reason::ClusterPaused,
        Situation::Deleting
        | Situation::Offline
        | Situation::Bootstrapping
        | Situation::FailingOver
        | Situation::SwitchingOver
        | Situation::Promoting
        | Situation::Opening => return None,
    };
    Some(cluster_event(reason, judgement.why.clone()))
}

/// A deletion or an outdated record also ends the situation `Paused`, but is no resumption.
pub(crate) fn resume_event(previous: Option<&str>, observed: &Observed) -> Option<HaEvent> {
    let is_running = matches!(
        observed.spec.mode,
        OperatingMode::Run | OperatingMode::Offline
    );
    let message = "The operator manages the cluster again, because spec.paused is false.";
    (previous == Some(Situation::Paused.as_str()) && is_running)
        .then(|| cluster_event(Reason::ClusterResumed, message.to_owned()))
}

/// Whether a newly bootstrapped primary is starting for the first time. An adopted primary has
/// served before.
fn is_first_start(previous: Option<&str>, observed: &Observed) -> bool {
    previous == Some(Situation::Bootstrapping.as_str()) && observed.record.adopted.is_none()
}

#[cfg(test)]
mod tests {
    use katazuke_core::judge;

    use super::*;

    #[test]
    fn suspects_only_instance_except_in_planned_restart() {
        let emitted = |instance: &str| {
            let snapshot =
                format!("spec: replicas=1\nrecord: v=2 e=1 primary=0/a k=0\nshop-0: {instance}\n");
            let observed = scenario::parse_snapshot(&snapshot).unwrap();
            let judgement = judge(&observed);
            assert_eq!(judgement.situation, Situation::PrimaryUnclear);
            situation_change_event(Some("Resuming"), &observed, &judgement)
                .map(|emitted| emitted.event.reason)
        };
        let suspected = Some(Reason::PrimarySuspected);
        assert_eq!(emitted("silent=1s outdated deleting"), None);
        assert_eq!(emitted("silent=1s outdated"), suspected);
        assert_eq!(emitted("silent=60s outdated deleting"), suspected);
    }

    #[test]
    fn reports_the_beginning_and_the_end_of_a_pause_once() {
        for (previous, mode, expected) in [
            ("Healthy", "mode=paused", &[Reason::ClusterPaused][..]),
            ("Paused", "mode=paused", &[]),
            ("Paused", "mode=offline", &[Reason::ClusterResumed]),
            ("Paused", "mode=deleting", &[]),
            ("Offline", "mode=offline", &[]),
        ] {
            let snapshot = format!(
                "spec: replicas=1 {mode}\nrecord: v=2 e=1 primary=0/a k=0\nshop-0: gated=a\n"
            );
            let observed = scenario::parse_snapshot(&snapshot).unwrap();
            let judgement = judge(&observed);
            let resumed = resume_event(Some(previous), &observed);
            let entered = situation_change_event(Some(previous), &observed, &judgement);
            let reasons = resumed.into_iter().chain(entered).map(|it| it.event.reason);
            assert_eq!(Vec::from_iter(reasons), expected, "{previous} {mode}");
        }
    }

    #[test]
    fn reports_resume_except_after_bootstrap() {
        let emitted = |record: &str, previous| {
            let snapshot = format!("spec: replicas=1\nrecord: {record}\nshop-0: gated=a\n");
            let observed = scenario::parse_snapshot(&snapshot).unwrap();
            let judgement = judge(&observed);
            assert_eq!(judgement.situation, Situation::Resuming);
            situation_change_event(Some(previous), &observed, &judgement)
                .map(|emitted| emitted.event.reason)
        };
        let record = "v=2 e=1 primary=0/a k=0";
        assert_eq!(emitted(record, "Bootstrapping"), None);
        assert_eq!(emitted(record, "Healthy"), Some(Reason::ResumeStarted));
        let adopted = "v=1002 e=1 primary=0/a k=0 adopted=1002";
        assert_eq!(
            emitted(adopted, "Bootstrapping"),
            Some(Reason::ResumeStarted)
        );
    }
}
