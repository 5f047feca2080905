//! Timeouts, connection retries and errors for MySQL requests.

use std::time::Duration;

use tokio::time::timeout;

use super::connect::{Endpoint, Session, Whom};

/// A failed MySQL request.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
    /// The server returned an error or the connection was lost.
    #[error("failed to {operation} {address}")]
    Refused {
        /// The operation, ending in a preposition: "create tables on".
        operation: &'static str,
        /// The server address.
        address: String,
        /// The driver error.
        source: mysql_async::Error,
    },
    /// The request timed out, and its outcome is unknown.
    #[error("failed to {operation} {address} within {seconds} s{detail}")]
    Silent {
        /// The operation, ending in a preposition: "connect to".
        operation: &'static str,
        /// The server address.
        address: String,
        /// The timeout.
        seconds: u64,
        /// The last error, prefixed with a colon, or empty.
        detail: String,
    },
}

/// Formats an error and its sources on one line.
pub fn chain(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let causes: Vec<String> = causes.map(ToString::to_string).collect();
    causes.join(": ")
}

impl Endpoint {
    /// Awaits a request with a timeout.
    pub(crate) async fn ask<T>(
        &self,
        operation: &'static str,
        within: Duration,
        work: impl Future<Output = Result<T, mysql_async::Error>>,
    ) -> Result<T, AskError> {
        match timeout(within, work).await {
            Ok(Ok(done)) => Ok(done),
            Ok(Err(source)) => Err(AskError::Refused {
                operation,
                address: self.address.to_string(),
                source,
            }),
            Err(_) => Err(self.silent(operation, within, "")),
        }
    }

    /// Builds a timeout error that includes the last error, if any.
    pub(crate) fn silent(&self, operation: &'static str, within: Duration, why: &str) -> AskError {
        AskError::Silent {
            operation,
            address: self.address.to_string(),
            seconds: within.as_secs(),
            detail: match why.is_empty() {
                true => String::new(),
                false => format!(": {why}"),
            },
        }
    }

    /// Retries until it connects to a server that meets the requirement.
    ///
    /// Many short attempts work better than a long one. A packet sent before a Service has an
    /// endpoint gets no reply, and its retransmissions take the same route. A connection that
    /// reuses a source port may still be routed to the old primary.
    pub(crate) async fn reach(&self, whom: Whom, within: Duration) -> Result<Session, AskError> {
        let mut last = String::new();
        let attempts = async {
            loop {
                match self.connect(self.patience.connect).await {
                    Ok(mut session) => match session.is(whom).await {
                        Ok(true) => return session,
                        Ok(false) => last = format!("server {} is read-only", session.server),
                        Err(error) => last = error.to_string(),
                    },
                    Err(why) => last = why,
                }
                tokio::time::sleep(PAUSE_BETWEEN_ATTEMPTS).await;
            }
        };
        let reached = timeout(within, attempts).await;
        reached.map_err(|_| self.silent("connect to", within, &last))
    }
}

const PAUSE_BETWEEN_ATTEMPTS: Duration = Duration::from_millis(50);
