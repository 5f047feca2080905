//! Messages about the cluster's lifecycle and a running primary.

use std::fmt;

use super::command::rebuild_offer;
use super::instance::missing_rows;
use super::{Render, primary_activity, primary_name, semi_sync_replicas};
use crate::observed::{Observed, SettingDrift, UnboundPvc};
use crate::reason::{
    ConditionDetail, ExternalChange, LifecycleReason, OpeningReason, PendingChange,
    PodDeletionCause, ServingReason,
};
use crate::record::Ordinal;
use crate::replication::routing::is_pin_redundant;

impl Render for LifecycleReason {
    fn render(&self, observed: &Observed) -> String {
        let replicas = observed.spec.replicas;
        match self {
            Self::Deleting => {
                "The MySQLCluster is being deleted, and its Pods are shutting down.".to_owned()
            }
            Self::Paused(actual) => format!(
                "The operator makes no changes and performs no failover while spec.paused is \
                 true. The underlying situation is {actual}."
            ),
            Self::Offline => {
                "The instances are stopped because spec.offline is true. Their PVCs are \
                 retained."
                    .to_owned()
            }
            Self::Initializing(instance) => format!(
                "The data directory of {} is being initialized.",
                observed.name(*instance)
            ),
            Self::AwaitingEmptyVolumes => format!(
                "The cluster is initialized once every instance reports an empty volume \
                 (spec.replicas is {replicas})."
            ),
            Self::Restoring(Some(message)) => message.clone(),
            Self::Restoring(None) => "Waiting for the restore to start.".to_owned(),
            Self::AwaitingRestoredPvc { generation } => format!(
                "No instance starts until the restored PVC data-{}-{generation} belongs to this \
                 cluster. If `kubectl katazuke restore --replace` was interrupted, run it again.",
                observed.name(Ordinal(0))
            ),
            Self::UnboundPvc(UnboundPvc::WithClass | UnboundPvc::WithMissingClass) => {
                "If spec.storage is wrong, correct it and apply the manifest again. The operator \
                 then recreates the unbound PVCs."
                    .to_owned()
            }
            Self::UnboundPvc(UnboundPvc::WithoutClass) => {
                "There is no default StorageClass. Set spec.storage.storageClassName to a class \
                 from `kubectl get storageclass`, and apply the manifest again."
                    .to_owned()
            }
        }
    }
}

impl Render for OpeningReason {
    fn render(&self, observed: &Observed) -> String {
        let primary = primary_name(observed);
        let activity = primary_activity(observed);
        let k = observed.record.k;
        match self {
            Self::SemiSyncPending { desired, connected } => format!(
                "The primary {primary} {activity} once semi-sync is enabled, which needs \
                 {} ({connected} connected).",
                semi_sync_replicas(desired)
            ),
            Self::TooFewReplicas { connected } => format!(
                "The primary {primary} needs {} before it {activity} ({connected} \
                 connected).",
                semi_sync_replicas(k)
            ),
            Self::ReplicasCatchingUp => format!(
                "The primary {primary} {activity} once all its transactions have reached \
                 {}.",
                semi_sync_replicas(k)
            ),
            Self::EnablingWrites if observed.record.standby => {
                format!("The operator is starting replication from the source on {primary}.")
            }
            Self::EnablingWrites => {
                format!("The operator is enabling writes on the primary {primary}.")
            }
            Self::ReadsBlocked => "Reads are also blocked because spec.reads is Strict.".to_owned(),
            Self::ReadsAllowed => {
                "Reads are allowed, but may return rows that would be lost if this server \
                 failed."
                    .to_owned()
            }
        }
    }
}

