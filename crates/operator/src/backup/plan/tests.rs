//! Tests the decisions about MySQLBackups and their Jobs.

use api::BackupPhase::{Failed, Succeeded};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use wire::backup::{EncryptionStatus, JobProgress};

use super::*;
use crate::backup::fixtures::{
    HOUR, MIDNIGHT, daily, finished, job, problem, record, snapshot, summary,
};
use crate::backup::report::to_time;

fn describe(steps: Vec<Step>) -> Vec<String> {
    let describe = |step| match step {
        Step::CreateRecord { name, trigger, .. } => format!("create {name} {trigger}"),
        Step::SetRecordStatus { backup, status } => {
            let name = backup.name_any();
            let reason = &status.conditions[0].reason;
            format!("set {name} {} {reason}", status.phase)
        }
        Step::DeleteRecord { name, .. } => format!("delete {name}"),
        Step::StartBackupJob(request) => format!("start {} {:?}", request.name, request.donors),
        Step::DeleteJob { .. } => "delete Job".to_owned(),
        Step::UnpinScratchPvc(_) | Step::CreateFirstPvc | Step::StartRestoreJob { .. } => {
            panic!("{step:?}")
        }
    };
    steps.into_iter().map(describe).collect()
}

fn plan(snapshot: &BackupSnapshot) -> Vec<String> {
    describe(plan_backups(snapshot, Some(&daily())))
}

fn needing_backup(now: i64) -> BackupSnapshot {
    let mut snapshot = snapshot(now);
    snapshot.archiver.catalog.as_mut().unwrap().backup_needed = Some(problem("ArchiveGap"));
    snapshot
}

fn in_stage(stage: &str) -> JobState {
    JobState::Running(Some(JobProgress {
        stage: stage.into(),
        percent: Some(42),
    }))
}

const NOTHING: [&str; 0] = [];

#[test]
fn a_backup_that_loses_its_donors_in_a_change_of_primary_starts_again() {
    for (reason, changed_at, phase) in [
        ("CloneFailed", MIDNIGHT + 10, "Pending"),
        ("CloneFailed", MIDNIGHT - 10, "Failed"),
        ("StoreUnavailable", MIDNIGHT + 10, "Failed"),
    ] {
        let mut snapshot = snapshot(MIDNIGHT + 20);
        let status = Arc::make_mut(&mut snapshot.cluster)
            .status
            .as_mut()
            .unwrap();
        status.last_switchover = Some(api::PrimaryChangeStatus {
            at: to_time(changed_at),
            from: "shop-1".into(),
            to: "shop-0".into(),
            reason: "rolling restart".into(),
            write_gap_milliseconds: None,
        });
        let (result, retry) = (JobResult::Failed(problem(reason)), Retry::MayHelp);
        snapshot.records = vec![record("a", MIDNIGHT, None)];
        snapshot.job = Some(job("a", JobState::Finished { result, retry }));
        assert_eq!(plan(&snapshot), [format!("set a {phase} {reason}")]);
    }
}

#[test]
fn missed_schedules_cause_one_backup() {
    assert_eq!(plan(&snapshot(MIDNIGHT + 2 * HOUR - 1)), NOTHING);
    assert_eq!(
        plan(&snapshot(MIDNIGHT + 2 * HOUR)),
        ["create shop-20261224-0200 Schedule"]
    );
    let mut late = snapshot(MIDNIGHT + 80 * HOUR);
    assert_eq!(plan(&late), ["create shop-20261227-0200 Schedule"]);
    late.records = vec![finished("a", Succeeded, late.now - 60, Some("Schedule"))];
    assert_eq!(plan(&late), NOTHING);
}

