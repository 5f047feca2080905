//! Repeats failed requests. object_store's own retries cover only a few seconds, and neither
//! conditional writes nor changed keys.

use std::{future::Future, sync::Arc, time::Duration};

use futures::TryStreamExt;
use tokio::time::{Instant, sleep};

use super::{
    Store,
    connection::Client,
    failure::{Failure, Kind, Operation},
};
use crate::error::BackupError;

/// How long a Job waits for one request to succeed.
const OUTAGE_MAX: Duration = Duration::from_mins(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

impl Store {
    /// Sends a request, which must be safe to repeat.
    ///
    /// A Job waits out an outage only after a successful list, so that a wrong URL or key fails
    /// at once. Revoked keys and a restarting store also produce refusals such as 403 and 404. A
    /// refusal is therefore final only if that list still succeeds.
    pub(super) async fn request<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        operation: Operation,
        key: &str,
        send: impl Fn(Client) -> F,
    ) -> Result<T, BackupError> {
        let mut deadline = None;
        let mut is_repeated = false;
        loop {
            let error = match self.connection.client() {
                Ok(client) => {
                    let failure = match Box::pin(send(Arc::clone(&client))).await {
                        Ok(response) => return Ok(response),
                        Err(error) => Failure::new(operation, &error),
                    };
                    let error = failure.to_error(operation, format!("{}/{key}", self.url));
                    let is_bad_write = operation == Operation::Write
                        && matches!(failure.kind, Kind::Invalid | Kind::Unsupported);
                    if is_bad_write {
                        self.connection.switch_checksums(&client)?;
                    }
                    if failure.kind != Kind::Unavailable && !self.is_in_outage(&client).await {
                        // The second attempt has the other checksum setting, and covers an outage
                        // that ended just before the check.
                        if is_repeated || !(is_bad_write || self.is_waiting_enabled()) {
                            return Err(error);
                        }
                        is_repeated = true;
                        continue;
                    }
                    error
                }
                Err(error) => error,
            };
            if !self.is_waiting_enabled() || deadline.is_some_and(|it| Instant::now() > it) {
                return Err(error);
            }
            if deadline.is_none() {
                tracing::warn!(%error, "a request to the store failed; retrying");
                deadline = Some(Instant::now() + OUTAGE_MAX);
            }
            is_repeated = false;
            sleep(RETRY_INTERVAL).await;
        }
    }

    pub(crate) fn is_waiting_enabled(&self) -> bool {
        self.first_listed
            .as_ref()
            .is_some_and(|it| it.get().is_some())
    }

    /// Whether a list that once succeeded now fails. Always false outside a Job.
    async fn is_in_outage(&self, client: &Client) -> bool {
        match self.first_listed.as_ref().and_then(|it| it.get()) {
            Some(path) => client.list(Some(path)).try_next().await.is_err(),
            None => false,
        }
    }
}