impl Render for ServingReason {
    fn render(&self, observed: &Observed) -> String {
        let primary = primary_name(observed);
        let k = observed.record.k;
        let timeout = observed.spec.silence_milliseconds / 1000;
        let cluster = &observed.cluster;
        match self {
            Self::Healthy { connected } => match connected {
                0 => format!("{primary} is the only instance."),
                1 => format!("{primary} is the primary, and 1 replica is connected."),
                _ => format!("{primary} is the primary, and {connected} replicas are connected."),
            },
            Self::SlowVolume => {
                format!("Commits on the primary {primary} are stalled by slow disk writes.")
            }
            Self::TooFewReplicas { connected } => format!(
                "Commits on the primary {primary} are blocked: they require {} ({connected} \
                 connected).",
                semi_sync_replicas(k)
            ),
            Self::RelayLogsFull => format!(
                "Commits on the primary {primary} are waiting for the replicas to apply their \
                 relay logs."
            ),
            Self::Partitioned(cut_off) => format!(
                "Commits on the primary {primary} are blocked waiting for {}. {} received no \
                 heartbeat from it for {timeout} s. Check the network between the instances.",
                semi_sync_replicas(k),
                observed.names(cut_off.iter().copied())
            ),
            Self::Stalled(connected) => format!(
                "Commits on the primary {primary} have been stalled for several seconds. \
                 Replication still appears connected on {}. If this persists, delete Pod \
                 {primary}: another instance takes over without losing acknowledged writes.",
                observed.names(connected.iter().copied())
            ),
            Self::Unprotected { desired, connected } => format!(
                "{primary} confirms commits without a replica copy, and automatic failover is \
                 off. This is allowed because spec.durability.whenShort is Continue. Protection \
                 resumes with {} caught up ({connected} connected).",
                semi_sync_replicas(desired)
            ),
            Self::SemiSyncPending { required } => format!(
                "{primary} confirms commits without a replica copy, and automatic failover is \
                 off. Regardless of spec.durability.whenShort, protection starts with {} caught \
                 up.",
                semi_sync_replicas(required)
            ),
            Self::TooFewReachable { reachable } => format!(
                "The operator sees {} acknowledging ({k} required), so commits may block. \
                 {primary} reports no stalled commits.",
                semi_sync_replicas(reachable)
            ),
            Self::PrimaryNotSelected => format!(
                "New clients cannot reach the primary {primary} because Service \
                 {cluster}-primary does not select its Pod. If this persists, check whether an \
                 admission webhook refuses the operator's updates of Pods and Services."
            ),
            Self::ServiceNotRouted => format!(
                "New clients cannot reach the primary {primary} because Service \
                 {cluster}-primary does not route to it. Kubernetes has not updated the \
                 endpoints, and the operator could not add a fallback EndpointSlice. Check \
                 kube-controller-manager."
            ),
            Self::StaleEndpoint(former) => format!(
                "Service {cluster}-primary still routes to {} as well as to the primary \
                 {primary}. Clients routed to the stale endpoint are rejected and must reconnect. \
                 Check kube-controller-manager.",
                observed.name(*former)
            ),
        }
    }
}

impl Render for PendingChange {
    fn render(&self, observed: &Observed) -> String {
        let primary = primary_name(observed);
        let k = observed.record.k;
        let replicas = observed.spec.replicas;
        match self {
            Self::RollingUpdate { outdated } => format!(
                "A rolling restart is in progress, with {outdated} of {replicas} instances left \
                 to restart."
            ),
            Self::Restart(instance) => format!(
                "{} is running with an outdated spec and will be restarted.",
                observed.name(*instance)
            ),
            Self::OnlyInstanceRestarting => format!(
                "The only instance {primary} is restarting for a spec change, which interrupts \
                 service until its new Pod is ready."
            ),
            Self::RestartWaits(instance) => format!(
                "The rolling restart is waiting to restart {}.",
                observed.name(*instance)
            ),
            Self::RestartByHand(instance) => format!(
                "To accept that and restart it now, delete Pod {}.",
                observed.name(*instance)
            ),
            Self::SwitchoverByHand(primary) => format!(
                "The primary is updated when a replica has caught up. To accept that writes pause \
                 while a replica applies its backlog, run `kubectl -n {} delete pod {}`.",
                observed.namespace,
                observed.name(*primary)
            ),
            Self::RestartAfterUnfence { instance, fenced } => format!(
                "{} is running with an outdated spec and will be restarted after {} is \
                 unfenced.",
                observed.name(*instance),
                observed.name(*fenced)
            ),
            Self::PodRecreation(instance) => format!(
                "Pod {} was deleted, but its agent is still running. The Pod is recreated once \
                 the old processes have exited.",
                observed.name(*instance)
            ),
            Self::RequiredAcks { desired, ackers } => format!(
                "The number of required acknowledgements changes from {k} to {desired} with {} \
                 caught up.",
                semi_sync_replicas(ackers)
            ),
            Self::DurabilityLevel => format!(
                "The durability level is changing to {}, as set in spec.durability.acknowledge. \
                 {} is guaranteed now, and the servers are being configured for {}.",
                observed.spec.acknowledge.name(),
                observed.record.acknowledge.name(),
                observed.record.enforce.name()
            ),
            Self::RelayLogFsync(pending) => format!(
                "{} must first enable relay log fsync and apply the earlier relay logs.",
                observed.names(pending.iter().copied())
            ),
            Self::AppAccount => {
                "The application's MySQL account is being created or updated.".to_owned()
            }
            Self::RecordDelivery => format!(
                "The primary {primary} has not received status.ha version {} yet.",
                observed.record.version
            ),
            Self::PinnedService(instance) if is_pin_redundant(observed) => format!(
                "Service {}-primary selects {} by its ordinal, and returns to the role label in a \
                 second.",
                observed.cluster,
                observed.name(*instance)
            ),
            Self::PinnedService(instance) => format!(
                "The role labels of the Pods are out of date, so Service {cluster}-replica may \
                 misroute reads. Until they can be updated, Service {cluster}-primary selects {} \
                 by its ordinal.",
                observed.name(*instance),
                cluster = observed.cluster
            ),
            Self::RoleLabel(instance) => format!(
                "The role label of Pod {} has not been updated yet, so the Services may misroute \
                 clients.",
                observed.name(*instance)
            ),
        }
    }
}

