//! A standby resumes after the correction of an applier error, and is then compared again.

use mysql_async::prelude::Queryable;
use wire::source::{Comparison, SeedMethod, SourceLink, SourceState};

use super::compare::{assert_equal, corrupt, mirror_test_accounts};
use crate::tier::source::{Release, Source};
use crate::tier::{Cluster, sql::Sql, wait::wait_until};

const ER_OPTION_PREVENTS_STATEMENT: u16 = 1290;

/// Follows the guide. The statement is logged, so that it would reach the standby's replicas.
async fn correct(standby: &Cluster, statement: &str) {
    let mut admin = standby.admin(0).await;
    wait_until("the correction", async || {
        let allow = "SET GLOBAL super_read_only=OFF";
        admin.run(allow).await;
        match admin.query_drop(statement).await {
            Ok(()) => true,
            Err(mysql_async::Error::Server(it)) if it.code == ER_OPTION_PREVENTS_STATEMENT => false,
            Err(error) => panic!("{error}"),
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_resumes_replication_and_is_verified() {
    let source = Source::start(Release::Default, &["--plugin-load-add=mysql_clone.so"]).await;
    let schema = "CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)";
    source.run(schema).await;
    let standby = Cluster::start_standby(&source, SeedMethod::Clone).await;
    mirror_test_accounts(&source, &standby).await;
    assert_equal(&standby).await;

    corrupt(&standby, "INSERT INTO d.t VALUES (1), (2)").await;
    source.run("INSERT INTO d.t VALUES (1)").await;
    let is_stopped = |link: &SourceLink| {
        matches!(&link.state, SourceState::Stopped { message }
            if message.contains("error 1062") && message.ends_with("#an-applier-error"))
            && matches!(link.comparison, Some(Comparison::Pending { .. }))
    };
    standby.wait_for_source("the error", is_stopped).await;

    correct(&standby, "DELETE FROM d.t WHERE id = 1").await;
    standby.wait_until_applied_from(&source).await;
    let is_found = |link: &SourceLink| {
        link.state == SourceState::Following
            && matches!(link.comparison, Some(Comparison::Different { .. }))
    };
    standby.wait_for_source("the other row", is_found).await;
    correct(&standby, "DELETE FROM d.t WHERE id = 2").await;
    assert_equal(&standby).await;
}
