//! The two connections that the archiver keeps to the primary: a binary log dump, and a session
//! that learns which of its transactions are acknowledged. They keep working when the primary's
//! Service and DNS records are deleted, and the session keeps polling during an upload.

use std::time::Duration;

use gtid::GtidSet;
use syntax::quote;
use tokio::{sync::watch, time::sleep};
use wire::backup::RECEIVED_VARIABLE;

use super::stream::BinlogStream;
use crate::{
    error::BackupError,
    instance::{InstanceState, Session},
};

/// These bound the writes that the archive lacks after a stop that does not wait for it.
const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(100);
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The connections to one mysqld process. Dropping it closes both.
pub(super) struct PrimaryLink {
    pub(super) stream: BinlogStream,
    /// Marked as changed by every poll, and closed when the session ends.
    pub(super) acknowledged: watch::Receiver<GtidSet>,
    received: watch::Sender<GtidSet>,
}

impl PrimaryLink {
    /// `primary` must be a writable state that `session` has read.
    pub(super) fn new(stream: BinlogStream, session: Session, primary: &InstanceState) -> Self {
        let (sender, acknowledged) = watch::channel(primary.executed.clone());
        let (received, receiver) = watch::channel(GtidSet::default());
        let initial = primary.clone();
        tokio::spawn(async move {
            if let Err(error) = poll(session, &initial, sender, receiver).await {
                tracing::info!(%error, "lost the connection to the primary");
            }
        });
        Self {
            stream,
            acknowledged,
            received,
        }
    }

    pub(super) fn is_open_to(&self, server_uuid: &str) -> bool {
        self.stream.server_uuid == server_uuid && self.acknowledged.has_changed().is_ok()
    }

    /// Tells the agent which transactions the archiver no longer needs mysqld for.
    pub(super) fn report_received(&self, gtids: GtidSet) {
        if *self.received.borrow() != gtids {
            self.received.send_replace(gtids);
        }
    }
}

/// Runs until the server stops being the primary or the link is dropped. A demotion or promotion
/// also ends it, because a round must see the new role before further transactions are copied.
async fn poll(
    mut session: Session,
    initial: &InstanceState,
    acknowledged: watch::Sender<GtidSet>,
    mut received: watch::Receiver<GtidSet>,
) -> Result<(), BackupError> {
    let mut next_poll = Box::pin(sleep(BUSY_POLL_INTERVAL));
    received.mark_changed();
    loop {
        tokio::select! {
                    change = received.changed() => {
                        if change.is_err() {
                            break;
                        }
                        let gtids = quote::literal(&received.borrow_and_update().to_string());
                        session.execute(&format!("SET @{RECEIVED_VARIABLE}={gtids}")).await?;
                    }
                    () = &mut next_poll => {
                        let state = session.read_state().await?;
                        if state.is_writable && state.is_standby() != initial.is_standby() {
                            break;
                        }
                        let previous = acknowledged.borrow().clone();
                        let Some(current) = acknowledged_gtids(&previous, &state) else {
                            break;
                        };
                        next_poll.set(sleep(if current == previous {
        IDLE_POLL_INTERVAL
        } else {
        BUSY_POLL_INTERVAL
        }));
                        acknowledged.send_replace(current);
                    }
                }
    }
    session.close().await;
    Ok(())
}

/// Returns `None` if a process that was a writable primary is no longer a primary.
///
/// The agent enables `super_read_only` before a shutdown. What the process itself has committed by
/// then was acknowledged like its earlier commits. Transactions of other servers are left out,
/// because it may have been a replica since the previous poll.
fn acknowledged_gtids(previous: &GtidSet, server: &InstanceState) -> Option<GtidSet> {
    if server.is_writable {
        return Some(server.executed.clone());
    }
    let uuid = server.uuid.parse().ok()?;
    let own = server.executed.only(uuid);
    server.is_read_only_primary.then(|| previous.union(&own))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::tests::set;

    #[test]
    fn only_its_own_commits_count_on_a_primary_that_has_become_read_only() {
        let acknowledged = |is_writable, is_read_only_primary| {
            let server = InstanceState {
                uuid: set("a:1").to_string().replace(":1", ""),
                executed: set("a:1-9,b:1-3"),
                is_writable,
                is_read_only_primary,
                ..InstanceState::default()
            };
            acknowledged_gtids(&set("a:1-5,b:1"), &server)
        };
        assert_eq!(acknowledged(true, false), Some(set("a:1-9,b:1-3")));
        assert_eq!(acknowledged(false, true), Some(set("a:1-9,b:1")));
        assert_eq!(acknowledged(false, false), None);
    }
}
