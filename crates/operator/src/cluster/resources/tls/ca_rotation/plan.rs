//! Chooses the next step of a CA rotation.

use std::time::Duration;

use api::MySQLCluster;

use crate::cluster::resources::tls::server_certificate::PROPAGATION_DELAY;
use crate::model::cluster_ca::{ClusterCa, Phase};

#[derive(Clone, Copy)]
pub(crate) struct Request {
    pub rotation: u32,
    confirmed: u32,
}

impl Request {
    /// Reads the resource itself, so that a refused change to another field cancels no rotation.
    pub(crate) fn of(cluster: &MySQLCluster) -> Self {
        let tls = cluster.spec.tls.as_ref();
        Self {
            rotation: tls.and_then(|tls| tls.ca_rotation).unwrap_or(0),
            confirmed: tls.and_then(|tls| tls.ca_rotation_confirmed).unwrap_or(0),
        }
    }
}

pub(super) enum Step {
    Nothing,
    /// Generate the next CA.
    Publish,
    /// Check whether every Secret and agent has the certificates of this phase.
    CheckDistribution,
    /// Proxies, backup Pods and clients cannot be checked, so their kubelets get this much time.
    Wait(Duration),
    AwaitConfirmation,
    Cancel(ClusterCa),
    Switch(ClusterCa),
    Finish(ClusterCa),
}

pub(super) fn next_step(ca: &ClusterCa, request: Request, now: i64) -> Step {
    let single = || ClusterCa::new(ca.signer.clone(), ca.rotation, Phase::Single);
    let is_requested = request.rotation > ca.rotation;
    let once_distributed = match &ca.phase {
        Phase::Single if is_requested => return Step::Publish,
        Phase::Single => return Step::Nothing,
        Phase::Published { .. } if !is_requested => return Step::Cancel(single()),
        Phase::Published { rotation, .. } if *rotation != request.rotation => return Step::Publish,
        Phase::Published { next, rotation } if *rotation == request.confirmed => {
            let previous = ca.signer.certificate.clone();
            let phase = Phase::Switched { previous };
            Step::Switch(ClusterCa::new(next.clone(), *rotation, phase))
        }
        Phase::Published { .. } => Step::AwaitConfirmation,
        Phase::Switched { .. } => Step::Finish(single()),
    };
    // A time in the future is from a wrong clock, and must not prolong the wait.
    let Some(distributed_at) = ca.distributed_at.filter(|time| *time <= now) else {
        return Step::CheckDistribution;
    };
    let end = distributed_at + PROPAGATION_DELAY.whole_seconds();
    if now < end {
        Step::Wait(Duration::from_secs(end.abs_diff(now)))
    } else {
        once_distributed
    }
}
