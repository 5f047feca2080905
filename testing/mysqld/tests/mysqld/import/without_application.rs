//! An import into a cluster whose application account cannot log in through the socket.

use dump::Account::Administrator;
use dump::{ExistingTables, Target};

use super::programs::AgentClient;
use crate::tier::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn import_needs_no_login_as_the_application() {
    let cluster = Cluster::start_writable(1).await;
    let client = AgentClient(&cluster, 0);
    let query = async |database| Target::query(&client, database, ExistingTables::Keep).await;
    let dump = b"CREATE TABLE t (id SERIAL);\nCREATE VIEW v AS SELECT id FROM t;\n".as_slice();
    client.query(Administrator, "RENAME USER app TO app@'127.%'");
    let error = query(None).await.unwrap_err().to_string();
    assert!(error.contains("add --database"), "{error}");
    let target = query(Some("shop")).await.unwrap();
    let report = dump::check(&client, &target, dump).await.unwrap();
    assert_eq!(report.obstacles(), [""; 0]);
    dump::import(&client, &target, &report, dump).await.unwrap();
    let definers = "SELECT definer FROM information_schema.views WHERE table_schema='shop'";
    assert_eq!(client.query(Administrator, definers), "app@127.%\n");

    client.query(Administrator, "DROP DATABASE shop; DROP USER app@'127.%'");
    let target = query(Some("shop")).await.unwrap();
    let report = dump::check(&client, &target, dump).await.unwrap();
    let obstacles = report.obstacles().concat();
    assert!(obstacles.contains("no application account"), "{obstacles}");
}
