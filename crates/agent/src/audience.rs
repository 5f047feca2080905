//! Tracks whether an operator is connected. Only watch streams and commands count, not idle
//! connections. HTTP/2 pings close dead streams. A game day can simulate a network partition.

use std::{
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use tokio::sync::watch;

use crate::lock;

/// Operator activity as seen by this agent.
#[derive(Debug)]
pub(crate) struct Audience {
    heard: Mutex<Heard>,
    ignored: watch::Sender<bool>,
}

#[derive(Debug)]
struct Heard {
    streams: u32,
    last: Instant,
}

impl Audience {
    /// Starts with no operator connected.
    pub(crate) fn nobody() -> Self {
        let heard = Heard {
            streams: 0,
            last: Instant::now(),
        };
        Self {
            heard: Mutex::new(heard),
            ignored: watch::Sender::new(false),
        }
    }

    fn heard(&self) -> MutexGuard<'_, Heard> {
        lock(&self.heard)
    }

    /// Drops operator and peer connections to simulate a network partition.
    pub(crate) fn ignore(&self) {
        self.ignored.send_replace(true);
    }

    pub(crate) fn attend(&self) {
        self.ignored.send_replace(false);
    }

    /// Returns as soon as a simulated partition is active.
    pub(crate) async fn until_ignored(&self) {
        let mut ignored = self.ignored.subscribe();
        // Cannot fail, because `self` owns the sender.
        let _ = ignored.wait_for(|ignored| *ignored).await;
    }

    /// Time since the last operator activity. Zero while a watch stream is open.
    pub(crate) fn silence(&self) -> Duration {
        let heard = self.heard();
        match heard.streams {
            0 => heard.last.elapsed(),
            _ => Duration::ZERO,
        }
    }

    pub(crate) fn joins(&self) {
        self.heard().streams += 1;
    }

    pub(crate) fn leaves(&self) {
        let mut heard = self.heard();
        heard.streams = heard.streams.saturating_sub(1);
        heard.last = Instant::now();
    }

    pub(crate) fn orders(&self) {
        self.heard().last = Instant::now();
    }
}
