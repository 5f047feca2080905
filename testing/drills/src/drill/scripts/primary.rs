//! Faults of the primary.

use nix::sys::signal::Signal;

use super::super::DrillError;
use super::super::context::DrillContext;
use super::{LONGER_THAN_DETECTION_TIMEOUT, OBSERVATION_PERIOD};

type ScriptResult = Result<(), DrillError>;

/// Enough for mysqld to run, but not for a large allocation.
const MEMORY_LEFT_BYTES: u64 = 16 * 1024 * 1024;
/// Free space left on a filled disk.
const DISK_LEFT_BYTES: u64 = 64 * 1024;

pub(crate) fn kill_mysqld(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.kill_mysqld(&primary)?;
    drill.wait_for_failover()?;
    drill.wait_for_event("FailoverCompleted")
}

pub(crate) fn delete_pod(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.kubectl(&["delete", "pod", &primary, "--wait=false"])?;
    drill.wait_for_failover()?;
    drill.wait_for_event("SwitchoverCompleted")
}

pub(crate) fn force_delete_pod(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.force_delete(&primary)?;
    drill.wait_for_failover().map(drop)
}

/// Freezes only mysqld, so its agent reports it as unresponsive.
pub(crate) fn freeze_mysqld(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.freeze_mysqld(&primary)?;
    drill.wait_for_failover()?;
    drill.wait_for_event("FailoverCompleted")
}

/// The old primary must not acknowledge writes after its node thaws.
pub(crate) fn freeze_node(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let node = drill.node_of(&primary)?;
    drill.freeze_node(&node)?;
    drill.wait_for_failover()?;
    drill.wait_for_writes()?;
    drill.hold_fault(OBSERVATION_PERIOD);
    Ok(())
}

pub(crate) fn isolate(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let node = drill.node_of(&primary)?;
    drill.isolate_node(&node)?;
    drill.wait_for_failover()?;
    drill.wait_for_writes()?;
    drill.hold_fault(OBSERVATION_PERIOD);
    Ok(())
}

/// Partitions the primary from its replicas while the operator can reach all instances.
pub(crate) fn cut_replication(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    for replica in drill.replicas()? {
        drill.partition_pods(&primary, &replica)?;
    }
    drill.wait_for_writes()
}

/// Partitions the primary from the operators only. Writes must continue without a failover.
pub(crate) fn cut_operator(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.partition_from_operators(&primary)?;
    drill.wait_for_status("situation PrimaryUnclear", |snapshot| {
        snapshot.situation() == "PrimaryUnclear"
    })?;
    drill.hold_fault(LONGER_THAN_DETECTION_TIMEOUT);
    drill.wait_for_writes()?;
    let before = drill.initial.epoch();
    let now = drill.snapshot()?.epoch();
    if before == now {
        Ok(())
    } else {
        Err(DrillError::Assertion(format!(
            "the primary was changed (epoch {before} to {now}) although only the operator was cut off"
        )))
    }
}

pub(crate) fn node_power_loss(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let node = drill.node_of(&primary)?;
    drill.power_loss(&node)?;
    drill.wait_for_failover()?;
    drill.wait_for_writes()
}

pub(crate) fn disk_lost(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.wipe_disk(&primary)?;
    drill.wait_for_failover()?;
    drill.wait_for_writes()
}

/// Kills the primary while commits await acknowledgement. They must stay invisible until
/// replicated.
pub(crate) fn restart_with_waiters(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    for replica in drill.replicas()? {
        drill.freeze_mysqld(&replica)?;
    }
    drill.hold_fault(std::time::Duration::from_secs(2));
    drill.kill_mysqld(&primary)?;
    drill
        .wait_for_status("the primary to be unavailable", |snapshot| {
            !snapshot.is_condition_true("Available")
        })
        .map(drop)
}

/// A clean shutdown would return success to commits that still await acknowledgement (fact 5), so
/// the signal must end in a kill. The check of the acknowledged rows shows that.
pub(crate) fn shutdown_with_waiters(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    for replica in drill.replicas()? {
        drill.partition_pods(&primary, &replica)?;
    }
    drill.hold_fault(std::time::Duration::from_secs(2));
    let processes = drill.processes(&primary)?;
    processes.signal_mysqld(Signal::SIGTERM)?;
    drill.wait_for_mysqld_exit(&processes)?;
    drill.undo_faults()?;
    drill.wait_for_writes()
}

pub(crate) fn disk_full(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.fill_disk(&primary, DISK_LEFT_BYTES)?;
    // Whoever has room takes over while the volume is still full.
    drill.wait_for_failover()?;
    drill.wait_for_event("DiskFull")?;
    drill.wait_for_writes()?;
    drill.hold_fault(LONGER_THAN_DETECTION_TIMEOUT);
    Ok(())
}

/// Exhausts `max_connections`. The agent must keep its access.
pub(crate) fn max_connections(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    // Kept: a new one would find no place either.
    let mut admin = drill.admin(&primary)?;
    admin.run("SET GLOBAL max_connections=5")?;
    drill.hold_fault(LONGER_THAN_DETECTION_TIMEOUT);
    let before = drill.initial.epoch();
    let now = drill.snapshot()?.epoch();
    admin.run("SET GLOBAL max_connections=151")?;
    if before == now {
        Ok(())
    } else {
        Err(DrillError::Assertion(
            "connection exhaustion caused an unexpected failover".to_owned(),
        ))
    }
}

/// Fails all I/O on the primary's volume, then reboots its node.
pub(crate) fn disk_fails(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let node = drill.node_of(&primary)?;
    drill.processes(&primary)?.volume()?.shut_down()?;
    drill.wait_for_failover()?;
    drill.wait_for_writes()?;
    drill.wait_for_status("the I/O error to be reported", |snapshot| {
        snapshot
            .instance_message(&primary)
            .contains("Input/output error")
    })?;
    drill.crash_node(&node)
}

/// The OOM killer terminates mysqld.
pub(crate) fn out_of_memory(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let processes = drill.processes(&primary)?;
    let mut admin = drill.admin(&primary)?;
    drill.limit_memory(&primary, MEMORY_LEFT_BYTES)?;
    // Its connection ends with it.
    let _ = admin.run("SET @memory = REPEAT('x', 60 * 1024 * 1024)");
    drill.wait_for_mysqld_exit(&processes)?;
    drill.wait_for_failover()?;
    drill.wait_for_writes()
}
