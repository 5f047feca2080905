//! Creates the MySQLCluster of examples/shop.yaml.

use api::MySQLCluster;
use kube::Api;
use kube::api::PostParams;

use super::DemoError;
use testbed::harness::{Environment, MysqlClusterName, StatusSnapshot, TestHarness, WaitOptions};
use testbed::terminal::Terminal;

/// Embedded, so that `demo --context` needs no checkout.
const MANIFEST: &str = include_str!("../../../../examples/shop.yaml");
const STATUS_SECONDS_MAX: u64 = 120;
/// Includes pulling the image on each node.
const READY_SECONDS_MAX: u64 = 600;

/// Returns the seconds until the cluster was Healthy.
pub fn create<C: Environment>(
    harness: &TestHarness<C>,
    name: &MysqlClusterName,
    mysql_image: &str,
    terminal: &mut Terminal,
) -> Result<f64, DemoError> {
    let mut cluster: MySQLCluster = serde_yaml_ng::from_str(MANIFEST)?;
    cluster.metadata.namespace = Some(name.namespace.clone());
    cluster.metadata.name = Some(name.name.clone());
    cluster.spec.image = mysql_image.to_owned();
    terminal.log(&format!(
        "creating MySQLCluster {name} from examples/shop.yaml with {mysql_image}"
    ));
    let started = terminal.seconds();
    let clusters = Api::namespaced(harness.client(), &name.namespace);
    harness.api_request(
        format!("create {name}"),
        clusters.create(&PostParams::default(), &cluster),
    )?;
    let what = format!("a Katazuke operator to reconcile {name}");
    let wait = WaitOptions {
        what: &what,
        seconds_max: STATUS_SECONDS_MAX,
    };
    harness.wait_until(&wait, terminal, name, StatusSnapshot::is_current)?;
    let what = format!("{name} to be Healthy");
    let wait = WaitOptions {
        what: &what,
        seconds_max: READY_SECONDS_MAX,
    };
    harness.wait_until(&wait, terminal, name, StatusSnapshot::is_ready_and_healthy)?;
    let seconds = terminal.seconds() - started;
    terminal.log(&format!("{name} is Healthy after {seconds:.1} s"));
    Ok(seconds)
}
