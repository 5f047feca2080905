//! Faults of replicas.

use std::time::Duration;

use nix::sys::signal::Signal;

use super::super::DrillError;
use super::super::scene::Scene;
use super::{A_WHILE, LONGER_THAN_SILENCE};

type Done = Result<(), DrillError>;

/// The offset of the corruption from the end of the relay log.
const DAMAGED_BEFORE_THE_END_BYTES: u64 = 4096;
/// Ten retries, a minute apart.
const LONGER_THAN_RETRIES: Duration = Duration::from_secs(630);
/// Bytes truncated from the newest relay log.
const TORN_BYTES: u64 = 37;

/// Kills a replica with unapplied relay logs, then the primary.
pub(crate) fn backlog_then_primary(scene: &mut Scene<'_>) -> Done {
    let (primary, replicas) = (scene.primary()?, scene.replicas()?);
    // Its applier waits for the lock; its receiver goes on.
    let mut locks = Vec::new();
    for replica in &replicas {
        let mut admin = scene.admin(replica)?;
        admin.run("FLUSH TABLES WITH READ LOCK")?;
        locks.push(admin);
    }
    scene.hold(Duration::from_secs(2));
    if let Some(first) = replicas.first() {
        scene.kill_mysqld(first)?;
    }
    scene.kill_mysqld(&primary)?;
    drop(locks);
    scene.until_writes_flow()
}

/// Kills the primary while one replica's node is down.
pub(crate) fn one_down_then_primary(scene: &mut Scene<'_>) -> Done {
    let (primary, replica) = (scene.primary()?, scene.replica()?);
    let node = scene.node_of(&replica)?;
    scene.crash_node(&node)?;
    scene.until_said("the failure to be reported", |picture| {
        !picture.is("Healthy")
    })?;
    scene.hold(LONGER_THAN_SILENCE);
    scene.kill_mysqld(&primary)?;
    scene
        .until_said("the primary to be unavailable", |picture| {
            !picture.is("Available")
        })
        .map(drop)
}

/// Commits must block without a semi-sync replica.
pub(crate) fn both_down(scene: &mut Scene<'_>) -> Done {
    for replica in scene.replicas()? {
        scene.freeze_both(&replica)?;
    }
    scene.no_write_for(A_WHILE)?;
    scene
        .until_said("blocked writes to be reported", |picture| {
            !picture.is("Available")
        })
        .map(drop)
}

pub(crate) fn disk_full(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    scene.fill_disk(&replica, 0)?;
    scene.until_said("the full volume to be reported", |picture| {
        picture.instance(&replica) == Some("DiskFull")
    })?;
    scene.hold(LONGER_THAN_SILENCE);
    scene.until_writes_flow()
}

/// A crash in the middle of a write to the relay log.
pub(crate) fn torn_relay_log(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    let processes = scene.freeze_both(&replica)?;
    let volume = processes.volume()?;
    processes.signal_mysqld(Signal::SIGKILL)?;
    volume.tear_relay_log(TORN_BYTES)?;
    processes.signal_agent(Signal::SIGCONT)?;
    scene
        .until_said("the failure to be reported", |picture| {
            !picture.is("Healthy")
        })
        .map(drop)
}

/// Corrupts a running replica's unapplied relay log. It must leave the semi-sync set and fetch the
/// transactions again.
pub(crate) fn damaged_relay_log(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    // An applier that runs has read what it has not applied, and one that was
    // stopped is started again.
    scene.pause()?;
    let mut admin = scene.admin(&replica)?;
    admin.run("STOP REPLICA SQL_THREAD")?;
    scene.hold(Duration::from_secs(3));
    admin.run("FLUSH LOCAL RELAY LOGS")?;
    let volume = scene.processes(&replica)?.volume()?;
    volume.damage_relay_log(DAMAGED_BEFORE_THE_END_BYTES)?;
    admin.run("START REPLICA SQL_THREAD")?;
    scene.resume()?;
    scene.until_said("the damage to be reported", |picture| {
        picture.instance(&replica) == Some("RelayLogsDamaged")
    })?;
    scene.until_writes_flow()
}

