//! Faults and rollouts that affect several instances.

use serde_json::{Value, json};

use super::super::DrillError;
use super::super::scene::Scene;
use super::LONGER_THAN_SILENCE;

type Done = Result<(), DrillError>;

/// A config change restarts the instances in turn, the primary last.
pub(crate) fn rolling_restart(scene: &mut Scene<'_>) -> Done {
    let setting = format!("{}", 200 + scene.first.version() % 100);
    scene.set("max_connections", &json!(setting))?;
    scene.until_said("the roll-out to be reported", |picture| {
        !picture.is("Ready") || !picture.is("Healthy")
    })?;
    scene.until_healthy()?;
    let changes = scene.look()?.epoch() - scene.first.epoch();
    match changes {
        1 => Ok(()),
        other => Err(DrillError::NotSo(format!(
            "the primary changed {other} times during a rollout; expected once"
        ))),
    }
}

/// Kills the primary during a rollout. All instances must still get the new config.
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

/// An invalid setting must not restart any instance.
pub(crate) fn bad_config(scene: &mut Scene<'_>) -> Done {
    let uids = |scene: &Scene<'_>| -> Result<Vec<Option<String>>, DrillError> {
        let pods = scene.pods()?.into_iter();
        Ok(pods.map(|pod| pod.metadata.uid).collect())
    };
    let before = uids(scene)?;
    scene.set("no_such_setting", &json!("1"))?;
    scene.until_said("the setting to be reported", |picture| {
        picture.sentence().contains("no_such_setting")
    })?;
    scene.hold(LONGER_THAN_SILENCE);
    if uids(scene)? != before {
        return Err(DrillError::NotSo(
            "a Pod was replaced although the config is invalid".to_owned(),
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
        .until_said("the failure to be reported", |picture| {
            !picture.is("Available")
        })
        .map(drop)
}

/// All nodes, including the operators', lose power and unsynced data.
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
