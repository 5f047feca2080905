//! Configuration drift fault: changes variables to test that the operator reverts them. It does not
//! change `read_only` or any variable that affects durability.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;

use super::{Active, Breaker};
use crate::{
    acts::{ActError, Hands},
    agent::{Agent, Running},
    sql::session::{Session, SqlError, text},
};

const LOOK: Duration = Duration::from_millis(500);

/// SQL to change, revert and check a forced variable.
struct Setting {
    change: &'static str,
    put_back: &'static str,
    is_changed: &'static str,
}

const SETTINGS: [Setting; 2] = [
    // Only delays the removal of relay logs.
    Setting {
        change: "SET GLOBAL relay_log_purge=OFF",
        put_back: "SET GLOBAL relay_log_purge=ON",
        is_changed: "NOT @@global.relay_log_purge",
    },
    // Counts as changed only if `read_only` is on, which excludes the primary.
    Setting {
        change: "SET GLOBAL super_read_only=OFF",
        put_back: "SET GLOBAL super_read_only=ON",
        is_changed: "@@global.read_only AND NOT @@global.super_read_only",
    },
];

pub(super) async fn change(agent: &Arc<Agent>, running: &Running) -> Result<(), ActError> {
    let mut hands = Hands::on(agent, running).await?;
    for setting in &SETTINGS {
        hands.session.run(setting.change).await?;
    }
    Ok(())
}

/// Reverts the variables. Returns whether any was still changed.
pub(super) async fn put_back(agent: &Arc<Agent>, running: &Running) -> Result<bool, ActError> {
    // Holding the command connection excludes a concurrent promotion.
    let mut hands = Hands::on(agent, running).await?;
    let mut any = false;
    for setting in &SETTINGS {
        if is_changed(&mut hands.session, setting).await? {
            hands.session.run(setting.put_back).await?;
            any = true;
        }
    }
    Ok(any)
}

async fn is_changed(session: &mut Session, setting: &Setting) -> Result<bool, SqlError> {
    let query = format!("SELECT {} AS is_changed", setting.is_changed);
    let rows = session.rows(&query).await?;
    let answer = rows.first().and_then(|row| text(row, "is_changed"));
    Ok(answer.as_deref() != Some("0"))
}

/// Ends the fault once the variables have been reverted.
pub(super) async fn until_put_back(breaker: Arc<Breaker>, active: Active) {
    // Use a separate connection to avoid blocking commands.
    let mut session = Session::closed(active.running.login.clone());
    while breaker.is_active(&active) {
        sleep(LOOK).await;
        if are_as_before(&mut session).await {
            breaker.undo_until_done(&active).await;
        }
    }
}

/// A variable that cannot be read counts as not reverted.
async fn are_as_before(session: &mut Session) -> bool {
    for setting in &SETTINGS {
        if is_changed(session, setting).await.unwrap_or(true) {
            return false;
        }
    }
    true
}
