//! Restores the frozen buckets in `compat/backup-format-*`, intact and damaged. Each has
//! row 1 of `shop.w` in its backup, then one segment each for row 2, row 3 and a DELETE of row 1.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use testbed::host::project_root;

use super::{assert_contains, restored_rows};
use crate::tier::backup::Backups;

/// The keys of the format-2 buckets: a post-quantum one from row 3 on, and an X25519 one before.
pub(super) const KEY_NAMES: [&str; 2] = [
    "age1pq13gmjc7rf3ydgw5y77utu8zg9nhynfnj4h7tkdxll7w96f6u8h6ssxum",
    "age1xcqvk2py5x6jhxudt3xjqaurnttujvttq0dr4kz0y5xqzdwp34yqt9rtt2",
];

/// Their private keys, in the same order.
pub(super) fn identities() -> String {
    fs::read_to_string(project_root().join("compat/backup-format-2/identities")).unwrap()
}

pub(super) async fn copy_encrypted_fixture() -> Backups {
    copy_bucket("compat/backup-format-2", true).await
}

/// Copies the format-1 bucket of the tested MySQL series, or of the other one.
pub(super) async fn copy_fixture(is_same_series: bool) -> Backups {
    copy_bucket("compat/backup-format-1", is_same_series).await
}

async fn copy_bucket(directory: &str, is_same_series: bool) -> Backups {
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
    let root = project_root().join(directory);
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
async fn format_2_is_restorable() {
    let mut backups = copy_encrypted_fixture().await;
    assert_contains(&backups.failed_restore(&[]).await, &KEY_NAMES);
    backups.mount_keys();
    backups.write_key_file("identities", &identities());
    assert_eq!(restored_rows(&backups, &[]).await, [2, 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_truncated_or_altered_object_fails_the_restore_and_is_named() {
    let backups = copy_fixture(true).await;
    let objects = backups.objects();
    let manifest = only_entry(&objects.join("backups"));
    let piece = only_entry(&objects.join("data")).join("000000");
    let mut segments = fs::read_dir(objects.join("log"))
        .unwrap()
        .map(|it| it.unwrap().path())
        .collect::<Vec<_>>();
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
