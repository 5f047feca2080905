//! Slow and lost disks.

use std::time::Duration;

use nix::sys::signal::Signal;

use super::super::DrillError;
use super::super::context::DrillContext;
use super::LONGER_THAN_DETECTION_TIMEOUT;

type ScriptResult = Result<(), DrillError>;

/// Each fsync takes some of these, so a commit takes a good part of a second.
const WRITES_PER_SECOND: u32 = 10;

/// A slow disk on the primary must be reported without causing a failover.
pub(crate) fn slow_fsync(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill.slow_disk(&primary, WRITES_PER_SECOND)?;
    drill.wait_for_status("the slow volume to be reported", |snapshot| {
        snapshot
            .instance_message(&primary)
            .contains("The fsync latency of PVC")
    })?;
    drill.hold_fault(2 * LONGER_THAN_DETECTION_TIMEOUT);
    let before = drill.initial.epoch();
    let now = drill.snapshot()?.epoch();
    if before == now {
        Ok(())
    } else {
        Err(DrillError::Assertion(
            "a slow disk caused an unexpected failover".to_owned(),
        ))
    }
}

/// All nodes lose power and a replica loses its disk. The primary resumes.
pub(crate) fn power_loss_and_replica_disk(drill: &mut DrillContext<'_>) -> ScriptResult {
    let victim = drill.replica()?;
    power_loss_with_disk_of(drill, &victim)
}

/// All nodes lose power and the primary loses its disk. With `Fsynced`, the replicas have every
/// acknowledged write.
pub(crate) fn power_loss_and_primary_disk(drill: &mut DrillContext<'_>) -> ScriptResult {
    let victim = drill.primary()?;
    power_loss_with_disk_of(drill, &victim)
}

/// With `Received`, the same fault may lose writes, so recovery needs approval.
pub(crate) fn uncertain_after_power_loss(drill: &mut DrillContext<'_>) -> ScriptResult {
    power_loss_and_primary_disk(drill)?;
    expect_uncertain_and_accept_loss(drill)
}

/// With `Received`, a replica that loses power may have held acknowledged writes only in memory.
pub(crate) fn uncertain_after_replica_and_primary_loss(
    drill: &mut DrillContext<'_>,
) -> ScriptResult {
    lose_replica_power_and_primary_disk(drill)?;
    expect_uncertain_and_accept_loss(drill)
}

/// Expects `AckedDataUncertain` and blocked writes, then approves the loss.
fn expect_uncertain_and_accept_loss(drill: &mut DrillContext<'_>) -> ScriptResult {
    let snapshot = drill.wait_until("AckedDataUncertain", |snapshot| {
        snapshot.situation() == "AckedDataUncertain"
    })?;
    drill.check_writes_blocked(LONGER_THAN_DETECTION_TIMEOUT)?;
    drill.accept_loss(&snapshot)
}

/// A replica loses power as the primary loses its disk. With `Fsynced`, failover is still lossless.
pub(crate) fn replica_power_and_primary_disk(drill: &mut DrillContext<'_>) -> ScriptResult {
    lose_replica_power_and_primary_disk(drill)?;
    drill.wait_for_failover().map(drop)
}

fn lose_replica_power_and_primary_disk(drill: &mut DrillContext<'_>) -> ScriptResult {
    let [primary, replica] = [drill.primary()?, drill.replica()?];
    let node = drill.node_of(&replica)?;
    drill.power_loss(&node)?;
    drill.wipe_disk(&primary)?;
    drill.undo_faults()
}

fn power_loss_with_disk_of(drill: &mut DrillContext<'_>, victim: &str) -> ScriptResult {
    let processes = drill.processes(victim)?;
    processes.signal_both(Signal::SIGSTOP)?;
    let volume = processes.volume()?;
    volume.wipe()?;
    volume.sync()?;
    drop(volume);
    for node in drill.harness.cluster.nodes() {
        drill.power_loss(&node)?;
    }
    drill.undo_faults()
}

/// Blocks one replica's applier and kills the primary. The other replica must be promoted.
pub(crate) fn lag_then_primary(drill: &mut DrillContext<'_>) -> ScriptResult {
    let [primary, replica] = [drill.primary()?, drill.replica()?];
    let mut admin = drill.admin(&replica)?;
    admin.run("FLUSH TABLES WITH READ LOCK")?;
    drill.hold_fault(Duration::from_secs(5));
    drill.kill_mysqld(&primary)?;
    let snapshot = drill.wait_for_failover()?;
    if snapshot.primary() == Some(replica.as_str()) {
        return Err(DrillError::Assertion(format!(
            "{replica} was promoted although its applier is blocked"
        )));
    }
    drill.wait_for_writes()
}
