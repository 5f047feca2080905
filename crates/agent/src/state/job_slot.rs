//! Publishes the progress of the one long-running job that a command may start, such as a clone.

use std::sync::Arc;
use std::time::Duration;

use wire::{JobKind, JobProgress};

use crate::error::CommandError;
use crate::state::published::PublishedState;

const RETRY_PAUSE: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct JobSlot(pub(super) Arc<PublishedState>);

impl JobSlot {
    pub(crate) fn begin(&self, kind: JobKind, stage: &str) {
        let job = JobProgress {
            kind,
            stage: stage.to_owned(),
            percent: None,
        };
        // Keep the previous failure until a job succeeds. Otherwise retries would hide it.
        self.0.publish(|state| state.job = Some(job));
    }

    /// The operator repeats a failed job at once. Without this pause, one that fails quickly would
    /// start mysqld and change the cluster's status many times per second.
    pub(crate) async fn pause_after_failure(&self) {
        let state = self.0.get();
        if let (Some(job), Some(failure)) = (state.job, state.job_failure) {
            self.set_stage(&format!("waiting to retry after: {failure}"), None);
            tokio::time::sleep(RETRY_PAUSE).await;
            self.set_stage(&job.stage, None);
        }
    }

    pub(crate) fn set_stage(&self, stage: &str, percent: Option<u8>) {
        self.0.publish(|state| {
            if let Some(job) = &mut state.job {
                stage.clone_into(&mut job.stage);
                job.percent = percent;
            }
        });
    }

    pub(crate) fn end(&self, result: Result<(), CommandError>) {
        self.0.publish(|state| {
            state.job = None;
            state.job_failure = result.err().map(|error| error.to_string());
        });
    }
}
