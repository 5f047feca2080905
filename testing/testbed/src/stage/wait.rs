//! Polls for a condition with a timeout.

use std::time::{Duration, Instant};

use super::{Environment, Name, Picture, Stage, StageError};
use crate::terminal::Terminal;

const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The description and timeout of a wait.
#[derive(Debug)]
pub struct Wait<'a> {
    /// A sentence: "shop to be Ready".
    pub what: &'a str,
    /// The deadline.
    pub seconds_max: u64,
}

impl<C: Environment> Stage<C> {
    /// Polls until `found` returns a value, retrying API errors. A timeout includes diagnostics for
    /// the cluster `about`.
    pub fn wait<T>(
        &self,
        wait: &Wait<'_>,
        terminal: &mut Terminal,
        about: &Name,
        mut found: impl FnMut(&Self) -> Result<Option<T>, StageError>,
    ) -> Result<T, StageError> {
        let deadline = Instant::now() + Duration::from_secs(wait.seconds_max);
        loop {
            if self.cluster.is_interrupted() {
                return Err(StageError::Interrupted);
            }
            let (trouble, sentence) = match found(self) {
                Ok(Some(value)) => return Ok(value),
                Ok(None) => (None, self.sentence_of(about)),
                Err(error @ StageError::Api { .. }) => (Some(error), String::new()),
                Err(other) => return Err(other),
            };
            if Instant::now() > deadline {
                return Err(trouble.unwrap_or_else(|| StageError::InVain {
                    what: wait.what.to_owned(),
                    seconds: wait.seconds_max,
                    seen: self.explain(about),
                }));
            }
            let detail = trouble.map_or(sentence, |error| error.to_string());
            terminal.waiting(&format!("{} ({detail})", wait.what));
            std::thread::sleep(LOOK_EVERY);
        }
    }

    fn sentence_of(&self, about: &Name) -> String {
        match self.look(about) {
            Ok(Some(picture)) => picture.sentence(),
            Ok(None) => format!("{about} does not exist"),
            Err(error) => error.to_string(),
        }
    }

    /// Waits until the cluster's status satisfies the predicate.
    pub fn wait_until(
        &self,
        wait: &Wait<'_>,
        terminal: &mut Terminal,
        about: &Name,
        mut is_so: impl FnMut(&Picture) -> bool,
    ) -> Result<Picture, StageError> {
        self.wait(wait, terminal, about, |stage| {
            Ok(stage.look(about)?.filter(|picture| is_so(picture)))
        })
    }
}
