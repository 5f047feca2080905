//! Somebody changes what must not be changed.

use super::super::DrillError;
use super::super::scene::Scene;

type Done = Result<(), DrillError>;

/// A replica that takes writes from anybody: closed again, and told.
pub(crate) fn super_read_only(scene: &mut Scene<'_>) -> Done {
    let replica = scene.replica()?;
    let mut admin = scene.admin(&replica)?;
    admin.run("SET GLOBAL super_read_only=0")?;
    admin.run("SET GLOBAL read_only=0")?;
    drop(admin);
    scene.until_value(&replica, "SELECT @@super_read_only", "1")
}

/// A primary that acknowledges alone.
pub(crate) fn semi_sync_off(scene: &mut Scene<'_>) -> Done {
    let primary = scene.primary()?;
    scene
        .admin(&primary)?
        .run("SET GLOBAL rpl_semi_sync_source_enabled=0")?;
    scene.until_value(&primary, "SELECT @@rpl_semi_sync_source_enabled", "1")
}

/// Settings on which durability rests, on a primary and on an acker. The event
/// stays; what is drifted is put back before anybody could read a condition.
pub(crate) fn settings_drift(scene: &mut Scene<'_>) -> Done {
    let (primary, replica) = (scene.primary()?, scene.replica()?);
    scene.admin(&primary)?.run("SET GLOBAL sync_binlog=0")?;
    scene.admin(&replica)?.run("SET PERSIST sync_relay_log=7")?;
    scene.until_event("SettingPutBack")?;
    scene.until_value(&primary, "SELECT @@sync_binlog", "1")?;
    scene.until_value(&replica, "SELECT @@sync_relay_log<>7", "1")
}
