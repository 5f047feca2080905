//! A store that runs out of space.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use backup::Progress;

use super::{assert_contains, insert, restored_rows, store_faults::set_filler};
use crate::tier::{Cluster, backup::Backups, sql::run_as_admin};

/// A small file system in the mount namespace of a child process.
struct Volume {
    holder: Child,
    path: PathBuf,
}

impl Volume {
    fn mount(backups: &Backups) -> Self {
        let script = "mount -t tmpfs -o size=96m store \"$0\" && echo && exec cat";
        let directory = backups.path("volume");
        fs::create_dir(&directory).unwrap();
        let mut command = Command::new("unshare");
        command.args(["--mount", "--propagation=private", "sh", "-c", script]);
        command.arg(&directory);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut holder = command.spawn().unwrap();
        holder.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let path = format!("/proc/{}/root{}", holder.id(), directory.display()).into();
        Self { holder, path }
    }

    fn fill(&self) {
        let mut options = File::options();
        let filler = options.create(true).append(true);
        let mut filler = filler.open(self.path.join("filler")).unwrap();
        let error = io::copy(&mut io::repeat(1), &mut filler).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        // Closes its input first.
        let _reaped = self.holder.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_store_recovers_after_keep_for_is_lowered() {
    let cluster = Cluster::start_writable(1).await;
    let mut backups = Backups::new().await;
    run_as_admin(&cluster, 0, "CREATE TABLE shop.w (id BIGINT PRIMARY KEY)").await;
    let volume = Volume::mount(&backups);
    backups.store = vec![format!("--store-url=file://{}", volume.path.display())];
    backups.route_to(&cluster, 0);
    let archiver = backups.start_archiver(&cluster);
    // Each backup is smaller than the one whose place it takes.
    set_filler(&cluster, 12).await;
    backups.create(&cluster, &[0], &["--name=first"]).await;
    set_filler(&cluster, 4).await;
    backups.create(&cluster, &[0], &["--name=second"]).await;
    volume.fill();
    insert(&cluster, 0, 1).await;
    archiver.wait_for_failure("StoreFull").await;
    let progress = Progress::default();
    let create = async |more: &[&str]| backups.try_create(&cluster, &[0], more, &progress).await;
    let problem = create(&["--name=full"]).await.unwrap_err().to_problem();
    assert_eq!(problem.reason, "StoreFull");
    assert_contains(&problem.message, &["keepFor"]);

    let lowered = ["--keep-for-seconds=0", "--verify-every-seconds=3600"];
    create(&["--name=third", lowered[0], lowered[1]])
        .await
        .unwrap();
    let listing = backups.list().await.unwrap();
    assert!(!listing.contains("first"), "{listing}");

    // Nothing is older than the last verified backup now, so the unverified one must go.
    set_filler(&cluster, 0).await;
    volume.fill();
    insert(&cluster, 0, 2).await;
    create(&["--name=fourth", lowered[0], lowered[1]])
        .await
        .unwrap();
    let listing = backups.list().await.unwrap();
    assert_contains(&listing, &["  verified  second", "fourth"]);
    assert!(!listing.contains("third"), "{listing}");
    archiver.stop().await;
    assert_eq!(restored_rows(&backups, &[]).await, [1, 2]);
}
