//! The backup controller: schedules backups, runs backup and restore Jobs, and reports on them and
//! on the binlog archiver.
//!
//! Each cluster has one task, which never delays its HA task. A pass observes, decides with pure
//! functions and acts. The HA task writes the resulting `BackupReport` to the status, and the
//! resources task maintains the archiver and its certificate.

mod act;
mod archiving;
mod conditions;
mod encryption;
#[cfg(test)]
mod fixtures;
mod job;
mod observe;
mod orphans;
mod plan;
mod reconcile;
mod record_status;
mod report;
mod restore;
mod restore_time;
mod schedule;
mod scratch;
mod series;
mod start_problem;

pub(crate) use encryption::{encryption_off_warning, recovery_key_warning};
pub(crate) use orphans::report_missing_clusters;
pub(crate) use reconcile::run;
pub(crate) use restore::awaits_restore;
