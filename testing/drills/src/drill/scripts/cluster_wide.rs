//! Faults and rollouts that affect several instances.

use serde_json::{Value, json};

use super::super::DrillError;
use super::super::context::DrillContext;
use super::super::run::WRITER_PAUSE_MILLISECONDS;
use super::LONGER_THAN_DETECTION_TIMEOUT;

type ScriptResult = Result<(), DrillError>;

/// Lets a replica on a small machine get within the lag that a planned switchover allows.
const SWITCHOVER_PAUSE_MILLISECONDS: u64 = 80;

/// Waits for the end of a rollout. The writer slows down only for the switchover.
fn finish_rollout(drill: &mut DrillContext<'_>) -> ScriptResult {
    let waiting = format!("waiting to restart {}.", drill.primary()?);
    let epoch = drill.snapshot()?.epoch();
    drill.wait_until("the replicas to be updated", |it| {
        let why = it.summary();
        it.is_ready_and_healthy() || why.contains(&waiting) || why.contains("Switchover rollout-")
    })?;
    drill.writer.set_pause(SWITCHOVER_PAUSE_MILLISECONDS)?;
    drill.wait_until("the switchover", |it| {
        it.is_ready_and_healthy() || it.epoch() > epoch
    })?;
    drill.writer.set_pause(WRITER_PAUSE_MILLISECONDS)?;
    drill.wait_until_healthy().map(drop)
}

/// Changing a static variable restarts the instances in turn, the primary last.
pub(crate) fn rolling_restart(drill: &mut DrillContext<'_>) -> ScriptResult {
    let setting = format!("{}", 200 + drill.initial.version() % 100);
    drill.set_config("back_log", &json!(setting))?;
    drill.wait_for_status("the roll-out to be reported", |snapshot| {
        !snapshot.is_condition_true("Ready") || !snapshot.is_condition_true("Healthy")
    })?;
    finish_rollout(drill)?;
    let changes = drill.snapshot()?.epoch() - drill.initial.epoch();
    match changes {
        1 => Ok(()),
        other => Err(DrillError::Assertion(format!(
            "the primary changed {other} times during a rollout; expected once"
        ))),
    }
}

/// Kills the primary during a rollout. All instances must still get the new config.
pub(crate) fn rolling_restart_and_failover(drill: &mut DrillContext<'_>) -> ScriptResult {
    let setting = format!("{}", 300 + drill.initial.version() % 100);
    drill.set_config("back_log", &json!(setting))?;
    let query = "SELECT @@back_log";
    let replica = drill.replicas()?.pop().unwrap_or_default();
    drill.wait_for_query_result(&replica, query, &setting)?;
    let primary = drill.primary()?;
    drill.kill_mysqld(&primary)?;
    drill.wait_for_writes()?;
    finish_rollout(drill)?;
    for pod in drill.pods()? {
        let pod = pod.metadata.name.unwrap_or_default();
        drill.wait_for_query_result(&pod, query, &setting)?;
    }
    Ok(())
}

/// An invalid setting must not restart any instance.
pub(crate) fn bad_config(drill: &mut DrillContext<'_>) -> ScriptResult {
    let uids = |drill: &DrillContext<'_>| -> Result<Vec<Option<String>>, DrillError> {
        let pods = drill.pods()?.into_iter();
        Ok(pods.map(|pod| pod.metadata.uid).collect())
    };
    let before = uids(drill)?;
    drill.set_config("no_such_setting", &json!("1"))?;
    drill.wait_for_status("the setting to be reported", |snapshot| {
        snapshot.summary().contains("no_such_setting")
    })?;
    drill.hold_fault(LONGER_THAN_DETECTION_TIMEOUT);
    if uids(drill)? != before {
        return Err(DrillError::Assertion(
            "a Pod was replaced although the config is invalid".to_owned(),
        ));
    }
    drill.wait_for_writes()?;
    drill.set_config("no_such_setting", &Value::Null)
}

pub(crate) fn all_killed(drill: &mut DrillContext<'_>) -> ScriptResult {
    for pod in drill.pods()? {
        let name = pod.metadata.name.unwrap_or_default();
        drill.kill_mysqld(&name)?;
    }
    drill
        .wait_for_status("the failure to be reported", |snapshot| {
            !snapshot.is_condition_true("Available")
        })
        .map(drop)
}

/// All nodes, including the operators', lose power and unsynced data.
pub(crate) fn all_power_loss(drill: &mut DrillContext<'_>) -> ScriptResult {
    let nodes = drill.harness.cluster.nodes();
    for node in &nodes {
        drill.power_loss(node)?;
    }
    drill.undo_faults()
}

pub(crate) fn failover_twice(drill: &mut DrillContext<'_>) -> ScriptResult {
    let first = drill.primary()?;
    drill.kill_mysqld(&first)?;
    drill.wait_for_failover()?;
    let second = drill.primary()?;
    let epoch = drill.snapshot()?.epoch();
    drill.kill_mysqld(&second)?;
    drill
        .wait_until("the second change or restart", |snapshot| {
            snapshot.epoch() > epoch || !snapshot.is_condition_true("Available")
        })
        .map(drop)
}
