//! Restores the frozen format-1 buckets in `compat/backup-format-1`, intact and damaged. Each has
//! row 1 of `shop.w` in its backup, then one segment each for row 2, row 3 and a DELETE of row 1.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use super::{assert_contains, restored_rows};
use crate::tier::backup::Backups;

/// Copies the bucket of the tested MySQL series, or of the other one.
async fn copy_fixture(is_same_series: bool) -> Backups {
    let backups = Backups::new().await;
    let version = Command::new(backups.path("mysqld"))
        .arg("--version")
        .output();
    let is_8_4 = String::from_utf8_lossy(&version.unwrap().stdout).contains("Ver 8.4");
    let series = if is_8_4 == is_same_series {
        "8.4"
    } else {
        "9.7"
    };
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat/backup-format-1");
    let mut copy = Command::new("cp");
    copy.arg("-r")
        .arg(root.join(series))
        .arg(backups.path("store"));
    assert!(copy.status().unwrap().success());
    backups
}

fn only_entry(directory: &Path) -> PathBuf {
    fs::read_dir(directory)
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path()
}

#[tokio::test(flavor = "multi_thread")]
async fn format_1_is_restorable() {
    let backups = copy_fixture(true).await;
    assert_eq!(restored_rows(&backups, &[]).await, [2, 3]);
    let refusal = backups
        .failed_restore(&["--time=2100-01-01T00:00:00-05:00"])
        .await;
    assert_contains(
        &refusal,
        &["is not in the archive", "Restorable times: from 2026-"],
    );
    let refusal = backups.failed_restore(&["--backup=typo"]).await;
    assert_contains(&refusal, &["\"typo\"", "The newest are 2026"]);
    let refusal = copy_fixture(false).await.failed_restore(&[]).await;
    assert_contains(&refusal, &["TargetUnreachable", "Restore with a MySQL"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_truncated_or_altered_object_fails_the_restore_and_is_named() {
    let backups = copy_fixture(true).await;
    let objects = backups.objects();
    let manifest = only_entry(&objects.join("backups"));
    let piece = only_entry(&objects.join("data")).join("000000");
    let mut segments = Vec::from_iter(
        fs::read_dir(objects.join("log"))
            .unwrap()
            .map(|it| it.unwrap().path()),
    );
    segments.sort();
    for path in [&manifest, &piece, &segments[segments.len() - 2]] {
        let original = fs::read(path).unwrap();
        let name = path.strip_prefix(&objects).unwrap().to_str().unwrap();
        let mut altered = original.clone();
        altered[original.len() - 40] ^= 1;
        for content in [&original[..original.len() - 2], &altered] {
            fs::write(path, content).unwrap();
            assert_contains(&backups.failed_restore(&[]).await, &[name]);
        }
        fs::remove_file(path).unwrap();
        let expected = if *path == manifest {
            "has no backup"
        } else {
            name
        };
        assert_contains(&backups.failed_restore(&[]).await, &[expected]);
        fs::write(path, original).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn zz_generate() {
    let (cluster, backups, archiver) = super::start_archiving(1).await;
    let run = async |sql| crate::no_op_transactions::run_as_admin(&cluster, 0, sql).await;
    run("SET sql_log_bin=0; TRUNCATE mysql.time_zone_transition; TRUNCATE mysql.help_topic; SET sql_log_bin=1; INSERT INTO shop.w VALUES (1)").await;
    archiver.wait_for_round().await;
    backups.create(&cluster, &[0], &["--name=fixture"]).await;
    for sql in [
        "INSERT INTO shop.w VALUES (2)",
        "INSERT INTO shop.w VALUES (3)",
        "DELETE FROM shop.w WHERE id=1",
    ] {
        run(sql).await;
        archiver.wait_for_round().await;
    }
    archiver.stop().await;
    eprintln!("{}", backups.list().await.unwrap());
    assert!(
        Command::new("cp")
            .arg("-r")
            .arg(backups.path("store"))
            .arg(std::env::var("FIXTURE").unwrap())
            .status()
            .unwrap()
            .success()
    );
}
