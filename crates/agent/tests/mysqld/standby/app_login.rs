//! A standby whose application Secret or MySQLUser differs from the replicated account.

use std::fs;

use mysql_async::prelude::Queryable;
use wire::AgentState;
use wire::source::SeedMethod;
use wire::sql_object::{Operation, PATH, Request, Sensitive};

use crate::tier::backup::wait_until;
use crate::tier::source::{Release, Source};
use crate::tier::{CLUSTER_UID, Cluster};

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
    let mut admin = standby.instances[0].admin_client().await.unwrap();
    let mut wait_for_verdict = async |expected: bool| {
        wait_until("the announcement", async || {
            admin.query_first(BLOCKS_DEMOTION).await.unwrap() == Some(expected)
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
