//! Decides which MySQLBackups to create, run and delete. One backup runs at a time, oldest first.

pub(super) mod early;

use std::sync::Arc;

use api::{
    BackupPhase, MySQLBackup, MySQLBackupStatus, MySQLCluster, Reason, Role, VerificationResult,
};
use kube::ResourceExt;
use manifests::backup::{BackupRequest, TRIGGER, differences};
use wire::backup::{CatalogStatus, JobResult};

use super::act::Step;
use super::archiving::ArchiverHistory;
use super::job::{JobState, ObservedJob, Retry, has_spec_changed};
use super::record_status::{self, current, is_finished};
use super::report::{sentence, to_seconds, to_timestamp};
use super::restore_time::replay_allowance_seconds;
use super::schedule::Schedule;
use super::scratch::SchedulingFailure;
use super::start_problem::names_full_quota;
use crate::context::backup::CloneActivity;
use crate::k8s::ownership::is_owned_by;
use crate::model::ordinal::parse_ordinal;

/// The delays after the first, second and later automatic backups that did not help.
const RETRY_DELAY_SECONDS: [i64; 5] = [60, 300, 900, 3600, 7200];
/// Backups that the archiver asked for within this time count as attempts at the same problem.
const REPEAT_WINDOW_SECONDS: i64 = 12 * 3600;
/// How often a backup starts again after an interruption before it fails.
const RESTARTS_MAX: usize = 3;
/// How many automatic MySQLBackups are kept in each final phase.
const HISTORY_LIMITS: [(BackupPhase, usize); 2] = [
    (BackupPhase::Succeeded, 10),
    (BackupPhase::Failed, RETRY_DELAY_SECONDS.len()),
];

#[derive(Debug, Clone)]
pub(super) struct BackupSnapshot {
    pub now: i64,
    pub cluster: Arc<MySQLCluster>,
    /// The MySQLBackups that name the cluster.
    pub records: Vec<Arc<MySQLBackup>>,
    pub job: Option<ObservedJob>,
    pub archiver: ArchiverHistory,
    /// Identifies the spec from which the next Job would be built.
    pub spec_hash: Option<String>,
    /// Set while an instance is being cloned.
    pub clone_activity: Option<CloneActivity>,
    /// Why the last Job could not be created.
    pub create_error: Option<String>,
}

impl BackupSnapshot {
    pub(super) fn uid(&self) -> &str {
        self.cluster.metadata.uid.as_deref().unwrap_or_default()
    }

    /// The finished backups of this cluster, newest first.
    pub(super) fn finished(&self) -> Vec<(&MySQLBackup, &MySQLBackupStatus)> {
        let all = self.records.iter();
        let mut finished: Vec<_> = all
            .filter_map(|backup| Some((&**backup, backup.status.as_ref()?)))
            .filter(|(_, status)| status.phase.is_finished())
            .filter(|(_, status)| status.cluster_uid.as_deref() == Some(self.uid()))
            .collect();
        finished.sort_by_key(|(it, status)| {
            std::cmp::Reverse((finished_at(status), &it.metadata.name))
        });
        finished
    }

    /// The catalog, if it was read after the last Job ended.
    pub(super) fn current_catalog(&self) -> Option<&CatalogStatus> {
        let last_end = self.finished().first().map(|(_, it)| finished_at(it));
        let catalog = self.archiver.catalog.as_ref();
        catalog.filter(|catalog| last_end.is_none_or(|end| catalog.read_at > end))
    }

    /// Whether a Job would now get the same spec as the one that produced `status`.
    pub(super) fn has_spec_of(&self, status: &MySQLBackupStatus) -> bool {
        !has_spec_changed(status.spec_hash.as_deref(), self.spec_hash.as_deref())
    }

    /// The unfinished backups, oldest first.
    pub(super) fn queue(&self) -> Vec<&Arc<MySQLBackup>> {
        let mut queue: Vec<_> = self.records.iter().filter(|it| !is_finished(it)).collect();
        queue.sort_by_key(|backup| (backup.creation_timestamp(), backup.name_any()));
        queue
    }
}

pub(super) fn finished_at(status: &MySQLBackupStatus) -> i64 {
    to_seconds(status.finished_at.as_ref()).unwrap_or_default()
}

