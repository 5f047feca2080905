//! Models binlog truncation (re-3). Each step is persisted before the next, so the agent can die
//! between any two. The result is verified after mysqld starts (fact 2).

use gtid::{GtidSet, Uuid};
use katazuke_core::observed::{Undo, Undoing};

use crate::agent::{Order, Outcome};
use crate::disk::{Data, Volume};
use crate::event::{Event, Work};
use crate::mysqld::{Job, Mysqld};
use crate::world::World;

/// The next step of a truncation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    Mark,
    Archive,
    Forget,
    Cut,
    Boot,
}

impl World {
    /// Whether the volume has the marker of an unfinished rollback.
    pub(crate) fn is_undone(&self, id: usize) -> bool {
        self.volume_of(id)
            .is_some_and(|volume| volume.undo.is_some())
    }

    /// Returns the server UUID that a command must be addressed to.
    pub(crate) fn addressee(&self, id: usize) -> Option<Uuid> {
        let volume = self.volume_of(id)?;
        let data = volume.data()?;
        let undone = || volume.undo.as_ref().map(|undo| undo.uuid);
        (!data.nameless).then_some(data.uuid).or_else(undone)
    }

    pub(crate) fn begin_trim(&mut self, order: &Order, epoch: u64, kept: &GtidSet) -> Outcome {
        let id = order.process;
        let Some(process) = self.process(id) else {
            return Outcome::Failed;
        };
        let starts = !matches!(process.mysqld, Mysqld::Gated) && self.is_undone(id);
        if starts || process.job.as_ref().is_some_and(|job| job.name == "Trim") {
            return Outcome::Done;
        }
        if process.terminating {
            return Outcome::Refused("the Pod is being deleted".to_owned());
        }
        if let Err(outcome) = self.idle(id) {
            return outcome;
        }
        let Some(volume) = self.volume_of(id) else {
            return Outcome::Failed;
        };
        let Some(data) = volume.data() else {
            return Outcome::Refused("no data".to_owned());
        };
        let (step, undo) = match &volume.undo {
            Some(undo) if undo.how == Undoing::Trim => (Step::Archive, undo.clone()),
            Some(_) => return Outcome::Refused("the rollback requires a re-clone".to_owned()),
            None if data.received().subtract(kept).is_empty() => return Outcome::Done,
            None => match can_be_cut(data, kept) {
                Err(why) => return Outcome::Refused(why.to_owned()),
                Ok(()) => (
                    Step::Mark,
                    Undo {
                        uuid: data.uuid,
                        epoch,
                        kept: kept.clone(),
                        how: Undoing::Trim,
                        why: String::new(),
                    },
                ),
            },
        };
        let number = self.number();
        if let Some(process) = self.process_mut(id) {
            process.job = Some(Job {
                name: "Trim",
                number,
            });
        }
        self.next_step(id, number, step, undo, order.asked.version);
        Outcome::Done
    }

    /// Mostly at once; a slow disk gives faults their time.
    fn next_step(&mut self, id: usize, number: u64, step: Step, undo: Undo, version: u64) {
        let time = match self.rng.u32(0..4) {
            0 => self.between(50, 900),
            _ => self.between(1, 20),
        };
        let work = Work::Trim {
            step,
            undo,
            version,
        };
        self.after(
            time,
            Event::Job {
                process: id,
                number,
                work,
            },
        );
    }

    pub(crate) fn trim_step(&mut self, id: usize, step: Step, undo: Undo, version: u64) {
        let Some(number) = self.process(id).and_then(|p| Some(p.job.as_ref()?.number)) else {
            return;
        };
        let next = match step {
            Step::Mark => {
                if let Some(volume) = self.volume_of_mut(id) {
                    volume.undo = Some(undo.clone());
                }
                Step::Archive
            }
            Step::Archive => {
                self.renew_incarnation(id);
                Step::Forget
            }
            Step::Forget => {
                if let Some(data) = self.data_to_undo(id, undo.uuid) {
                    data.nameless = true;
                }
                Step::Cut
            }
            Step::Cut => {
                let data = self.volume_of_mut(id).and_then(Volume::data_mut);
                let gone = data.map(|data| data.cut(&undo.kept)).unwrap_or_default();
                self.destroyed(id, &gone, &undo.kept);
                Step::Boot
            }
            Step::Boot => {
                self.end_job(id, None);
                self.reread_volume(id);
                let seen = self.volume_of(id).map_or(0, |volume| volume.noted.version);
                if seen == version {
                    self.start_mysqld(id);
                }
                return;
            }
        };
        self.next_step(id, number, next, undo, version);
    }

