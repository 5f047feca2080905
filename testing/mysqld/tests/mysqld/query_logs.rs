//! The size limit of the general and the slow query log.

use std::{fs, io::Write, path::PathBuf};

use nix::sys::signal::Signal;

use crate::log_space::start_on_small_volumes;
use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::wait::{eventually, wait_until};
use crate::tier::{Cluster, WAIT_TIMEOUT};

/// Above the limit on a small volume, including the margin of a copy.
const FILE_BYTES_MAX: u64 = 12 << 20;

/// The path of a file in the data directory, as the agent sees it.
fn data_file(cluster: &Cluster, name: &str) -> PathBuf {
    let instance = &cluster.instances[0];
    let agent = instance.process.as_ref().unwrap().id();
    let datadir = instance.path("volume/data");
    format!("/proc/{agent}/root{}/{name}", datadir.display()).into()
}

async fn default_log(cluster: &Cluster) -> String {
    let query = "SELECT SUBSTRING_INDEX(@@general_log_file, '/', -1)";
    cluster.value(0, query).await
}

async fn wait_until_short(cluster: &Cluster, name: &str) {
    let bytes = || fs::metadata(data_file(cluster, name)).unwrap().len();
    let is_short = eventually(WAIT_TIMEOUT, async || bytes() < FILE_BYTES_MAX).await;
    assert!(is_short, "{name} has {} bytes", bytes());
}

/// Logs 32 MiB while the agent is stopped, and waits until the files are short again.
async fn overfill(cluster: &Cluster, files: &[&str]) {
    let mut admin = cluster.admin(0).await;
    admin.run("SET long_query_time=0").await;
    let statement = format!("DO '{}'", "x".repeat(512 << 10));
    cluster.instances[0].signal_agent(Signal::SIGSTOP);
    for _ in 0..64 {
        admin.run(&statement).await;
    }
    admin.run("DO 'the last entry'").await;
    cluster.instances[0].signal_agent(Signal::SIGCONT);
    for file in files {
        wait_until_short(cluster, file).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_rotated_under_any_name() {
    let cluster = start_on_small_volumes(&[], "general_log=ON").await;
    let name = default_log(&cluster).await;
    overfill(&cluster, &[&name]).await;
    let copy = fs::read(data_file(&cluster, &format!("{name}.1"))).unwrap();
    assert!((copy.len() as u64) < FILE_BYTES_MAX);
    assert!(String::from_utf8_lossy(&copy).contains("the last entry"));
    assert!(!cluster.instances[0].log().contains("the last entry"));

    run_as_admin(&cluster, 0, "SET GLOBAL general_log_file='queries'").await;
    for _ in 0..2 {
        overfill(&cluster, &["queries"]).await;
    }
    let repairs = cluster.state(0).await.repairs;
    let reports = repairs.iter().filter(|it| it.reason == "QueryLogTruncated");
    assert_eq!(reports.count(), 1, "{repairs:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_are_emptied_on_a_read_only_server() {
    let cluster = start_on_small_volumes(&[], "log_output=TABLE").await;
    let enable = "SET GLOBAL super_read_only=ON, GLOBAL general_log=ON, GLOBAL slow_query_log=ON";
    run_as_admin(&cluster, 0, enable).await;
    let executed = cluster.query_server(0).await.executed;
    overfill(&cluster, &["mysql/general_log.CSV", "mysql/slow_log.CSV"]).await;
    let switches = "SELECT CONCAT(@@general_log, @@slow_query_log)";
    let are_on = async || cluster.value::<String>(0, switches).await == "11";
    assert!(eventually(WAIT_TIMEOUT, are_on).await);
    assert_eq!(cluster.query_server(0).await.executed, executed);

    run_as_admin(&cluster, 0, "DO 'afterward'; SET GLOBAL general_log=OFF").await;
    let count = "SELECT COUNT(*) FROM mysql.general_log WHERE argument='DO ''afterward'''";
    assert_eq!(cluster.value::<String>(0, count).await, "1");
    let mut admin = cluster.admin(0).await;
    let (_, _, _, result): (String, String, String, String) =
        admin.value("CHECK TABLE mysql.general_log").await;
    assert_eq!(result, "OK");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_is_switched_on_again_after_a_failure() {
    let cluster = start_on_small_volumes(&[], "log_output=TABLE\ngeneral_log=ON").await;
    // mysqld opens the file whenever the log is switched on, whatever its destination.
    let file = data_file(&cluster, &default_log(&cluster).await);
    fs::remove_file(&file).unwrap();
    fs::create_dir(&file).unwrap();
    overfill(&cluster, &["mysql/general_log.CSV"]).await;
    let has_failed = async || cluster.instances[0].log().contains("general_log=ON");
    assert!(eventually(WAIT_TIMEOUT, has_failed).await);
    fs::remove_dir(&file).unwrap();
    let is_on = async || cluster.value::<String>(0, "SELECT @@general_log").await == "1";
    wait_until("the log to be enabled", is_on).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_resume_on_a_volume_that_a_disabled_log_has_filled() {
    let cluster = start_on_small_volumes(&[], "general_log=ON").await;
    run_as_admin(&cluster, 0, "SET GLOBAL general_log=OFF").await;
    let name = default_log(&cluster).await;
    let path = data_file(&cluster, &name);
    let mut log = fs::File::options().append(true).open(path).unwrap();
    let instance = &cluster.instances[0];
    instance.signal_agent(Signal::SIGSTOP);
    let error = std::iter::repeat_with(|| log.write_all(&vec![b'x'; 1 << 20]))
        .find_map(Result::err)
        .unwrap();
    instance.signal_agent(Signal::SIGCONT);
    assert_eq!(error.kind(), std::io::ErrorKind::StorageFull);

    wait_until_short(&cluster, &name).await;
    let insert = "INSERT INTO d.t VALUES (2, 0, REPEAT('x', 8 << 20))";
    run_as_admin(&cluster, 0, insert).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_of_an_earlier_run_are_shortened_before_mysqld_starts() {
    let mut cluster = Cluster::start_writable(1).await;
    let enable = "SET GLOBAL general_log_file='forgotten'; SET GLOBAL general_log=ON";
    run_as_admin(&cluster, 0, enable).await;
    cluster.kill_mysqld(0).await;
    let instance = &mut cluster.instances[0];
    instance.kill_agent();
    let datadir = instance.path("volume/data");
    fs::write(datadir.join("audit.log"), "not a query log\n").unwrap();
    let files = ["forgotten", "mysql/general_log.CSV", "audit.log"].map(|it| datadir.join(it));
    for path in &files {
        let file = fs::File::options().write(true).open(path).unwrap();
        file.set_len(1 << 30).unwrap();
    }
    instance.start();
    cluster.wait_for_data(0).await;
    let are_short = files.map(|path| fs::metadata(path).unwrap().len() < FILE_BYTES_MAX);
    assert_eq!(are_short, [true, true, false]);
}
