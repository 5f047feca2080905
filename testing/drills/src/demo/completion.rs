//! Decides when a demo or benchmark step is complete. Pure.
//!
//! Three things must be observed in this order: the fault has taken effect, the
//! cluster has recovered, and its primary acknowledges new writes. Earlier writes
//! are no evidence: the mysqld of a force-deleted Pod keeps serving for a while.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use super::Fault;
use testbed::harness::{StatusSnapshot, pod_is_ready};
use testbed::workload::{PROBE_CLIENT, WriteHistory};

/// Acknowledged probe writes that show that writes have recovered.
const REQUIRED_PROBES: usize = 25;

/// The parts of a MySQLCluster and its Pods that the decision depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Snapshot {
    /// `None` during a change of primary, and while the status lags behind `status.ha`.
    pub(super) primary: Option<Primary>,
    pub(super) epoch: u64,
    pub(super) version: u64,
    available: bool,
    healthy: bool,
    /// `lastTransitionTime` of the Healthy condition.
    health_changed_micros: Option<u64>,
    handled_request: Option<String>,
    /// UIDs of the Ready Pods, by name.
    ready_pods: BTreeMap<String, String>,
}

/// The instance that accepts writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Primary {
    pub(super) pod: String,
    server_uuid: String,
}

/// The condition that the cluster can reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    Healthy,
    /// While a node is down.
    Available,
}

/// The state of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision<'a> {
    AwaitEffect,
    AwaitRecovery,
    AwaitWrites,
    /// The operator handled the switchover request and kept the primary.
    Refused,
    Complete(&'a Primary),
}

impl Snapshot {
    pub(super) fn of(snapshot: &StatusSnapshot, pods: &[Pod]) -> Self {
        let ready = pods.iter().filter(|pod| pod_is_ready(pod));
        Self {
            primary: primary(snapshot),
            epoch: snapshot.epoch(),
            version: snapshot.version(),
            available: snapshot.is_condition_true("Available"),
            healthy: snapshot.is_condition_true("Healthy"),
            health_changed_micros: snapshot.last_transition_micros("Healthy"),
            handled_request: snapshot.handled_request().map(str::to_owned),
            ready_pods: ready
                .map(|pod| (pod.name_any(), pod.uid().unwrap_or_default()))
                .collect(),
        }
    }

    /// The primary, if the cluster has reached `goal`.
    pub(super) fn stable_primary(&self, goal: Goal) -> Option<&Primary> {
        let reached = match goal {
            Goal::Healthy => self.healthy,
            Goal::Available => self.available,
        };
        let primary = self.primary.as_ref()?;
        (reached && self.ready_pods.contains_key(&primary.pod)).then_some(primary)
    }
}

fn primary(snapshot: &StatusSnapshot) -> Option<Primary> {
    let ha = snapshot.resource.status.as_ref()?.ha.as_ref()?;
    let recorded = ha.primary.as_ref()?;
    let pod = manifests::names::instance(&snapshot.resource.name_any(), recorded.ordinal);
    (ha.transition.is_none() && snapshot.primary() == Some(&pod)).then(|| Primary {
        pod,
        server_uuid: recorded.uuid.clone(),
    })
}

/// A fault and the state in which it was injected.
pub(super) struct Step<'a> {
    pub(super) fault: &'a Fault,
    pub(super) goal: Goal,
    pub(super) before: &'a Snapshot,
}

impl Step<'_> {
    /// `recovered_micros` is the [`writer_clock`] at which the current run of
    /// [`Decision::AwaitWrites`] began.
    pub(super) fn decide<'a>(
        &self,
        now: &'a Snapshot,
        history: &WriteHistory,
        recovered_micros: Option<u64>,
    ) -> Decision<'a> {
        if !self.has_taken_effect(now) {
            return Decision::AwaitEffect;
        }
        let Some(primary) = now.stable_primary(self.goal) else {
            return Decision::AwaitRecovery;
        };
        if !recovered_micros.is_some_and(|since| accepts_writes(primary, history, since)) {
            return Decision::AwaitWrites;
        }
        if matches!(self.fault, Fault::SwitchOver { .. }) && now.primary == self.before.primary {
            return Decision::Refused;
        }
        Decision::Complete(primary)
    }

    fn has_taken_effect(&self, now: &Snapshot) -> bool {
        let before = self.before;
        // mysqld can restart in place, without a new epoch.
        let detected =
            now.epoch > before.epoch || now.health_changed_micros != before.health_changed_micros;
        match self.fault {
            Fault::KillMysqld | Fault::KillContainer => detected,
            // The new Pod cannot become Ready while the old mysqld locks the volume.
            Fault::ForceDeletePod => before.primary.as_ref().is_some_and(|old| {
                let uid = now.ready_pods.get(&old.pod);
                detected && uid.is_some() && uid != before.ready_pods.get(&old.pod)
            }),
            Fault::CrashNode | Fault::ShutDownNode => now.epoch > before.epoch && !now.healthy,
            Fault::SwitchOver { .. } => now.handled_request != before.handled_request,
            Fault::StartNode => now.healthy,
        }
    }
}

/// The time of the latest write on the writer's wall clock, which in a Pod can
/// differ from the clock of this machine.
pub(super) fn writer_clock(history: &WriteHistory) -> u64 {
    history.to_wall_micros(history.attempts.last().map_or(0, |last| last.ended_micros))
}