    /// Removes auto.cnf, so that mysqld generates a new UUID.
    pub(crate) fn renew_uuid(&mut self, id: usize) -> Outcome {
        if let Err(outcome) = self.idle(id) {
            return outcome;
        }
        if self.is_undone(id) {
            return Outcome::Refused("a rollback is in progress".to_owned());
        }
        let fresh = self.fresh_uuid();
        let Some(data) = self.volume_of_mut(id).and_then(Volume::data_mut) else {
            return Outcome::Refused("no data".to_owned());
        };
        data.uuid = fresh;
        self.tally.count("uuids renewed");
        self.boot(id)
    }

    pub(crate) fn renew_incarnation(&mut self, id: usize) {
        let number = self.number();
        if let Some(volume) = self.volume_of_mut(id) {
            volume.noted.losses += 1;
        }
        if let Some(process) = self.process_mut(id) {
            process.incarnation = format!("r{number}");
        }
    }

    /// Returns the incarnation that the agent reports, including the volume's loss counter.
    pub(crate) fn incarnation(&self, id: usize) -> String {
        let life = self.process(id).map(|process| process.incarnation.as_str());
        let life = life.unwrap_or_default();
        let volume = self.volume_of(id).filter(|_| self.owns_volume(id));
        match volume.map_or(0, |volume| volume.noted.losses) {
            0 => life.to_owned(),
            losses => format!("{life}+{losses}"),
        }
    }

    /// Returns the data directory if it still has the old UUID.
    fn data_to_undo(&mut self, id: usize, uuid: Uuid) -> Option<&mut Data> {
        let data = self.volume_of_mut(id)?.data_mut()?;
        (data.uuid == uuid).then_some(data)
    }

    fn reread_volume(&mut self, id: usize) {
        let said = self.volume_of(id).map(Volume::said);
        if let (Some(process), Some(said)) = (self.process_mut(id), said) {
            process.volume = said;
        }
    }

    /// Runs before a started server is reported. Kills mysqld and returns `false` on failure.
    pub(crate) fn verified(&mut self, id: usize) -> bool {
        if self.frozen(id) {
            return true;
        }
        let Some(undo) = self.volume_of(id).and_then(|volume| volume.undo.clone()) else {
            return true;
        };
        let Some((server, data)) = self.server_and_data(id) else {
            return true;
        };
        let left = server.executed(data).subtract(&undo.kept);
        let good = left.is_empty() && undo.how == Undoing::Trim;
        let after = (!good).then(|| Undo {
            how: Undoing::Discard,
            why: format!("the engine had committed {}", World::set_words(&left)),
            ..undo
        });
        if let Some(volume) = self.volume_of_mut(id) {
            volume.undo = after;
        }
        if good {
            self.tally.count("rejoined by binlog truncation");
        } else {
            self.tally
                .count("binlog truncations that failed verification");
            self.end_mysqld(id);
        }
        good
    }
}

/// Mirrors the real agent's check of the binlog files.
fn can_be_cut(data: &Data, kept: &GtidSet) -> Result<(), &'static str> {
    let tail = data.received().subtract(kept);
    let Some(last) = data.files.last() else {
        return Err("it has no binlog");
    };
    let of_last: Vec<_> = data.log.iter().skip(last.first).collect();
    let goes = of_last
        .iter()
        .skip_while(|tx| crate::disk::has(kept, ***tx));
    let goes = crate::disk::set(goes.map(|tx| **tx));
    if goes != tail || !tail.intersect(&data.relayed()).is_empty() {
        return Err("the errant transactions are not at the end of the last binlog");
    }
    match last.in_use && !last.stopped {
        true => Ok(()),
        false => Err("the transactions are already committed"),
    }
}
