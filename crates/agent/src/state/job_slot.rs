//! Publishes the progress of the one long-running job that a command may start, such as a clone.

use std::sync::Arc;

use wire::{JobKind, JobProgress};

use crate::error::CommandError;
use crate::state::published::PublishedState;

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
