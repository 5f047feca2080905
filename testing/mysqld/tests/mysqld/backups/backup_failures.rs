//! Bad donors, interrupted Jobs, failed verifications and retention.

use std::{fs, path::Path};

use backup::Progress;

use super::{assert_contains, insert, restored_rows, start_archiving, time_now};
use crate::tier::{backup::Backups, sql::run_as_admin, wait::wait_until_applied};

const EXPIRE_ALL: &str = "--keep-for-seconds=0";

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten();
    let mut names = entries
        .map(|it| it.unwrap().file_name().into_string().unwrap())
        .collect::<Vec<_>>();
    names.sort();
    names
}

fn manifest_count(backups: &Backups) -> usize {
    names(&backups.objects().join("backups")).len()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drifted_errant_or_dead_donor_never_replaces_a_good_backup() {
    let (cluster, backups, _archiver) = start_archiving(2).await;
    let progress = Progress::default();
    backups.create(&cluster, &[1], &["--name=good"]).await;
    insert(&cluster, 0, 1).await;
    wait_until_applied(&cluster, 1, 0).await;
    let drift = "SET GLOBAL super_read_only=0; SET sql_log_bin=0; DELETE FROM shop.w; \
                 SET GLOBAL super_read_only=1";
    run_as_admin(&cluster, 1, drift).await;
    let arguments = ["--name=drifted", EXPIRE_ALL];
    let drifted = backups
        .try_create(&cluster, &[1, 0], &arguments, &progress)
        .await;
    let problem = drifted.unwrap().verification.unwrap().problem.unwrap();
    assert_contains(&problem.message, &["`shop`.`w` differs"]);
    assert_eq!(manifest_count(&backups), 2);

    assert_eq!(restored_rows(&backups, &[]).await, [1]);
    backups
        .create(&cluster, &[1, 0], &["--name=from-primary"])
        .await;
    assert_eq!(
        restored_rows(&backups, &["--backup=from-primary"]).await,
        [1]
    );

    let errant =
        "SET GLOBAL super_read_only=0; CREATE DATABASE errant; SET GLOBAL super_read_only=1";
    run_as_admin(&cluster, 1, errant).await;
    backups
        .create(&cluster, &[1, 0], &["--name=without-errant"])
        .await;

    let mut stages = progress.subscribe();
    let (failed, _) = tokio::join!(
        backups.try_create(&cluster, &[1], &["--name=dead"], &progress),
        async {
            stages.wait_for(|it| it.stage == "Cloning").await.unwrap();
            cluster.kill_mysqld(1).await
        }
    );
    assert_eq!(failed.unwrap_err().to_problem().reason, "CloneFailed");
    assert_eq!(manifest_count(&backups), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_verified_backup_expires_older_ones() {
    let (cluster, backups, archiver) = start_archiving(1).await;
    let progress = Progress::default();
    let mut stages = progress.subscribe();
    tokio::select! {
        result = backups.try_create(&cluster, &[0], &["--name=killed"], &progress) => panic!("{result:?}"),
        _ = stages.wait_for(|it| it.stage == "Verifying") => {}
    }
    assert_eq!(manifest_count(&backups), 0);
    let data = backups.objects().join("data");
    // A Job that is killed during a write leaves a temporary file.
    fs::write(data.join(&names(&data)[0]).join("000001#1"), "").unwrap();

    let first = backups.create(&cluster, &[0], &["--name=first"]).await;
    assert_eq!(names(&data), [first.id.as_str()]);
    let expired_time = time_now();
    insert(&cluster, 0, 1).await;
    archiver.wait_for_round().await;
    let arguments = [
        "--name=unverified",
        "--verify-every-seconds=3600",
        EXPIRE_ALL,
    ];
    let unverified = backups
        .try_create(&cluster, &[0], &arguments, &progress)
        .await
        .unwrap();
    assert_eq!(
        (unverified.verification, manifest_count(&backups)),
        (None, 2)
    );

    let piece = data.join(&first.id).join("000000");
    fs::write(&piece, "damaged").unwrap();
    let arguments = ["--name=reports-damage", EXPIRE_ALL];
    let summary = backups
        .try_create(&cluster, &[0], &arguments, &progress)
        .await
        .unwrap();
    let problem = summary.verification.unwrap().problem.unwrap();
    assert_contains(
        &problem.message,
        &[&first.id, "does not match its checksum"],
    );
    assert_eq!(manifest_count(&backups), 3);

    insert(&cluster, 0, 2).await;
    archiver.wait_for_round().await;
    let last = backups
        .create(&cluster, &[0], &["--name=last", EXPIRE_ALL])
        .await;
    insert(&cluster, 0, 3).await;
    archiver.stop().await;
    for directory in ["backups", "verified"] {
        assert_eq!(
            names(&backups.objects().join(directory)),
            [format!("{}.json", last.id)]
        );
    }
    assert_eq!(names(&data), [last.id]);
    assert!(!backups.objects().join("log/000000000000").exists());
    let refusal = backups.failed_restore(&[&expired_time]).await;
    assert_contains(&refusal, &["TargetUnreachable", "Restorable times: from"]);
    assert_eq!(restored_rows(&backups, &[]).await, [1, 2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_scratch_volume_fails_the_backup_with_its_cause() {
    let (cluster, backups, _archiver) = start_archiving(1).await;
    // Only the clone recipient sees this small file system.
    let wrapper = backups.path("mysqld");
    let copy = backups.path("backup/copy");
    fs::rename(&wrapper, backups.path("real")).unwrap();
    fs::copy(backups.path("real"), &wrapper).unwrap();
    let script = format!(
        "#!/bin/sh\nmkdir -p {copy}\nexec unshare --mount --propagation=private sh -c \
         'mount -t tmpfs -o size=8m scratch {copy} && exec \"$0\" \"$@\"' {real} \"$@\"\n",
        copy = copy.display(),
        real = backups.path("real").display()
    );
    fs::write(&wrapper, script).unwrap();
    let progress = Progress::default();
    let failed = backups
        .try_create(&cluster, &[0], &["--name=full"], &progress)
        .await;
    assert_contains(&failed.unwrap_err().to_problem().message, &["space"]);
    assert_eq!(manifest_count(&backups), 0);
    assert!(!backups.path("backup").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reused_backup_name_or_cluster_name_is_refused_with_the_choices() {
    let (cluster, backups, archiver) = start_archiving(1).await;
    let first = backups.create(&cluster, &[0], &["--name=same"]).await;
    insert(&cluster, 0, 1).await;
    let arguments = ["--name=same", "--verify-every-seconds=3600"];
    let progress = Progress::default();
    let second = backups
        .try_create(&cluster, &[0], &arguments, &progress)
        .await
        .unwrap();
    archiver.stop().await;
    let refusal = backups.failed_restore(&["--backup=same"]).await;
    assert_contains(&refusal, &["TargetUnreachable", &first.id, &second.id]);

    let mut successor = Backups::new().await;
    (successor.store, successor.cluster_uid) = (backups.store.clone(), "successor");
    successor.route_to(&cluster, 0);
    successor.start_archiver(&cluster).wait_for_round().await;
    let choices = ["db/shop/successor", backups.cluster_uid];
    assert_contains(&backups.failed_restore(&[]).await, &choices);
    assert_contains(&backups.list().await.unwrap(), &choices);
    let source = format!("--cluster=db/shop/{}", backups.cluster_uid);
    let backup = format!("--backup={}", second.id);
    assert_eq!(restored_rows(&backups, &[&source, &backup]).await, [1]);
}