/// Plans for a cluster with `spec.backup`. `schedule` is `None` if it is invalid.
pub(super) fn plan_backups(snapshot: &BackupSnapshot, schedule: Option<&Schedule>) -> Vec<Step> {
    let mut queue = snapshot.queue();
    let mut steps = Vec::new();
    let now = snapshot.now;
    let subject = snapshot.job.as_ref().map(|job| job.subject.as_str());
    let position = queue
        .iter()
        .position(|it| it.metadata.uid.as_deref() == subject);
    let active = (!queue.is_empty()).then(|| queue.remove(position.unwrap_or(0)));
    match (&snapshot.job, active) {
        (_, Some(backup)) if early::delays_rollout(snapshot, backup) => {
            steps.push(Step::delete_record(backup));
        }
        (Some(job), Some(backup)) if position.is_some() => {
            steps.extend(follow_job(snapshot, job, backup));
        }
        // The result is recorded, or the MySQLBackup was deleted.
        (Some(job), _) => steps.push(Step::delete_job(job)),
        (None, Some(backup)) => steps.extend(start_job(snapshot, backup)),
        (None, None) => steps.extend(automatic_backup(snapshot, schedule)),
    }
    for backup in queue {
        let message = "Waiting for an earlier backup of this cluster to finish.";
        let status = record_status::pending(backup, Reason::Queued, message, now);
        steps.extend(Step::set_status(backup, status));
    }
    steps.extend(expired_records(snapshot));
    steps
}

/// Plans for a cluster without `spec.backup`: removes what the operator created for it.
pub(super) fn plan_without_spec(snapshot: &BackupSnapshot) -> Vec<Step> {
    let name = snapshot.cluster.name_any();
    let message = format!("MySQLCluster {name} has no spec.backup. Set spec.backup.store.");
    let records = snapshot.records.iter().filter_map(|backup| {
        if is_automatic(backup, snapshot.uid()) {
            return Some(Step::delete_record(backup));
        }
        let status =
            record_status::unavailable(backup, Reason::NotConfigured, &message, snapshot.now);
        Step::set_status(backup, status).filter(|_| !is_finished(backup))
    });
    records
        .chain(snapshot.job.iter().map(Step::delete_job))
        .collect()
}

fn is_automatic(backup: &MySQLBackup, cluster_uid: &str) -> bool {
    is_owned_by(backup, cluster_uid) && backup.annotations().contains_key(TRIGGER)
}

fn follow_job(
    snapshot: &BackupSnapshot,
    job: &ObservedJob,
    backup: &Arc<MySQLBackup>,
) -> Vec<Step> {
    let mut status = record_status::from_job(backup, job, snapshot.uid(), snapshot.now);
    let is_running = matches!(job.state, JobState::Running(_));
    let is_cloning = is_running && status.stage.as_deref() == Some(Reason::Cloning.name());
    if (is_cloning && snapshot.clone_activity == Some(CloneActivity::Blocked))
        || job.is_obsolete(snapshot.spec_hash.as_deref())
        || start_failure(job).is_some_and(names_full_quota)
        || status.interrupted_jobs.contains(&job.uid)
    {
        // The MySQLBackup stays unfinished, so it gets another Job with a new deadline.
        return vec![Step::delete_job(job)];
    }
    if let JobState::Finished {
        result: JobResult::Failed(problem),
        retry,
    } = &job.state
        && (*retry == Retry::Promptly
            || (problem.reason == Reason::CloneFailed && has_new_primary(&snapshot.cluster, job)))
        && status.interrupted_jobs.len() < RESTARTS_MAX
    {
        let message = format!("{} The backup starts again.", problem.message);
        status = record_status::interrupted(backup, &problem.reason, &message, snapshot.now);
        status.interrupted_jobs.push(job.uid.clone());
    }
    let unpin = scheduling_failure(snapshot, job).map(Step::UnpinScratchPvc);
    unpin
        .into_iter()
        .chain(Step::set_status(backup, status))
        .collect()
}

/// A Job's donors are fixed at its creation. A rolling restart can promote one and restart the others.
fn has_new_primary(cluster: &MySQLCluster, job: &ObservedJob) -> bool {
    let status = cluster.status.iter();
    let mut changes = status.flat_map(|it| it.last_switchover.iter().chain(&it.last_failover));
    changes.any(|it| to_seconds(Some(&it.at)) >= Some(job.created_at))
}

/// The message of a Job that has failed without starting.
fn start_failure(job: &ObservedJob) -> Option<&str> {
    let JobState::Finished {
        result: JobResult::Failed(problem),
        retry: _,
    } = &job.state
    else {
        return None;
    };
    (problem.reason == Reason::PodNotStarted).then_some(problem.message.as_str())
}

fn scheduling_failure(snapshot: &BackupSnapshot, job: &ObservedJob) -> Option<SchedulingFailure> {
    start_failure(job)?;
    let mut finished = snapshot.finished().into_iter();
    let success = finished.find(|(_, it)| it.phase == BackupPhase::Succeeded);
    Some(SchedulingFailure {
        scheduler_message: job.scheduler_message.clone()?,
        last_success: success.map(|(_, it)| finished_at(it)),
    })
}

