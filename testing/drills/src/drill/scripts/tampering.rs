//! Manual changes to MySQL variables that the operator must revert.

use super::super::DrillError;
use super::super::context::DrillContext;

type ScriptResult = Result<(), DrillError>;

/// Makes a replica writable.
pub(crate) fn super_read_only(drill: &mut DrillContext<'_>) -> ScriptResult {
    let replica = drill.replica()?;
    let mut admin = drill.admin(&replica)?;
    admin.run("SET GLOBAL super_read_only=0")?;
    admin.run("SET GLOBAL read_only=0")?;
    drop(admin);
    drill.wait_for_query_result(&replica, "SELECT @@super_read_only", "1")
}

/// Disables semi-sync on the primary.
pub(crate) fn semi_sync_off(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    drill
        .admin(&primary)?
        .run("SET GLOBAL rpl_semi_sync_source_enabled=0")?;
    drill.wait_for_query_result(&primary, "SELECT @@rpl_semi_sync_source_enabled", "1")
}

/// Changes durability variables on the primary and a replica. Waits for the event because the
/// condition is too short-lived to poll.
pub(crate) fn settings_drift(drill: &mut DrillContext<'_>) -> ScriptResult {
    let primary = drill.primary()?;
    let replica = drill.replica()?;
    drill.admin(&primary)?.run("SET GLOBAL sync_binlog=0")?;
    drill.admin(&replica)?.run("SET PERSIST sync_relay_log=7")?;
    drill.wait_for_event("SettingPutBack")?;
    drill.wait_for_query_result(&primary, "SELECT @@sync_binlog", "1")?;
    drill.wait_for_query_result(&replica, "SELECT @@sync_relay_log<>7", "1")
}
