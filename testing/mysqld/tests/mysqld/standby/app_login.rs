//! A standby whose application Secret or MySQLUser differs from the replicated account.

use std::fs;

use mysql_async::{Conn, OptsBuilder};
use wire::application::Logins;
use wire::source::SeedMethod;
use wire::sql_object::{Operation, PATH, Request, Sensitive};
use wire::{AgentState, Command};

use crate::tier::source::{Release, Source};
use crate::tier::{CLUSTER_UID, Cluster, sql::Sql, wait::wait_until, wrappers::client_program};

const CREATE_APP: &str =
    r#"CREATE USER app IDENTIFIED BY 'East-1' ATTRIBUTE '{"katazuke_app": "current"}'"#;
const BLOCKS_DEMOTION: &str = "SELECT variable_value LIKE '%Blocked%would lock out%' \
     FROM performance_schema.user_variables_by_thread \
     WHERE variable_name='katazuke_standby' AND variable_value LIKE '%Following%'";

async fn wait_for_warning(standby: &Cluster, words: Option<&str>) {
    let is_expected = |state: &AgentState| match state
        .warnings
        .iter()
        .find(|it| it.reason == "AppSecretDiffers")
    {
        Some(warning) => words.is_some_and(|it| warning.message.contains(it)),
        None => words.is_none(),
    };
    standby.wait_for_state(0, "the warning", is_expected).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_login_postpones_a_demotion_but_no_promotion() {
    let source = Source::start(Release::Default, &["--plugin-load-add=mysql_clone.so"]).await;
    source.run(CREATE_APP).await;
    source
        .run(r#"CREATE USER jobs IDENTIFIED BY 'East-2' ATTRIBUTE '{"katazuke_user": "db/jobs"}'"#)
        .await;
    let standby = Cluster::start_standby(&source, SeedMethod::Clone).await;
    let mut admin = standby.admin(0).await;
    let mut wait_for_verdict = async |expected: bool| {
        wait_until("the announcement", async || {
            admin.value::<bool>(BLOCKS_DEMOTION).await == expected
        })
        .await;
    };
    let instance = &standby.instances[0];
    fs::write(instance.path("app/password"), "East-1").unwrap();
    for (password, differs) in [("East-2", false), ("West-2", true), ("East-2", false)] {
        let request = Request {
            cluster_uid: CLUSTER_UID.to_owned(),
            owner: "db/jobs".to_owned(),
            name: "jobs".to_owned(),
            operation: Operation::ComparePassword {
                password: Sensitive(password.to_owned()),
            },
        };
        let body = serde_json::to_vec(&request).unwrap();
        instance.post(&instance.operator, PATH, body).await.unwrap();
        wait_for_verdict(differs).await;
    }
    for (file, text, words) in [
        ("app/password", "West-1", Some("another password")),
        ("app/password", "East-1", None),
        ("app/user", "web", Some("another user")),
    ] {
        fs::write(instance.path(file), text).unwrap();
        wait_for_warning(&standby, words).await;
        wait_for_verdict(words.is_some()).await;
    }
    standby.set_standby(false);
    standby.enable_writes(0, 0).await;
    wait_for_warning(&standby, None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preflight_warning_ends_once_the_source_has_the_same_password() {
    let source = Source::start(Release::Default, &["--plugin-load-add=mysql_clone.so"]).await;
    source.run(CREATE_APP).await;
    source
        .run("CREATE DATABASE shop; GRANT ALL ON shop.* TO app")
        .await;
    // A check that tried the wrong password would lock the account, and the warning would stay.
    source
        .run("ALTER USER app FAILED_LOGIN_ATTEMPTS 1 PASSWORD_LOCK_TIME 1")
        .await;
    let standby = Cluster::start_standby(&source, SeedMethod::Clone).await;
    let is_warned = |state: &AgentState| {
        let mut warnings = state.warnings.iter();
        warnings.any(|it| it.reason == "SourceAppAccountReplaced")
    };
    standby.wait_for_state(0, "the warning", is_warned).await;
    let password = fs::read_to_string(standby.instances[0].path("app/password")).unwrap();
    let password = password.replace('\\', r"\\").replace('\'', "''");
    source
        .run(&format!("ALTER USER app IDENTIFIED BY '{password}'"))
        .await;
    standby
        .wait_for_state(0, "its end", |it| !is_warned(it))
        .await;
}

/// One failed login would lock the account.
async fn migrated_account_keeps_its_password(plugin: &str) {
    let native = "mysql_native_password=ON";
    let options = ["--plugin-load-add=mysql_clone.so", &format!("--{native}")];
    let source = Source::start(Release::Mysql84, &options).await;
    let create = format!(
        "CREATE USER app IDENTIFIED WITH {plugin} BY 'old' \
         FAILED_LOGIN_ATTEMPTS 1 PASSWORD_LOCK_TIME 1"
    );
    source.run(&create).await;
    let mut standby = Cluster::unstarted_standby(&source, &source.config(SeedMethod::Clone)).await;
    standby.instances[0].append_to_my_cnf(native);
    fs::write(standby.instances[0].path("app/password"), "new").unwrap();
    standby.begin_copy().await;
    standby.wait_for_copy().await;
    standby.open_standby().await;
    // Only a check of the open standby can find this account.
    source.run("CREATE USER later REQUIRE X509").await;
    let is_checked = |it: &AgentState| it.warnings.iter().any(|it| it.message.contains("'later'"));
    standby.wait_for_state(0, "the check", is_checked).await;
    let run = |password: &str, sql: &str| {
        let mut client = client_program("mysql");
        let root = std::env::var("KATAZUKE_MYSQL_ROOT").unwrap();
        client.arg(format!("--plugin-dir={root}/usr/lib/mysql/plugin"));
        client.args(["--user=app", "--host=127.0.0.1", "--ssl-mode=REQUIRED"]);
        client.arg(format!("--port={}", standby.instances[0].mysql_port));
        client.args([format!("--password={password}"), format!("--execute={sql}")]);
        let output = tokio::task::block_in_place(|| client.output()).unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{password}: {error}");
    };
    run("old", "DO 1");

    standby.set_standby(false);
    standby.enable_writes(0, 0).await;
    for _ in 0..2 {
        standby.execute(0, Command::EnsureApp).await;
    }
    let is_reported = |it: &AgentState| match it.application.as_ref().map(|it| &it.logins) {
        Some(Logins::Unchecked { message }) => message.contains("can log in only with"),
        logins => logins == Some(&Logins::Succeeding),
    };
    standby
        .wait_for_state(0, "the login check", is_reported)
        .await;
    run("new", "CREATE TABLE shop.t (id INT PRIMARY KEY)");
    run("old", "INSERT INTO shop.t VALUES (1)");

    let mut admin = standby.admin(0).await;
    let revoke = "REVOKE ALL ON shop.* FROM app";
    admin.run(revoke).await;
    standby.execute(0, Command::EnsureApp).await;
    run("new", "INSERT INTO shop.t VALUES (2)");
    run("old", "INSERT INTO shop.t VALUES (3)");

    fs::write(standby.instances[0].path("app/password"), "newer").unwrap();
    standby.execute(0, Command::EnsureApp).await;
    run("newer", "INSERT INTO shop.t VALUES (4)");
    let query = "SELECT plugin FROM mysql.user WHERE user='app'";
    assert_eq!(admin.value::<String>(query).await, plugin);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migrated_password_that_is_in_the_secret_can_be_revoked() {
    let source = Source::start(Release::Default, &["--plugin-load-add=mysql_clone.so"]).await;
    source.run("CREATE USER app IDENTIFIED BY 'same'").await;
    let mut standby = Cluster::unstarted_standby(&source, &source.config(SeedMethod::Clone)).await;
    fs::write(standby.instances[0].path("app/password"), "same").unwrap();
    standby.begin_copy().await;
    standby.wait_for_copy().await;
    standby.open_standby().await;
    standby.set_standby(false);
    standby.enable_writes(0, 0).await;
    let instance = &standby.instances[0];
    standby.execute(0, Command::EnsureApp).await;
    fs::write(instance.path("app/password"), "next").unwrap();
    standby.execute(0, Command::EnsureApp).await;
    let log_in = |password| {
        let options = OptsBuilder::default()
            .socket(Some(instance.path("run/mysqld.sock").to_string_lossy()))
            .user(Some("app"));
        Conn::new(options.pass(Some(password)))
    };
    log_in("next").await.unwrap();
    let error = log_in("same").await.unwrap_err().to_string();
    assert!(error.contains("1045"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migrated_native_account_is_not_locked() {
    migrated_account_keeps_its_password("mysql_native_password").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migrated_sha256_account_is_not_locked() {
    migrated_account_keeps_its_password("sha256_password").await;
}
