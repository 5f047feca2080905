//! Runs real tools with the accounts and commands of the guide.

use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use futures::TryStreamExt;
use mysql_async::binlog::events::EventData;
use mysql_async::{BinlogStreamRequest, GnoInterval, Row, Sid, prelude::Queryable};
use serde_json::{Value, json};
use testbed::host::{self, Progress};
use testbed::tools::{self, Tool};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::block_in_place;
use wire::sql_object::User;

use super::users::{applied, ensure, user};
use super::{Resource, error_code, rows};
use crate::tier::instance::{Instance, free_port};
use crate::tier::writers::{Writers, wait_for_writes};
use crate::tier::{Cluster, sql::Sql, wait::retry, wrappers::client_program};
use crate::user_sql::{admin, login, wait_for_replica};

const GUIDE: &str = concat!(
    include_str!("../../../../../../docs/guide/users.md"),
    include_str!("../../../../../../docs/guide/schema-changes.md"),
);

/// The guide's account of this name, with the password `secret`.
pub(super) fn documented_user(name: &str) -> User {
    let yaml = fixtures::code_block_with(GUIDE, "yaml", &format!("\n  name: {name}\n"));
    let resource: Value = serde_yaml_ng::from_str(yaml).unwrap();
    let field = |name: &str, default| resource["spec"].get(name).cloned().unwrap_or(default);
    User {
        grants: serde_json::from_value(field("grants", json!([]))).unwrap(),
        global_privileges: serde_json::from_value(field("globalPrivileges", json!([]))).unwrap(),
        max_connections: serde_json::from_value(field("maxConnections", json!(0))).unwrap(),
        ..user("secret")
    }
}

/// Starts a primary and a replica that serves reads, with the guide's account and table.
async fn start(name: &str) -> Cluster {
    let cluster = Cluster::start_writable(2).await;
    let schema = "CREATE DATABASE orders; \
         CREATE TABLE orders.states (id INT AUTO_INCREMENT PRIMARY KEY, name TEXT); \
         INSERT INTO orders.states (name) VALUES ('open'), ('paid')";
    admin(&cluster, 0).await.run(schema).await;
    let operation = ensure(&documented_user(name));
    let response = Resource::new(&cluster, name).send(operation).await;
    assert_eq!(response, applied(false));
    wait_for_replica(&cluster, 1, 0).await;
    cluster.execute(1, wire::Command::ServeReads).await;
    cluster
}

fn install(tool: Tool) -> PathBuf {
    block_in_place(|| tool.install(&Progress::stderr())).unwrap()
}

/// The guide's command for `program`, and the option file that it names.
fn documented_command(root: &Path, program: &str, instance: &Instance, user: &str) -> Command {
    let port = instance.mysql_port;
    let options = format!("[client]\nhost=127.0.0.1\nport={port}\nuser={user}\npassword=secret\n");
    std::fs::write(instance.path("client.cnf"), options).unwrap();
    let arguments = GUIDE.lines().find_map(|line| line.strip_prefix(program));
    let mut command = Command::new(root.join("usr/bin").join(program));
    command.args(arguments.unwrap().split_whitespace());
    command.current_dir(&instance.directory);
    command
}

struct Exporter(Child);

impl Drop for Exporter {
    fn drop(&mut self) {
        let _already_exited = self.0.kill();
        let _reaped = self.0.wait();
    }
}

