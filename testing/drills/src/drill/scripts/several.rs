//! Several faults at once.

use serde_json::{Value, json};

use super::super::DrillError;
use super::super::scene::Scene;
use super::LONGER_THAN_SILENCE;

type Done = Result<(), DrillError>;

/// A changed setting restarts one after another, the primary last.
pub(crate) fn rolling_restart(scene: &mut Scene<'_>) -> Done {
    let setting = format!("{}", 200 + scene.first.version() % 100);
    scene.set("max_connections", &json!(setting))?;
    scene.until_said("the roll-out to be told", |picture| {
        !picture.is("Ready") || !picture.is("Healthy")
    })?;
    scene.until_healthy()?;
    let changes = scene.look()?.epoch() - scene.first.epoch();
    match changes {
        1 => Ok(()),
        other => Err(DrillError::NotSo(format!(
            "the primary changed {other} times in a roll-out; once is what it takes"
        ))),
    }
}

/// A roll-out is half done when the primary dies: it goes on with another one,
/// and nobody is left with the older spec.
pub(crate) fn rolling_restart_and_failover(scene: &mut Scene<'_>) -> Done {
    let setting = format!("{}", 300 + scene.first.version() % 100);
    scene.set("max_connections", &json!(setting))?;
    let query = "SELECT @@max_connections";
    let replica = scene.replicas()?.pop().unwrap_or_default();
    scene.until_value(&replica, query, &setting)?;
    let primary = scene.primary()?;
    scene.kill_mysqld(&primary)?;
    scene.until_writes_flow()?;
    scene.until_healthy()?;
    for pod in scene.pods()? {
        let pod = pod.metadata.name.unwrap_or_default();
        scene.until_value(&pod, query, &setting)?;
    }
    Ok(())
}

/// A setting that mysqld refuses: no instance is restarted for it.
pub(crate) fn bad_config(scene: &mut Scene<'_>) -> Done {
    let uids = |scene: &Scene<'_>| -> Result<Vec<Option<String>>, DrillError> {
        let pods = scene.pods()?.into_iter();
        Ok(pods.map(|pod| pod.metadata.uid).collect())
    };
    let before = uids(scene)?;
    scene.set("no_such_setting", &json!("1"))?;
    scene.until_said("the setting to be named", |picture| {
        picture.sentence().contains("no_such_setting")
    })?;
    scene.hold(LONGER_THAN_SILENCE);
    if uids(scene)? != before {
        return Err(DrillError::NotSo(
            "a Pod was replaced for a setting that mysqld does not start with".to_owned(),
        ));
    }
    scene.until_writes_flow()?;
    scene.set("no_such_setting", &Value::Null)
}

pub(crate) fn all_killed(scene: &mut Scene<'_>) -> Done {
    for pod in scene.pods()? {
        let name = pod.metadata.name.unwrap_or_default();
        scene.kill_mysqld(&name)?;
    }
    scene
        .until_said("the loss to be told", |picture| !picture.is("Available"))
        .map(drop)
}

/// All nodes lose power with what was not synced, the operator's as well.
pub(crate) fn all_power_loss(scene: &mut Scene<'_>) -> Done {
    let nodes = scene.stage.cluster.nodes();
    for node in &nodes {
        scene.power_loss(node)?;
    }
    scene.heal()
}

pub(crate) fn failover_twice(scene: &mut Scene<'_>) -> Done {
    let first = scene.primary()?;
    scene.kill_mysqld(&first)?;
    scene.until_failed_over()?;
    let second = scene.primary()?;
    let epoch = scene.look()?.epoch();
    scene.kill_mysqld(&second)?;
    scene
        .until("the second change or restart", |picture| {
            picture.epoch() > epoch || !picture.is("Available")
        })
        .map(drop)
}
