//! An orderly stop under load leaves every acknowledged write in the archive. The archiver runs as
//! a process whose next periodic round is an hour away.

use std::{
    collections::BTreeSet,
    fs,
    process::{Child, Command as Process, ExitCode, Stdio},
};

use gtid::GtidSet;
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use wire::Command;

use super::{insert, restored_rows};
use crate::tier::backup::{Backups, parse};
use crate::tier::state::exit_of;
use crate::tier::writers::{Writers, start_writers, wait_for_writes};
use crate::tier::{Cluster, instance::free_port, sql::run_as_admin, wait::wait_until};

const ARGUMENTS_VARIABLE: &str = "KATAZUKE_TEST_ARCHIVER";

/// The main function of [`ArchiverProcess`], which runs this executable again.
#[test]
fn archiver_process() {
    if let Ok(arguments) = std::env::var(ARGUMENTS_VARIABLE) {
        let arguments: Vec<String> = arguments.lines().map(str::to_owned).collect();
        assert_eq!(backup::main(&parse(&arguments)), ExitCode::SUCCESS);
    }
}

struct ArchiverProcess(Child);

impl ArchiverProcess {
    /// Returns after the first round.
    async fn start(cluster: &Cluster, backups: &Backups, more: &[&str]) -> Self {
        let address = format!("127.0.0.1:{}", free_port());
        let mut arguments = backups.archive_arguments(cluster);
        arguments.retain(|it| !it.contains("-seconds="));
        arguments.extend([
            "--interval-seconds=3600".into(),
            format!("--listen={address}"),
        ]);
        arguments.extend(more.iter().map(|it| (*it).to_owned()));
        let mut process = Process::new(std::env::current_exe().unwrap());
        process.args(["--exact", "backups::orderly_stop::archiver_process"]);
        process.env(ARGUMENTS_VARIABLE, arguments.join("\n"));
        let archiver = Self(process.stdout(Stdio::null()).spawn().unwrap());
        wait_until("the first round", async || {
            let Ok(mut stream) = TcpStream::connect(&address).await else {
                return false;
            };
            let mut status = String::new();
            stream
                .write_all(b"GET /status HTTP/1.0\r\n\r\n")
                .await
                .unwrap();
            stream.read_to_string(&mut status).await.unwrap();
            status.contains("\"caughtUpAt\":1")
        })
        .await;
        archiver
    }

    fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.0.id().cast_signed()), signal).unwrap();
    }

    async fn wait_for_exit(&mut self) {
        let has_exited = async || self.0.try_wait().unwrap().is_some();
        wait_until("the archiver to exit", has_exited).await;
        assert!(self.0.wait().unwrap().success());
    }
}

impl Drop for ArchiverProcess {
    fn drop(&mut self) {
        let _already_exited = self.0.kill().and_then(|()| self.0.wait());
    }
}

async fn start(instances: usize) -> (Cluster, Backups, ArchiverProcess) {
    let cluster = Cluster::start_writable(instances).await;
    run_as_admin(&cluster, 0, "CREATE TABLE shop.w (id BIGINT PRIMARY KEY)").await;
    let backups = Backups::new().await;
    backups.route_to(&cluster, 0);
    let archiver = ArchiverProcess::start(&cluster, &backups, &[]).await;
    (cluster, backups, archiver)
}

async fn wait_for_more_writes(writers: &Writers) {
    wait_for_writes(writers, writers.count() + 200).await;
}

/// The transactions in the archive's segments.
fn archived(backups: &Backups) -> GtidSet {
    let segments = fs::read_dir(backups.objects().join("log")).unwrap();
    let mut archived = GtidSet::default();
    // A segment that is being written has a suffix.
    for path in segments.map(|it| it.unwrap().path()) {
        if path.to_string_lossy().contains('#') {
            continue;
        }
        let object = fs::read(path).unwrap();
        let line = object.split(|byte| *byte == b'\n').next().unwrap();
        let header: serde_json::Value = serde_json::from_slice(line).unwrap();
        let gtids = header["content"]["gtids"].as_str().unwrap();
        archived = archived.union(&gtids.parse().unwrap());
    }
    archived
}

