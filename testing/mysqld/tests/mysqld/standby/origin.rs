//! A standby is caught up only with the frozen origin of writes, at the source's address, whose
//! history contains its own.

use std::{fs, process};

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use wire::source::{Comparison, SeedMethod, SourceLink, SourceState, Upstream};

use super::compare::{assert_equal, mirror_test_accounts};
use crate::tier::source::{COPIER_PASSWORD, Release, Source};
use crate::tier::{Cluster, instance::free_port};

const TABLE: &str = "CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)";
const FREEZE: &str = "SET GLOBAL super_read_only=ON";
const PURGE: &str =
    "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS; PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY";
/// Any of the copy methods would do.
const SEED: SeedMethod = SeedMethod::Logical;

async fn insert(source: &Source, ids: impl Iterator<Item = u32>) {
    let rows: Vec<_> = ids
        .map(|id| format!("INSERT INTO d.t VALUES ({id})"))
        .collect();
    source.run(&rows.join(";")).await;
}

async fn ids(standby: &Cluster) -> Vec<u32> {
    standby.rows(0, "SELECT id FROM d.t ORDER BY id").await
}

async fn wait_for(standby: &Cluster, state: SourceState) {
    let what = format!("{state:?}");
    standby
        .wait_for_source(&what, |link| link.state == state)
        .await;
}

/// Fails if the standby is caught up first.
async fn wait_for_refusal(standby: &Cluster, condition: impl Fn(&SourceLink) -> bool) {
    let is_refused = |link: &SourceLink| {
        assert_ne!(link.state, SourceState::CaughtUp);
        condition(link)
    };
    standby.wait_for_source("a refusal", is_refused).await;
}

async fn start_replica(primary: &Source) -> Source {
    let mut replica = Source::initialize(Release::Default, &[]);
    replica.resume().await;
    let port = primary.port;
    let password = syntax::quote::literal(COPIER_PASSWORD);
    let follow = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={port}, SOURCE_SSL=1, \
         SOURCE_USER='copier', SOURCE_PASSWORD={password}, SOURCE_AUTO_POSITION=1; START REPLICA"
    );
    replica.run(&follow).await;
    catch_up(&replica, primary).await;
    replica
}

async fn catch_up(replica: &Source, primary: &Source) {
    let executed = primary.select("SELECT @@gtid_executed").await;
    let wait = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET('{executed}', 60)");
    assert_eq!(replica.select(&wait).await, "0");
}

/// Like a Service: new connections go to the current port, and existing ones stay.
async fn start_proxy(target: watch::Receiver<u16>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let port = *target.borrow();
            tokio::spawn(async move {
                let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
                copy_bidirectional(&mut client, &mut server).await
            });
        }
    });
    port
}

