//! Timeouts, connection retries and errors for MySQL requests.

use std::time::Duration;

use tokio::time::timeout;

use super::connect::{MysqlEndpoint, MysqlSession, ServerRequirement};

#[derive(Debug, thiserror::Error)]
pub enum MysqlRequestError {
    #[error("failed to {operation} {address}")]
    Failed {
        operation: &'static str,
        address: String,
        source: mysql_async::Error,
    },
    #[error("failed to {operation} {address} within {seconds} s{detail}")]
    TimedOut {
        operation: &'static str,
        address: String,
        seconds: u64,
        detail: String,
    },
}

/// Formats an error and its sources on one line.
pub fn format_error_chain(error: &dyn std::error::Error) -> String {
    let causes: Vec<String> = std::iter::successors(Some(error), |error| error.source())
        .map(ToString::to_string)
        .collect();
    causes.join(": ")
}

impl MysqlEndpoint {
    pub(crate) async fn with_timeout<T>(
        &self,
        operation: &'static str,
        time_limit: Duration,
        request: impl Future<Output = Result<T, mysql_async::Error>>,
    ) -> Result<T, MysqlRequestError> {
        match timeout(time_limit, request).await {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(source)) => Err(MysqlRequestError::Failed {
                operation,
                address: self.address.to_string(),
                source,
            }),
            Err(_) => Err(self.timeout_error(operation, time_limit, "")),
        }
    }

    /// Builds a timeout error that includes the last error, if any.
    pub(crate) fn timeout_error(
        &self,
        operation: &'static str,
        time_limit: Duration,
        reason: &str,
    ) -> MysqlRequestError {
        MysqlRequestError::TimedOut {
            operation,
            address: self.address.to_string(),
            seconds: time_limit.as_secs(),
            detail: if reason.is_empty() {
                String::new()
            } else {
                format!(": {reason}")
            },
        }
    }

    /// Retries until it connects to a server that meets the requirement.
    ///
    /// Many short attempts work better than a long one. A packet sent before a Service has an
    /// endpoint gets no reply, and its retransmissions take the same route. A connection that
    /// reuses a source port may still be routed to the old primary.
    pub(crate) async fn connect_with_retry(
        &self,
        requirement: ServerRequirement,
        time_limit: Duration,
    ) -> Result<MysqlSession, MysqlRequestError> {
        let mut last_error = String::new();
        let attempts = async {
            loop {
                match self.connect(self.timeouts.connect).await {
                    Ok(mut session) => match session.satisfies(requirement).await {
                        Ok(true) => return session,
                        Ok(false) => last_error = format!("server {} is read-only", session.server),
                        Err(error) => last_error = error.to_string(),
                    },
                    Err(reason) => last_error = reason,
                }
                tokio::time::sleep(CONNECT_RETRY_INTERVAL).await;
            }
        };
        timeout(time_limit, attempts)
            .await
            .map_err(|_| self.timeout_error("connect to", time_limit, &last_error))
    }
}

const CONNECT_RETRY_INTERVAL: Duration = Duration::from_millis(50);
