//! The demo's last step: enables backups, drops a table and restores to just before the DROP.

use api::{MySQLCluster, RESTORED, VERIFIED};
use kube::{Api, api::PostParams};
use serde_json::json;

use super::{DemoError, delete_cluster};
use testbed::harness::{MysqlClusterName, StatusSnapshot, TestHarness, WaitOptions};
use testbed::terminal::Terminal;

const STEP_SECONDS_MAX: u64 = 300;
const STORE_PVC: &str = "backups";
const ROWS_QUERY: &str = "SELECT GROUP_CONCAT(item ORDER BY id SEPARATOR ', ') FROM orders";

pub(super) fn drop_table_and_restore(
    harness: &TestHarness,
    name: &MysqlClusterName,
    terminal: &mut Terminal,
) -> Result<(), DemoError> {
    let store = json!({"url": format!("pvc://{STORE_PVC}")});
    let claim = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": STORE_PVC, "namespace": name.namespace},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "4Gi"}}},
    });
    harness.apply_text(&claim.to_string())?;
    let backup = json!({"store": store, "archiveEvery": "1s"});
    harness.patch_cluster(name, json!({"spec": {"backup": backup}}))?;
    let source = wait_for_condition(harness, name, VERIFIED, terminal)?;
    terminal.log(&format!(
        "enabled backups to PVC {STORE_PVC}; the first one is verified"
    ));

    let mut session = harness.app_session(name, source.primary().unwrap_or_default())?;
    session.run("CREATE TABLE orders (id INT PRIMARY KEY, item TEXT)")?;
    session.run("INSERT INTO orders VALUES (1, 'broom'), (2, 'bucket'), (3, 'mop')")?;
    let expected = session.query_value(ROWS_QUERY)?;
    let time = jiff::Timestamp::now();
    session.run("DROP TABLE orders")?;
    terminal.log(&format!(
        "wrote three rows, then ran DROP TABLE orders after {time}"
    ));

    let restored = MysqlClusterName::new(&name.namespace, "restored");
    let mut cluster = MySQLCluster::new(&restored.name, source.resource.spec);
    (cluster.spec.replicas, cluster.spec.backup) = (1, None);
    cluster.spec.restore = Some(api::RestoreSpec {
        store: api::StoreSpec {
            url: format!("pvc://{STORE_PVC}"),
            ..api::StoreSpec::default()
        },
        cluster: name.to_string(),
        time: Some(time.to_string()),
        ..api::RestoreSpec::default()
    });
    let clusters = Api::namespaced(harness.client(), &name.namespace);
    let started = terminal.seconds();
    let parameters = PostParams::default();
    harness.api_request(
        format!("create {restored}"),
        clusters.create(&parameters, &cluster),
    )?;
    let status = wait_for_condition(harness, &restored, RESTORED, terminal)?;
    let seconds = terminal.seconds() - started;
    let primary = status.primary().unwrap_or_default();
    let found = harness
        .app_session(&restored, primary)?
        .query_value(ROWS_QUERY)?;
    if found != expected {
        return Err(DemoError::RestoredRowsDiffer { expected, found });
    }
    terminal.log(&format!(
        "restored that time into {restored} in {seconds:.1} s; orders has: {found}"
    ));
    delete_cluster(harness, &restored, terminal)
}

fn wait_for_condition(
    harness: &TestHarness,
    name: &MysqlClusterName,
    condition: &str,
    terminal: &mut Terminal,
) -> Result<StatusSnapshot, DemoError> {
    let wait = WaitOptions {
        what: &format!("{name} to be {condition}"),
        seconds_max: STEP_SECONDS_MAX,
    };
    let is_met = |it: &StatusSnapshot| it.is_condition_true(condition) && it.is_ready_and_healthy();
    Ok(harness.wait_until(&wait, terminal, name, is_met)?)
}