#[test]
fn archiver_triggers_a_backup_only_with_a_catalog_read_after_the_last_job() {
    let mut snapshot = needing_backup(MIDNIGHT);
    snapshot.records = vec![finished("a", Succeeded, MIDNIGHT, Some("NoBackup"))];
    assert_eq!(plan(&snapshot), NOTHING);
    snapshot.archiver.catalog.as_mut().unwrap().read_at += 1;
    assert_eq!(plan(&snapshot), ["create shop-20261224-0000 ArchiveGap"]);
    assert_eq!(describe(plan_backups(&snapshot, None)), plan(&snapshot));
}

#[test]
fn backs_off_after_backups_that_did_not_help() {
    for (phase, count, delay) in [(Failed, 1, 60), (Failed, 5, 7200), (Succeeded, 3, 300)] {
        let is_due = |now| {
            let mut snapshot = needing_backup(now);
            let earlier = |n: i64| finished(&n.to_string(), phase, MIDNIGHT - n, Some("NoBackup"));
            snapshot.records = (0..count).map(earlier).collect();
            !plan(&snapshot).is_empty()
        };
        let due = [is_due(MIDNIGHT + delay - 1), is_due(MIDNIGHT + delay)];
        assert_eq!(due, [false, true], "{count} {phase}");
    }
}

#[test]
fn permanent_failure_waits_for_the_schedule_or_another_spec() {
    let is_retried = |now, spec_hash: &str| {
        let mut snapshot = needing_backup(now);
        let mut record = finished("a", Failed, MIDNIGHT, Some("NoBackup"));
        let status = Arc::make_mut(&mut record).status.as_mut().unwrap();
        (status.permanent_failure, status.spec_hash) = (true, Some(spec_hash.into()));
        snapshot.records = vec![record];
        !plan(&snapshot).is_empty()
    };
    assert!(!is_retried(MIDNIGHT + 2 * HOUR - 1, "current"));
    assert!(is_retried(MIDNIGHT + 2 * HOUR, "current"));
    assert!(is_retried(MIDNIGHT + 1, "earlier"));
}

#[test]
fn retry_of_a_scheduled_backup_gets_a_new_name() {
    let mut snapshot = snapshot(MIDNIGHT + 3 * HOUR);
    let failed = finished(
        "shop-20261224-0200",
        Failed,
        MIDNIGHT + 2 * HOUR,
        Some("Schedule"),
    );
    snapshot.records = vec![failed];
    assert_eq!(plan(&snapshot), ["create shop-20261224-0300 Schedule"]);
}

#[test]
fn runs_one_backup_at_a_time_from_a_replica() {
    let mut snapshot = needing_backup(MIDNIGHT);
    snapshot.records = vec![record("a", 2, None), record("b", 1, None)];
    assert_eq!(
        plan(&snapshot),
        ["start b [3, 1, 0]", "set a Pending Queued"]
    );
    snapshot.job = Some(job("a", in_stage("Uploading")));
    assert_eq!(
        plan(&snapshot),
        ["set a Running Running", "set b Pending Queued"]
    );
}

fn mark(snapshot: &mut BackupSnapshot, ordinals: &[u32]) {
    let status = Arc::make_mut(&mut snapshot.cluster)
        .status
        .as_mut()
        .unwrap();
    let marks = ordinals.iter().map(|ordinal| api::DifferenceRecord {
        ordinal: *ordinal,
        ..api::DifferenceRecord::default()
    });
    let ha = serde_json::json!({
        "version": 1, "epoch": 1, "k": 1, "acknowledge": api::DurabilityLevel::default(),
        "differences": marks.collect::<Vec<_>>(),
    });
    status.ha = serde_json::from_value(ha).unwrap();
}

#[test]
fn a_marked_instance_is_a_donor_only_as_the_primary() {
    let mut snapshot = snapshot(MIDNIGHT);
    snapshot.records = vec![record("a", 0, None)];
    mark(&mut snapshot, &[0, 3]);
    assert_eq!(plan(&snapshot), ["start a [1, 0]"]);
}