/// Returns the standby, and the means to move the address that it follows.
async fn start_behind_proxy(source: &Source) -> (Cluster, watch::Sender<u16>) {
    let (address, target) = watch::channel(source.port);
    let mut config = source.config(SEED);
    config.port = start_proxy(target).await;
    let standby = Cluster::start_copying(source, &config).await;
    standby.wait_for_copy().await;
    standby.open_standby().await;
    wait_for(&standby, SourceState::Following).await;
    (standby, address)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_or_group_member_is_never_caught_up_with_but_its_primary_is() {
    let primary = Source::start(Release::Default, &[]).await;
    primary.run(TABLE).await;
    let replica = start_replica(&primary).await;
    replica.run(FREEZE).await;
    let standby = Cluster::start_standby(&replica, SEED).await;
    let duplicate = "SET GLOBAL super_read_only=OFF; SET sql_log_bin=0; INSERT INTO d.t VALUES (1); \
         SET GLOBAL super_read_only=ON";
    let is_channel = |is_running| {
        let host = "127.0.0.1".to_owned();
        let upstream = Some(Upstream::Channel { host, is_running });
        move |link: &SourceLink| link.state == SourceState::Following && link.upstream == upstream
    };
    for threads in ["SQL_THREAD", "IO_THREAD", ""] {
        replica.run(&format!("STOP REPLICA {threads}")).await;
        wait_for_refusal(&standby, is_channel(false)).await;
        replica.run("START REPLICA").await;
        wait_for_refusal(&standby, is_channel(true)).await;
    }
    replica.run(duplicate).await;
    insert(&primary, 1..=2).await;
    wait_for_refusal(&standby, is_channel(false)).await;

    standby.configure_source(&primary.config(SEED));
    let group = uuid::Uuid::new_v4();
    let port = free_port();
    let form_group = format!(
        "INSTALL PLUGIN group_replication SONAME 'group_replication.so'; \
         SET GLOBAL group_replication_group_name='{group}', group_replication_bootstrap_group=ON, \
         GLOBAL group_replication_communication_stack='XCOM', \
         GLOBAL group_replication_local_address='127.0.0.1:{port}'; START GROUP_REPLICATION"
    );
    primary.run(&form_group).await;
    // Leaving the group makes a member read-only.
    primary.run("STOP GROUP_REPLICATION").await;
    wait_for_refusal(&standby, |link| link.upstream == Some(Upstream::Group)).await;
    let forget = "RESET REPLICA ALL FOR CHANNEL 'group_replication_applier'";
    primary.run(forget).await;
    wait_for(&standby, SourceState::CaughtUp).await;
    assert_eq!(ids(&standby).await, [1, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_standby_follows_the_address_while_the_old_primary_stays_up() {
    let old = Source::start(Release::Default, &[]).await;
    old.run(TABLE).await;
    let new = start_replica(&old).await;
    let (mut standby, address) = start_behind_proxy(&old).await;
    insert(&old, 1..=2).await;
    catch_up(&new, &old).await;
    // MOCO promotes a replica in this way.
    new.run("STOP REPLICA; RESET REPLICA").await;
    new.run("INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'")
        .await;
    address.send_replace(new.port);
    insert(&new, 3..=4).await;
    old.run(FREEZE).await;
    new.run(FREEZE).await;
    // So far, it could also be a demoted primary whose channel has not started.
    wait_for_refusal(&standby, |link| link.upstream.is_some()).await;
    new.run("SET GLOBAL rpl_semi_sync_source_enabled=ON").await;
    wait_for(&standby, SourceState::CaughtUp).await;
    assert_eq!(ids(&standby).await, [1, 2, 3, 4]);
    restart(&mut standby).await;
    wait_for(&standby, SourceState::CaughtUp).await;
}

async fn wait_for_divergence(standby: &Cluster) {
    wait_for_refusal(standby, |link| {
        matches!(link.state, SourceState::Diverged { .. })
    })
    .await;
}

async fn restart(standby: &mut Cluster) {
    standby.stop(0).await;
    standby.instances[0].restart_agent();
    standby.wait_until_gated(0).await;
    standby.open_standby().await;
}

/// Replaces the directory `to` of a stopped source.
fn copy_directory(source: &Source, from: &str, to: &str) {
    let _ = fs::remove_dir_all(source.path(to));
    let mut copy = process::Command::new("cp");
    copy.arg("-a").args([source.path(from), source.path(to)]);
    assert!(copy.status().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_that_returns_from_a_snapshot_is_a_lasting_divergence() {
    let mut source = Source::start(Release::Default, &[]).await;
    source.run(TABLE).await;
    source.stop().await;
    copy_directory(&source, "data", "snapshot");
    source.resume().await;
    let (mut standby, address) = start_behind_proxy(&source).await;
    insert(&source, 1..=2).await;
    source
        .run("SET gtid_next='AUTOMATIC:blue'; INSERT INTO d.t VALUES (3), (4); DELETE FROM d.t WHERE id=4")
        .await;
    standby.wait_until_applied_from(&source).await;

    // The source reuses the GTIDs before the standby reconnects.
    source.stop().await;
    address.send_replace(free_port());
    copy_directory(&source, "data", "original");
    copy_directory(&source, "snapshot", "data");
    source.resume().await;
    insert(&source, 11..=15).await;
    source
        .run("SET gtid_next='AUTOMATIC:blue'; INSERT INTO d.t VALUES (16); DELETE FROM d.t")
        .await;
    source.run(FREEZE).await;
    address.send_replace(source.port);
    wait_for_divergence(&standby).await;
    assert_eq!(ids(&standby).await, [1, 2, 3]);

    // Another instance has only its binary log as evidence.
    fs::remove_file(standby.instances[0].path("volume/katazuke/source-history.json")).unwrap();
    restart(&mut standby).await;
    wait_for_divergence(&standby).await;

    // The evidence on the source is gone.
    source.run(PURGE).await;
    restart(&mut standby).await;
    wait_for_divergence(&standby).await;

    // The original data is accepted again, also after an idle source has purged its logs.
    source.stop().await;
    copy_directory(&source, "original", "data");
    source.resume().await;
    wait_for(&standby, SourceState::Following).await;
    source.run(PURGE).await;
    source.run(FREEZE).await;
    restart(&mut standby).await;
    wait_for(&standby, SourceState::CaughtUp).await;

    // The source is merely behind.
    source.stop().await;
    let is_down = |link: &SourceLink| matches!(link.state, SourceState::Unreachable { .. });
    standby.wait_for_source("Unreachable", is_down).await;
    copy_directory(&source, "snapshot", "data");
    source.options.push("--super-read-only".to_owned());
    source.resume().await;
    wait_for_divergence(&standby).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_whose_evidence_is_purged_is_found_by_a_new_comparison() {
    let mut source = Source::start(Release::Default, &[]).await;
    source.run(TABLE).await;
    let (standby, address) = start_behind_proxy(&source).await;
    mirror_test_accounts(&source, &standby).await;
    source.stop().await;
    copy_directory(&source, "data", "snapshot");
    source.resume().await;
    insert(&source, 1..=2).await;
    standby.wait_until_applied_from(&source).await;
    assert_equal(&standby).await;

    source.stop().await;
    address.send_replace(free_port());
    copy_directory(&source, "snapshot", "data");
    source.resume().await;
    insert(&source, 11..=12).await;
    source.run(&format!("{PURGE}; {FREEZE}")).await;
    address.send_replace(source.port);
    let is_found = |link: &SourceLink| {
        let is_equal = matches!(link.comparison, Some(Comparison::Equal { .. }));
        assert!(!(is_equal && link.state == SourceState::CaughtUp));
        matches!(link.comparison, Some(Comparison::Different { .. }))
    };
    standby.wait_for_source("the difference", is_found).await;
}