fn start_job(snapshot: &BackupSnapshot, backup: &Arc<MySQLBackup>) -> Vec<Step> {
    let pending = |reason: Reason, message: &str| {
        let status = record_status::pending(backup, reason, message, snapshot.now);
        Step::set_status(backup, status)
    };
    if let Some((reason, message)) = start_blocker(snapshot) {
        return pending(reason, &message).into_iter().collect();
    }
    let catalog = snapshot.archiver.catalog.as_ref();
    let start = Step::StartBackupJob(BackupRequest {
        name: backup.name_any(),
        uid: backup.uid().unwrap_or_default(),
        donors: in_turn(&snapshot.cluster, catalog),
        differences: differences::current(&snapshot.cluster),
        replay_seconds: catalog.map_or(0, |it| replay_allowance_seconds(it, snapshot.now)),
        is_early: early::shortens_replay(backup),
    });
    let error = snapshot.create_error.as_ref();
    let report = error.and_then(|error| pending(Reason::JobNotCreated, error));
    [start].into_iter().chain(report).collect()
}

/// Returns why no backup can start now.
pub(super) fn start_blocker(snapshot: &BackupSnapshot) -> Option<(Reason, String)> {
    let cluster = &snapshot.cluster;
    let name = snapshot.cluster.name_any();
    let has_primary = cluster
        .status
        .as_ref()
        .is_some_and(|it| it.primary.is_some());
    let (reason, awaited) = if cluster.spec.paused {
        let awaited = format!("spec.paused of MySQLCluster {name} to be false");
        (Reason::Paused, awaited)
    } else if cluster.spec.offline {
        let awaited = format!("spec.offline of MySQLCluster {name} to be false");
        (Reason::Offline, awaited)
    } else if !has_primary {
        let awaited = format!("MySQLCluster {name} to have a writable primary");
        (Reason::NoPrimary, awaited)
    } else if waits_for_clone(snapshot) {
        let awaited = format!("an instance of MySQLCluster {name} to be cloned");
        (Reason::InstanceCloning, awaited)
    } else if snapshot.archiver.may_lack_space() {
        // Only a Job deletes expired backups.
        return None;
    } else {
        // Only the reason, because the archiver's message may change with every attempt.
        let reason = &snapshot.archiver.problem.as_ref()?.reason;
        let awaited = format!(
            "binary log archiving ({reason}). See the condition Archiving of MySQLCluster {name}"
        );
        (Reason::NotArchiving, awaited)
    };
    Some((reason, sentence(&format!("Waiting for {awaited}"))))
}

/// A repair does not postpone the backup that makes the latest transactions restorable again.
fn waits_for_clone(snapshot: &BackupSnapshot) -> bool {
    let catalog = snapshot.archiver.catalog.as_ref();
    let need = catalog.and_then(|it| it.backup_needed.as_ref());
    let is_urgent = need
        .is_some_and(|it| it.reason == Reason::RestoreInexact || it.reason == Reason::DonorDiffers);
    let activity = snapshot.clone_activity;
    activity.is_some_and(|it| it != CloneActivity::Repairing || !is_urgent)
}

/// Serving replicas that are not marked as different, those that acknowledge first, and then the
/// primary. Even a marked primary is better than no backup. The Job rotates the replicas.
fn donors(cluster: &MySQLCluster) -> Vec<u32> {
    let instances = cluster.status.iter().flat_map(|status| &status.instances);
    let mut serving: Vec<_> = instances.filter(|it| it.role.is_some()).collect();
    serving.sort_by_key(|it| {
        (
            it.role == Some(Role::Primary),
            it.situation != Reason::Acker,
        )
    });
    let name = cluster.name_any();
    let ordinals = serving.iter().filter_map(|it| {
        let ordinal = parse_ordinal(&name, &it.name)?.0;
        (it.role == Some(Role::Primary) || !differences::is_marked(cluster, ordinal))
            .then_some(ordinal)
    });
    ordinals.collect()
}

/// The donors in the order in which the Job will try them, so that it can run near the first: the
/// replica that was copied longest ago.
fn in_turn(cluster: &MySQLCluster, catalog: Option<&CatalogStatus>) -> Vec<u32> {
    let mut ordinals = donors(cluster);
    let recent = catalog.map_or_default(|it| it.recent_donors.as_slice());
    if let Some((_primary, replicas)) = ordinals.split_last_mut() {
        replicas.sort_by_cached_key(|ordinal| {
            let host = format!("{}-{ordinal}.", cluster.name_any());
            std::cmp::Reverse(
                recent
                    .iter()
                    .position(|it| it.starts_with(&host))
                    .unwrap_or(usize::MAX),
            )
        });
    }
    ordinals
}

