//! The HA loop's interface to the backup task: it warns of data that a restore has left out or
//! would leave out, and announces clones.

use api::{ClusterWarning, MySQLCluster, RestorePhase};
use katazuke_core::observed::JobKind;
use katazuke_core::{Action, AgentCommand, Observed, Plan, Situation};
use wire::backup::{IGNORE_BACKUPS, STAGE_DONOR_BUSY};

use super::decision::PassDecision;
use crate::context::backup::{BackupReport, CloneActivity, SharedBackupState};

/// Warns that the cluster started without the data of an earlier one that has backups.
pub(super) fn unrestored_warning(
    observed: &Observed,
    report: &BackupReport,
) -> Option<ClusterWarning> {
    let predecessor = report.backup.as_ref()?.unrestored_predecessor.as_ref()?;
    let (_, uid) = predecessor.rsplit_once('/')?;
    let name = &observed.cluster;
    let namespace = &observed.namespace;
    Some(ClusterWarning {
        reason: "PredecessorNotRestored".to_owned(),
        message: format!(
            "This cluster started without the data of the earlier cluster {predecessor}, whose \
             backups are in the store. To get that data back, stop the applications and restore \
             it under the same name (docs/guide/restore.md). If it is not needed, run `kubectl -n \
             {namespace} annotate mysqlclusters.mysql.katazuke.dev {name} --overwrite \
             {IGNORE_BACKUPS}={uid}`."
        ),
        instances: Vec::new(),
    })
}

/// Warns that a cluster created from the same manifest would bypass this cluster's own backups.
pub(super) fn leftover_restore_warning(cluster: &MySQLCluster) -> Option<ClusterWarning> {
    let source = &cluster.spec.restore.as_ref()?.cluster;
    let phase = cluster.status.as_ref()?.restore.as_ref()?.phase;
    (phase == RestorePhase::Succeeded && cluster.spec.backup.is_some()).then(|| ClusterWarning {
        reason: "RestoreStillSet".to_owned(),
        message: format!(
            "spec.restore is still set, although the restore has succeeded. After a loss, this \
             manifest would restore {source} again and leave out all writes since, even with \
             spec.backup.restorePredecessor. Remove spec.restore from the manifest."
        ),
        instances: Vec::new(),
    })
}

/// Makes backups give way, because a donor serves one clone at a time. A backup that is already
/// cloning continues unless an instance waits for its donor.
pub(super) fn share_clone_activity(backup: &SharedBackupState, decision: &PassDecision) {
    let observed = &decision.observed;
    let is_serving = decision.judgement.situation == Situation::Degraded;
    let record = |ordinal, activity| {
        let is_repair = is_serving && observed.record.mark(ordinal).is_some();
        backup.record_clone(if is_repair {
            CloneActivity::Repairing
        } else {
            activity
        });
    };
    for ordinal in observed.instances.keys().copied() {
        let job = observed.agent(ordinal).and_then(|it| it.job.as_ref());
        if let Some(job) = job.filter(|it| it.kind == JobKind::Clone) {
            if job.description.ends_with(STAGE_DONOR_BUSY) {
                record(ordinal, CloneActivity::Blocked);
            }
            record(ordinal, CloneActivity::Running);
        }
    }
    if let Plan::Do(actions) = &decision.plan {
        for action in actions {
            if let Action::SendCommand {
                to,
                command: AgentCommand::Clone { .. },
                ..
            } = action
            {
                record(*to, CloneActivity::Running);
            }
        }
    }
}
