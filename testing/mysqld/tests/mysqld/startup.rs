//! mysqld startup, volume scanning and account security.

use crate::tier::state::{data_of, server_of};
use crate::tier::{Cluster, commands::assert_refused, sql::Sql, uuid_of};
use nix::sys::signal::Signal;
use wire::{Command, MysqldState, ReceiverState, VolumeState};

/// A killed mysqld leaves a lock file whose PID may be reused in the next container. This affects
/// both the server and the clone recipient.
#[tokio::test(flavor = "multi_thread")]
async fn stale_socket_lock_does_not_block_startup() {
    let cluster = Cluster::start_bootstrapped(2).await;
    cluster.kill_mysqld(0).await;
    let lock = cluster.instances[0].path("run/mysqld.sock.lock");
    assert!(lock.exists(), "it was killed");
    let live_pid = format!("{}\n", std::process::id());
    std::fs::write(&lock, &live_pid).unwrap();
    cluster.boot(0).await;
    cluster.execute(0, Command::SemiSync { k: 0 }).await;
    let lock = cluster.instances[1].path("run/recipient.sock.lock");
    std::fs::write(&lock, &live_pid).unwrap();
    cluster.start_clone(1, 0).await;
    cluster.join(1, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_config_counts_failed_starts_without_looping() {
    let cluster = Cluster::start_empty(1).await;
    cluster.initialize().await;
    cluster.instances[0].append_to_my_cnf("no_such_variable=1");
    for attempt in 1..=2 {
        cluster.execute(0, Command::Boot).await;
        let exit = cluster.wait_for_failed_start(0, attempt).await;
        assert!(
            exit.message
                .as_ref()
                .is_some_and(|m| m.contains("no_such_variable")),
            "{exit:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_starts_do_not_count_against_a_new_data_directory() {
    let cluster = Cluster::start_empty(1).await;
    cluster.initialize().await;
    std::fs::remove_file(cluster.instances[0].path("volume/data/mysql.ibd")).unwrap();
    cluster.execute(0, Command::Boot).await;
    cluster.wait_for_failed_start(0, 1).await;
    cluster.increment_epoch();
    let kept = gtid::GtidSet::default();
    cluster
        .execute(0, Command::Discard { epoch: 1, kept })
        .await;
    let state = cluster.initialize().await;
    assert_eq!(state.mysqld, MysqldState::Gated { last_exit: None });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_initialization_reports_its_first_error() {
    let cluster = Cluster::start_empty(1).await;
    cluster.instances[0]
        .append_to_my_cnf("character_set_server=utf8mb4\ncollation_server=latin1_bin");
    cluster.send(0, Command::Initialise).await;
    let state = cluster
        .wait_for_state(0, "the failure", |state| state.job_failure.is_some())
        .await;
    let message = state.job_failure.unwrap();
    let cause = "'latin1_bin' is not valid for CHARACTER SET 'utf8mb4'";
    assert!(message.ends_with(cause), "{message}");

    cluster.instances[0].append_to_my_cnf("collation_server=utf8mb4_bin");
    cluster.send(0, Command::Initialise).await;
    cluster
        .wait_for_state(0, "a pause before the next attempt", |state| {
            let job = state.job.as_ref();
            job.is_some_and(|job| job.stage == format!("waiting to retry after: {message}"))
        })
        .await;
    let state = cluster.wait_for_job_end(0).await;
    assert_eq!(state.job_failure, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_start_reports_its_own_cause() {
    let cluster = Cluster::start_empty(1).await;
    cluster.initialize().await;
    let fail = async |attempt: u32, settings: &str| {
        cluster.instances[0].append_to_my_cnf(settings);
        cluster.execute(0, Command::Boot).await;
        let message = |state: &wire::AgentState| {
            let MysqldState::Gated { last_exit } = state.mysqld.clone() else {
                return None;
            };
            last_exit.filter(|it| it.failed_starts == attempt)?.message
        };
        let failed = cluster.wait_for_state(0, "a failed start", |it| message(it).is_some());
        message(&failed.await).unwrap()
    };
    // mysqld logs errors for the missing plugins, but would start without them.
    let first = fail(1, "plugin_load_add=a.so;b.so;c.so\nno_such_variable=1").await;
    assert!(first.ends_with("'no_such_variable=1'"), "{first}");
    // Several errors follow this one.
    let second = fail(2, "innodb_page_size=8192").await;
    assert!(second.contains("page size"), "{second}");
    assert!(!second.contains("no_such_variable"), "{second}");
}

#[tokio::test(flavor = "multi_thread")]
async fn restarts_with_last_working_config() {
    let mut cluster = Cluster::start_writable(1).await;
    cluster.instances[0].append_to_my_cnf("no_such_variable=1");
    cluster.kill_mysqld(0).await;
    cluster.boot(0).await;
    // The container may have restarted, but the Pod is the same.
    cluster.kill_mysqld(0).await;
    cluster.instances[0].signal_agent(Signal::SIGKILL);
    cluster.instances[0].wait_for_agent_exit().await;
    cluster.instances[0].start();
    cluster.wait_for_data(0).await;
    cluster.boot(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unlisted_peer_stays_locked_out_after_restart() {
    let cluster = Cluster::start_writable(2).await;
    cluster.increment_version();
    cluster.execute_without_peers(0, Command::Peers).await;
    let cut = |server: &wire::ServerState| {
        server
            .replication
            .as_ref()
            .is_some_and(|r| r.receiver == ReceiverState::Connecting)
    };
    let replica = cluster.wait_for_server(1, "receiver cut off", cut).await;
    assert!(replica.executed.contains(&cluster.server(0).await.executed));
    cluster.increment_version();
    cluster.execute(0, Command::Peers).await;
    cluster.wait_for_receiver(1).await;
    // The peer list changes while mysqld is stopped, and the init file applies it.
    cluster.increment_version();
    cluster.execute_without_peers(0, Command::Kill).await;
    cluster.execute_without_peers(0, Command::Boot).await;
    cluster.wait_until_running(0).await;
    let replica = cluster
        .wait_for_server(1, "locked out", |server| {
            let error = server
                .replication
                .as_ref()
                .and_then(|r| r.receiver_error.clone());
            error.is_some_and(|error| error.contains("locked"))
        })
        .await;
    assert!(cut(&replica));
    // Unlock the account on a running, read-only server (section 14).
    cluster.increment_version();
    let before = cluster.server(0).await;
    let server = cluster.query_server(0).await;
    assert_eq!(
        server.executed, before.executed,
        "account statements are not binlogged"
    );
    assert!(server.read_only && server.offline);
    cluster.wait_for_receiver(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clone_of_a_replica_does_not_inherit_its_source() {
    let cluster = Cluster::start_bootstrapped(3).await;
    cluster.start_clone(1, 0).await;
    cluster.join(1, 0).await;
    cluster.start_clone(2, 1).await;
    cluster
        .wait_for_state(2, "cloned data", |state| {
            matches!(state.volume, VolumeState::Data { .. }) && state.job.is_none()
        })
        .await;
    let state = cluster.boot(2).await;
    let server = server_of(&state);
    assert_eq!(server.replication, None);
    assert!(
        server.executed.is_empty(),
        "a boot writes nothing: {}",
        server.executed
    );
    cluster.join(2, 0).await;
    let state = cluster.state(2).await;
    assert_eq!(uuid_of(&state), Some(server.uuid));
}

#[tokio::test(flavor = "multi_thread")]
async fn login_requires_password_or_peer_certificate() {
    let cluster = Cluster::start_writable(1).await;
    let instance = &cluster.instances[0];
    for user in ["root", "katazuke_agent", "kz_shop-1"] {
        let options = mysql_async::OptsBuilder::default()
            .socket(Some(instance.path("run/mysqld.sock").to_string_lossy()))
            .user(Some(user))
            .prefer_socket(false);
        let login = mysql_async::Conn::new(options).await;
        assert!(login.is_err(), "{user} logged in without anything");
    }
    let mut client = instance.client().await.unwrap();
    let grants: Vec<String> = client.rows("SHOW GRANTS").await;
    assert_eq!(grants.len(), 2, "{grants:?}");
    assert!(
        grants
            .iter()
            .all(|grant| !grant.contains("SUPER") && !grant.contains("ADMIN")),
        "{grants:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn on_disk_gtids_match_executed_gtids() {
    let cluster = Cluster::start_writable(2).await;
    let mut client = cluster.app(0).await;
    client
        .run("CREATE TABLE w (id INT PRIMARY KEY, t MEDIUMTEXT)")
        .await;
    for id in 0..5 {
        client
            .run(format!("INSERT INTO w VALUES ({id}, REPEAT('x', 200000))"))
            .await;
    }
    client.run("XA START 'a'").await;
    client.run("INSERT INTO w VALUES (100, '')").await;
    client.run("XA END 'a'").await;
    client.run("XA PREPARE 'a'").await;
    client.run("XA COMMIT 'a'").await;
    client.run("TRUNCATE TABLE w").await;
    // Every command triggers a poll of the server.
    cluster.execute(0, Command::Peers).await;
    let executed = cluster.server(0).await.executed;
    let replica = cluster.wait_for_executed(1, &executed).await;
    for ordinal in [0, 1] {
        let server = cluster.server(ordinal).await;
        let state = cluster.execute(ordinal, Command::Kill).await;
        let on_disk = data_of(&state);
        // Also check the clone, whose binlogs lack the cloned transactions.
        let held = on_disk.binlog.union(&on_disk.relay);
        assert_eq!(held, server.executed);
    }
    let retrieved = replica.replication.unwrap().retrieved;
    assert!(executed.contains(&retrieved));
    // A clean shutdown adds a second file and a Stop event.
    cluster.boot(0).await;
    let state = cluster.stop(0).await;
    let on_disk = data_of(&state);
    assert_eq!(on_disk.binlog, executed);
    assert_eq!(on_disk.last_binlogs.len(), 2);
    assert!(on_disk.last_binlogs[1].stopped);
}

/// A server that lacks transactions of its own UUID needs a new one (fact 21).
#[tokio::test(flavor = "multi_thread")]
async fn renewing_uuid_keeps_data() {
    let cluster = Cluster::start_writable(2).await;
    let before = cluster.state(1).await;
    let server = server_of(&before);
    let (old, executed) = (server.uuid, server.executed);
    let reply = cluster.send(1, Command::RenewUuid).await;
    assert_refused(&reply.outcome);
    cluster.stop(1).await;
    cluster.execute(1, Command::RenewUuid).await;
    let after = cluster.wait_until_running(1).await;
    let server = server_of(&after);
    assert_ne!(server.uuid, old);
    assert!(server.executed.contains(&executed), "{server:?}");
    assert!(server.read_only && server.offline);
}

/// Simulates a temporary storage failure: without the index, the set of binlogs is unknown.
#[tokio::test(flavor = "multi_thread")]
async fn retries_unreadable_volume() {
    let cluster = Cluster::start_writable(1).await;
    let index = cluster.instances[0].path("volume/data/binlog.index");
    let away = index.with_extension("away");
    std::fs::rename(&index, &away).unwrap();
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster
        .wait_for_state(0, "a volume that cannot be read", |state| {
            matches!(state.volume, VolumeState::Unreadable { .. })
        })
        .await;
    std::fs::rename(&away, &index).unwrap();
    cluster.wait_for_data(0).await;
    cluster.boot(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retries_unreadable_record() {
    let mut cluster = Cluster::start_writable(1).await;
    let record = cluster.instances[0].path("volume/katazuke/record.json");
    // Restart the whole container, because mysqld also holds the volume lock.
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster.instances[0].kill_agent();
    let whole = std::fs::read(&record).unwrap();
    std::fs::write(&record, "{").unwrap();
    cluster.instances[0].start();
    cluster
        .wait_for_state(0, "a record that cannot be read", |state| {
            matches!(state.volume, VolumeState::Unreadable { .. })
        })
        .await;
    std::fs::write(&record, whole).unwrap();
    cluster.wait_for_data(0).await;
}
