//! Messages about scale-down, manual fences and removal from the semi-sync replica set.

use super::{Render, semi_sync_replicas};
use crate::observed::{Observed, ScaleDownPolicy};
use crate::reason::{RemovalReason, RemovalWait, ScaleDownStep};

impl Render for RemovalWait {
    fn render(&self, _: &Observed) -> String {
        match self {
            Self::TooFewRemaining {
                remaining,
                required,
            } => format!(
                "It remains a semi-sync replica because removing it would leave {remaining} \
                 ({required} required)."
            ),
            Self::OtherAckers { required } => format!(
                "It cannot be taken out of service until enough other replicas acknowledge \
                 commits ({required} required)."
            ),
            Self::OnlyCandidate => {
                "It remains a semi-sync replica until another replica has caught up and could be \
                 promoted."
                    .to_owned()
            }
            Self::PrimaryUnreachable => {
                "It remains a semi-sync replica until the primary is reachable.".to_owned()
            }
            Self::PrimaryNotWritable => {
                "It remains a semi-sync replica until the primary accepts writes.".to_owned()
            }
            Self::AccountsUnknown => {
                "It remains a semi-sync replica until the primary reports which replication \
                 accounts are unlocked."
                    .to_owned()
            }
            Self::AccountNotLocked => {
                "It is removed from the semi-sync replicas once the primary has locked its \
                 replication account."
                    .to_owned()
            }
            Self::OthersCatchingUp => {
                "It is removed from the semi-sync replicas once enough others have caught up."
                    .to_owned()
            }
            Self::AckerRemoval => {
                "The operator is removing the instance from the semi-sync replicas.".to_owned()
            }
            Self::Timeout { seconds } => format!(
                "It is removed from the semi-sync replicas after {seconds} s without a \
                 response."
            ),
            Self::Switchover => "It is the primary, so a switchover comes first.".to_owned(),
            Self::Successors {
                required,
                available,
            } => format!(
                "It remains the primary until the cluster has {} (now {available}): one to \
                 promote and the rest to acknowledge commits.",
                semi_sync_replicas(required)
            ),
        }
    }
}

impl Render for ScaleDownStep {
    fn render(&self, observed: &Observed) -> String {
        match self {
            Self::Waiting(wait) => wait.render(observed),
            Self::ManuallyFenced => "Its Pod and PVC remain until it is unfenced.".to_owned(),
            Self::Stopping => format!("It is being stopped, and its PVC {}.", pvc_policy(observed)),
            Self::AwaitingAgent => format!(
                "The operator is waiting for its agent to respond. Its PVC {}.",
                pvc_policy(observed)
            ),
            Self::ReleasingPvc => {
                "It is being stopped, and its terminating PVC is deleted with the Pod.".to_owned()
            }
            Self::HoldingPvc(blocker) => format!(
                "Its Pod is kept for now because its PVC is terminating. {}",
                blocker.render(observed)
            ),
        }
    }
}

impl Render for RemovalReason {
    fn render(&self, observed: &Observed) -> String {
        let replicas = observed.spec.replicas;
        match self {
            Self::Acker(_, wait) => wait.render(observed),
            Self::ScaleDown(instance, step) => format!(
                "{} is being removed because spec.replicas is {replicas}. {}",
                observed.name(*instance),
                step.render(observed)
            ),
            Self::ScaleDownDeferred(instances) => format!(
                "The scale-down to spec.replicas={replicas} removes {} only after normal \
                 operation resumes.",
                observed.names(instances.iter().copied())
            ),
            Self::FencePending(instance, wait) => format!(
                "The manual fence of {} is pending. {}",
                observed.name(*instance),
                wait.render(observed)
            ),
            Self::FenceDeferred(instance) => format!(
                "The manual fence of {} takes effect only after normal operation resumes.",
                observed.name(*instance)
            ),
        }
    }
}

fn pvc_policy(observed: &Observed) -> &'static str {
    match observed.spec.on_scale_down {
        ScaleDownPolicy::Retain => "is retained",
        ScaleDownPolicy::Delete => "is deleted if the primary has all its transactions",
    }
}
