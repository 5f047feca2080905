//! Models long-running agent jobs, which a fault can interrupt.

use crate::disk::{DataDir, VolumeContent};
use crate::event::{Event, JobState};
use crate::world::{NetworkEndpoint, Simulation};

impl Simulation {
    pub(crate) fn has_data(&self, id: usize) -> bool {
        self.volume_of(id)
            .is_some_and(|volume| matches!(volume.content, VolumeContent::Data(_)))
    }

    pub(crate) fn advance_job(&mut self, id: usize, number: u64, work: JobState) {
        let Some(process) = self.process(id) else {
            return;
        };
        if process.job.as_ref().is_none_or(|job| job.number != number) {
            return;
        }
        let ordinal = process.ordinal;
        let again = self.random_between(300, 1200);
        match work {
            JobState::Initialize => match self.initial_gtids(id) {
                Some(gtids) => {
                    let fresh = self.fresh_uuid();
                    self.install_data_dir(id, DataDir::new(fresh, gtids));
                }
                None => self.end_job(id, Some("no space left on the volume".to_owned())),
            },
            JobState::Clone {
                donor,
                run,
                base,
                steps,
            } => {
                let broken = match self.processes.get(donor).map(|process| process.ordinal) {
                    Some(at) => !self.is_reachable(
                        NetworkEndpoint::Instance(ordinal),
                        NetworkEndpoint::Instance(at),
                    ),
                    None => true,
                };
                if self.running_server(donor, run).is_none() || broken {
                    self.counters.increment("clones failed");
                    self.end_job(id, Some("lost connection to the donor".to_owned()));
                    return;
                }
                let waits = self.is_suspended(donor)
                    || self
                        .running_server(donor, run)
                        .is_some_and(|server| !server.waiting.is_empty());
                if steps > 0 || waits {
                    self.donate(donor, again);
                    let steps = steps.saturating_sub(1);
                    let work = JobState::Clone {
                        donor,
                        run,
                        base,
                        steps,
                    };
                    self.schedule(
                        again,
                        Event::Job {
                            process: id,
                            number,
                            work,
                        },
                    );
                    return;
                }
                self.finish_clone(id, donor);
            }
            JobState::Trim {
                step,
                rollback,
                version,
            } => self.run_truncation_step(id, step, rollback, version),
        }
    }

    fn finish_clone(&mut self, id: usize, donor: usize) {
        let base = self
            .server_and_data(donor)
            .map(|(server, data)| server.executed(data));
        let Some(base) = base else { return };
        self.renew_incarnation(id);
        let fresh = self.fresh_uuid();
        self.counters.increment("clones completed");
        let rows = self.clone_rows(id, donor);
        self.install_data_dir(
            id,
            DataDir {
                rows,
                ..DataDir::new(fresh, base)
            },
        );
    }

    fn install_data_dir(&mut self, id: usize, data: DataDir) {
        if let Some(volume) = self.volume_of_mut(id) {
            volume.content = VolumeContent::Data(Box::new(data));
            volume.rollback = None;
        }
        self.end_job(id, None);
        self.kill_mysqld(id);
    }

    pub(crate) fn end_job(&mut self, id: usize, failure: Option<String>) {
        if let Some(process) = self.process_mut(id) {
            process.job = None;
            process.job_failure = failure;
        }
    }
}