impl Render for ExternalChange {
    fn render(&self, observed: &Observed) -> String {
        let primary = primary_name(observed);
        let k = observed.record.k;
        match self {
            Self::Setting(instance, drift) => {
                setting_drift(observed, &observed.name(*instance), drift)
            }
            Self::SemiSyncWeakened { actual } => format!(
                "Semi-sync was changed on {primary}: commits wait for {actual} acknowledgements \
                 instead of {k}. The operator is reverting it. {NOT_CONFIGURABLE}"
            ),
            Self::ExternalAcker { source, account } => format!(
                "An external replica acknowledged commits on {}, so a failover could lose them. \
                 Its account {account} has been locked. To replicate asynchronously, run `STOP \
                 REPLICA IO_THREAD; SET GLOBAL rpl_semi_sync_replica_enabled=OFF; START REPLICA \
                 IO_THREAD` on that replica, then `ALTER USER {account} ACCOUNT UNLOCK` on the \
                 primary.",
                observed.name(*source)
            ),
            Self::PrimaryReplicates => format!(
                "The primary {primary} is replicating from an external source, as in a \
                 migration. You must configure this again after a restart or change of primary. \
                 When the migration is complete, run `STOP REPLICA; RESET REPLICA ALL` on \
                 {primary}."
            ),
            Self::ReplicationFilter { instance, filter } => {
                missing_rows(observed, *instance, filter)
            }
            Self::BinlogFilter {
                instance,
                filter,
                restarts,
            } => format!(
                "{} has a binary log filter, so replicas would miss its writes. The filter is \
                 {filter}. {}",
                observed.name(*instance),
                if *restarts {
                    "The operator restarts mysqld without it."
                } else {
                    "Remove it from the mysqld command of spec.image, then delete the Pod."
                }
            ),
            Self::FilteredWrites { instance, filter } => {
                filtered_writes(observed, *instance, filter)
            }
            Self::UnloggedImport {
                gtids,
                affected,
                first,
            } => format!(
                "Data imported on the primary {primary} bypassed the binary log and would be \
                 lost in a failover. {gtids} cannot replicate to {}. The usual cause is mysqldump \
                 without --set-gtid-purged=OFF. After the import, rebuild these replicas one at a \
                 time. {}",
                observed.names(affected.iter().copied()),
                rebuild_offer(observed, *first)
            ),
        }
    }
}

fn filtered_writes(observed: &Observed, instance: Ordinal, filter: &str) -> String {
    let preparation = if observed.record.primary_ordinal() == Some(instance) {
        "rebuild each replica, delete the primary's Pod to switch over, and then "
    } else {
        ""
    };
    format!(
        "{name} ran with a binary log filter, so some rows may exist on only one instance. The \
         filter was {filter}. Planned switchovers wait until all instances are equal. To compare \
         them, run `kubectl katazuke compare {} --instances --namespace {}`. If the comparison \
         always skips a table, {preparation}rebuild {name}. {}",
        observed.cluster,
        observed.namespace,
        rebuild_offer(observed, instance),
        name = observed.name(instance)
    )
}

