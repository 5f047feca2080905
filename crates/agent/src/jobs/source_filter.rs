//! Reads the binary log filter of the replication source. The primary's agent is updated last, and
//! an older one does not report a filter, so the update's own switchover would lose rows.

use std::{sync::Arc, time::Duration};

use mysql_async::{Conn, Error, Row, prelude::Queryable};
use session::code::{ER_PARSE_ERROR, ER_SPECIFIC_ACCESS_DENIED_ERROR};
use tokio::time::{sleep, timeout};
use wire::{MysqlEndpoint, ReceiverState};

use crate::operations::binlog_filter::{self, OLD_STATUS_QUERY, STATUS_QUERY};
use crate::operations::last_server_state;
use crate::sql::accounts::peer_login;
use crate::sql::session::STATEMENT_TIMEOUT;
use crate::state::Agent;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) async fn monitor_source_filter(agent: Arc<Agent>) {
    let mut sources = agent.source.subscribe();
    loop {
        let source = sources.borrow_and_update().clone();
        let work = async {
            if let Some(source) = &source {
                report_until_unfiltered(&agent, source).await;
            }
            std::future::pending::<()>().await;
        };
        // The agent holds the sender, so the channel stays open.
        tokio::select! {
            _ = sources.changed() => {}
            () = work => {}
        }
    }
}

/// A filter is read repeatedly, because the receiver reconnects by itself to a restarted source.
async fn report_until_unfiltered(agent: &Agent, source: &MysqlEndpoint) {
    loop {
        match timeout(STATEMENT_TIMEOUT, read(agent, source)).await {
            Ok(Ok(filter)) => {
                let report = filter.map(|it| (source.uuid, it));
                let is_unfiltered = report.is_none();
                agent
                    .published
                    .publish(|state| state.update_binlog_filters(|it| it.source = report));
                if is_unfiltered {
                    return;
                }
            }
            // The oldest agents do not grant REPLICATION CLIENT.
            Ok(Err(Error::Server(error))) if error.code == ER_SPECIFIC_ACCESS_DENIED_ERROR => {
                tracing::warn!(%error, "cannot read the binary log filter of the source");
                return;
            }
            error => tracing::debug!(?error, "failed to read the binary log filter of the source"),
        }
        sleep(RETRY_INTERVAL).await;
        while !is_receiving_from(agent, source) {
            sleep(RETRY_INTERVAL).await;
        }
    }
}

fn is_receiving_from(agent: &Agent, source: &MysqlEndpoint) -> bool {
    last_server_state(&agent.published)
        .and_then(|server| server.replication)
        .is_some_and(|it| it.source == Some(source.uuid) && it.receiver == ReceiverState::Yes)
}

async fn read(agent: &Agent, source: &MysqlEndpoint) -> Result<Option<String>, Error> {
    let mut conn = Conn::new(peer_login(&agent.options, source)).await?;
    let rows: Vec<Row> = match conn.query(STATUS_QUERY).await {
        Err(Error::Server(error)) if error.code == ER_PARSE_ERROR => {
            conn.query(OLD_STATUS_QUERY).await?
        }
        result => result?,
    };
    conn.disconnect().await?;
    Ok(binlog_filter::from_status(&rows))
}