#[test]
fn a_copy_of_a_marked_primary_is_replaced_once_there_is_an_unmarked_donor() {
    let mut snapshot = snapshot(MIDNIGHT);
    snapshot.archiver.catalog.as_mut().unwrap().backup_needed = Some(problem("DonorDiffers"));
    mark(&mut snapshot, &[0, 1, 3]);
    assert_eq!(plan(&snapshot), NOTHING);
    mark(&mut snapshot, &[1, 3]);
    assert_eq!(plan(&snapshot), ["create shop-20261224-0000 DonorDiffers"]);
}

#[test]
fn deletes_a_job_only_after_its_result_is_recorded() {
    let mut snapshot = snapshot(MIDNIGHT);
    let state = JobState::Finished {
        result: JobResult::BackedUp(summary(MIDNIGHT)),
        retry: Retry::MayHelp,
    };
    snapshot.job = Some(job("a", state));
    snapshot.records = vec![record("a", 0, None)];
    assert_eq!(plan(&snapshot), ["set a Succeeded Succeeded"]);
    snapshot.records = vec![finished("a", Succeeded, MIDNIGHT, None)];
    assert_eq!(plan(&snapshot), ["delete Job"]);
}

#[test]
fn gives_way_to_a_rebuild_only_while_it_occupies_its_donor() {
    let mut snapshot = snapshot(MIDNIGHT);
    snapshot.records = vec![record("a", 0, None)];
    snapshot.clone_activity = Some(CloneActivity::Running);
    assert_eq!(plan(&snapshot), ["set a Pending InstanceCloning"]);
    snapshot.job = Some(job("a", in_stage("Cloning")));
    assert_eq!(plan(&snapshot), ["set a Running Running"]);
    snapshot.clone_activity = Some(CloneActivity::Blocked);
    assert_eq!(plan(&snapshot), ["delete Job"]);
    snapshot.job = Some(job("a", in_stage("Verifying")));
    assert_eq!(plan(&snapshot), ["set a Running Running"]);
}

#[test]
fn a_repair_does_not_postpone_the_successor_of_an_inexact_backup() {
    let mut snapshot = needing_backup(MIDNIGHT);
    snapshot.clone_activity = Some(CloneActivity::Repairing);
    assert_eq!(plan(&snapshot), NOTHING);
    snapshot.archiver.catalog.as_mut().unwrap().backup_needed = Some(problem("RestoreInexact"));
    assert_eq!(
        plan(&snapshot),
        ["create shop-20261224-0000 RestoreInexact"]
    );
    snapshot.records = vec![record("a", 0, None)];
    assert_eq!(plan(&snapshot), ["start a [3, 1, 0]"]);
    snapshot.clone_activity = Some(CloneActivity::Running);
    assert_eq!(plan(&snapshot), ["set a Pending InstanceCloning"]);
}

#[test]
fn waits_while_archiving_fails() {
    let mut snapshot = needing_backup(MIDNIGHT);
    snapshot.archiver.problem = Some(problem("StoreUnavailable"));
    assert_eq!(plan(&snapshot), NOTHING);
    snapshot.records = vec![record("a", 0, None)];
    assert_eq!(plan(&snapshot), ["set a Pending NotArchiving"]);
    snapshot.archiver.problem = Some(problem("StoreFull"));
    assert!(plan(&snapshot)[0].starts_with("start a "));
}

#[test]
fn limits_the_history_of_automatic_backups_only() {
    let mut snapshot = snapshot(MIDNIGHT);
    let automatic = |n: i64| {
        finished(
            &format!("auto-{n}"),
            Succeeded,
            MIDNIGHT - n,
            Some("Schedule"),
        )
    };
    snapshot.records = (1..=11).map(automatic).collect();
    snapshot
        .records
        .push(finished("manual", Succeeded, 0, None));
    assert_eq!(plan(&snapshot), ["delete auto-11"]);
}