/// Requests one backup if the archiver needs one, if none was taken since the latest scheduled time,
/// or if an early one is due. Missed times therefore cause one backup, however many there were.
fn automatic_backup(snapshot: &BackupSnapshot, schedule: Option<&Schedule>) -> Option<Step> {
    let catalog = snapshot.current_catalog()?;
    let finished = snapshot.finished();
    let now = snapshot.now;
    if start_blocker(snapshot).is_some() || retry_time(snapshot, schedule)? > now {
        return None;
    }
    let name_at = |time| {
        let minute = to_timestamp(time).strftime("%Y%m%d-%H%M");
        let name = format!("{}-{minute}", snapshot.cluster.name_any());
        let is_free = |name: &String| snapshot.records.iter().all(|it| it.name_any() != *name);
        // A corrected spec can cause several attempts within a minute.
        let numbered = (2..10)
            .filter(|_| time == now)
            .map(|n| format!("{name}-{n}"));
        [name.clone()].into_iter().chain(numbered).find(is_free)
    };
    // Another copy of a marked primary would not help.
    let cluster = &snapshot.cluster;
    let is_marked = |ordinal| differences::is_marked(cluster, ordinal);
    if let Some(need) = &catalog.backup_needed
        && !(need.reason == Reason::DonorDiffers && donors(cluster).into_iter().all(is_marked))
    {
        return Some(Step::CreateRecord {
            name: name_at(now)?,
            trigger: need.reason.clone(),
            message: sentence(&need.message),
        });
    }
    // Start times count too, because they do not depend on the clock of the Job's node.
    let succeeded = finished
        .iter()
        .filter(|(_, it)| it.phase == BackupPhase::Succeeded);
    let started = succeeded.filter_map(|(_, it)| to_seconds(it.started_at.as_ref()));
    let last = started
        .chain(catalog.backups.iter().map(|it| it.taken_at))
        .max();
    let latest = schedule.and_then(|schedule| schedule.latest_until(now));
    if let Some(due) = latest.filter(|due| Some(*due) > last) {
        return Some(Step::CreateRecord {
            name: name_at(due).or_else(|| name_at(now))?,
            trigger: Reason::Schedule.to_string(),
            message: format!("A backup is scheduled for {}.", to_timestamp(due)),
        });
    }
    let early = early::next(snapshot, catalog).filter(|it| it.postponed_until.is_none())?;
    Some(Step::CreateRecord {
        name: name_at(now)?,
        trigger: early.trigger.to_string(),
        message: early.cause.to_owned(),
    })
}

/// Backs off after failures, and after backups that did not satisfy the archiver. Only those with
/// the current spec count. A permanent failure waits for the next scheduled time, if there is one.
fn retry_time(snapshot: &BackupSnapshot, schedule: Option<&Schedule>) -> Option<i64> {
    let all = snapshot.finished().into_iter();
    let now = snapshot.now;
    let finished: Vec<_> = all.take_while(|(_, it)| snapshot.has_spec_of(it)).collect();
    if let Some((_, last)) = finished.first().filter(|(_, it)| it.permanent_failure) {
        return schedule?.next_after(finished_at(last));
    }
    let failures = finished.iter().take_while(|(_, status)| {
        let verification = status.verification.as_ref().map(|it| it.result);
        status.phase == BackupPhase::Failed || verification == Some(VerificationResult::Failed)
    });
    let requested = finished.iter().take_while(|(backup, status)| {
        let trigger = backup.annotations().get(TRIGGER);
        let is_recent = now - finished_at(status) < REPEAT_WINDOW_SECONDS;
        is_recent && trigger.is_some_and(|it| *it != Reason::Schedule) && !early::is_early(backup)
    });
    let attempts = failures.count().max(requested.count().saturating_sub(1));
    let delay = RETRY_DELAY_SECONDS.iter().take(attempts).next_back();
    let last = finished.first().zip(delay);
    Some(last.map_or(now, |((_, status), delay)| finished_at(status) + delay))
}

fn expired_records(snapshot: &BackupSnapshot) -> Vec<Step> {
    let mut automatic = snapshot.finished();
    automatic.retain(|(backup, _)| is_automatic(backup, snapshot.uid()));
    let expired = HISTORY_LIMITS.into_iter().flat_map(|(phase, limit)| {
        let in_phase = automatic
            .iter()
            .filter(move |(it, _)| current(it).phase == phase);
        in_phase.skip(limit)
    });
    expired
        .map(|(backup, _)| Step::delete_record(backup))
        .collect()
}

#[cfg(test)]
mod tests;
