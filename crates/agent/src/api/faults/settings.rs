//! Configuration drift fault: changes variables to test that the operator reverts them. It does not
//! change `read_only` or any variable that affects durability.

use std::{sync::Arc, time::Duration};

use session::first_text;
use tokio::time::sleep;

use super::{ActiveFault, FaultInjector};
use crate::error::CommandError;
use crate::operations::CommandSession;
use crate::sql::session::{Session, SqlError};
use crate::state::Agent;
use crate::state::running::RunningMysqld;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

struct DriftStatements {
    change: &'static str,
    revert: &'static str,
    is_changed: &'static str,
}

const SETTINGS: [DriftStatements; 2] = [
    // Only delays the removal of relay logs.
    DriftStatements {
        change: "SET GLOBAL relay_log_purge=OFF",
        revert: "SET GLOBAL relay_log_purge=ON",
        is_changed: "NOT @@global.relay_log_purge",
    },
    // Counts as changed only if `read_only` is on, which excludes the primary.
    DriftStatements {
        change: "SET GLOBAL super_read_only=OFF",
        revert: "SET GLOBAL super_read_only=ON",
        is_changed: "@@global.read_only AND NOT @@global.super_read_only",
    },
];

pub(super) async fn inject_drift(
    agent: &Arc<Agent>,
    running: &RunningMysqld,
) -> Result<(), CommandError> {
    let mut context = CommandSession::acquire(agent, running).await?;
    for setting in &SETTINGS {
        context.execute(setting.change).await?;
    }
    Ok(())
}

/// Reverts the variables. Returns whether any was still changed.
pub(super) async fn revert_drift(
    agent: &Arc<Agent>,
    running: &RunningMysqld,
) -> Result<bool, CommandError> {
    // Holding the command connection excludes a concurrent promotion.
    let mut context = CommandSession::acquire(agent, running).await?;
    let mut any = false;
    for setting in &SETTINGS {
        if is_changed(&mut context.session, setting).await? {
            context.execute(setting.revert).await?;
            any = true;
        }
    }
    Ok(any)
}

async fn is_changed(session: &mut Session, setting: &DriftStatements) -> Result<bool, SqlError> {
    let query = format!("SELECT {} AS is_changed", setting.is_changed);
    let rows = session.query(&query).await?;
    let answer = first_text(&rows, "is_changed");
    Ok(answer.as_deref() != Some("0"))
}

pub(super) async fn finish_when_reverted(injector: Arc<FaultInjector>, active: ActiveFault) {
    // Use a separate connection to avoid blocking commands.
    let mut session = Session::lazy(active.running.login.clone());
    while injector.is_active(&active) {
        sleep(POLL_INTERVAL).await;
        if are_all_reverted(&mut session).await {
            injector.revert_with_retry(&active).await;
        }
    }
}

/// A variable that cannot be read counts as not reverted.
async fn are_all_reverted(session: &mut Session) -> bool {
    for setting in &SETTINGS {
        if is_changed(session, setting).await.unwrap_or(true) {
            return false;
        }
    }
    true
}
