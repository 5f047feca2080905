//! Forwarding of mysqld's logs, and changing the log filter at run time.

use std::{
    io::{Read, Write},
    os::unix::{fs::MetadataExt, net::UnixStream},
    time::{Duration, Instant},
};

use crate::tier::{Cluster, PATIENCE};
use mysql_async::{Conn, prelude::Queryable};
use serde_json::Value;
use wire::Act;

fn lines(cluster: &Cluster) -> Vec<Value> {
    let log = cluster.instances[0].log();
    log.lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect()
}

/// The lines of a target that have this, once there are so many.
async fn until(cluster: &Cluster, count: usize, wanted: impl Fn(&Value) -> bool) -> Vec<Value> {
    let begun = Instant::now();
    loop {
        let mut lines = lines(cluster);
        lines.retain(&wanted);
        if lines.len() >= count {
            return lines;
        }
        assert!(
            begun.elapsed() < PATIENCE,
            "{} of {count}: {}",
            lines.len(),
            cluster.instances[0].log_tail()
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

fn is_slow(line: &Value, part: &str) -> bool {
    let statement = line["statement"].as_str().unwrap_or_default();
    line["target"] == "mysqld.slow" && statement.contains(part)
}

async fn open() -> (Cluster, Conn) {
    let cluster = Cluster::of(1).await;
    for line in ["slow_query_log=ON", "long_query_time=0.5"] {
        cluster.instances[0].append_to_my_cnf(line);
    }
    cluster.bootstrap().await;
    cluster.done(0, Act::SemiSync { k: 0 }).await;
    cluster.done(0, Act::Open { k: 0 }).await;
    cluster.done(0, Act::EnsureApp).await;
    let hand = cluster.instances[0].hand().await.unwrap();
    (cluster, hand)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_statement_is_a_line_and_leaves_no_file_behind() {
    let (cluster, mut hand) = open().await;
    let statement = "SELECT SLEEP(0.6), 'a\n\\'b'";
    hand.query_drop("USE shop").await.unwrap();
    hand.query_drop(statement).await.unwrap();
    let line = until(&cluster, 1, |line| is_slow(line, "SLEEP(0.6)"))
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

    // By hand, switched off and on, with passwords.
    for statement in [
        "SET GLOBAL slow_query_log=OFF",
        "SET GLOBAL slow_query_log=ON",
        "SET SESSION long_query_time=0",
        "CREATE USER made IDENTIFIED BY 'not-for-the-log'",
        "SET PASSWORD FOR made = 'nor-this'",
    ] {
        hand.query_drop(statement).await.unwrap();
    }
    let made = until(&cluster, 2, |line| is_slow(line, "<secret>")).await;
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
async fn more_than_can_be_told_is_counted_and_holds_mysqld_up_for_no_moment() {
    const MANY: u64 = 1000;
    let (cluster, mut hand) = open().await;
    hand.query_drop("SET SESSION long_query_time=0")
        .await
        .unwrap();
    for number in 0..MANY {
        hand.query_drop(format!("SELECT {number} AS counted"))
            .await
            .unwrap();
    }
    hand.query_drop("SET SESSION long_query_time=100")
        .await
        .unwrap();
    let skipped = |line: &Value| line["target"] == "mysqld.slow" && line["skipped"].is_u64();
    until(&cluster, 1, skipped).await;
    let begun = Instant::now();
    loop {
        let (mut told, mut left_out) = (0, 0);
        for line in lines(&cluster) {
            told += u64::from(line["message"] == "slow query");
            left_out += line["skipped"].as_u64().unwrap_or_default();
        }
        // SET long_query_time=0 itself is the first of them.
        if told + left_out > MANY {
            assert!(
                left_out > 0 && told >= 200,
                "{told} told, {left_out} left out"
            );
            return;
        }
        assert!(
            begun.elapsed() < PATIENCE,
            "{told} told, {left_out} left out"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_statements_of_the_next_mysqld_are_read_as_well() {
    let (cluster, hand) = open().await;
    drop(hand);
    cluster.kill_mysqld(0).await;
    cluster.boot(0).await;
    let mut hand = cluster.instances[0].hand().await.unwrap();
    hand.query_drop("SELECT SLEEP(0.7)").await.unwrap();
    until(&cluster, 1, |line| is_slow(line, "SLEEP(0.7)")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_error_log_is_passed_on_with_code_and_time_of_mysqld() {
    let (cluster, _hand) = open().await;
    let ready = until(&cluster, 1, |line| line["code"] == "MY-010931")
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
async fn the_filter_is_changed_at_a_socket_of_the_agent_alone() {
    let cluster = Cluster::of(1).await;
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
    // For long enough that mysqld is made and boots in it, on however busy a machine.
    let body = r#"{"filter":"debug","seconds":3600}"#;
    assert!(ask("PUT", body).contains("debug, for another"));
    // Asked from its first moment on, mysqld takes a while to answer: that is told at this level.
    cluster.bootstrap().await;
    let is_debug = |line: &Value| line["message"] == "mysqld is not accepting connections yet";
    until(&cluster, 1, is_debug).await;
    let body = r#"{"filter":"debug","seconds":1}"#;
    assert!(ask("PUT", body).contains("debug, for another"));
    until(&cluster, 1, |line| {
        line["message"] == "restored the log filter"
    })
    .await;
    assert!(ask("GET", "").ends_with("\r\n\r\ninfo\n"));
}