/// At startup mysqld silently truncates a corrupt relay log, so the replica's earlier
/// acknowledgements must be invalidated.
pub(crate) fn relay_log_damaged_at_boot(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    let mut admin = scene.admin(&replica)?;
    admin.run("FLUSH TABLES WITH READ LOCK")?;
    scene.hold(Duration::from_secs(3));
    admin.run("FLUSH LOCAL RELAY LOGS")?;
    let processes = scene.freeze_both(&replica)?;
    let volume = processes.volume()?;
    processes.signal_mysqld(Signal::SIGKILL)?;
    volume.damage_relay_log(DAMAGED_BEFORE_THE_END_BYTES)?;
    let before = scene.look()?.acker_life(&replica).map(str::to_owned);
    processes.signal_agent(Signal::SIGCONT)?;
    scene.until("a new replica incarnation in the HA record", |picture| {
        let life = picture.acker_life(&replica);
        life.is_some() && life != before.as_deref()
    })?;
    scene.until_writes_flow()
}

/// Partitions a replica for longer than MySQL's default reconnect attempts last (fact 20).
pub(crate) fn long_partition(scene: &mut Scene<'_>) -> Done {
    let (primary, replica) = (scene.primary()?, scene.replica()?);
    scene.cut_between(&primary, &replica)?;
    scene.until_said("the failure to be reported", |picture| {
        !picture.is("Healthy")
    })?;
    scene.hold(LONGER_THAN_RETRIES);
    scene.until_writes_flow()
}

/// Freezes mysqld on both replicas. Their agents respond and their TCP connections stay open.
pub(crate) fn both_stopped(scene: &mut Scene<'_>) -> Done {
    for replica in scene.replicas()? {
        scene.freeze_mysqld(&replica)?;
    }
    scene.no_write_for(A_WHILE)?;
    scene
        .until_said("blocked writes to be reported", |picture| {
            picture.situation() == "WritesWaiting"
        })
        .map(drop)
}

/// A replica with an errant transaction must be reported, keep its data and be excluded from
/// semi-sync and failover.
pub(crate) fn errant_write(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    let mut admin = scene.admin(&replica)?;
    let uuid = admin.value("SELECT @@server_uuid")?;
    admin.run("SET GLOBAL super_read_only=0")?;
    admin.run("CREATE DATABASE errant_by_hand")?;
    admin.run("SET GLOBAL super_read_only=1")?;
    drop(admin);
    scene.until_said("the errant transaction to be reported", |picture| {
        let status = picture.resource.status.clone().unwrap_or_default();
        status.instances.iter().any(|instance| {
            instance.name == replica
                && instance
                    .errant_gtids
                    .as_ref()
                    .is_some_and(|gtids| gtids.contains(&uuid))
        })
    })?;
    scene.until_said("the replica to leave the semi-sync set", |picture| {
        picture.acker_life(&replica).is_none()
    })?;
    scene.until_writes_flow()?;
    let primary = scene.primary()?;
    scene.kill_mysqld(&primary)?;
    let picture = scene.until_failed_over()?;
    if picture.primary() == Some(replica.as_str()) {
        return Err(DrillError::NotSo(format!(
            "{replica} was promoted despite an errant transaction"
        )));
    }
    scene.until_writes_flow()?;
    // What a person may do about it: give its data up.
    scene.lose_disk(&replica)
}

/// Kills the donor during a clone.
pub(crate) fn donor_dies(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    scene.lose_disk(&replica)?;
    scene.until_event("InstanceCloning")?;
    let donors: Vec<String> = scene
        .replicas()?
        .into_iter()
        .filter(|other| *other != replica)
        .collect();
    for donor in donors {
        scene.kill_mysqld(&donor)?;
    }
    Ok(())
}

/// Kills the recipient during a clone.
pub(crate) fn recipient_dies(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    scene.lose_disk(&replica)?;
    scene.until_event("InstanceCloning")?;
    scene.processes(&replica)?.signal_both(Signal::SIGKILL)?;
    Ok(())
}