/// Whether `primary` acknowledged enough probe writes that began after `since_micros`.
pub(super) fn accepts_writes(primary: &Primary, history: &WriteHistory, since_micros: u64) -> bool {
    let probes = history.acknowledged_writes().filter(|(attempt, server)| {
        attempt.client == PROBE_CLIENT
            && history.to_wall_micros(attempt.started_micros) > since_micros
            && *server == primary.server_uuid
    });
    probes.count() >= REQUIRED_PROBES
}

#[cfg(test)]
mod tests {
    use super::Decision::{AwaitEffect, AwaitRecovery, AwaitWrites, Complete, Refused};
    use super::*;
    use testbed::workload::{WriteAttempt, WriteOutcome};

    const RECOVERED: u64 = 1000;
    const SWITCHOVER: Fault = Fault::SwitchOver { to: None };

    fn healthy(primary: &str, epoch: u64) -> Snapshot {
        Snapshot {
            primary: Some(Primary {
                pod: primary.into(),
                server_uuid: primary.into(),
            }),
            epoch,
            version: epoch,
            available: true,
            healthy: true,
            health_changed_micros: Some(0),
            handled_request: None,
            ready_pods: ["shop-0", "shop-1", "shop-2"]
                .map(|pod| (pod.into(), "old".into()))
                .into(),
        }
    }

    fn probes(server: &str, from_micros: u64) -> WriteHistory {
        let mut history = WriteHistory::default();
        let probe = |at| WriteAttempt {
            id: at,
            client: PROBE_CLIENT,
            started_micros: at,
            ended_micros: at + 1,
            answer: WriteOutcome::Acknowledged {
                server: server.into(),
                gtid: None,
            },
            link: None,
        };
        history.attempts = (from_micros..from_micros + 100).map(probe).collect();
        history
    }

    /// Before the fault, shop-1 is the primary of epoch 1.
    fn decide<'a>(fault: &Fault, now: &'a Snapshot, history: &WriteHistory) -> Decision<'a> {
        let goal = if *fault == Fault::CrashNode {
            Goal::Available
        } else {
            Goal::Healthy
        };
        let before = &healthy("shop-1", 1);
        Step {
            fault,
            goal,
            before,
        }
        .decide(now, history, Some(RECOVERED))
    }

    /// Was reported as "0.20 s, shop-1 → shop-1", before the failover.
    #[test]
    fn force_delete_is_incomplete_while_the_old_mysqld_serves() {
        let mut now = healthy("shop-1", 1);
        now.version += 1;
        now.health_changed_micros = Some(1);
        now.ready_pods.remove("shop-1");
        let history = probes("shop-1", RECOVERED);
        assert_eq!(decide(&Fault::ForceDeletePod, &now, &history), AwaitEffect);
    }

    #[test]
    fn force_delete_completes_when_the_new_pod_is_ready() {
        let fault = Fault::ForceDeletePod;
        let history = probes("shop-0", RECOVERED);
        let mut now = healthy("shop-0", 2);
        assert_eq!(decide(&fault, &now, &history), AwaitEffect);
        now.ready_pods.insert("shop-1".into(), "new".into());
        assert!(matches!(decide(&fault, &now, &history), Complete(to) if to.pod == "shop-0"));
    }

    #[test]
    fn a_new_record_version_alone_is_not_an_effect() {
        let mut now = healthy("shop-1", 1);
        now.version += 1;
        let history = probes("shop-1", RECOVERED);
        for fault in [
            Fault::KillMysqld,
            Fault::ForceDeletePod,
            Fault::CrashNode,
            SWITCHOVER,
        ] {
            assert_eq!(decide(&fault, &now, &history), AwaitEffect, "{fault:?}");
        }
    }

    #[test]
    fn a_stale_healthy_condition_during_a_failover_is_not_recovery() {
        let mut now = healthy("shop-0", 2);
        now.primary = None;
        let history = probes("shop-0", RECOVERED);
        assert_eq!(decide(&Fault::KillMysqld, &now, &history), AwaitRecovery);
    }

    #[test]
    fn writes_before_recovery_or_to_the_old_primary_do_not_count() {
        let now = healthy("shop-0", 2);
        for history in [probes("shop-0", 0), probes("shop-1", RECOVERED)] {
            assert_eq!(decide(&Fault::KillMysqld, &now, &history), AwaitWrites);
        }
    }

    #[test]
    fn a_restart_in_place_completes_with_the_same_primary() {
        let mut now = healthy("shop-1", 1);
        now.health_changed_micros = Some(1);
        let decision = decide(&Fault::KillMysqld, &now, &probes("shop-1", RECOVERED));
        assert!(matches!(decision, Complete(to) if to.pod == "shop-1"));
    }

    #[test]
    fn a_degraded_cluster_completes_a_node_crash_only() {
        let mut now = healthy("shop-0", 2);
        now.healthy = false;
        let history = probes("shop-0", RECOVERED);
        assert!(matches!(
            decide(&Fault::CrashNode, &now, &history),
            Complete(_)
        ));
        assert_eq!(decide(&Fault::KillMysqld, &now, &history), AwaitRecovery);
        assert_eq!(decide(&Fault::StartNode, &now, &history), AwaitEffect);
    }

    #[test]
    fn a_switchover_that_keeps_the_primary_is_refused() {
        let mut now = healthy("shop-1", 1);
        now.handled_request = Some("demo-1".into());
        assert_eq!(
            decide(&SWITCHOVER, &now, &probes("shop-1", RECOVERED)),
            Refused
        );
    }
}
