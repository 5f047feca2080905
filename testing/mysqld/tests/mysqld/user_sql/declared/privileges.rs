//! What patterns, global `SELECT` and the read-only account allow.

use mysql_async::{Conn, Row, prelude::Queryable};
use wire::sql_object::{Grant, Response, User};

use super::tools::documented_user;
use super::users::{applied, ensure, grant, user};
use super::{Resource, error_code};
use crate::tier::{Cluster, sql::Sql};
use crate::user_sql::{admin, login, wait_for_replica};

const SYS_VIEWS: &str = "TABLE sys.statement_analysis; TABLE sys.schema_table_statistics";

async fn assert_errors(session: &mut Conn, statements: &[(&str, u16)]) {
    for (statement, code) in statements {
        let result = session.query_drop(*statement).await;
        assert!(result.is_err(), "{statement}");
        assert_eq!(error_code(result), *code, "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn overlapping_patterns_add_up_and_need_partial_revokes_off() {
    let cluster = Cluster::start_writable_with(1, &["lower_case_table_names=1"]).await;
    let primary = &cluster.instances[0];
    let mut desired = documented_user("django");
    let longer = Grant {
        pattern: true,
        ..grant("Test_A%", None, &["SELECT"])
    };
    let exact = grant("test_b", None, &["SELECT"]);
    desired.grants.extend([longer, exact]);
    let resource = Resource::new(&cluster, "django");
    assert_eq!(resource.send(ensure(&desired)).await, applied(false));
    let again = resource.send_without_write(ensure(&desired)).await;
    assert_eq!(again, applied(false));
    let mut session = login(primary, "django", "secret").await.unwrap();
    for name in ["test_ab", "test_b", "TEST_c"] {
        let script = format!("CREATE DATABASE {name}; CREATE TABLE {name}.t (id SERIAL)");
        session.run(&script).await;
    }
    assert_errors(&mut session, &[("CREATE DATABASE testxa", 1044)]).await;

    let long = format!("{}_____", "a".repeat(55));
    desired.grants.push(grant(&long, None, &["SELECT"]));
    let mut administrator = admin(&cluster, 0).await;
    for (setting, expected) in [("OFF", "exceeds 64"), ("ON", "partial_revokes is on")] {
        let set = format!("SET GLOBAL partial_revokes = {setting}");
        administrator.run(&set).await;
        let response = resource.send(ensure(&desired)).await;
        assert!(
            matches!(&response, Response::User { problem: Some(it), .. } if it.contains(expected)),
            "{response:?}"
        );
        let again = resource.send_without_write(ensure(&desired)).await;
        assert_eq!(again, response);
        session.run("INSERT INTO test_b.t VALUES ()").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn global_select_reads_new_databases_and_no_password() {
    let cluster = Cluster::start_writable(2).await;
    let desired = User {
        global_privileges: vec!["SELECT".to_owned(), "SHOW VIEW".to_owned()],
        ..user("analyst-password")
    };
    let resource = Resource::new(&cluster, "analyst");
    assert_eq!(resource.send(ensure(&desired)).await, applied(false));
    let later = "CREATE DATABASE later_db; CREATE VIEW later_db.v AS SELECT 1; \
         CREATE TABLE later_db.t (id SERIAL)";
    admin(&cluster, 0).await.run(later).await;
    assert_eq!(resource.send(ensure(&desired)).await, applied(false));
    let again = resource.send_without_write(ensure(&desired)).await;
    assert_eq!(again, applied(false));
    wait_for_replica(&cluster, 1, 0).await;
    cluster.execute(1, wire::Command::ServeReads).await;

    for instance in &cluster.instances {
        let session = login(instance, "analyst", &desired.password.0).await;
        let session = &mut session.unwrap();
        session
            .run("TABLE later_db.t; SHOW CREATE VIEW later_db.v")
            .await;
        session.run(SYS_VIEWS).await;
        let denied = [
            ("TABLE mysql.user", 1142),
            ("TABLE mysql.slave_master_info", 1142),
            ("TABLE performance_schema.log_status", 1227),
            ("TRUNCATE performance_schema.accounts", 1142),
        ];
        assert_errors(session, &denied).await;
        let query = "SELECT DISTINCT CONCAT('SELECT CAST(', column_name, ' AS CHAR) FROM \
             performance_schema.', table_name) FROM information_schema.columns \
             WHERE table_schema = 'performance_schema' \
             AND column_name REGEXP 'sql_text|sample_text|info$|^data$|variable_value'";
        let mut texts = String::new();
        for query in session.rows::<String>(query).await {
            let values: Vec<Option<String>> = session.rows(query).await;
            texts.extend(values.into_iter().flatten());
        }
        assert!(texts.contains("<secret>"));
        // Every password that the agent generates has the first text.
        for password in ["7Qz.", "'s own", "analyst-password"] {
            assert!(!texts.contains(password), "{password}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_read_only_account_cannot_write() {
    let cluster = Cluster::start_writable(1).await;
    let primary = &cluster.instances[0];
    let setup = "CREATE TABLE shop.t (id SERIAL); CREATE PROCEDURE shop.p() DELETE FROM shop.t";
    admin(&cluster, 0).await.run(setup).await;
    let password = std::fs::read_to_string(primary.path("run/reader")).unwrap();
    let mut session = login(primary, "katazuke_reader", &password).await.unwrap();
    let reads = "TABLE shop.t; SHOW REPLICA STATUS; SET transaction_read_only = OFF";
    session.run(reads).await;
    session.run(SYS_VIEWS).await;
    let query = "SELECT DISTINCT security_type FROM information_schema.routines \
         WHERE routine_schema = 'sys'";
    let security: Vec<String> = session.rows(query).await;
    assert_eq!(security, ["INVOKER"]);
    let processes: Vec<Row> = session.rows("SHOW PROCESSLIST").await;
    assert!(processes.len() > 1);
    let denied = [
        ("INSERT INTO shop.t VALUES ()", 1142),
        ("CALL shop.p()", 1370),
        ("ANALYZE TABLE shop.t", 1142),
        ("LOCK TABLES shop.t READ", 1044),
        ("FLUSH TABLES", 1227),
        ("SET GLOBAL read_only = ON", 1227),
        ("ALTER USER USER() IDENTIFIED BY 'other'", 3892),
    ];
    assert_errors(&mut session, &denied).await;
    let as_administrator = login(primary, "katazuke_admin", &password).await;
    assert_eq!(error_code(as_administrator), 1045);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_read_only_account_cannot_block_a_promotion() {
    let cluster = Cluster::start_writable(2).await;
    let replica = &cluster.instances[1];
    cluster.execute(1, wire::Command::ServeReads).await;
    let password = std::fs::read_to_string(replica.path("run/reader")).unwrap();
    let mut session = login(replica, "katazuke_reader", &password).await.unwrap();
    let lock = "BEGIN; SELECT * FROM mysql.slave_master_info FOR SHARE";
    session.run(lock).await;
    cluster.kill_mysqld(0).await;
    cluster.increment_epoch();
    cluster.promote(1, 0).await;
    assert!(session.ping().await.is_err());
}