#[test]
fn removing_the_spec_removes_the_job_and_automatic_backups() {
    let mut snapshot = snapshot(MIDNIGHT);
    snapshot.job = Some(job("running", JobState::Starting));
    snapshot.records = vec![
        finished("auto", Succeeded, 0, Some("Schedule")),
        finished("manual", Succeeded, 0, None),
        finished("running", BackupPhase::Running, 0, None),
        record("new", 0, None),
    ];
    let expected = [
        "delete auto",
        "set running Failed NotConfigured",
        "set new Pending NotConfigured",
        "delete Job",
    ];
    assert_eq!(describe(plan_without_spec(&snapshot)), expected);
}

/// A cluster whose `afterLogSize` is 1Mi.
fn with_logs(now: i64, bytes: Option<u64>) -> BackupSnapshot {
    let mut snapshot = snapshot(now);
    let spec = &mut Arc::make_mut(&mut snapshot.cluster).spec;
    spec.backup.as_mut().unwrap().after_log_size = Some(Quantity("1Mi".into()));
    let catalog = snapshot.archiver.catalog.as_mut().unwrap();
    catalog.log_bytes_since_backup = bytes;
    snapshot
}

fn over_log_limit(now: i64) -> BackupSnapshot {
    with_logs(now, Some(1 << 20))
}

fn with_new_key(now: i64) -> BackupSnapshot {
    let mut snapshot = snapshot(now);
    snapshot.archiver.catalog.as_mut().unwrap().encryption = Some(EncryptionStatus {
        backup_outdated: true,
        ..EncryptionStatus::default()
    });
    snapshot
}

#[test]
fn early_backups_need_a_current_catalog_and_back_off() {
    assert_eq!(plan(&with_logs(MIDNIGHT, Some((1 << 20) - 1))), NOTHING);
    let triggers = ["LogSize", "EncryptionKeyChanged"];
    for (trigger, at) in triggers.into_iter().zip([over_log_limit, with_new_key]) {
        assert_eq!(
            plan(&at(MIDNIGHT)),
            [format!("create shop-20261224-0000 {trigger}")]
        );
        let cases = [
            (Succeeded, 1, 1),
            (Succeeded, 2, 60),
            (Succeeded, 9, 7200),
            (Failed, 2, 300),
        ];
        for (phase, count, delay) in cases {
            let end = MIDNIGHT - HOUR;
            let is_due = |now| {
                let mut snapshot = at(now);
                let earlier = |n: i64| finished(&n.to_string(), phase, end - n, Some(trigger));
                snapshot.records = (0..count).map(earlier).collect();
                !plan(&snapshot).is_empty()
            };
            let due = [end + delay - 1, end + delay].map(is_due);
            assert_eq!(due, [false, true], "{trigger} {count} {phase}");
        }
    }
}

#[test]
fn a_long_early_backup_is_followed_by_a_reported_pause() {
    let mut snapshot = over_log_limit(MIDNIGHT + 1);
    let mut record = finished("a", Succeeded, MIDNIGHT, Some("LogSize"));
    let status = Arc::make_mut(&mut record).status.as_mut().unwrap();
    status.started_at = Some(to_time(MIDNIGHT - 13 * HOUR));
    snapshot.records = vec![record];
    assert_eq!(plan(&snapshot), NOTHING);
    let message = early::describe_delay(&snapshot).unwrap();
    assert!(message.contains("until 2026-12-24T13:00:00Z"), "{message}");
}

#[test]
fn early_backups_delay_no_backup_with_another_cause() {
    let now = MIDNIGHT + 2 * HOUR;
    for mut snapshot in [
        over_log_limit(now),
        needing_backup(now - 1),
        with_new_key(now - 1),
    ] {
        let expected = plan(&snapshot);
        let earlier = |n: i64| finished(&n.to_string(), Succeeded, now - n, Some("LogSize"));
        snapshot.records = (2..9).map(earlier).collect();
        assert_eq!((plan(&snapshot), expected.len()), (expected, 1));
    }
}

