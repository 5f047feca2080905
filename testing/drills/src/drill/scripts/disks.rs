//! Faults of disks, beyond a full one.

use std::time::Duration;

use nix::sys::signal::Signal;

use super::super::DrillError;
use super::super::scene::Scene;
use super::LONGER_THAN_SILENCE;

type Done = Result<(), DrillError>;

/// Each fsync takes some of these, so a commit takes a good part of a second.
const WRITES_PER_SECOND: u32 = 10;

/// The primary's disk is slow: so are writes. It is said, and that is all.
pub(crate) fn slow_fsync(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene.slow_disk(&primary, WRITES_PER_SECOND)?;
    scene.until_said("the slow volume to be named", |picture| {
        picture.told_of(&primary).contains("to be durable")
    })?;
    scene.hold(2 * LONGER_THAN_SILENCE);
    let (before, now) = (scene.first.epoch(), scene.look()?.epoch());
    match before == now {
        true => Ok(()),
        false => Err(DrillError::NotSo(
            "a slow disk was taken for a lost primary".to_owned(),
        )),
    }
}

/// All nodes lose power, and a replica its disk with it: the primary goes on.
pub(crate) fn power_loss_and_replica_disk(scene: &mut Scene<'_>) -> Done {
    let victim = scene.replica()?;
    power_loss_with_disk_of(scene, &victim)
}

/// All nodes lose power, and the primary its disk with it: with `Fsynced` the
/// ackers prove what was acknowledged.
pub(crate) fn power_loss_and_primary_disk(scene: &mut Scene<'_>) -> Done {
    let victim = scene.primary()?;
    power_loss_with_disk_of(scene, &victim)
}

/// The same with `Received`: nobody can prove it. Said so, and nothing is done
/// before a person consents to what there is.
pub(crate) fn uncertain_after_power_loss(scene: &mut Scene<'_>) -> Done {
    power_loss_and_primary_disk(scene)?;
    nobody_knows(scene)
}

/// The same with `Received`: what the replica acknowledged last may have been
/// nowhere but in its memory.
pub(crate) fn uncertain_after_a_replica_and_the_primary(scene: &mut Scene<'_>) -> Done {
    lose_replica_power_and_primary_disk(scene)?;
    nobody_knows(scene)
}

/// It is said, nothing is served, and a person decides.
fn nobody_knows(scene: &mut Scene<'_>) -> Done {
    let picture = scene.until("AckedDataUncertain", |picture| {
        picture.situation() == "AckedDataUncertain"
    })?;
    scene.no_write_for(LONGER_THAN_SILENCE)?;
    scene.accept_loss(&picture)
}

/// A replica loses power, and the primary its disk in the same moment: with
/// `Fsynced` the two that are left of three prove what was acknowledged.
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

/// The applier of a replica is held up for longer than a failover waits; the
/// primary dies, and the other one takes over.
pub(crate) fn lag_then_primary(scene: &mut Scene<'_>) -> Done {
    let [primary, replica] = [scene.primary()?, scene.replica()?];
    let mut admin = scene.admin(&replica)?;
    admin.run("FLUSH TABLES WITH READ LOCK")?;
    scene.hold(Duration::from_secs(5));
    scene.kill_mysqld(&primary)?;
    let picture = scene.until_failed_over()?;
    if picture.primary() == Some(replica.as_str()) {
        return Err(DrillError::NotSo(format!(
            "{replica} applies nothing and became primary"
        )));
    }
    scene.until_writes_flow()
}
