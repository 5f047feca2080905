//! A former primary rolls back unacknowledged transactions by truncating its binlog, and rejoins
//! without a clone.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{self, Output},
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use crate::tier::commands::assert_refused_as;
use crate::tier::state::{data_of, exit_of};
use crate::tier::{
    Cluster,
    failed_primary::{Ending, FailedPrimary},
    sql::Sql,
    uuid_of,
    writers::row_ids,
};
use gtid::GtidSet;
use mysql_async::Conn;
use wire::{
    AgentState, Command, CommandOutcome, CommandResponse, MysqldState, RejectionReason,
    RollbackArchiveListing, RollbackArchiveReason, RollbackMarker, RollbackMethod, VolumeState,
    archive_exit,
};

#[track_caller]
fn assert_refusal(reply: &CommandResponse, cause: &str) {
    let message = assert_refused_as(&reply.outcome, RejectionReason::WrongState);
    assert!(message.contains(cause), "{message}");
}

/// Decodes an archive with mysqlbinlog.
fn mysqlbinlog(file: &Path) -> String {
    let output = crate::tier::wrappers::client_program("mysqlbinlog")
        .args([
            "--base64-output=decode-rows",
            "-vv",
            "--verify-binlog-checksum",
        ])
        .arg(file)
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn archive_contents(cluster: &Cluster, state: &AgentState) -> (GtidSet, Vec<PathBuf>) {
    let [archive] = state.archives.as_slice() else {
        panic!("{:?}", state.archives)
    };
    let directory = cluster.instances[0]
        .path("volume/katazuke/archive")
        .join(&archive.name);
    let mut files: Vec<PathBuf> = fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.retain(|path| {
        path.extension()
            .is_some_and(|extension| extension != "json")
    });
    (archive.gtids.clone(), files)
}

async fn checksum(client: &mut Conn) -> (String, Option<u64>) {
    client.value("CHECKSUM TABLE w").await
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_primary_rejoins_with_its_data_and_new_uuid() {
    let stuck = FailedPrimary::killed(120).await;
    let cluster = &stuck.cluster;
    let tail = stuck.unacknowledged.clone();
    assert!(tail.count() >= 100, "{tail}");
    let old = stuck.former_uuid;
    let before = cluster.state(0).await;
    let begun = Instant::now();
    let reply = stuck.truncate_binlog().await;
    assert_eq!(reply.outcome, CommandOutcome::Started);
    let again = stuck.truncate_binlog().await;
    assert_eq!(again.outcome, CommandOutcome::Started, "while it boots");
    let state = stuck.wait_until_running().await;
    eprintln!(
        "{} transactions trimmed and booted in {:?}",
        tail.count(),
        begun.elapsed()
    );
    cluster.attach(0, 1).await;
    let server = cluster.server(0).await;
    assert_ne!(
        server.uuid, old,
        "its next GTIDs are another server's (fact 21)"
    );
    assert_ne!(state.incarnation, before.incarnation);
    assert!(server.executed.intersect(&tail).is_empty());
    assert_eq!(data_of(&state).rollback, None);

    // The former primary replicates from the new one and ends up with the same data.
    let mut client = cluster.app(1).await;
    client.run("INSERT INTO w VALUES (1000000)").await;
    let written = cluster.query_server(1).await.executed;
    cluster.wait_for_executed(0, &written).await;
    cluster.execute(0, Command::ServeReads).await;
    let mut replica = cluster.app(0).await;
    assert_eq!(row_ids(&mut replica).await, row_ids(&mut client).await);
    assert_eq!(checksum(&mut replica).await, checksum(&mut client).await);

    // The archive has the row and GTID of every rolled-back transaction.
    let (gtids, files) = archive_contents(cluster, &cluster.state(0).await);
    assert_eq!(gtids, tail);
    let text = mysqlbinlog(&files[0]);
    for (uuid, _, numbers) in tail.intervals() {
        for number in numbers.first()..=numbers.last() {
            let statement = format!("GTID_NEXT= '{uuid}:{number}'");
            assert!(
                text.contains(&statement),
                "{statement} is not in the archive"
            );
        }
    }
    let inserted = text.matches("### INSERT INTO `shop`.`w`").count();
    assert_eq!(inserted as u128, tail.count());
    check_archive_cli(&stuck, &files[0]).await;
    check_archive_expiry(&stuck).await;
}

/// The command that `kubectl exec` runs in the Pod.
pub(crate) fn run_archive_command(cluster: &Cluster, asked: &[&str]) -> Output {
    process::Command::new(crate::tier::katazuke())
        .args(["agent", "archive"])
        .args(asked)
        .arg("--agent-dir")
        .arg(cluster.instances[0].path("volume/katazuke"))
        .env("PATH", "")
        .output()
        .unwrap()
}

async fn check_archive_cli(stuck: &FailedPrimary, file: &Path) {
    let cluster = &stuck.cluster;
    let state = cluster.state(0).await;
    let archive = &state.archives[0];
    assert_eq!(archive.kept, stuck.kept);
    assert_eq!(archive.reason, RollbackArchiveReason::Trim);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let age = now.as_secs() - archive.at_seconds.unwrap();
    assert!(age < 600, "archived {age} s ago");

    let listed = run_archive_command(cluster, &["list"]);
    let listed: Vec<RollbackArchiveListing> = serde_json::from_slice(&listed.stdout).unwrap();
    let name = file.file_name().unwrap().to_string_lossy().into_owned();
    let wanted = RollbackArchiveListing {
        archive: archive.clone(),
        files: vec![name],
    };
    assert_eq!(listed, [wanted]);
    let raw = run_archive_command(cluster, &["raw", &archive.name]);
    assert_eq!(raw.stdout, fs::read(file).unwrap());
    let code = |asked: &[&str]| run_archive_command(cluster, asked).status.code();
    let exit = |code: u8| Some(i32::from(code));
    let shown = run_archive_command(cluster, &["show", &archive.name]);
    assert!(shown.status.success(), "{shown:?}");
    let text = String::from_utf8(shown.stdout).unwrap();
    let inserted = text.matches("\nINSERT INTO `shop`.`w` SET @1=").count();
    assert_eq!(inserted as u128, archive.gtids.count(), "{text}");
    assert_eq!(code(&["raw", "../record"]), exit(archive_exit::NOT_FOUND));
    let other = format!("{}:1", stuck.former_uuid);
    let drop = ["drop", &archive.name, "--gtids", &other];
    assert_eq!(code(&drop), exit(archive_exit::FAILED), "another set");
}

async fn check_archive_expiry(stuck: &FailedPrimary) {
    let cluster = &stuck.cluster;
    let archive = cluster.state(0).await.archives[0].clone();
    let drop = |name: &str, gtids: &GtidSet, older_than_seconds| Command::DropArchive {
        name: name.to_owned(),
        gtids: gtids.clone(),
        older_than_seconds,
    };
    for (act, why) in [
        (
            drop(&archive.name, &archive.gtids, 86_400),
            "old according to the agent's clock",
        ),
        (drop(&archive.name, &stuck.kept, 0), "holds"),
    ] {
        let reply = cluster.send(0, act).await;
        assert_refusal(&reply, why);
        assert_eq!(reply.state.archives.len(), 1);
    }
    let act = drop(&archive.name, &archive.gtids, 0);
    assert_eq!(cluster.execute(0, act.clone()).await.archives, []);
    assert_eq!(cluster.execute(0, act).await.archives, [], "done already");
    let left = cluster.instances[0].path("volume/katazuke/archive");
    assert_eq!(fs::read_dir(left).unwrap().count(), 0);
    assert!(cluster.server(0).await.replication.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_truncation_after_recovery_or_clean_shutdown() {
    let stuck = FailedPrimary::killed(3).await;
    let cluster = &stuck.cluster;
    cluster.boot(0).await;
    cluster.execute(0, Command::Kill).await;
    let state = cluster.state(0).await;
    let recovered = data_of(&state);
    let [former, last] = recovered.last_binlogs.as_slice() else {
        panic!("{recovered:?}")
    };
    assert!(!former.in_use && last.in_use && former.gtids.contains(&stuck.unacknowledged));
    let reply = stuck.truncate_binlog().await;
    assert_refusal(&reply, "is not confined to the last binlog");
    assert_eq!(data_of(&reply.state).rollback, None, "nothing was begun");
    assert_eq!(reply.state.archives, []);
    assert!(data_of(&reply.state).binlog.contains(&stuck.unacknowledged));

    // After a clean shutdown, InnoDB has committed the transactions.
    let stuck = FailedPrimary::ended_by(3, Ending::Shutdown).await;
    let reply = stuck.truncate_binlog().await;
    assert_refusal(&reply, "in-use flag");
    assert!(data_of(&reply.state).last_binlogs.last().unwrap().stopped);
    assert_eq!(data_of(&reply.state).rollback, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn detects_truncated_transactions_already_committed_in_innodb() {
    let (cluster, mut client) = Cluster::start_with_table(1).await;
    let server = cluster.query_server(0).await;
    for id in 0..5 {
        client.run(format!("INSERT INTO w VALUES ({id})")).await;
    }
    cluster.kill_mysqld(0).await;
    cluster.increment_epoch();
    let act = Command::Trim {
        epoch: 1,
        kept: server.executed.clone(),
    };
    cluster.start_job(0, act.clone()).await;
    let state = cluster
        .wait_for_state(0, "the look after the boot", |state| {
            let given_up = |undo: &RollbackMarker| undo.method == RollbackMethod::Discard;
            matches!(state.mysqld, MysqldState::Gated { .. })
                && data_of(state).rollback.as_ref().is_some_and(given_up)
        })
        .await;
    let undo = data_of(&state).rollback.unwrap();
    assert!(
        undo.fallback_reason
            .contains("InnoDB had already committed"),
        "{}",
        undo.fallback_reason
    );
    assert_eq!(state.archives[0].gtids.count(), 5);
    assert_eq!(exit_of(&state).failed_starts, 0);
    // The volume has a new server UUID. Commands may name the old or the new one.
    let uuid = uuid_of(&state);
    for (act, expected) in [
        (act, "already being discarded"),
        (Command::Boot, "a transaction rollback"),
        (Command::Resume, "a transaction rollback"),
    ] {
        let reply = cluster
            .send_with_preconditions(0, uuid, cluster.record_version(), act)
            .await;
        assert_refusal(&reply, expected);
    }
    let kept = server.executed.clone();
    let state = cluster
        .execute(0, Command::Discard { epoch: 1, kept })
        .await;
    assert_eq!(state.volume, VolumeState::Empty);
    assert_eq!(
        state.archives.len(),
        1,
        "what was archived is archived once"
    );
}

/// A reusable copy of a failed primary's volume.
struct VolumeBackup {
    backup_path: PathBuf,
    volume_path: PathBuf,
}

impl VolumeBackup {
    fn copy(from: &Path, to: &Path) {
        let copied = process::Command::new("cp")
            .arg("-a")
            .arg(from)
            .arg(to)
            .status();
        assert!(copied.unwrap().success());
    }

    fn create(volume: &Path) -> Self {
        let backup_path = volume.with_extension("kept");
        Self::copy(volume, &backup_path);
        Self {
            backup_path,
            volume_path: volume.to_owned(),
        }
    }

    fn restore(&self) {
        fs::remove_dir_all(&self.volume_path).unwrap();
        Self::copy(&self.backup_path, &self.volume_path);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn truncation_resumes_after_agent_crash_at_any_step() {
    let mut stuck = FailedPrimary::killed(5).await;
    let volume = stuck.cluster.instances[0].path("volume");
    stuck.cluster.instances[0].kill_agent();
    let copies = VolumeBackup::create(&volume);
    let data = volume.join("data");
    let last = fs::read_to_string(data.join("binlog.index")).unwrap();
    let last = data.join(last.lines().last().unwrap());
    let marker = serde_json::to_vec(&RollbackMarker {
        uuid: stuck.former_uuid,
        epoch: 1,
        kept: stuck.kept.clone(),
        method: RollbackMethod::Trim,
        fallback_reason: String::new(),
    })
    .unwrap();
    let mark = || fs::write(volume.join("katazuke/undo.json"), &marker).unwrap();
    let auto_cnf = data.join("auto.cnf");

    // Run a complete truncation to find the offset.
    stuck.cluster.instances[0].start();
    stuck.truncate_and_attach().await;
    stuck.cluster.execute(0, Command::Kill).await;
    stuck.cluster.instances[0].kill_agent();
    let cut_at = fs::metadata(&last).unwrap().len();
    let archive = volume.with_extension("archive");
    VolumeBackup::copy(&volume.join("katazuke/archive"), &archive);

    for died in ["marked", "archived", "nameless", "cut", "booted"] {
        if died == "booted" {
            // Start from the completed state, with the marker restored.
            mark();
        } else {
            copies.restore();
            mark();
        }
        if matches!(died, "archived" | "nameless" | "cut") {
            VolumeBackup::copy(&archive, &volume.join("katazuke/archive"));
        }
        if matches!(died, "nameless" | "cut") {
            fs::remove_file(&auto_cnf).unwrap();
        }
        if died == "cut" {
            let file = fs::File::options().write(true).open(&last).unwrap();
            assert!(file.metadata().unwrap().len() > cut_at);
            file.set_len(cut_at).unwrap();
        }
        stuck.cluster.instances[0].start();
        let state = stuck.cluster.wait_for_data(0).await;
        let under_way = data_of(&state).rollback.unwrap();
        assert_eq!(under_way.method, RollbackMethod::Trim, "{died}");
        stuck.truncate_and_attach().await;
        let server = stuck.cluster.server(0).await;
        assert_ne!(server.uuid, stuck.former_uuid, "{died}");
        assert!(
            server.executed.intersect(&stuck.unacknowledged).is_empty(),
            "{died}"
        );
        let state = stuck.cluster.execute(0, Command::Kill).await;
        assert_eq!(data_of(&state).rollback, None, "{died}");
        assert_eq!(state.archives.len(), 1, "{died}: archived once");
        assert_eq!(state.archives[0].gtids, stuck.unacknowledged, "{died}");
        assert_eq!(fs::metadata(&last).unwrap().len(), cut_at, "{died}");
        eprintln!("{died}: gone on with");
        if died != "booted" {
            stuck.cluster.instances[0].kill_agent();
        }
    }
}