#[test]
fn an_unknown_log_size_causes_one_backup() {
    let mut snapshot = with_logs(MIDNIGHT, None);
    assert_eq!(plan(&snapshot), ["create shop-20261224-0000 LogSize"]);
    snapshot.records = vec![finished("a", Succeeded, MIDNIGHT - HOUR, Some("LogSize"))];
    assert_eq!(plan(&snapshot), NOTHING);
    assert!(
        early::describe_delay(&snapshot)
            .unwrap()
            .contains("unknown")
    );
}

fn with_long_replay(mut snapshot: BackupSnapshot) -> BackupSnapshot {
    snapshot.archiver.catalog.as_mut().unwrap().is_replay_long = true;
    snapshot
}

#[test]
fn a_long_replay_causes_a_backup_unless_after_log_size_is_set() {
    let mut long = with_long_replay(snapshot(MIDNIGHT));
    assert_eq!(plan(&long), ["create shop-20261224-0000 LongReplay"]);
    assert_eq!(
        plan(&with_long_replay(with_logs(MIDNIGHT, Some(1)))),
        NOTHING
    );
    for (trigger, expected) in [("LongReplay", true), ("LogSize", false)] {
        long.records = vec![record("a", MIDNIGHT, Some(trigger))];
        let steps = plan_backups(&long, None);
        assert!(matches!(&steps[..], [Step::StartBackupJob(it)] if it.is_early == expected));
    }
}

#[test]
fn a_backup_for_a_long_replay_gives_way_to_a_rollout_until_it_has_its_copy() {
    let mut snapshot = with_long_replay(snapshot(MIDNIGHT));
    let rolling = serde_json::json!({"type": "UpToDate", "status": "False", "reason": "RolloutRunning",
        "message": "", "lastTransitionTime": "2026-12-24T00:00:00Z"});
    let status = Arc::make_mut(&mut snapshot.cluster)
        .status
        .as_mut()
        .unwrap();
    status
        .conditions
        .push(serde_json::from_value(rolling).unwrap());
    assert_eq!(plan(&snapshot), NOTHING);
    for (trigger, stage, is_cancelled) in [
        ("LongReplay", "Cloning", true),
        ("LongReplay", "Uploading", false),
        ("Schedule", "Cloning", false),
    ] {
        let mut backup = record("a", MIDNIGHT, Some(trigger));
        Arc::make_mut(&mut backup)
            .status
            .get_or_insert_default()
            .stage = Some(stage.into());
        snapshot.job = Some(job(&backup.uid().unwrap(), in_stage(stage)));
        snapshot.records = vec![backup];
        assert_eq!(
            plan(&snapshot) == ["delete a"],
            is_cancelled,
            "{trigger} {stage}"
        );
    }
}

#[test]
fn the_first_donor_is_the_replica_that_was_copied_longest_ago() {
    let mut snapshot = snapshot(MIDNIGHT);
    let mut instances = Vec::new();
    for (ordinal, role) in [Role::Primary, Role::Replica, Role::Replica]
        .into_iter()
        .enumerate()
    {
        let name = format!("shop-{ordinal}");
        let instance = serde_json::json!({"name": name, "role": role, "situation": ""});
        instances.push(serde_json::from_value(instance).unwrap());
    }
    Arc::make_mut(&mut snapshot.cluster)
        .status
        .as_mut()
        .unwrap()
        .instances = instances;
    for (recent, expected) in [
        (&[][..], [1, 2, 0]),
        (&[1], [2, 1, 0]),
        (&[0, 2, 1], [1, 2, 0]),
        (&[1, 2], [2, 1, 0]),
    ] {
        let catalog = CatalogStatus {
            recent_donors: recent
                .iter()
                .map(|it| format!("shop-{it}.shop.db.svc:3306"))
                .collect(),
            ..CatalogStatus::default()
        };
        assert_eq!(
            in_turn(&snapshot.cluster, Some(&catalog)),
            expected,
            "{recent:?}"
        );
    }
}
