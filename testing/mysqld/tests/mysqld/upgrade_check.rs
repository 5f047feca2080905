//! The upgrade check on MySQL 8.4, whichever version the other tests use.

use wire::Command;
use wire::upgrade_check::{PATH, Request, Response};

use crate::tier::{Cluster, sql::Sql};

/// Resembles every breakage, but works on 9.7.
const HARMLESS: &[&str] = &[
    "SET GLOBAL sql_quote_show_create = OFF",
    "CREATE DATABASE ok",
    "USE ok",
    "CREATE USER locked IDENTIFIED WITH mysql_native_password BY 'x' ACCOUNT LOCK",
    "CREATE TABLE library (id INT PRIMARY KEY, external INT CHECK (external > 0), md5 TEXT, \
     note TEXT DEFAULT (CONCAT('it''s md5(', id)) COMMENT 'sha1(a)', \
     h CHAR(64) AS (SHA2(md5, 256)) STORED, KEY (md5(8)))",
    "CREATE TABLE sha1 (id INT PRIMARY KEY, parent INT REFERENCES library (id))",
    "CREATE FUNCTION etag(x INT) RETURNS INT DETERMINISTIC RETURN 7 /* library */",
    "CREATE FUNCTION validate(x INT) RETURNS INT DETERMINISTIC RETURN ok.etag(x)",
    "CREATE VIEW v AS SELECT external, md5, validate(1) a, ok.etag(1) b FROM library",
    "CREATE TRIGGER t BEFORE INSERT ON library FOR EACH ROW SET NEW.external = 1",
    r"CREATE PROCEDURE p(`library` INT) BEGIN SET @external = 'it\'s md5(a) library';
      INSERT INTO ok.library (id) VALUES (`library`); INSERT INTO sha1 (id) VALUES (1); END",
    "CREATE EVENT external ON SCHEDULE EVERY 1 DAY DISABLE DO DO `validate`(1)",
    "XA START 'x'",
    "INSERT INTO sha1 VALUES (2, 99)",
    "XA END 'x'",
    "XA PREPARE 'x'",
];

const BREAKING: &[&str] = &[
    "CREATE DATABASE `b é`",
    "USE `b é`",
    "CREATE USER native IDENTIFIED WITH mysql_native_password BY 'x'",
    "INSTALL PLUGIN version_tokens SONAME 'version_token.so'",
    "CREATE TABLE stored_hash (id INT PRIMARY KEY, s TEXT, h CHAR(32) AS (MD5(s)) STORED)",
    "CREATE TABLE defaulted (id INT PRIMARY KEY, h CHAR(32) DEFAULT (MD5('a')))",
    "CREATE TABLE checked (id INT PRIMARY KEY, CHECK (SHA1(id) <> ''))",
    "CREATE TABLE `in``dexed` (id INT PRIMARY KEY, KEY ((SHA(id))))",
    "CREATE FUNCTION etag(x INT) RETURNS INT DETERMINISTIC RETURN 7",
    "CREATE FUNCTION uri(x INT) RETURNS INT DETERMINISTIC RETURN 7",
    "CREATE VIEW shadowed AS SELECT etag(1) e",
    "CREATE VIEW hashed AS SELECT MD5(s) h FROM stored_hash",
    "CREATE TRIGGER numbered BEFORE INSERT ON defaulted FOR EACH ROW SET NEW.h = MD5(NEW.id)",
    "CREATE PROCEDURE parameter(library INT) DO 1",
    "CREATE PROCEDURE caller() DO uri(1)",
    "CREATE PROCEDURE variable() DO @@innodb_log_file_size",
    "SET sql_mode = 'ANSI_QUOTES,NO_BACKSLASH_ESCAPES'",
    r"CREATE EVENT aliased ON SCHEDULE EVERY 1 DAY DISABLE DO SELECT '\', 1 AS external",
];

/// Restarts the agent with the MySQL root file system that `variable` names.
fn switch_mysql(cluster: &mut Cluster, variable: &'static str) {
    let instance = &mut cluster.instances[0];
    instance.kill_agent();
    instance.mysql_root_variable = variable;
    instance.start();
}

async fn start_8_4(statements: &[&str]) -> Cluster {
    let mut cluster = Cluster::start_empty(1).await;
    cluster.instances[0].append_to_my_cnf("loose_mysql_native_password = ON");
    switch_mysql(&mut cluster, "KATAZUKE_MYSQL_8_4_ROOT");
    cluster.wait_for_empty_volume(0).await;
    cluster.bootstrap().await;
    cluster.execute(0, Command::Open { k: 0 }).await;
    cluster.execute(0, Command::EnsureApp).await;
    assert!(cluster.server(0).await.version.starts_with("8.4."));
    execute(&cluster, statements).await;
    cluster
}

async fn execute(cluster: &Cluster, statements: &[&str]) {
    let mut admin = cluster.admin(0).await;
    for statement in statements {
        admin.run_verbatim(statement).await;
    }
}

/// Returns one line for each problem.
async fn check(cluster: &Cluster, my_cnf: &str) -> Vec<String> {
    let instance = &cluster.instances[0];
    let target = "9.7".to_owned();
    let my_cnf = my_cnf.to_owned();
    let body = serde_json::to_vec(&Request { target, my_cnf }).unwrap();
    let body = instance.call(PATH, body).await;
    let response: Response = serde_json::from_slice(&body).unwrap();
    let problems = response.problems.iter();
    problems.map(|problem| problem.names.join(", ")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn names_every_object_that_would_break() {
    let cluster = start_8_4(BREAKING).await;
    let mut expected = [
        "table b é.checked (sha), table b é.defaulted (md5), table b é.in`dexed (sha), \
         table b é.stored_hash (md5)",
        "view b é.shadowed (etag)",
        "event b é.aliased (external), procedure b é.caller (uri), \
         procedure b é.parameter (library)",
        "'native'@'%'",
        "trigger b é.numbered (md5), view b é.hashed (md5)",
        "procedure b é.variable (innodb_log_file_size)",
        "version_token.so",
    ];
    assert_eq!(check(&cluster, "").await, expected);
    expected[4] = "trigger b é.numbered (md5)";
    let component = "loose_katazuke_components = component_classic_hashing";
    assert_eq!(check(&cluster, component).await, expected);

    let corrections = [
        "DROP DATABASE `b é`",
        "ALTER USER native IDENTIFIED WITH caching_sha2_password BY 'x'",
        "UNINSTALL PLUGIN version_tokens",
    ];
    execute(&cluster, &corrections).await;
    assert_eq!(check(&cluster, "").await, [] as [&str; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn harmless_schema_passes_and_works_after_the_upgrade() {
    let mut cluster = start_8_4(HARMLESS).await;
    assert_eq!(check(&cluster, "").await, [] as [&str; 0]);

    cluster.stop(0).await;
    switch_mysql(&mut cluster, "KATAZUKE_MYSQL_9_7_ROOT");
    cluster.wait_for_data(0).await;
    cluster.boot(0).await;
    assert!(cluster.server(0).await.version.starts_with("9.7."));
    cluster.promote(0, 0).await;
    cluster.enable_writes(0, 0).await;
    execute(&cluster, &["XA COMMIT 'x'", "CALL ok.p(1)"]).await;
    let mut admin = cluster.admin(0).await;
    let row: (u32, u32, u32) = admin.value("SELECT v.external, a, b FROM ok.v").await;
    assert_eq!(row, (1, 7, 7));
}
