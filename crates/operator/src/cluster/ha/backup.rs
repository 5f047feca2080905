//! The HA loop's interface to the backup task: it waits for a restore, and announces clones.

use api::{MySQLCluster, RESTORED};
use katazuke_core::observed::{Job, JobKind};
use katazuke_core::{Action, AgentCommand, Judgement, Plan, Situation};
use wire::backup::STAGE_DONOR_BUSY;

use super::decision::PassDecision;
use crate::backup::awaits_restore;
use crate::context::backup::{CloneActivity, SharedBackupState};
use crate::model::adoption::is_adoption_requested;

/// Replaces the bootstrap plan, which would create Pods, until the first volume has its data.
pub(super) fn wait_for_restore(
    backup: &SharedBackupState,
    cluster: &MySQLCluster,
    judgement: &mut Judgement,
    plan: &mut Plan,
) {
    let is_restoring = awaits_restore(cluster) && !is_adoption_requested(cluster);
    if judgement.situation != Situation::Bootstrapping || !is_restoring {
        return;
    }
    let report = backup.report(cluster.status.as_ref());
    judgement.why = match report.condition(RESTORED) {
        Some(condition) => condition.message.clone(),
        None => "Waiting for the restore to start.".to_owned(),
    };
    *plan = Plan::Wait(judgement.why.clone());
}

/// Makes backups give way, because a donor serves one clone at a time. A backup that is already
/// cloning continues unless an instance waits for its donor.
pub(super) fn share_clone_activity(backup: &SharedBackupState, decision: &PassDecision) {
    let observed = &decision.observed;
    let clones: Vec<&Job> = observed
        .instances
        .keys()
        .filter_map(|it| observed.agent(*it)?.job.as_ref())
        .filter(|job| job.kind == JobKind::Clone)
        .collect();
    let is_clone = |action: &Action| {
        matches!(
            action,
            Action::SendCommand {
                command: AgentCommand::Clone { .. },
                ..
            }
        )
    };
    let is_planned = matches!(&decision.plan, Plan::Do(all) if all.iter().any(is_clone));
    if clones
        .iter()
        .any(|job| job.description.ends_with(STAGE_DONOR_BUSY))
    {
        backup.record_clone(CloneActivity::Blocked);
    }
    if !clones.is_empty() || is_planned {
        backup.record_clone(CloneActivity::Running);
    }
}
