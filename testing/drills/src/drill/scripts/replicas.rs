//! Faults of replicas.

use std::time::Duration;

use nix::sys::signal::Signal;

use super::super::DrillError;
use super::super::context::DrillContext;
use super::{LONGER_THAN_DETECTION_TIMEOUT, OBSERVATION_PERIOD};

type ScriptResult = Result<(), DrillError>;

/// The offset of the corruption from the end of the relay log.
const DAMAGED_BEFORE_THE_END_BYTES: u64 = 4096;
/// Ten retries, a minute apart.
const LONGER_THAN_RETRIES: Duration = Duration::from_secs(630);
/// Bytes truncated from the newest relay log.
const TORN_BYTES: u64 = 37;

/// Kills a replica with unapplied relay logs, then the primary.
pub(crate) fn backlog_then_primary(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let replicas = drill.replicas()?;
    // Its applier waits for the lock; its receiver goes on.
    let mut locks = Vec::new();
    for replica in &replicas {
        let mut admin = drill.admin(replica)?;
        admin.run("FLUSH TABLES WITH READ LOCK")?;
        locks.push(admin);
    }
    drill.hold_fault(Duration::from_secs(2));
    if let Some(first) = replicas.first() {
        drill.kill_mysqld(first)?;
    }
    drill.kill_mysqld(&primary)?;
    drop(locks);
    drill.wait_for_writes()
}

/// Kills the primary while one replica's node is down.
pub(crate) fn one_down_then_primary(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let replica = drill.replica()?;
    let node = drill.node_of(&replica)?;
    drill.crash_node(&node)?;
    drill.wait_for_status("the failure to be reported", |snapshot| {
        !snapshot.is_condition_true("Healthy")
    })?;
    drill.hold_fault(LONGER_THAN_DETECTION_TIMEOUT);
    drill.kill_mysqld(&primary)?;
    drill
        .wait_for_status("the primary to be unavailable", |snapshot| {
            !snapshot.is_condition_true("Available")
        })
        .map(drop)
}

/// Commits must block without a semi-sync replica.
pub(crate) fn both_down(drill: &mut DrillContext<'_>) -> ScriptResult {
    for replica in drill.replicas()? {
        drill.freeze_agent_and_mysqld(&replica)?;
    }
    drill.check_writes_blocked(OBSERVATION_PERIOD)?;
    drill
        .wait_for_status("blocked writes to be reported", |snapshot| {
            !snapshot.is_condition_true("Available")
        })
        .map(drop)
}

pub(crate) fn disk_full(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replica = drill.replica()?;
    drill.fill_disk(&replica, 0)?;
    drill.wait_for_status("the full volume to be reported", |snapshot| {
        snapshot.instance_situation(&replica) == Some("DiskFull")
    })?;
    drill.hold_fault(LONGER_THAN_DETECTION_TIMEOUT);
    drill.wait_for_writes()
}

/// A crash in the middle of a write to the relay log.
pub(crate) fn torn_relay_log(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replica = drill.replica()?;
    let processes = drill.freeze_agent_and_mysqld(&replica)?;
    let volume = processes.volume()?;
    processes.signal_mysqld(Signal::SIGKILL)?;
    volume.truncate_relay_log(TORN_BYTES)?;
    processes.signal_agent(Signal::SIGCONT)?;
    drill
        .wait_for_status("the failure to be reported", |snapshot| {
            !snapshot.is_condition_true("Healthy")
        })
        .map(drop)
}

/// Corrupts a running replica's unapplied relay log. It must leave the semi-sync set and fetch the
/// transactions again.
pub(crate) fn damaged_relay_log(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replica = drill.replica()?;
    // An applier that runs has read what it has not applied, and one that was
    // stopped is started again.
    drill.pause()?;
    let mut admin = drill.admin(&replica)?;
    admin.run("STOP REPLICA SQL_THREAD")?;
    drill.hold_fault(Duration::from_secs(3));
    admin.run("FLUSH LOCAL RELAY LOGS")?;
    let volume = drill.processes(&replica)?.volume()?;
    volume.corrupt_relay_log(DAMAGED_BEFORE_THE_END_BYTES)?;
    admin.run("START REPLICA SQL_THREAD")?;
    drill.resume()?;
    drill.wait_for_status("the damage to be reported", |snapshot| {
        snapshot.instance_situation(&replica) == Some("RelayLogsDamaged")
    })?;
    drill.wait_for_writes()
}

