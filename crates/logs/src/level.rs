//! Temporary log filter overrides, which expire automatically. A permanent change requires
//! `--log-level`.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tracing_subscriber::{EnvFilter, Registry, reload};

use crate::filter::Filter;

pub(crate) const LONGEST: Duration = Duration::from_hours(24);

/// A handle for changing the process's log filter. Cheap to clone.
#[derive(Clone)]
pub struct Level(Arc<Inner>);

struct Inner {
    usual: Filter,
    handle: reload::Handle<EnvFilter, Registry>,
    present: Mutex<Present>,
}

#[derive(Default)]
struct Present {
    changed: Option<Changed>,
    /// Keeps the expiry of an old override from reverting a newer one.
    changes: u64,
}

struct Changed {
    filter: Filter,
    until: Instant,
}

/// A failure to change the log filter.
#[derive(Debug, thiserror::Error)]
pub enum LevelError {
    /// The duration is out of range.
    #[error("the duration must be at least 1 second and at most 24 hours, got {seconds} s")]
    Time {
        /// The requested duration.
        seconds: u64,
    },
    /// The subscriber could not be reloaded, for example because another one is installed.
    #[error("failed to change the log filter: {0}")]
    Reload(#[from] reload::Error),
}

impl Level {
    pub(crate) fn new(usual: Filter, handle: reload::Handle<EnvFilter, Registry>) -> Self {
        Self(Arc::new(Inner {
            usual,
            handle,
            present: Mutex::default(),
        }))
    }

    /// Returns the filter that the process started with.
    pub fn usual(&self) -> &Filter {
        &self.0.usual
    }

    /// Applies `filter` temporarily. Requires a Tokio runtime.
    pub fn change(&self, filter: Filter, time: Duration) -> Result<(), LevelError> {
        if time < Duration::from_secs(1) || time > LONGEST {
            let seconds = time.as_secs();
            return Err(LevelError::Time { seconds });
        }
        let mut present = self.present();
        // Log first, because the new filter may suppress warnings.
        tracing::warn!(%filter, seconds = time.as_secs(), startup_filter = %self.0.usual, "overriding the log filter");
        self.0.handle.reload(filter.to_env_filter())?;
        present.changes += 1;
        let changes = present.changes;
        let until = Instant::now() + time;
        present.changed = Some(Changed { filter, until });
        drop(present);
        let level = self.clone();
        tokio::spawn(async move {
            tokio::time::sleep_until(until).await;
            let mut present = level.present();
            if present.changes == changes
                && let Err(error) = level.back(&mut present)
            {
                tracing::warn!(%error, "failed to restore the log filter");
            }
        });
        Ok(())
    }

    /// Restores the startup filter.
    pub fn reset(&self) -> Result<(), LevelError> {
        self.back(&mut self.present())
    }

    fn back(&self, present: &mut Present) -> Result<(), LevelError> {
        if present.changed.is_some() {
            self.0.handle.reload(self.0.usual.to_env_filter())?;
            present.changes += 1;
            present.changed = None;
            tracing::warn!(filter = %self.0.usual, "restored the log filter");
        }
        Ok(())
    }

    fn present(&self) -> MutexGuard<'_, Present> {
        self.0
            .present
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// Shows the active filter and the remaining time of an override.
impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let usual = &self.0.usual;
        match &self.present().changed {
            None => write!(f, "{usual}"),
            Some(Changed { filter, until }) => {
                let left = until.saturating_duration_since(Instant::now()).as_secs();
                let (minutes, seconds) = (left / 60, left % 60);
                write!(
                    f,
                    "{filter}, for another {minutes} min {seconds} s; then {usual}"
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tracing::dispatcher::DefaultGuard;
    use tracing::enabled;

    use super::*;
    use crate::{Options, subscriber};

    fn level() -> (Level, DefaultGuard) {
        let (subscriber, level) = subscriber(&Options::default(), std::io::sink);
        (level, tracing::subscriber::set_default(subscriber))
    }

    fn is_open() -> bool {
        enabled!(tracing::Level::DEBUG)
    }

    const MINUTE: Duration = Duration::from_mins(1);

    #[tokio::test(start_paused = true)]
    async fn a_changed_filter_falls_back_by_itself() {
        let (level, _guard) = level();
        assert!(!is_open());
        level.change("debug".parse().unwrap(), MINUTE * 15).unwrap();
        assert!(is_open());
        let half_a_second = Duration::from_millis(500);
        tokio::time::sleep(MINUTE * 13 + half_a_second * 119).await;
        assert!(is_open());
        assert_eq!(level.to_string(), "debug, for another 1 min 0 s; then info");
        tokio::time::sleep(MINUTE + 2 * half_a_second).await;
        assert!(!is_open());
        assert_eq!(level.to_string(), "info");
    }

    #[tokio::test(start_paused = true)]
    async fn the_end_of_an_older_change_does_not_undo_a_newer_one() {
        let (level, _guard) = level();
        level.change("warn".parse().unwrap(), MINUTE).unwrap();
        level.change("debug".parse().unwrap(), MINUTE * 3).unwrap();
        tokio::time::sleep(MINUTE * 2).await;
        assert!(is_open());
        level.reset().unwrap();
        assert!(!is_open());
    }

    #[tokio::test(start_paused = true)]
    async fn it_is_not_changed_for_ever_or_for_no_time() {
        let (level, _guard) = level();
        for time in [Duration::ZERO, MINUTE * 60 * 25] {
            let refused = level.change("debug".parse().unwrap(), time).unwrap_err();
            assert!(
                refused.to_string().contains("at most 24 hours"),
                "{refused}"
            );
        }
        assert!(!is_open());
    }
}
