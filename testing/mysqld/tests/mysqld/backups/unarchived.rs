//! Restores to targets beyond the end of the archive.

use std::{fs, time::SystemTime};

use wire::backup::JobResult;

use super::{assert_contains, fixture::copy_fixture, restored_rows, time_now};
use crate::tier::{
    backup::{Backups, unstarted_cluster},
    jobs::run_job,
};

pub(super) async fn refusal(backups: &Backups, target: &[&str]) -> String {
    let cluster = unstarted_cluster().await;
    let result = run_job(&backups.restore_arguments(&cluster.instances[0], target)).await;
    let JobResult::Failed(problem) = result else {
        panic!("{result:?}")
    };
    format!("{}: {}", problem.reason, problem.message)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_archive_is_reported_with_the_changes_that_work() {
    let backups = copy_fixture(true).await;
    // The copied segments are new and their times are old, like those of a lagging standby.
    let advancing = refusal(&backups, &[&time_now()]).await;
    let stopped_at: jiff::Timestamp = "2026-12-25T19:10:00Z".parse().unwrap();
    for entry in fs::read_dir(backups.objects().join("log")).unwrap() {
        let segment = fs::File::open(entry.unwrap().path()).unwrap();
        segment.set_modified(SystemTime::from(stopped_at)).unwrap();
    }
    let stopped = refusal(&backups, &[&time_now()]).await;
    let since = format!("stopped advancing at {stopped_at}");
    assert_contains(
        &stopped,
        &["ArchiveStopped", &since, "that the archive lacks"],
    );

    let remove = "To restore everything that is archived, remove spec.restore.time.";
    let replace = "replace spec.restore.time with spec.restore.backup: ";
    assert_contains(&advancing, &["TargetNotArchived", remove, replace]);
    assert_contains(&stopped, &[remove, replace]);
    assert_eq!(restored_rows(&backups, &[]).await, [2, 3]);
    let (id, _) = stopped
        .split_once(replace)
        .unwrap()
        .1
        .split_once('.')
        .unwrap();
    let named = format!("--backup={id}");
    assert_eq!(restored_rows(&backups, &[&named]).await, [1]);

    assert_contains(
        &refusal(&backups, &[&named, "--time=2100-01-01T00:00:00Z"]).await,
        &[
            "in the future",
            "remove spec.restore.time and spec.restore.backup.",
        ],
    );
    let foreign = "--before-gtid=00000000-0000-0000-0000-000000000001:5";
    assert_contains(
        &refusal(&backups, &[foreign]).await,
        &[
            "no transaction with that UUID",
            "remove spec.restore.beforeGtid.",
        ],
    );
}
