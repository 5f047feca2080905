//! The steps of a change of primary that do not wait: for the kernel, and for an applier.

use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::Pid;
use wire::{Command, CommandOutcome, MysqldState};

use crate::tier::Cluster;
use crate::tier::commands::freeze_command;
use crate::tier::sql::Sql;
use crate::tier::state::{exit_of, server_of};
use crate::tier::wait::wait_for_rows;

/// Keeps mysqld from being reaped, as a large memory does: a traced thread stays until its tracer
/// has waited for it.
struct HeldThread(Pid);

impl HeldThread {
    fn of(cluster: &Cluster) -> Self {
        let pid = cluster.instances[0].mysqld_pid();
        let threads = std::fs::read_dir(format!("/proc/{pid}/task")).unwrap();
        let thread = threads.map(|it| it.unwrap().path()).find(|it| {
            std::fs::read_to_string(it.join("comm")).is_ok_and(|name| name.starts_with("ib_io"))
        });
        let id = thread
            .unwrap()
            .file_name()
            .unwrap()
            .to_str()
            .unwrap()
            .parse();
        let id = Pid::from_raw(id.unwrap());
        ptrace::seize(id, ptrace::Options::empty()).unwrap();
        Self(id)
    }

    fn release(self) {
        waitpid(self.0, Some(WaitPidFlag::__WALL)).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_primary_is_reported_and_fenced_before_it_is_reaped() {
    let cluster = Cluster::start_writable(1).await;
    let thread = HeldThread::of(&cluster);
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster
        .wait_for_state(0, "a dying mysqld", |it| it.dying)
        .await;
    cluster.increment_version();
    let reply = cluster.send(0, Command::FenceSelf).await;
    assert_eq!(reply.outcome, CommandOutcome::Started);
    assert!(reply.state.self_fenced.is_some());
    assert!(matches!(reply.state.mysqld, MysqldState::Running { .. }));

    thread.release();
    let state = cluster.wait_until_gated(0).await;
    assert_eq!((state.dying, exit_of(&state).signal), (false, Some(9)));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_primary_acknowledges_before_its_applier_starts() {
    let (cluster, _client) = Cluster::start_with_table(2).await;
    cluster.increment_version();
    let frozen = cluster.execute(0, freeze_command("r", 5_000)).await;
    cluster
        .wait_for_executed(1, &server_of(&frozen).executed)
        .await;
    cluster.execute(1, Command::Fence).await;
    cluster.increment_epoch();
    cluster.promote(1, 1).await;
    let follow = Command::Follow {
        source: cluster.endpoint(1).await,
        within: cluster.server(1).await.executed,
        acknowledge: false,
        defer_applier: true,
    };
    cluster.execute(0, follow).await;
    cluster.wait_for_receiver(0).await;
    cluster.admit(0, 1).await;
    cluster.enable_writes(1, 1).await;
    cluster.app(1).await.run("INSERT INTO w VALUES (7)").await;
    assert!(!cluster.query_server(0).await.replication.unwrap().applier);

    cluster.follow(0, 1).await;
    cluster.app(1).await.run("INSERT INTO w VALUES (8)").await;
    cluster.execute(0, Command::ServeReads).await;
    let mut reader = cluster.app(0).await;
    wait_for_rows(&mut reader, "SELECT id FROM w ORDER BY id", &["7", "8"]).await;
    assert_eq!(cluster.server(1).await.semi_sync.no_tx, 0);
}
