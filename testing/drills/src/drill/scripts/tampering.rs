//! Manual changes to MySQL variables that the operator must revert.

use super::super::DrillError;
use super::super::scene::Scene;

type Done = Result<(), DrillError>;

/// Makes a replica writable.
pub(crate) fn super_read_only(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    let mut admin = scene.admin(&replica)?;
    admin.run("SET GLOBAL super_read_only=0")?;
    admin.run("SET GLOBAL read_only=0")?;
    drop(admin);
    scene.until_value(&replica, "SELECT @@super_read_only", "1")
}

/// Disables semi-sync on the primary.
pub(crate) fn semi_sync_off(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene
        .admin(&primary)?
        .run("SET GLOBAL rpl_semi_sync_source_enabled=0")?;
    scene.until_value(&primary, "SELECT @@rpl_semi_sync_source_enabled", "1")
}

/// Changes durability variables on the primary and a replica. Waits for the event because the
/// condition is too short-lived to poll.
pub(crate) fn settings_drift(scene: &mut Scene<'_>) -> Done {
    let (primary, replica) = (scene.primary()?, scene.replica()?);
    scene.admin(&primary)?.run("SET GLOBAL sync_binlog=0")?;
    scene.admin(&replica)?.run("SET PERSIST sync_relay_log=7")?;
    scene.until_event("SettingPutBack")?;
    scene.until_value(&primary, "SELECT @@sync_binlog", "1")?;
    scene.until_value(&replica, "SELECT @@sync_relay_log<>7", "1")
}