async fn scrape(port: u16) -> String {
    let connect = async || TcpStream::connect(("127.0.0.1", port)).await;
    let mut stream = retry(async || connect().await.map_err(|it| it.to_string())).await;
    let request = b"GET /metrics HTTP/1.0\r\n\r\n";
    stream.write_all(request).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

#[tokio::test(flavor = "multi_thread")]
async fn mysqld_exporter_scrapes_the_primary_and_a_replica() {
    let program = "prometheus-mysqld-exporter";
    let root = install(tools::MYSQLD_EXPORTER);
    let cluster = start("exporter").await;
    for instance in &cluster.instances {
        let port = free_port();
        let mut command = documented_command(&root, program, instance, "exporter");
        command.arg(format!("--web.listen-address=127.0.0.1:{port}"));
        let _exporter = Exporter(command.spawn().unwrap());
        let metrics = scrape(port).await;
        for sample in [
            "mysql_up 1",
            "mysql_exporter_last_scrape_error 0",
            "mysql_perf_schema_events_statements_total{",
            "mysql_binlog_size_bytes ",
        ] {
            assert!(metrics.contains(&format!("\n{sample}")), "{sample}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pt_online_schema_change_keeps_concurrent_writes() {
    install(tools::PERL);
    let root = install(tools::PERCONA_TOOLKIT);
    let modules = tools::PERL_MODULES.map(|package| {
        let versions = std::fs::read_dir(install(package).join("usr/lib/x86_64-linux-gnu/perl5"));
        versions.unwrap().next().unwrap().unwrap().path()
    });
    let cluster = start("schema_change").await;
    let primary = &cluster.instances[0];
    // The writers insert into `w`.
    let mut client = admin(&cluster, 0).await;
    client
        .run("USE orders; CREATE VIEW w AS SELECT id FROM states")
        .await;
    client.run("UPDATE states SET id = id + 1000000").await;
    let identity = "SELECT CAST(table_id AS CHAR) FROM information_schema.innodb_tables \
         WHERE name = 'orders/states'";
    let before = rows(&cluster, 0, identity).await;
    let writers = Writers::start(vec![client]);
    wait_for_writes(&writers, 10).await;

    let program = "pt-online-schema-change";
    let mut command = documented_command(&root, program, primary, "schema_change");
    command.arg("--no-version-check");
    command.env("PERL5LIB", std::env::join_paths(modules).unwrap());
    let report = block_in_place(|| host::run(&mut command)).unwrap();
    assert!(report.contains("Successfully altered"), "{report}");
    let written = writers.finish().await.len();
    println!("{written} concurrent inserts");
    assert_ne!(rows(&cluster, 0, identity).await, before);
    wait_for_replica(&cluster, 1, 0).await;
    for instance in [0, 1] {
        let count = rows(&cluster, instance, "SELECT COUNT(*) FROM orders.states").await;
        assert_eq!(count, [(written + 2).to_string()]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn mysqldump_includes_the_stored_programs() {
    let cluster = start("dumper").await;
    let programs = "USE orders; CREATE PROCEDURE p() DO 1; CREATE VIEW v AS SELECT 1; \
         CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1; \
         CREATE TRIGGER t BEFORE INSERT ON states FOR EACH ROW DO 1; \
         CREATE EVENT e ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DO 1";
    admin(&cluster, 0).await.run(programs).await;
    wait_for_replica(&cluster, 1, 0).await;
    let arguments = GUIDE.lines().find_map(|it| it.strip_prefix("mysqldump "));
    let (arguments, _file) = arguments.unwrap().split_once(" > ").unwrap();
    for instance in &cluster.instances {
        let mut command = client_program("mysqldump");
        command.args(["--host=127.0.0.1", "--user=dumper", "--password=secret"]);
        command.arg(format!("--port={}", instance.mysql_port));
        command.args(arguments.split(' '));
        let dump = block_in_place(|| host::run(&mut command)).unwrap();
        for part in [
            "PROCEDURE `p`",
            "FUNCTION `f`",
            "VIEW `v`",
            "TRIGGER `t`",
            "EVENT `e`",
            "'paid'",
        ] {
            assert!(dump.contains(part), "{part}: {dump}");
        }
        let mut session = login(instance, "dumper", "secret").await.unwrap();
        assert_eq!(
            error_code(session.query_drop("TABLE mysql.user").await),
            1142
        );
    }
}

/// The connector's statements with `snapshot.locking.mode=none`.
#[tokio::test(flavor = "multi_thread")]
async fn debezium_statements_take_a_snapshot_and_stream_by_gtid() {
    let cluster = start("debezium").await;
    let mut streams = Vec::new();
    for instance in &cluster.instances {
        let mut session = login(instance, "debezium", "secret").await.unwrap();
        let preparation = "SHOW GLOBAL VARIABLES LIKE 'binlog_row_image'; SHOW BINARY LOGS; \
             SELECT @@global.gtid_purged; SHOW GRANTS FOR CURRENT_USER; SHOW DATABASES; \
             SHOW FULL TABLES IN orders WHERE Table_Type = 'BASE TABLE'; SET autocommit = 0; \
             SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ; \
             SET SESSION lock_wait_timeout = 10; SET SESSION innodb_lock_wait_timeout = 10";
        session.run(preparation).await;
        // The connector skips a database that it cannot read.
        let skipped = session.query_drop("SHOW FULL TABLES IN mysql").await;
        assert_eq!(error_code(skipped), 1044);
        let status: Row = session.value("SHOW BINARY LOG STATUS").await;
        let executed: String = status.get("Executed_Gtid_Set").unwrap();
        let schema = "SELECT * FROM information_schema.schemata; SHOW CREATE TABLE orders.states; \
             USE orders; SHOW TABLE STATUS LIKE 'states'";
        session.run(schema).await;
        let snapshot: Vec<String> = session.rows("SELECT name FROM states").await;
        assert_eq!(snapshot, ["open", "paid"]);
        session
            .run("COMMIT; SET @master_heartbeat_period = 1000000000")
            .await;
        streams.push((session, executed));
    }
    let insert = "INSERT INTO orders.states (name) VALUES ('sent')";
    admin(&cluster, 0).await.run(insert).await;
    wait_for_replica(&cluster, 1, 0).await;
    for (session, executed) in streams {
        let (uuid, last) = executed.split_once(":1-").unwrap();
        let interval = GnoInterval::new(1, last.parse::<u64>().unwrap() + 1);
        let uuid: uuid::Uuid = uuid.parse().unwrap();
        let request = BinlogStreamRequest::new(5400)
            .with_non_blocking()
            .with_gtid()
            .with_gtid_set([Sid::new(uuid.into_bytes()).with_interval(interval)]);
        let mut stream = session.get_binlog_stream(request).await.unwrap();
        let mut changed = Vec::new();
        while let Some(event) = stream.try_next().await.unwrap() {
            if let Some(EventData::TableMapEvent(table)) = event.read_data().unwrap() {
                changed.push(table.table_name().into_owned());
            }
        }
        assert_eq!(changed, ["states"]);
    }
}
