//! Slow and lost disks.

use std::time::Duration;

use nix::sys::signal::Signal;

use super::super::DrillError;
use super::super::scene::Scene;
use super::LONGER_THAN_SILENCE;

type Done = Result<(), DrillError>;

/// Each fsync takes some of these, so a commit takes a good part of a second.
const WRITES_PER_SECOND: u32 = 10;

/// A slow disk on the primary must be reported without causing a failover.
pub(crate) fn slow_fsync(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.slow_disk(&primary, WRITES_PER_SECOND)?;
    scene.until_said("the slow volume to be reported", |picture| {
        picture.told_of(&primary).contains("to be durable")
    })?;
    scene.hold(2 * LONGER_THAN_SILENCE);
    let (before, now) = (scene.first.epoch(), scene.look()?.epoch());
    match before == now {
        true => Ok(()),
        false => Err(DrillError::NotSo(
            "a slow disk caused an unexpected failover".to_owned(),
        )),
    }
}

/// All nodes lose power and a replica loses its disk. The primary resumes.
pub(crate) fn power_loss_and_replica_disk(scene: &mut Scene<'_>) -> Done {
    let victim = scene.replica()?;
    power_loss_with_disk_of(scene, &victim)
}

/// All nodes lose power and the primary loses its disk. With `Fsynced`, the replicas have every
/// acknowledged write.
pub(crate) fn power_loss_and_primary_disk(scene: &mut Scene<'_>) -> Done {
    let victim = scene.primary()?;
    power_loss_with_disk_of(scene, &victim)
}

/// With `Received`, the same fault may lose writes, so recovery needs approval.
pub(crate) fn uncertain_after_power_loss(scene: &mut Scene<'_>) -> Done {
    power_loss_and_primary_disk(scene)?;
    nobody_knows(scene)
}

/// With `Received`, a replica that loses power may have held acknowledged writes only in memory.
pub(crate) fn uncertain_after_a_replica_and_the_primary(scene: &mut Scene<'_>) -> Done {
    lose_replica_power_and_primary_disk(scene)?;
    nobody_knows(scene)
}

/// Expects `AckedDataUncertain` and blocked writes, then approves the loss.
fn nobody_knows(scene: &mut Scene<'_>) -> Done {
    let picture = scene.until("AckedDataUncertain", |picture| {
        picture.situation() == "AckedDataUncertain"
    })?;
    scene.no_write_for(LONGER_THAN_SILENCE)?;
    scene.accept_loss(&picture)
}

/// A replica loses power as the primary loses its disk. With `Fsynced`, failover is still lossless.
pub(crate) fn replica_power_and_primary_disk(scene: &mut Scene<'_>) -> Done {
    lose_replica_power_and_primary_disk(scene)?;
    scene.until_failed_over().map(drop)
}

fn lose_replica_power_and_primary_disk(scene: &mut Scene<'_>) -> Done {
    let [primary, replica] = [scene.primary()?, scene.replica()?];
    let node = scene.node_of(&replica)?;
    scene.power_loss(&node)?;
    scene.lose_disk(&primary)?;
    scene.heal()
}

fn power_loss_with_disk_of(scene: &mut Scene<'_>, victim: &str) -> Done {
    let processes = scene.processes(victim)?;
    processes.signal_both(Signal::SIGSTOP)?;
    let volume = processes.volume()?;
    volume.wipe()?;
    volume.sync()?;
    drop(volume);
    for node in scene.stage.cluster.nodes() {
        scene.power_loss(&node)?;
    }
    scene.heal()
}

/// Blocks one replica's applier and kills the primary. The other replica must be promoted.
pub(crate) fn lag_then_primary(scene: &mut Scene<'_>) -> Done {
    let [primary, replica] = [scene.primary()?, scene.replica()?];
    let mut admin = scene.admin(&replica)?;
    admin.run("FLUSH TABLES WITH READ LOCK")?;
    scene.hold(Duration::from_secs(5));
    scene.kill_mysqld(&primary)?;
    let picture = scene.until_failed_over()?;
    if picture.primary() == Some(replica.as_str()) {
        return Err(DrillError::NotSo(format!(
            "{replica} was promoted although its applier is blocked"
        )));
    }
    scene.until_writes_flow()
}
