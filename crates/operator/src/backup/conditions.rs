//! Derives `status.backup`, the `BackedUp` and `Verified` conditions, and the metrics.

use api::{
    BACKED_UP, BackupPhase, ClusterBackupStatus, InexactPeriod, Reason, StoredBackup, VERIFIED,
    VerificationResult,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use wire::backup::BackupSummary;

use super::plan::{BackupSnapshot, early, finished_at, start_blocker};
use super::record_status::verification_status;
use super::report::{
    ConditionState, condition_status, is_false, sentence, to_seconds, to_time, to_timestamp,
};
use super::schedule::Schedule;
use super::series::stored_series;
use super::{encryption, restore_time};
use crate::context::backup::BackupReport;
use crate::metrics::BackupValues;

/// How many backups and inexact periods the status lists.
const NEWEST_BACKUPS_MAX: usize = 5;
/// How long after its scheduled time a missing backup is overdue.
const OVERDUE_SECONDS: i64 = 6 * 3600;

/// The list is kept while the archiver has not reported one.
pub(super) fn backup_status(
    snapshot: &BackupSnapshot,
    schedule: String,
    previous: &BackupReport,
) -> ClusterBackupStatus {
    let mut status = previous.backup.clone().unwrap_or_default();
    status.schedule = Some(schedule);
    if let Some(catalog) = &snapshot.archiver.catalog {
        let stored = |summary: &BackupSummary| {
            Some(StoredBackup {
                id: summary.id.clone(),
                name: summary.name.clone(),
                taken_at: to_time(summary.taken_at),
                size_bytes: summary.size_bytes,
                verification: verification_result(snapshot, summary)?,
                inexact: summary.inexact.as_deref().map(str::to_owned),
            })
        };
        status.newest = catalog
            .backups
            .iter()
            .filter_map(stored)
            .take(NEWEST_BACKUPS_MAX)
            .collect();
        status.restorable_from = catalog.restorable_from.map(to_time);
        status
            .unrestored_predecessor
            .clone_from(&catalog.unrestored_predecessor);
        let periods = catalog.inexact_periods.iter().rev();
        let periods = periods.take(NEWEST_BACKUPS_MAX).map(|it| InexactPeriod {
            from: to_time(it.from),
            until: it.until.map(to_time),
            cause: it.cause.clone(),
        });
        status.inexact_periods = periods.collect();
        status.series = stored_series(snapshot, catalog, &status.series);
        status.encryption = catalog.encryption.as_ref().map(encryption::status);
        let estimate = catalog.restore_estimate_seconds;
        status.restore_estimate = estimate.map(restore_time::coarse_estimate);
    }
    status
}

/// `None` while the backup's Job may still be verifying it. The catalog lists a backup before that
/// result, and is read again only seconds after the Job has ended.
fn verification_result(
    snapshot: &BackupSnapshot,
    summary: &BackupSummary,
) -> Option<VerificationResult> {
    let listed = verification_status(summary.verification.as_ref()).result;
    let mut records = snapshot.records.iter();
    let record = records.find(|it| it.name_any() == summary.name);
    // A later MySQLBackup can have the same name.
    let status = record.and_then(|it| it.status.as_ref()).filter(|it| {
        to_seconds(it.started_at.as_ref()).is_some_and(|start| start <= summary.taken_at)
    });
    match status.filter(|_| summary.verification.is_none()) {
        Some(status) if !status.phase.is_finished() => None,
        Some(status) => Some(status.verification.as_ref().map_or(listed, |it| it.result)),
        None => Some(listed),
    }
}

/// When the newest backup was taken. MySQLBackups count until the catalog is read again.
fn last_success(snapshot: &BackupSnapshot, status: &ClusterBackupStatus) -> Option<i64> {
    let mut recorded = snapshot.finished();
    recorded.retain(|_| snapshot.current_catalog().is_none());
    let recorded = recorded.iter().filter_map(|(_, it)| it.taken_at.as_ref());
    let shown = recorded.chain(status.newest.iter().map(|it| &it.taken_at));
    // The status leaves out a backup that is being verified.
    let listed = snapshot.archiver.catalog.iter().flat_map(|it| &it.backups);
    to_seconds(shown.max()).max(listed.map(|it| it.taken_at).max())
}

pub(super) fn backed_up(
    snapshot: &BackupSnapshot,
    schedule: Result<&Schedule, &String>,
    status: &ClusterBackupStatus,
    previous: &BackupReport,
) -> ConditionState {
    let schedule = match schedule {
        Ok(schedule) => schedule,
        Err(error) => {
            let message = format!("No backups are scheduled: {} Correct it.", sentence(error));
            return ConditionState::new(Some(false), Reason::InvalidSchedule, message);
        }
    };
    if let Some(state) = cannot_start(snapshot) {
        return state;
    }
    let success = last_success(snapshot, status);
    if let Some((backup, last)) = snapshot.finished().first()
        && last.phase == BackupPhase::Failed
        && Some(finished_at(last)) > success
    {
        let name = backup.name_any();
        let cause = last.message.as_deref().unwrap_or_default();
        let mut message = format!("The last backup, MySQLBackup {name}, failed. {cause}");
        if last.permanent_failure && snapshot.has_spec_of(last) {
            message.push_str(
                " A retry cannot help, so none is made until the spec changes, a MySQLBackup is \
                 created or the next scheduled time arrives.",
            );
        }
        return ConditionState::new(Some(false), Reason::BackupFailed, message);
    }
    let previous = previous.condition(BACKED_UP);
    if is_overdue(snapshot, schedule, success, previous) {
        let namespace = snapshot.cluster.namespace().unwrap_or_default();
        let message = format!(
            "A backup is more than {} hours overdue. Check the condition Archiving and any \
             pending backup: kubectl -n {namespace} get mysqlbackups.mysql.katazuke.dev -o wide",
            OVERDUE_SECONDS / 3600
        );
        return ConditionState::new(Some(false), Reason::Overdue, message);
    }
    // After the other problems, which a lost key would hide until its objects expire.
    if let Some(state) = encryption::missing_keys(&snapshot.cluster, status) {
        return state;
    }
    if let Some(at) = success {
        let mut message = format!("The newest backup was taken at {}.", to_timestamp(at));
        if let Some(period) = status.inexact_periods.iter().find(|it| it.until.is_none()) {
            message = format!(
                "{message} A restore to {} or later may have wrong rows, because {}. The next \
                 backup from an instance that does not differ ends this period.",
                period.from.0, period.cause
            );
        }
        if let Some(delay) = early::describe_delay(snapshot) {
            message = format!("{message} {delay}");
        }
        return ConditionState::new(Some(true), Reason::BackupSucceeded, message);
    }
    let message = match start_blocker(snapshot).filter(|_| snapshot.job.is_none()) {
        Some((_, blocker)) => format!("The first backup has not started yet. {blocker}"),
        None => "The first backup has not finished yet.".to_owned(),
    };
    ConditionState::new(None, Reason::NoBackup, message)
}

/// Reports a backup whose Job or Pod is rejected or cannot start.
fn cannot_start(snapshot: &BackupSnapshot) -> Option<ConditionState> {
    snapshot.queue().into_iter().find_map(|backup| {
        let mut conditions = backup.status.as_ref()?.conditions.iter();
        let stuck = conditions
            .find(|it| it.reason == Reason::PodNotStarted || it.reason == Reason::JobNotCreated)?;
        let message = format!(
            "MySQLBackup {} cannot start. {}",
            backup.name_any(),
            stuck.message
        );
        Some(ConditionState::reported(
            Some(false),
            &stuck.reason,
            message,
        ))
    })
}

/// An offline cluster's data does not change, and a running Job has its own deadline.
fn is_overdue(
    snapshot: &BackupSnapshot,
    schedule: &Schedule,
    success: Option<i64>,
    previous: Option<&Condition>,
) -> bool {
    let was_overdue = previous.is_some_and(|it| is_false(it) && it.reason == Reason::Overdue);
    if snapshot.cluster.spec.offline || (snapshot.job.is_some() && !was_overdue) {
        return false;
    }
    let due = match success {
        Some(at) => schedule.next_after(at),
        None if was_overdue => return true,
        None => previous
            .filter(|previous| condition_status(previous).is_none())
            .map(|waiting| waiting.last_transition_time.0.as_second()),
    };
    due.is_some_and(|due| snapshot.now > due + OVERDUE_SECONDS)
}

/// Reports the most recent verification.
pub(super) fn verified(snapshot: &BackupSnapshot, previous: &BackupReport) -> ConditionState {
    let unknown = || {
        ConditionState::new(
            None,
            Reason::NotVerified,
            "No backup has been verified yet.",
        )
    };
    let Some(catalog) = &snapshot.archiver.catalog else {
        let previous = previous.condition(VERIFIED);
        return previous.map_or_else(unknown, ConditionState::from_condition);
    };
    let mut all = catalog.backups.iter();
    let Some((id, last)) = all.find_map(|it| Some((&it.id, it.verification.as_ref()?))) else {
        return unknown();
    };
    if let Some(problem) = &last.problem {
        let message = format!(
            "Backup {id} failed its verification, so a restore may fail and old backups are \
             kept. {}",
            sentence(&problem.message)
        );
        return ConditionState::reported(Some(false), &problem.reason, message);
    }
    let detail = verification_status(Some(last)).message.unwrap_or_default();
    let message = format!("Backup {id} passed its verification. {detail}");
    ConditionState::new(Some(true), Reason::VerificationPassed, message)
}

pub(super) fn metric_values(
    snapshot: &BackupSnapshot,
    status: &ClusterBackupStatus,
) -> BackupValues {
    let catalog = &snapshot.archiver.catalog;
    let caught_up_at = snapshot.archiver.caught_up_at;
    let backups = catalog.iter().flat_map(|catalog| &catalog.backups);
    let mut verifications = backups.filter_map(|backup| backup.verification.as_ref());
    let passed = verifications.find(|verification| verification.problem.is_none());
    let mut listed = status.newest.iter();
    let listed = listed.find(|backup| backup.verification == VerificationResult::Passed);
    let listed_at = to_seconds(listed.map(|backup| &backup.taken_at));
    BackupValues {
        last_success: last_success(snapshot, status),
        last_verified: passed.map(|it| it.finished_at).or(listed_at),
        archive_lag: caught_up_at.map(|at| snapshot.now.saturating_sub(at).max(0)),
        restorable_until: snapshot.archiver.complete_until,
        restore_duration: passed.and_then(|it| i64::try_from(it.restore_seconds).ok()),
        restore_estimate: catalog
            .as_ref()
            .and_then(|it| it.restore_estimate_seconds?.try_into().ok()),
        log_bytes: catalog
            .as_ref()
            .and_then(|it| it.log_bytes_since_backup?.try_into().ok()),
        last_gap: catalog.as_ref().and_then(|it| it.last_gap_at),
        needed: catalog
            .as_ref()
            .map(|it| i64::from(it.backup_needed.is_some())),
        unrestored_predecessor: Some(status.unrestored_predecessor.is_some().into()),
    }
}

#[cfg(test)]
mod tests {
    use wire::backup::Verification;

    use super::*;
    use crate::backup::fixtures::{HOUR, MIDNIGHT, daily, finished, problem, snapshot, summary};

    fn backed_up_after(snapshot: &BackupSnapshot, previous: &BackupReport) -> BackupReport {
        let status = backup_status(snapshot, String::new(), previous);
        let state = backed_up(snapshot, Ok(&daily()), &status, previous);
        let condition = state.into_condition(BACKED_UP, previous.conditions.first(), snapshot.now);
        BackupReport {
            conditions: vec![condition],
            backup: Some(status),
            restore: None,
        }
    }

    fn reason(snapshot: &BackupSnapshot) -> String {
        let report = backed_up_after(snapshot, &BackupReport::default());
        report.conditions[0].reason.clone()
    }

    #[test]
    fn a_verification_that_the_catalog_lacks_is_not_shown_as_skipped() {
        use VerificationResult::{Passed, Skipped};
        for (phase, started_at, expected) in [
            (BackupPhase::Running, MIDNIGHT - 1, None),
            (BackupPhase::Succeeded, MIDNIGHT - 1, Some(Passed)),
            (BackupPhase::Succeeded, MIDNIGHT + 1, Some(Skipped)),
        ] {
            let mut snapshot = snapshot(MIDNIGHT + HOUR);
            let mut record = finished("a", phase, started_at, None);
            let status = std::sync::Arc::make_mut(&mut record).status.as_mut();
            let passed = verification_status(Some(&Verification::default()));
            status.unwrap().verification = phase.is_finished().then_some(passed);
            snapshot.records = vec![record];
            snapshot.archiver.catalog.as_mut().unwrap().backups = vec![BackupSummary {
                name: "a".to_owned(),
                ..summary(MIDNIGHT)
            }];
            let status = backup_status(&snapshot, String::new(), &BackupReport::default());
            assert_eq!(status.newest.first().map(|it| it.verification), expected);
            assert_eq!(last_success(&snapshot, &status), Some(MIDNIGHT));
        }
    }

    #[test]
    fn backed_up_is_false_after_a_failure_or_when_overdue() {
        // The fixture's backup is from 02:00 on the previous day.
        assert_eq!(reason(&snapshot(MIDNIGHT + 8 * HOUR)), "BackupSucceeded");
        assert_eq!(reason(&snapshot(MIDNIGHT + 8 * HOUR + 1)), "Overdue");
        let mut failed = snapshot(MIDNIGHT);
        failed.records = vec![finished("a", BackupPhase::Failed, MIDNIGHT - 60, None)];
        assert_eq!(reason(&failed), "BackupFailed");
        failed
            .records
            .push(finished("b", BackupPhase::Succeeded, MIDNIGHT, None));
        assert_eq!(reason(&failed), "BackupSucceeded");
    }

    #[test]
    fn a_weekly_backup_is_overdue_only_after_its_day() {
        // The fixture's backup is from a Wednesday.
        let reasons = [151, 153].map(|hours| {
            let snapshot = snapshot(MIDNIGHT + hours * HOUR);
            let mut spec = snapshot.cluster.spec.backup.clone().unwrap();
            spec.schedule = Some("0 2 * * WED".into());
            let previous = BackupReport::default();
            let status = backup_status(&snapshot, String::new(), &previous);
            backed_up(
                &snapshot,
                Schedule::parse(&spec, "").as_ref(),
                &status,
                &previous,
            )
            .reason
        });
        assert_eq!(reasons, ["BackupSucceeded", "Overdue"]);
    }

    #[test]
    fn first_backup_becomes_and_stays_overdue() {
        let mut report = BackupReport::default();
        let reasons = [0, 6, 7, 8].map(|hours| {
            let mut snapshot = snapshot(MIDNIGHT + hours * HOUR);
            snapshot.archiver.catalog = None;
            report = backed_up_after(&snapshot, &report);
            report.conditions[0].reason.clone()
        });
        assert_eq!(reasons, ["NoBackup", "NoBackup", "Overdue", "Overdue"]);
    }

    #[test]
    fn new_leader_keeps_the_status_until_the_archiver_responds() {
        let mut snapshot = snapshot(MIDNIGHT);
        let report = backed_up_after(&snapshot, &BackupReport::default());
        snapshot.archiver.catalog = None;
        assert_eq!(backed_up_after(&snapshot, &report), report);
    }

    #[test]
    fn verified_reports_the_latest_verification() {
        let failed = Verification {
            problem: Some(problem("ChecksumMismatch")),
            ..Verification::default()
        };
        let state = |verifications: Vec<Option<Verification>>| {
            let mut snapshot = snapshot(MIDNIGHT);
            let backups = verifications.into_iter().map(|verification| BackupSummary {
                verification,
                ..summary(0)
            });
            snapshot.archiver.catalog.as_mut().unwrap().backups = backups.collect();
            verified(&snapshot, &BackupReport::default()).status
        };
        let passed = Some(Verification::default());
        assert_eq!(state(vec![None]), None);
        assert_eq!(
            state(vec![None, Some(failed.clone()), passed.clone()]),
            Some(false)
        );
        assert_eq!(state(vec![passed, Some(failed)]), Some(true));
    }
}
