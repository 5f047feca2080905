//! `archive show` decodes statements and rows without mysqlbinlog.

use std::fs;

use gtid::GtidSet;
use serde_json::json;

use crate::binlog_truncation::run_archive_command;
use crate::tier::{Cluster, sql::run_as_admin};

const SETUP: &str = "USE shop; FLUSH BINARY LOGS; CREATE TABLE t (id INT PRIMARY KEY, \
    a MEDIUMINT, b BIGINT UNSIGNED, c DECIMAL(20,3), d DOUBLE, e YEAR, f TIME(3), g DATETIME(6), \
    h TIMESTAMP, i CHAR(255), j BLOB, k ENUM('x','y'), l SET('x','y'), m BIT(9), n JSON); \
    CREATE TABLE rare (t TIME(1))";
const CHANGES: &str = r#"USE shop; SET time_zone='+00:00';
    INSERT INTO t VALUES (1, -2, 18446744073709551615, -1234567890.5, 0.1, 0, '-100:02:03.5',
        '2026-01-02 03:04:05.6', '1970-01-02', 'é''s', X'1BFF', 'y', 'x,y', 257, '{"a": [1]}');
    SET binlog_row_image=MINIMAL, binlog_transaction_compression=ON;
    UPDATE t SET a=NULL;
    SET binlog_transaction_compression=OFF, gtid_next='AUTOMATIC:blue';
    DELETE FROM t;
    SET gtid_next=AUTOMATIC;
    CREATE TABLE u (n INT)"#;
const EXPECTED: &str = r#"BEGIN;
INSERT INTO `shop`.`t` SET @1=1, @2=-2, @3=18446744073709551615, @4='-1234567890.500', @5=0.1, @6='0000', @7='-100:02:03.500000', @8='2026-01-02 03:04:05.600000', @9=FROM_UNIXTIME(86400), @10='é''s', @11=X'1bff', @12=2, @13=3, @14=X'0101', @15='{"a":[1]}';
COMMIT;
BEGIN;
UPDATE `shop`.`t` SET @2=NULL WHERE @1=1;
COMMIT;
BEGIN;
DELETE FROM `shop`.`t` WHERE @1=1;
COMMIT;
USE `shop`;
CREATE TABLE u (n INT);"#;

/// Archives these logs. Returns the exit code, the output without its GTID lines, and the error.
fn show(cluster: &Cluster, logs: &[&[u8]], gtids: &GtidSet) -> (Option<i32>, String, String) {
    let directory = cluster.instances[0].path("volume/katazuke/archive/test");
    fs::create_dir_all(&directory).unwrap();
    let uuid = gtids.uuids().next();
    let manifest = json!({"name": "test", "uuid": uuid, "epoch": 1, "gtids": gtids, "bytes": 0});
    fs::write(directory.join("manifest.json"), manifest.to_string()).unwrap();
    for (index, log) in logs.iter().enumerate() {
        fs::write(directory.join(format!("binlog.{index}")), log).unwrap();
    }
    let output = run_archive_command(cluster, &["show", "test"]);
    fs::remove_dir_all(directory).unwrap();
    let [text, error] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
    let header = format!("-- {}:", uuid.unwrap());
    let lines: Vec<_> = text.lines().filter(|it| !it.starts_with(&header)).collect();
    (output.status.code(), lines.join("\n"), error)
}

#[tokio::test(flavor = "multi_thread")]
async fn show_prints_each_rolled_back_transaction_once_or_names_it() {
    let cluster = Cluster::start_writable(1).await;
    let run = async |script| {
        let before = cluster.query_server(0).await.executed;
        run_as_admin(&cluster, 0, script).await;
        let gtids = cluster.query_server(0).await.executed.subtract(&before);
        let data = cluster.instances[0].path("volume/data");
        let index = fs::read_to_string(data.join("binlog.index")).unwrap();
        let log = fs::read(data.join(index.lines().last().unwrap())).unwrap();
        (log, gtids)
    };
    run(SETUP).await;
    let (log, gtids) = run(CHANGES).await;
    let complete = (Some(0), EXPECTED.to_owned(), String::new());
    assert_eq!(show(&cluster, &[&log, &log], &gtids), complete);

    let (code, text, error) = show(&cluster, &[&log[..log.len() - 3]], &gtids);
    assert_eq!(code, Some(1));
    assert!(text.ends_with("is incomplete."), "{text}");
    assert!(error.contains("--raw"), "{error}");

    let (log, gtids) = run("INSERT INTO shop.rare VALUES ('-00:00:01.5')").await;
    let (code, text, error) = show(&cluster, &[&log], &gtids);
    assert_eq!(code, Some(1));
    assert!(text.contains("`shop`.`rare` has a TIME(1)"), "{text}");
    assert!(error.contains(&gtids.to_string()), "{error}");
}
