//! Replication fault: locks and disconnects the replication accounts on the primary, so commits
//! wait as in a network partition. The accounts are still reported as unlocked, which is safe
//! because no guarantee depends on an account being unlocked.

use std::sync::Arc;

use crate::{
    acts::{ActError, Hands, peers},
    agent::{Agent, Running},
    lock,
    sql::accounts,
};

pub(super) async fn cut(agent: &Arc<Agent>, running: &Running) -> Result<(), ActError> {
    let mut hands = Hands::on(agent, running).await?;
    if lock(&running.facts).serving.is_none() {
        let message = "replication can only be interrupted on the primary";
        return Err(ActError::wrong_state(message));
    }
    let nobody_goes = |_: &str| false;
    Ok(accounts::keep_only(&mut hands.session, &[], nobody_goes).await?)
}

/// Restores the accounts listed in the last command, even if the primary has changed.
pub(super) async fn mend(agent: &Arc<Agent>, running: &Running) -> Result<(), ActError> {
    let mut hands = Hands::on(agent, running).await?;
    lock(&running.facts).peers = None;
    peers::apply(&mut hands).await
}
