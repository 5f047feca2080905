//! A standby and transactions or sources that have its own server ID.

use wire::source::{SeedMethod, SourceLink, SourceState};

use crate::tier::source::{Release, Source};
use crate::tier::{Cluster, sql::Sql};

/// As when the peer region returns a transaction that the instance has rolled back.
#[tokio::test(flavor = "multi_thread")]
async fn applies_a_transaction_with_its_server_id_but_refuses_such_a_source() {
    let mut source = Source::start(Release::Default, &["--plugin-load-add=mysql_clone.so"]).await;
    let schema = "CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY)";
    source.run(schema).await;
    let standby = Cluster::start_standby(&source, SeedMethod::Clone).await;

    source.run("SET GLOBAL server_id=100").await;
    source.run("INSERT INTO d.t VALUES (1)").await;
    let restore = format!("SET GLOBAL server_id={}", source.port);
    source.run(&restore).await;
    source.run("INSERT INTO d.t VALUES (2)").await;
    standby.wait_until_applied_from(&source).await;
    let mut admin = standby.admin(0).await;
    let query = "SELECT @@server_id, id FROM d.t ORDER BY id";
    let rows: Vec<(u32, u32)> = admin.rows(query).await;
    assert_eq!(rows, [(100, 1), (100, 2)]);

    source.stop().await;
    source.options.push("--server-id=100".to_owned());
    source.resume().await;
    let is_refused = |link: &SourceLink| {
        matches!(&link.state, SourceState::Stopped { message }
            if message.contains("both have server_id 100"))
    };
    standby.wait_for_source("the refusal", is_refused).await;
    let query = "SELECT service_state FROM performance_schema.replication_connection_status \
         WHERE channel_name='katazuke_source'";
    let receivers: Vec<String> = admin.rows(query).await;
    assert_eq!(receivers, ["OFF"]);
}
