//! Declared databases and their init scripts.

use syntax::quote;
use wire::sql_object::{Database, InitScript, InitState, Operation, Response, Sensitive};

use super::{AWKWARD, Resource, rows};
use crate::tier::wait::{retry, wait_for_rows, wait_for_warning};
use crate::tier::{Cluster, sql::Sql};
use crate::user_sql::{admin, switch_over, wait_for_replica};

const APPLIED: Response = Response::Database { init: None };

fn ensure(database: &Database) -> Operation {
    Operation::EnsureDatabase(database.clone())
}

fn with_script(attempt: u32, text: &str) -> Database {
    Database {
        init_attempt: Some(attempt),
        init_script: Some(InitScript {
            text: Sensitive(text.to_owned()),
            is_secret: false,
        }),
        ..Database::default()
    }
}

const fn init(state: InitState) -> Response {
    Response::Database { init: Some(state) }
}

/// Repeats the request while the script is running.
async fn run_script(resource: Resource<'_>, desired: &Database) -> Response {
    retry(async || {
        let response = resource.send(ensure(desired)).await;
        if response == init(InitState::Running) {
            return Err("the script is still running".to_owned());
        }
        Ok(response)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn manages_only_its_own_or_adopted_databases() {
    let cluster = Cluster::start_writable(1).await;
    admin(&cluster, 0).await.run("CREATE DATABASE legacy").await;
    let mut desired = Database::default();
    for name in ["legacy", "shop"] {
        let resource = Resource::new(&cluster, name);
        let response = resource.send_without_write(ensure(&desired)).await;
        assert_eq!(response, Response::NotAdopted);
        resource.send_without_write(Operation::DropDatabase).await;
    }
    let resource = Resource::new(&cluster, AWKWARD);
    desired.character_set = Some("klingon".to_owned());
    let message = "failed to look up the character set: ERROR 1115 (42000): Unknown character \
                   set: 'klingon'"
        .to_owned();
    let response = resource.send_without_write(ensure(&desired)).await;
    assert_eq!(response, Response::Failed { message });
    let collation = format!(
        "SELECT default_collation_name FROM information_schema.schemata WHERE schema_name = {}",
        quote::literal(AWKWARD)
    );
    for (character_set, requested, expected) in [
        ("utf8", None, "utf8mb3_general_ci"),
        ("binary", None, "binary"),
        ("utf8mb4", Some("utf8mb4_bin"), "utf8mb4_bin"),
        ("utf8mb4", None, "utf8mb4_bin"),
    ] {
        desired.character_set = Some(character_set.to_owned());
        desired.collation = requested.map(str::to_owned);
        assert_eq!(resource.send(ensure(&desired)).await, APPLIED);
        assert_eq!(resource.send_without_write(ensure(&desired)).await, APPLIED);
        assert_eq!(rows(&cluster, 0, &collation).await, [expected]);
    }
    let other = resource.with_owner("uid-2");
    other.send_without_write(Operation::DropDatabase).await;

    desired.adopt = true;
    for name in [AWKWARD, "legacy", "shop", "mysql"] {
        let resource = Resource::new(&cluster, name);
        let response = resource.send(ensure(&desired)).await;
        assert_eq!(response == APPLIED, name != "mysql", "{response:?}");
        let response = resource.send(Operation::DropDatabase).await;
        assert_eq!(response == Response::Done, name != "shop", "{response:?}");
    }
    assert_eq!(
        rows(&cluster, 0, "SHOW DATABASES").await,
        [
            "information_schema",
            "mysql",
            "performance_schema",
            "shop",
            "sys"
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn init_sql_runs_once_and_only_in_its_database() {
    let settings = ["slow_query_log=ON", "long_query_time=0.2"];
    let cluster = Cluster::start_writable_with(1, &settings).await;
    let resource = Resource::new(&cluster, AWKWARD);
    let database = quote::identifier(AWKWARD);
    let script = "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT); SELECT 1;
        CREATE TRIGGER up BEFORE INSERT ON t FOR EACH ROW BEGIN SET NEW.v = UPPER(NEW.v); END;
        START TRANSACTION; INSERT INTO t (v) VALUES ('ü;'); -- no COMMIT\n";
    let desired = with_script(1, script);
    let without_script = Database {
        init_script: None,
        ..desired.clone()
    };
    let response = resource.send(ensure(&without_script)).await;
    assert_eq!(response, init(InitState::ScriptNeeded));
    assert_eq!(
        run_script(resource, &desired).await,
        init(InitState::Succeeded)
    );
    let response = resource.send_without_write(ensure(&desired)).await;
    assert_eq!(response, init(InitState::Succeeded));
    let resource = resource.with_owner("uid-after-restore");
    assert_eq!(
        run_script(resource, &desired).await,
        init(InitState::Succeeded)
    );
    let insert = format!("INSERT INTO {database}.t (v) VALUES ('later')");
    admin(&cluster, 0).await.run(&insert).await;
    let values = format!("SELECT v FROM {database}.t ORDER BY id");
    assert_eq!(rows(&cluster, 0, &values).await, ["Ü;", "LATER"]);

    for (attempt, (statement, code)) in (2..).zip([
        ("DROP DATABASE shop", "1044"),
        ("SET sql_log_bin = 0", "1227"),
        ("DELETE FROM mysql.katazuke_databases", "1142"),
    ]) {
        let desired = with_script(attempt, &format!("SELECT 1; {statement}; DROP TABLE t"));
        let response = run_script(resource, &desired).await;
        assert!(
            format!("{response:?}").contains(&format!("ERROR {code}")),
            "{response:?}"
        );
        assert_eq!(
            resource.send_without_write(ensure(&desired)).await,
            response
        );
    }
    assert_eq!(rows(&cluster, 0, &values).await.len(), 2);

    let mut desired = with_script(5, "SELECT SLEEP(0.3) AS hunter2; hunter2");
    desired.init_script.as_mut().unwrap().is_secret = true;
    let error =
        "ERROR 1064 (42000), whose text is in the table mysql.katazuke_databases".to_owned();
    let failed = init(InitState::Failed { attempt: 5, error });
    assert_eq!(run_script(resource, &desired).await, failed);
    let accounts = "SELECT account_locked FROM mysql.user WHERE user LIKE 'katazuke_init%'";
    assert_eq!(rows(&cluster, 0, accounts).await, ["Y"]);
    assert_eq!(resource.send(Operation::DropDatabase).await, Response::Done);
    assert_eq!(rows(&cluster, 0, accounts).await, [""; 0]);
    assert!(!cluster.instances[0].log().contains("hunter2"));
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_init_sql_is_not_repeated_by_the_next_primary() {
    let cluster = Cluster::start_writable(2).await;
    let resource = Resource::new(&cluster, "orders");
    let insert = "CREATE TABLE IF NOT EXISTS t (id SERIAL PRIMARY KEY); INSERT INTO t VALUES ()";
    let desired = with_script(1, &format!("{insert}; DO SLEEP(600)"));
    assert_eq!(
        resource.send(ensure(&desired)).await,
        init(InitState::Running)
    );
    let count = "SELECT COUNT(*) FROM orders.t";
    wait_for_rows(&mut admin(&cluster, 1).await, count, &["1"]).await;

    switch_over(&cluster, 0, 1).await;
    let resource = resource.on(1);
    let response = resource.send_without_write(ensure(&desired)).await;
    assert_eq!(response, init(InitState::Interrupted { attempt: 1 }));
    let response = run_script(resource, &with_script(2, insert)).await;
    assert_eq!(response, init(InitState::Succeeded));
    wait_for_replica(&cluster, 0, 1).await;
    assert_eq!(rows(&cluster, 0, count).await, ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn definers_follow_a_change_of_partial_revokes() {
    let cluster = Cluster::start_writable(2).await;
    let script = "CREATE TABLE t (id SERIAL); CREATE TABLE audit (id SERIAL); \
         CREATE TRIGGER log AFTER INSERT ON t FOR EACH ROW INSERT INTO audit VALUES ()";
    for name in ["my_db", "m%"] {
        let response = run_script(Resource::new(&cluster, name), &with_script(1, script)).await;
        assert_eq!(response, init(InitState::Succeeded));
    }
    let granted = "SELECT db FROM mysql.db WHERE user LIKE 'katazuke_init%' ORDER BY db";
    let mut primary = admin(&cluster, 0).await;
    let mut replica = admin(&cluster, 1).await;
    for (setting, expected) in [("ON", &["my_db"][..]), ("OFF", &[r"m\%", r"my\_db"])] {
        let set = format!("SET GLOBAL partial_revokes = {setting}");
        replica.run(&set).await;
        // A commit ends the agent's idle delay.
        primary
            .run(format!("{set}; CREATE DATABASE `{setting}`"))
            .await;
        wait_for_rows(&mut primary, granted, expected).await;
        primary.run("INSERT INTO my_db.t VALUES ()").await;
        wait_for_rows(&mut replica, granted, expected).await;
        if setting == "ON" {
            let warning = wait_for_warning(&cluster, 0, "InitSQLDefinerLacksPrivileges").await;
            assert!(warning.contains("the database m% "), "{warning}");
        }
    }
    wait_for_replica(&cluster, 1, 0).await;
}
