//! Shared inputs for the tests of the backup decisions.

use std::sync::Arc;

use api::{BackupPhase, MySQLBackup, MySQLCluster};
use serde_json::{Value, json};
use wire::backup::{ArchiverStatus, BackupSummary, CatalogStatus, Problem};

use super::archiving::{ArchiverHistory, ArchiverObservation};
use super::job::{JobState, ObservedJob};
use super::plan::BackupSnapshot;
use super::report::to_time;
use super::schedule::Schedule;

pub(super) const HOUR: i64 = 3600;
/// 2026-12-24T00:00:00Z.
pub(super) const MIDNIGHT: i64 = 1_798_070_400;
pub(super) const UID: &str = "uid-of-shop";

pub(super) fn cluster(mut spec: Value, status: &Value) -> Arc<MySQLCluster> {
    spec["image"] = json!("mysql:9.7");
    spec["storage"] = json!({"size": "1Gi"});
    let metadata = json!({"name": "shop", "namespace": "db", "uid": UID});
    let cluster = json!({"metadata": metadata, "spec": spec, "status": status});
    Arc::new(serde_json::from_value(cluster).unwrap())
}

fn backup_spec() -> Value {
    json!({"store": {"url": "pvc://vault"}, "schedule": "0 2 * * *"})
}

/// Every day at 02:00.
pub(super) fn daily() -> Schedule {
    Schedule::parse(&serde_json::from_value(backup_spec()).unwrap(), UID).unwrap()
}

pub(super) fn problem(reason: &str) -> Problem {
    Problem {
        reason: reason.into(),
        message: "The cause".into(),
    }
}

pub(super) fn summary(taken_at: i64) -> BackupSummary {
    BackupSummary {
        id: "b1".into(),
        taken_at,
        ..BackupSummary::default()
    }
}

/// A cluster whose archiver works, with one backup from 02:00 on the day before [`MIDNIGHT`].
pub(super) fn snapshot(now: i64) -> BackupSnapshot {
    let instances = json!([
        {"name": "shop-0", "role": "Primary", "situation": "Primary"},
        {"name": "shop-1", "role": "Replica", "situation": "CatchingUp"},
        {"name": "shop-2", "situation": "Errant"},
        {"name": "shop-3", "role": "Replica", "situation": "Acker"},
    ]);
    let status = ArchiverStatus {
        caught_up_at: Some(now),
        catalog: Some(CatalogStatus {
            read_at: now,
            backups: vec![summary(MIDNIGHT - 22 * HOUR)],
            ..CatalogStatus::default()
        }),
        ..ArchiverStatus::default()
    };
    let mut archiver = ArchiverHistory::default();
    archiver.update(ArchiverObservation::Responded(status.into()), 5, None, now);
    BackupSnapshot {
        now,
        cluster: cluster(
            json!({"backup": backup_spec()}),
            &json!({"primary": "shop-0", "instances": instances}),
        ),
        records: Vec::new(),
        job: None,
        archiver,
        spec_hash: Some("current".into()),
        clone_activity: None,
        create_error: None,
    }
}

/// A MySQLBackup whose UID is its name. With a trigger, it is an automatic one.
pub(super) fn record(name: &str, created_at: i64, trigger: Option<&str>) -> Arc<MySQLBackup> {
    let mut metadata = json!({"name": name, "uid": name, "creationTimestamp": to_time(created_at)});
    if let Some(trigger) = trigger {
        metadata["annotations"] = json!({manifests::backup::TRIGGER: trigger});
        metadata["ownerReferences"] = json!([{"uid": UID}]);
    }
    let backup = json!({"metadata": metadata, "spec": {"cluster": "shop"}});
    Arc::new(serde_json::from_value(backup).unwrap())
}

pub(super) fn finished(
    name: &str,
    phase: BackupPhase,
    at: i64,
    trigger: Option<&str>,
) -> Arc<MySQLBackup> {
    let mut backup = record(name, at, trigger);
    Arc::make_mut(&mut backup).status = Some(api::MySQLBackupStatus {
        phase,
        cluster_uid: Some(UID.into()),
        started_at: Some(to_time(at)),
        finished_at: Some(to_time(at)),
        taken_at: (phase == BackupPhase::Succeeded).then(|| to_time(at)),
        ..api::MySQLBackupStatus::default()
    });
    backup
}

pub(super) fn job(subject: &str, state: JobState) -> ObservedJob {
    ObservedJob {
        name: "job".into(),
        uid: "uid-of-job".into(),
        subject: subject.into(),
        created_at: MIDNIGHT,
        spec_hash: Some("current".into()),
        target_hash: None,
        data_pvc: None,
        scheduler_message: None,
        image: None,
        state,
    }
}
