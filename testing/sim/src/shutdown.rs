//! Models making a server read-only and shutting it down cleanly.

use crate::agent::Asked;
use crate::event::{Event, Soon};
use crate::mysqld::{Freezing, Then, Writer};
use crate::world::World;

impl World {
    /// Setting super_read_only waits for earlier commits until its timeout (fact 23).
    pub(crate) fn freezing(&mut self, id: usize, run: u64) {
        let held = self.frozen(id) || self.commits_wait_for_space(id);
        let now = self.now;
        if self.running(id, run).is_none() {
            return;
        }
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        let Some(Freezing { until, then }) = server.freezing.clone() else {
            return;
        };
        let may = !held && server.waiting.is_empty();
        if !may && now < until {
            self.after(20, Event::Freezing { process: id, run });
            return;
        }
        server.freezing = None;
        if may {
            server.read_only = true;
        }
        match then {
            Then::Nothing => {}
            Then::Answer(asked) => self.frozen_answer(id, &asked, may),
            Then::Shutdown(asked) => {
                match may {
                    true => self.shut_down(id),
                    false => self.end_mysqld(id),
                }
                if let Some(asked) = asked {
                    self.obeyed(id, asked.version);
                    self.answer(&asked, id);
                }
            }
        }
    }

    fn frozen_answer(&mut self, id: usize, asked: &Asked, may: bool) {
        if !may {
            self.tally.count("commands rejected");
            self.say(|| {
                format!(
                    "shop-{} cannot become read-only: commits are waiting",
                    asked.ordinal
                )
            });
            self.refuse(asked, "commits are waiting".to_owned());
            return;
        }
        if let Some((server, _)) = self.server_and_data(id) {
            server.serving = None;
        }
        self.say(|| format!("shop-{} is read-only", asked.ordinal));
        self.obeyed(id, asked.version);
        self.answer(asked, id);
    }

    /// Models SIGTERM: waiting commits return success (fact 5) and a Stop event is written.
    pub(crate) fn shut_down(&mut self, id: usize) {
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let (uuid, serving) = (data.uuid, server.serving);
        let waiting: Vec<_> = server.waiting.drain(..).collect();
        if let Some(file) = data.files.last_mut() {
            file.stopped = true;
            file.in_use = false;
        }
        for waiting in waiting {
            match waiting.writer {
                Writer::Client | Writer::Account | Writer::Nudge => {
                    self.answered_ok(id, uuid, waiting.tx, false);
                }
                Writer::Applier => {}
            }
        }
        self.end_mysqld(id);
        if let Some(epoch) = serving {
            let time = self.between(0, 4);
            self.after(time, Event::Soon(id, Soon::NotesExit { epoch }));
        }
    }
}
