//! Publishes the progress of background jobs.

use wire::{JobKind, JobProgress};

use super::Agent;

impl Agent {
    pub(crate) fn begin_job(&self, kind: JobKind, stage: &str) {
        let job = JobProgress {
            kind,
            stage: stage.to_owned(),
            percent: None,
        };
        // Keep the previous failure until a job succeeds. Otherwise retries would hide it.
        self.publish(|state| state.job = Some(job));
    }

    pub(crate) fn set_job_stage(&self, stage: &str, percent: Option<u8>) {
        self.publish(|state| {
            if let Some(job) = &mut state.job {
                stage.clone_into(&mut job.stage);
                job.percent = percent;
            }
        });
    }

    pub(crate) fn end_job(&self, failure: Option<String>) {
        self.publish(|state| {
            state.job = None;
            state.job_failure = failure;
        });
    }
}