/// At startup mysqld silently truncates a corrupt relay log, so the replica's earlier
/// acknowledgements must be invalidated.
pub(crate) fn relay_log_damaged_at_boot(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replica = drill.replica()?;
    let mut admin = drill.admin(&replica)?;
    admin.run("FLUSH TABLES WITH READ LOCK")?;
    drill.hold_fault(Duration::from_secs(3));
    admin.run("FLUSH LOCAL RELAY LOGS")?;
    let processes = drill.freeze_agent_and_mysqld(&replica)?;
    let volume = processes.volume()?;
    processes.signal_mysqld(Signal::SIGKILL)?;
    volume.corrupt_relay_log(DAMAGED_BEFORE_THE_END_BYTES)?;
    let before = drill
        .snapshot()?
        .acker_incarnation(&replica)
        .map(str::to_owned);
    processes.signal_agent(Signal::SIGCONT)?;
    drill.wait_until("a new replica incarnation in the HA record", |snapshot| {
        let life = snapshot.acker_incarnation(&replica);
        life.is_some() && life != before.as_deref()
    })?;
    drill.wait_for_writes()
}

/// Partitions a replica for longer than MySQL's default reconnect attempts last (fact 20).
pub(crate) fn long_partition(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let replica = drill.replica()?;
    drill.partition_pods(&primary, &replica)?;
    drill.wait_for_status("the failure to be reported", |snapshot| {
        !snapshot.is_condition_true("Healthy")
    })?;
    drill.hold_fault(LONGER_THAN_RETRIES);
    drill.wait_for_writes()
}

/// Freezes mysqld on both replicas. Their agents respond and their TCP connections stay open.
pub(crate) fn both_stopped(drill: &mut DrillContext<'_>) -> ScriptResult {
    for replica in drill.replicas()? {
        drill.freeze_mysqld(&replica)?;
    }
    drill.check_writes_blocked(OBSERVATION_PERIOD)?;
    drill
        .wait_for_status("blocked writes to be reported", |snapshot| {
            snapshot.situation() == "WritesWaiting"
        })
        .map(drop)
}

/// A replica with an errant transaction must be reported, keep its data and be excluded from
/// semi-sync and failover.
pub(crate) fn errant_write(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replica = drill.replica()?;
    let mut admin = drill.admin(&replica)?;
    let uuid = admin.query_value("SELECT @@server_uuid")?;
    admin.commit_errant_transaction()?;
    drop(admin);
    drill.wait_for_status("the errant transaction to be reported", |snapshot| {
        let status = snapshot.resource.status.clone().unwrap_or_default();
        status.instances.iter().any(|instance| {
            instance.name == replica
                && instance
                    .errant_gtids
                    .as_ref()
                    .is_some_and(|gtids| gtids.contains(&uuid))
        })
    })?;
    drill.wait_for_status("the replica to leave the semi-sync set", |snapshot| {
        snapshot.acker_incarnation(&replica).is_none()
    })?;
    drill.wait_for_writes()?;
    let primary = drill.primary()?;
    drill.kill_mysqld(&primary)?;
    let snapshot = drill.wait_for_failover()?;
    if snapshot.primary() == Some(replica.as_str()) {
        return Err(DrillError::Assertion(format!(
            "{replica} was promoted despite an errant transaction"
        )));
    }
    drill.wait_for_writes()?;
    // What a person may do about it: give its data up.
    drill.wipe_disk(&replica)
}

/// Kills the donor during a clone.
pub(crate) fn donor_dies(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replica = drill.replica()?;
    drill.wipe_disk(&replica)?;
    drill.wait_for_event("InstanceCloning")?;
    let donors: Vec<String> = drill
        .replicas()?
        .into_iter()
        .filter(|other| *other != replica)
        .collect();
    for donor in donors {
        drill.kill_mysqld(&donor)?;
    }
    Ok(())
}

/// Kills the recipient during a clone.
pub(crate) fn recipient_dies(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replica = drill.replica()?;
    drill.wipe_disk(&replica)?;
    drill.wait_for_event("InstanceCloning")?;
    drill.processes(&replica)?.signal_both(Signal::SIGKILL)?;
    Ok(())
}