/// Each write is one transaction, and the archive has no gaps.
async fn assert_all_archived(writers: Writers, backups: &Backups) {
    let written = writers.finish().await.len();
    let archived = archived(backups).count();
    // `start_writers` also logs a CREATE TABLE IF NOT EXISTS.
    assert!(archived > written as u128, "{archived} of {written}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_reaches_the_archiver_first() {
    let (mut cluster, backups, mut archiver) = start(1).await;
    backups.create(&cluster, &[0], &["--name=first"]).await;
    let writers = start_writers(&cluster, 2).await;
    wait_for_more_writes(&writers).await;
    let _service = backups.delete_service();
    archiver.signal(Signal::SIGTERM);
    wait_for_more_writes(&writers).await;
    cluster.instances[0].signal_agent(Signal::SIGTERM);
    cluster.instances[0].wait_for_agent_exit().await;
    archiver.wait_for_exit().await;
    let restored: BTreeSet<u64> = restored_rows(&backups, &[]).await.into_iter().collect();
    let acknowledged = writers.finish().await;
    assert_eq!(acknowledged.difference(&restored).count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_reaches_the_instance_first() {
    let (mut cluster, backups, mut archiver) = start(1).await;
    let writers = start_writers(&cluster, 2).await;
    wait_for_more_writes(&writers).await;
    let _service = backups.delete_service();
    cluster.instances[0].signal_agent(Signal::SIGTERM);
    cluster.instances[0].wait_for_agent_exit().await;
    archiver.signal(Signal::SIGTERM);
    archiver.wait_for_exit().await;
    assert_all_archived(writers, &backups).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_instances_go_offline() {
    let (cluster, backups, mut archiver) = start(2).await;
    let writers = start_writers(&cluster, 2).await;
    archiver.signal(Signal::SIGTERM);
    wait_for_more_writes(&writers).await;
    tokio::join!(cluster.stop(0), cluster.stop(1));
    archiver.wait_for_exit().await;
    assert_all_archived(writers, &backups).await;
}

/// The agent kills mysqld without waiting for the archiver.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_that_was_never_acknowledged_stays_out_of_the_archive() {
    let (cluster, backups, mut archiver) = start(2).await;
    let before = cluster.query_server(0).await.executed;
    insert(&cluster, 0, 1).await;
    cluster.execute(1, Command::Fence).await;
    let mut client = cluster.app(0).await;
    let waiting = tokio::spawn(async move {
        mysql_async::prelude::Queryable::query_drop(&mut client, "INSERT INTO w VALUES (2)").await
    });
    let primary = cluster.wait_for_blocked_commit(0).await;
    cluster.stop(0).await;
    archiver.signal(Signal::SIGTERM);
    archiver.wait_for_exit().await;
    waiting.await.unwrap().unwrap_err();
    assert_eq!(archived(&backups), primary.executed.subtract(&before));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_archiver_does_not_prevent_a_clean_shutdown() {
    let (cluster, _backups, archiver) = start(1).await;
    let progress = "SELECT 1 FROM performance_schema.user_variables_by_thread \
                    WHERE variable_name='katazuke_received'";
    wait_until("the archiver's session", async || {
        !cluster.rows::<u8>(0, progress).await.is_empty()
    })
    .await;
    archiver.signal(Signal::SIGSTOP);
    insert(&cluster, 0, 1).await;
    assert_eq!(exit_of(&cluster.stop(0).await).code, Some(0));
    let log = cluster.instances[0].log();
    assert!(log.contains("before the archiver has received"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_terminated_archiver_gives_way_to_its_successor() {
    let (cluster, backups, archiver) = start(1).await;
    drop(archiver);
    let patient = ["--shutdown-delay-seconds=3600"];
    let mut archiver = ArchiverProcess::start(&cluster, &backups, &patient).await;
    let successor = backups.start_archiver(&cluster);
    let writers = start_writers(&cluster, 1).await;
    successor.wait_for_round().await;
    archiver.signal(Signal::SIGTERM);
    archiver.wait_for_exit().await;
    writers.finish().await;
    let executed = cluster.query_server(0).await.executed;
    assert_eq!(successor.wait_for_round().await, executed);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_interval_does_not_leave_the_dump_unread() {
    let (cluster, backups, _archiver) = start(1).await;
    let mut script = "CREATE TABLE shop.big (id SERIAL, data LONGBLOB)".to_owned();
    script += &"; INSERT INTO shop.big (data) VALUES (REPEAT('x', 3000000))".repeat(13);
    run_as_admin(&cluster, 0, &script).await;
    wait_until("a full segment", async || !archived(&backups).is_empty()).await;
}