impl Render for ConditionDetail {
    fn render(&self, observed: &Observed) -> String {
        let primary = primary_name(observed);
        let k = observed.record.k;
        let replicas = observed.spec.replicas;
        match self {
            Self::Joined(joined) => {
                format!("{joined} of {replicas} instances have joined the cluster.")
            }
            Self::Writable => "The primary is accepting and committing writes.".to_owned(),
            Self::Unprotected => "Committed transactions may exist only on the primary because \
                 spec.durability.whenShort is Continue."
                .to_owned(),
            Self::TooFewCopies { desired } => format!(
                "Committed transactions are guaranteed on only {} of the desired {desired} \
                 servers.",
                k + 1
            ),
            Self::SingleCopy => {
                "Committed transactions are stored on a single volume because spec.replicas is \
                 1."
                .to_owned()
            }
            Self::Replicated => format!(
                "Every committed transaction is stored on at least {} servers.",
                k + 1
            ),
            Self::NoReplica => {
                "There is no replica to fail over to because spec.replicas is 1.".to_owned()
            }
            Self::FailoverPossible if are_all_members_marked(observed) => {
                "A failover would keep every logged transaction, but all semi-sync replicas have \
                 different data than the primary. See the condition InstancesEqual."
                    .to_owned()
            }
            Self::FailoverPossible => {
                "Enough semi-sync replicas are reachable for a lossless failover.".to_owned()
            }
            Self::PrimaryNotServing => format!(
                "mysqld on the primary {primary} is running but does not receive client traffic \
                 yet."
            ),
            Self::PrimaryStopped => format!(
                "mysqld on the primary {primary} has exited and is waiting for the operator to \
                 start it."
            ),
            Self::PrimaryDataLost => format!(
                "The volume of the primary {primary} no longer contains the recorded server's \
                 data."
            ),
        }
    }
}

impl fmt::Display for PodDeletionCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Offline => f.write_str("spec.offline is true"),
            Self::ScaleDown { replicas } => {
                write!(f, "the cluster is scaling down to spec.replicas={replicas}")
            }
            Self::Outdated => f.write_str("its spec changed"),
            Self::OutdatedAndUnhealthy => f.write_str("its spec changed and it is unhealthy"),
            Self::OutdatedAndNotStarting => f.write_str("its spec changed and it fails to start"),
            Self::Terminated => f.write_str("its containers have terminated"),
            Self::PvcDeleted => f.write_str("its PVC was deleted"),
            Self::Rebuild {
                generation,
                deletes_pvc,
            } => write!(
                f,
                "it is being rebuilt on volume generation {generation}; the old PVC is {}",
                if *deletes_pvc { "deleted" } else { "retained" }
            ),
        }
    }
}

const NOT_CONFIGURABLE: &str =
    "The durability guarantees depend on this setting, so no field of the spec overrides it.";

impl fmt::Display for SettingDrift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}, not {}", self.name, self.actual, self.required)
    }
}

impl SettingDrift {
    /// Returns the supported alternative to changing this variable, as a sentence.
    pub fn supported_alternative(&self) -> &'static str {
        match self.name.as_str() {
            "sync_relay_log" => "To change it, set spec.durability.acknowledge.",
            _ if self.blocks_writes() => {
                "To take an instance out of service, use `kubectl katazuke fence`."
            }
            _ => NOT_CONFIGURABLE,
        }
    }
}

fn setting_drift(observed: &Observed, name: &str, drift: &SettingDrift) -> String {
    let action = if !drift.dynamic {
        format!("It cannot be reverted at runtime, so delete Pod {name} to restore it")
    } else if observed.spec.mode == crate::observed::OperatingMode::Paused {
        "The operator reverts it when the pause ends".to_owned()
    } else {
        "The operator is reverting it".to_owned()
    };
    format!(
        "An enforced setting on {name} was changed: {drift}. {action}. {}",
        drift.supported_alternative()
    )
}

fn are_all_members_marked(observed: &Observed) -> bool {
    let record = &observed.record;
    let mut members = record.ackers.iter();
    !record.ackers.is_empty() && members.all(|it| record.mark(it.ordinal).is_some())
}
