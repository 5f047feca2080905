//! Forwarding of mysqld's logs, and changing the log filter at run time.

use std::{
    io::{Read, Write},
    os::unix::{fs::MetadataExt, net::UnixStream},
};

use crate::tier::{Cluster, sql::Sql, wait::retry};
use mysql_async::Conn;
use serde_json::Value;
use wire::Command;

fn log_lines(cluster: &Cluster) -> Vec<Value> {
    let log = cluster.instances[0].log();
    log.lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect()
}

/// Waits for the given number of matching log lines of a target.
async fn wait_for_log_lines(
    cluster: &Cluster,
    count: usize,
    wanted: impl Fn(&Value) -> bool,
) -> Vec<Value> {
    retry(async || {
        let mut lines = log_lines(cluster);
        lines.retain(&wanted);
        if lines.len() >= count {
            return Ok(lines);
        }
        Err(format!("{} of {count} log lines", lines.len()))
    })
    .await
}

fn is_slow_query(line: &Value, part: &str) -> bool {
    let statement = line["statement"].as_str().unwrap_or_default();
    line["target"] == "mysqld.slow" && statement.contains(part)
}

async fn cluster_with_slow_log() -> (Cluster, Conn) {
    let cluster = Cluster::start_empty(1).await;
    for line in ["slow_query_log=ON", "long_query_time=0.5"] {
        cluster.instances[0].append_to_my_cnf(line);
    }
    cluster.bootstrap().await;
    cluster.execute(0, Command::SemiSync { k: 0 }).await;
    cluster.execute(0, Command::Open { k: 0 }).await;
    cluster.execute(0, Command::EnsureApp).await;
    let hand = cluster.admin(0).await;
    (cluster, hand)
}

#[tokio::test(flavor = "multi_thread")]
async fn forwards_slow_query_and_reclaims_disk_space() {
    let (cluster, mut hand) = cluster_with_slow_log().await;
    let statement = "SELECT SLEEP(0.6), 'a\n\\'b'";
    hand.run("USE shop").await;
    hand.run(statement).await;
    let line = wait_for_log_lines(&cluster, 1, |line| is_slow_query(line, "SLEEP(0.6)"))
        .await
        .remove(0);
    assert_eq!(line["statement"], statement);
    assert_eq!(line["level"], "INFO");
    assert_eq!(line["user"], "hand");
    assert_eq!(line["host"], "localhost");
    assert_eq!(line["schema"], "shop");
    assert_eq!(
        (&line["rows_sent"], &line["cut"]),
        (&1.into(), &false.into())
    );
    assert!(
        line["query_time_seconds"].as_f64().unwrap() >= 0.6,
        "{line}"
    );

    // Toggle the log manually, and run statements that contain passwords.
    for statement in [
        "SET GLOBAL slow_query_log=OFF",
        "SET GLOBAL slow_query_log=ON",
        "SET SESSION long_query_time=0",
        "CREATE USER made IDENTIFIED BY 'not-for-the-log'",
        "SET PASSWORD FOR made = 'nor-this'",
    ] {
        hand.run(statement).await;
    }
    let made = wait_for_log_lines(&cluster, 2, |line| is_slow_query(line, "<secret>")).await;
    assert_eq!(made.len(), 2, "{made:?}");
    let log = cluster.instances[0].log();
    assert!(!log.contains("not-for-the-log") && !log.contains("nor-this"));

    let file = cluster.instances[0].path("run").join("slow.log");
    let held = std::fs::metadata(&file).unwrap();
    assert!(held.blocks() * 512 <= 64 * 1024, "{} blocks", held.blocks());
    assert_eq!(held.mode() & 0o077, 0, "for its owner alone");
    for entry in std::fs::read_dir(cluster.instances[0].path("volume/data")).unwrap() {
        let name = entry.unwrap().file_name();
        assert!(!name.to_string_lossy().contains("slow"), "{name:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn counts_slow_queries_over_rate_limit() {
    const QUERY_COUNT: u64 = 1000;
    let (cluster, mut hand) = cluster_with_slow_log().await;
    hand.run("SET SESSION long_query_time=0").await;
    for number in 0..QUERY_COUNT {
        hand.run(format!("SELECT {number} AS counted")).await;
    }
    hand.run("SET SESSION long_query_time=100").await;
    let skipped = |line: &Value| line["target"] == "mysqld.slow" && line["skipped"].is_u64();
    wait_for_log_lines(&cluster, 1, skipped).await;
    let (told, left_out) = retry(async || {
        let mut told = 0;
        let mut left_out = 0;
        for line in log_lines(&cluster) {
            told += u64::from(line["message"] == "slow query");
            left_out += line["skipped"].as_u64().unwrap_or_default();
        }
        // SET long_query_time=0 itself is the first of them.
        if told + left_out > QUERY_COUNT {
            return Ok((told, left_out));
        }
        Err(format!("{told} told, {left_out} left out"))
    })
    .await;
    assert!(
        left_out > 0 && told >= 200,
        "{told} told, {left_out} left out"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn forwards_slow_queries_after_restart() {
    let (cluster, hand) = cluster_with_slow_log().await;
    drop(hand);
    cluster.kill_mysqld(0).await;
    cluster.boot(0).await;
    let mut hand = cluster.admin(0).await;
    hand.run("SELECT SLEEP(0.7)").await;
    wait_for_log_lines(&cluster, 1, |line| is_slow_query(line, "SLEEP(0.7)")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forwards_error_log_with_code_and_timestamp() {
    let (cluster, _hand) = cluster_with_slow_log().await;
    let ready = wait_for_log_lines(&cluster, 1, |line| line["code"] == "MY-010931")
        .await
        .remove(0);
    assert_eq!(ready["target"], "mysqld");
    assert_eq!(ready["severity"], "System");
    assert_eq!(ready["subsystem"], "Server");
    assert_eq!(ready["level"], "INFO");
    assert!(
        ready["mysqld_time"].as_str().unwrap().ends_with('Z'),
        "{ready}"
    );
    assert_eq!(ready["mysqld_thread"], "0");
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_log_filter_over_private_socket() {
    let cluster = Cluster::start_empty(1).await;
    let socket = cluster.instances[0].path("run").join("log.sock");
    assert_eq!(std::fs::metadata(&socket).unwrap().mode() & 0o777, 0o600);
    let ask = |request: &str, body: &str| {
        let mut stream = UnixStream::connect(&socket).unwrap();
        let length = body.len();
        let request = format!(
            "{request} /log-level HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\
             Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"
        );
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    };
    // Long enough to initialize and start mysqld on a busy machine.
    let body = r#"{"filter":"debug","seconds":3600}"#;
    assert!(ask("PUT", body).contains("debug, for another"));
    // Failed polls during mysqld startup are logged at this level.
    cluster.bootstrap().await;
    let is_debug = |line: &Value| line["message"] == "mysqld is not accepting connections yet";
    wait_for_log_lines(&cluster, 1, is_debug).await;
    let body = r#"{"filter":"debug","seconds":1}"#;
    assert!(ask("PUT", body).contains("debug, for another"));
    wait_for_log_lines(&cluster, 1, |line| {
        line["message"] == "restored the log filter"
    })
    .await;
    assert!(ask("GET", "").ends_with("\r\n\r\ninfo\n"));
}
