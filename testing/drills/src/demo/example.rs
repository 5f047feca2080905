//! Creates the MySQLCluster of examples/shop.yaml.

use api::MySQLCluster;
use kube::Api;
use kube::api::PostParams;

use super::DemoError;
use testbed::stage::{Environment, Name, Picture, Stage, Wait};
use testbed::terminal::Terminal;

/// Embedded, so that `demo --context` needs no checkout.
const MANIFEST: &str = include_str!("../../../../examples/shop.yaml");
const STATUS_SECONDS_MAX: u64 = 120;
/// Includes pulling the image on each node.
const READY_SECONDS_MAX: u64 = 600;

/// Returns the seconds until the cluster was Healthy.
pub(super) fn create<C: Environment>(
    stage: &Stage<C>,
    name: &Name,
    mysql_image: &str,
    terminal: &mut Terminal,
) -> Result<f64, DemoError> {
    let mut cluster: MySQLCluster = serde_yaml_ng::from_str(MANIFEST)?;
    cluster.metadata.namespace = Some(name.namespace.clone());
    cluster.metadata.name = Some(name.name.clone());
    cluster.spec.image = mysql_image.to_owned();
    terminal.say(&format!(
        "creating MySQLCluster {name} from examples/shop.yaml with {mysql_image}"
    ));
    let started = terminal.seconds();
    let clusters = Api::namespaced(stage.client(), &name.namespace);
    stage.ask(
        format!("create {name}"),
        clusters.create(&PostParams::default(), &cluster),
    )?;
    let what = format!("a Katazuke operator to reconcile {name}");
    let wait = Wait {
        what: &what,
        seconds_max: STATUS_SECONDS_MAX,
    };
    stage.wait_until(&wait, terminal, name, Picture::is_current)?;
    let what = format!("{name} to be Healthy");
    let wait = Wait {
        what: &what,
        seconds_max: READY_SECONDS_MAX,
    };
    stage.wait_until(&wait, terminal, name, Picture::is_settled)?;
    let seconds = terminal.seconds() - started;
    terminal.say(&format!("{name} is Healthy after {seconds:.1} s"));
    Ok(seconds)
}
