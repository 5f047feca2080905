//! Faults of the primary.

use nix::sys::signal::Signal;

use super::super::DrillError;
use super::super::scene::Scene;
use super::{A_WHILE, LONGER_THAN_SILENCE};

type Done = Result<(), DrillError>;

/// Enough for mysqld to run, but not for a large allocation.
const MEMORY_LEFT_BYTES: u64 = 16 * 1024 * 1024;
/// Free space left on a filled disk.
const NEARLY_NOTHING: u64 = 64 * 1024;

pub(crate) fn kill_mysqld(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.kill_mysqld(&primary)?;
    scene.until_failed_over()?;
    scene.until_event("FailoverCompleted")
}

pub(crate) fn delete_pod(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.kubectl(&["delete", "pod", &primary, "--wait=false"])?;
    scene.until_failed_over()?;
    scene.until_event("SwitchoverCompleted")
}

pub(crate) fn force_delete_pod(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.force_delete(&primary)?;
    scene.until_failed_over().map(drop)
}

/// Freezes only mysqld, so its agent reports it as unresponsive.
pub(crate) fn freeze_mysqld(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.freeze_mysqld(&primary)?;
    scene.until_failed_over()?;
    scene.until_event("FailoverCompleted")
}

/// The old primary must not acknowledge writes after its node thaws.
pub(crate) fn freeze_node(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    let node = scene.node_of(&primary)?;
    scene.freeze_node(&node)?;
    scene.until_failed_over()?;
    scene.until_writes_flow()?;
    scene.hold(A_WHILE);
    Ok(())
}

pub(crate) fn isolate(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    let node = scene.node_of(&primary)?;
    scene.isolate_node(&node)?;
    scene.until_failed_over()?;
    scene.until_writes_flow()?;
    scene.hold(A_WHILE);
    Ok(())
}

/// Partitions the primary from its replicas while the operator can reach all instances.
pub(crate) fn cut_replication(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    for replica in scene.replicas()? {
        scene.cut_between(&primary, &replica)?;
    }
    scene.until_writes_flow()
}

/// Partitions the primary from the operators only. Writes must continue without a failover.
pub(crate) fn cut_operator(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.cut_from_operators(&primary)?;
    scene.until_said("situation PrimaryUnclear", |picture| {
        picture.situation() == "PrimaryUnclear"
    })?;
    scene.hold(LONGER_THAN_SILENCE);
    scene.until_writes_flow()?;
    let (before, now) = (scene.first.epoch(), scene.look()?.epoch());
    match before == now {
        true => Ok(()),
        false => Err(DrillError::NotSo(format!(
            "the primary was changed (epoch {before} to {now}) although only the operator was cut off"
        ))),
    }
}

pub(crate) fn node_power_loss(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    let node = scene.node_of(&primary)?;
    scene.power_loss(&node)?;
    scene.until_failed_over()?;
    scene.until_writes_flow()
}

pub(crate) fn disk_lost(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.lose_disk(&primary)?;
    scene.until_failed_over()?;
    scene.until_writes_flow()
}

/// Kills the primary while commits await acknowledgement. They must stay invisible until
/// replicated.
pub(crate) fn restart_with_waiters(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    for replica in scene.replicas()? {
        scene.freeze_mysqld(&replica)?;
    }
    scene.hold(std::time::Duration::from_secs(2));
    scene.kill_mysqld(&primary)?;
    scene
        .until_said("the primary to be unavailable", |picture| {
            !picture.is("Available")
        })
        .map(drop)
}

/// A clean shutdown returns success to commits that still await acknowledgement (fact 5), so no
/// replica may be promoted.
pub(crate) fn shutdown_with_waiters(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    for replica in scene.replicas()? {
        scene.cut_between(&primary, &replica)?;
    }
    scene.hold(std::time::Duration::from_secs(2));
    let processes = scene.processes(&primary)?;
    processes.signal_mysqld(Signal::SIGTERM)?;
    scene.until_gone(&processes)?;
    // Only it can go on, and its epoch stays.
    scene.heal()?;
    scene.until_writes_flow()?;
    // The status follows the writes.
    let picture = scene.until_said("the primary to be reported", |picture| {
        picture.primary().is_some()
    })?;
    let now = picture.primary().unwrap_or_default();
    match primary == now {
        true => Ok(()),
        false => Err(DrillError::NotSo(format!(
            "{now} became primary although the shutdown of {primary} may have answered OK to waiting clients"
        ))),
    }
}

pub(crate) fn disk_full(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.fill_disk(&primary, NEARLY_NOTHING)?;
    // Whoever has room takes over while the volume is still full.
    scene.until_failed_over()?;
    scene.until_event("DiskFull")?;
    scene.until_writes_flow()?;
    scene.hold(LONGER_THAN_SILENCE);
    Ok(())
}

/// Exhausts `max_connections`. The agent must keep its access.
pub(crate) fn max_connections(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    // Kept: a new one would find no place either.
    let mut admin = scene.admin(&primary)?;
    admin.run("SET GLOBAL max_connections=5")?;
    scene.hold(LONGER_THAN_SILENCE);
    let (before, now) = (scene.first.epoch(), scene.look()?.epoch());
    admin.run("SET GLOBAL max_connections=151")?;
    match before == now {
        true => Ok(()),
        false => Err(DrillError::NotSo(
            "connection exhaustion caused an unexpected failover".to_owned(),
        )),
    }
}

/// Fails all I/O on the primary's volume, then reboots its node.
pub(crate) fn disk_fails(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    let node = scene.node_of(&primary)?;
    scene.processes(&primary)?.volume()?.shut_down()?;
    scene.until_failed_over()?;
    scene.until_writes_flow()?;
    scene.until_said("the I/O error to be reported", |picture| {
        picture.told_of(&primary).contains("Input/output error")
    })?;
    scene.crash_node(&node)
}

/// The OOM killer terminates mysqld.
pub(crate) fn out_of_memory(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    let processes = scene.processes(&primary)?;
    let mut admin = scene.admin(&primary)?;
    scene.bound_memory(&primary, MEMORY_LEFT_BYTES)?;
    // Its connection ends with it.
    let _ = admin.run("SET @memory = REPEAT('x', 60 * 1024 * 1024)");
    scene.until_gone(&processes)?;
    scene.until_failed_over()?;
    scene.until_writes_flow()
}
