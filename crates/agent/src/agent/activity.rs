//! Switches the agent between its two modes. In active mode it polls mysqld at a high rate and
//! streams every change. In steady mode it does only what the last changes require.

use std::{sync::Mutex, time::Duration};

use tokio::{sync::watch, time::Instant};

use super::Agent;
use crate::lock;
use crate::schedule::sleep_aligned;

/// How long the agent stays active after a command or a significant change.
const ACTIVE_DURATION: Duration = Duration::from_secs(5);
const EXPEDITED_DURATION: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Activity {
    active_until: Mutex<Instant>,
    expedited_until: Mutex<Option<Instant>>,
    /// Wakes the watch streams. Counts the requests to flush them.
    flushes: watch::Sender<u64>,
    changes: watch::Sender<()>,
}

impl Activity {
    pub(super) fn new() -> Self {
        Self {
            active_until: Mutex::new(Instant::now() + ACTIVE_DURATION),
            expedited_until: Mutex::default(),
            flushes: watch::Sender::new(0),
            changes: watch::Sender::new(()),
        }
    }
}

/// Lets a periodic check pause while the server is idle.
#[derive(Debug)]
pub(crate) struct ServerChanges(watch::Receiver<()>);

impl ServerChanges {
    /// Whether the server may have changed since the previous call.
    pub(crate) fn take(&mut self) -> bool {
        self.0.borrow_and_update().has_changed()
    }

    /// Returns `true` if the server may have changed since the previous call, or `false` after
    /// `limit`. The limit covers changes that leave no trace, such as unlogged statements.
    pub(crate) async fn wait(&mut self, limit: Duration) -> bool {
        tokio::select! {
            biased;
            Ok(()) = self.0.changed() => true,
            () = sleep_aligned(limit) => false,
        }
    }
}

impl Agent {
    /// Enters or prolongs active mode.
    pub(crate) fn activate(&self) {
        *lock(&self.activity.active_until) = Instant::now() + ACTIVE_DURATION;
        self.flush_watch_streams();
    }

    pub(crate) fn is_active(&self) -> bool {
        let active_until = *lock(&self.activity.active_until);
        Instant::now() < active_until
            || self.read_state(|state| state.job.is_some() || state.terminating)
    }

    /// Polls at the highest rate, because writes are blocked until this replica has caught up.
    pub(crate) fn expedite(&self) {
        *lock(&self.activity.expedited_until) = Some(Instant::now() + EXPEDITED_DURATION);
        self.activate();
        if let Some(running) = self.running() {
            running.poll_trigger.notify_one();
        }
    }

    pub(crate) fn stop_expediting(&self) {
        *lock(&self.activity.expedited_until) = None;
    }

    pub(crate) fn is_expedited(&self) -> bool {
        lock(&self.activity.expedited_until).is_some_and(|until| Instant::now() < until)
    }

    /// Makes the watch streams send any change that they have deferred.
    pub(crate) fn flush_watch_streams(&self) {
        let flushes = &self.activity.flushes;
        flushes.send_modify(|count| *count = count.wrapping_add(1));
    }

    /// Lets the watch streams send a heartbeat that is nearly due, which saves a wake-up.
    pub(crate) fn offer_heartbeat(&self) {
        self.activity.flushes.send_modify(|_| {});
    }

    pub(crate) fn subscribe_to_flushes(&self) -> watch::Receiver<u64> {
        self.activity.flushes.subscribe()
    }

    /// Resumes the checks that wait on [`ServerChanges`].
    pub(crate) fn notify_server_change(&self) {
        self.activity.changes.send_replace(());
    }

    pub(crate) fn server_changes(&self) -> ServerChanges {
        ServerChanges(self.activity.changes.subscribe())
    }
}
