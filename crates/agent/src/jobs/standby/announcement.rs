//! What a standby primary tells the other cluster (sb-5). It is a user variable of the monitor's
//! session, so it needs no write, ends with the monitor, and is readable with `SELECT`.

use gtid::{GtidSet, Uuid};
use serde::{Deserialize, Serialize};
use wire::demotion::PeerVerdict;

use super::source::SourceSession;
use crate::error::CommandError;
use crate::operations::last_server_state;
use crate::sql::accounts::AGENT_USER;
use crate::sql::quote;
use crate::sql::session::Session;
use crate::state::published::PublishedState;

const VARIABLE: &str = "katazuke_standby";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Announcement {
    /// The cluster accepts no more writes, and waits for this server to take over.
    Demoted { peer: Uuid },
    Following {
        source: Uuid,
        /// What the standby's servers have logged themselves, and the source lacks.
        own: GtidSet,
        /// The state of the comparison, unless a login differs.
        verdict: PeerVerdict,
    },
}

/// After a failure, the peer only waits.
pub(super) async fn publish(local: &mut Session, announcement: Option<&Announcement>) {
    let json = serde_json::to_string(&announcement).unwrap_or_default();
    let statement = format!("SET @{VARIABLE}={}", quote::literal(&json));
    if let Err(error) = local.execute(&statement).await {
        tracing::warn!(%error, "failed to publish the standby's state for its source");
    }
}

pub(super) async fn read(peer: &mut SourceSession) -> Result<Option<Announcement>, CommandError> {
    let query = format!(
        "SELECT variable_value FROM performance_schema.threads \
         STRAIGHT_JOIN performance_schema.user_variables_by_thread USING (thread_id) \
         WHERE processlist_user='{AGENT_USER}' AND variable_name='{VARIABLE}'"
    );
    let rows = peer.try_texts(&query).await?.unwrap_or_default();
    Ok(rows
        .iter()
        .find_map(|[json]| serde_json::from_str(json).ok()))
}

/// Whether the source is demoted in favor of this server, and not of another of its standbys.
pub(super) async fn hands_over(
    source: &mut SourceSession,
    published: &PublishedState,
) -> Result<bool, CommandError> {
    let expected = last_server_state(published).map(|it| Announcement::Demoted { peer: it.uuid });
    Ok(expected.is_some() && read(source).await? == expected)
}
