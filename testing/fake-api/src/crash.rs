//! Records a controller's external calls and simulates a crash at a chosen one. After the crash,
//! all calls from its remaining tasks hang.

use std::future::pending;
use std::sync::{Arc, Mutex};

use tokio_util::sync::CancellationToken;

/// When the crash occurs relative to a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CrashTiming {
    /// The request is never delivered.
    Before,
    /// The request takes effect, but the response is never delivered.
    After,
}

/// Selects calls by their description.
type CallFilter = fn(&str) -> bool;

#[derive(Default)]
struct Inner {
    calls: Vec<String>,
    /// The number of matching calls left before the crash, its timing, and the filter.
    crash: Option<(usize, CrashTiming, CallFilter)>,
}

/// Intercepts the external calls of one controller process.
#[derive(Clone, Default)]
pub struct CrashInjector {
    inner: Arc<Mutex<Inner>>,
    terminated: CancellationToken,
}

/// A call that has started but not returned.
pub struct InFlightCall {
    crash_after: bool,
}

impl CrashInjector {
    /// Schedules a crash at the given call, where 0 is the next one.
    pub fn crash_at(&self, call: usize, timing: CrashTiming) {
        self.crash_at_matching(|_| true, call, timing);
    }

    /// Schedules a crash, counting only calls that match the filter.
    pub fn crash_at_matching(&self, filter: CallFilter, call: usize, timing: CrashTiming) {
        self.inner.lock().unwrap().crash = Some((call, timing, filter));
    }

    /// Returns the descriptions of all calls, in order.
    pub fn calls(&self) -> Vec<String> {
        self.inner.lock().unwrap().calls.clone()
    }

    /// Terminates the simulated process.
    pub fn terminate(&self) {
        self.terminated.cancel();
    }

    pub fn is_terminated(&self) -> bool {
        self.terminated.is_cancelled()
    }

    /// Waits until the process is terminated.
    pub async fn terminated(&self) {
        self.terminated.cancelled().await;
    }

    /// Records the start of a call. Never returns if the process terminates before the call.
    pub async fn before_call(&self, description: impl FnOnce() -> String) -> InFlightCall {
        if self.terminated.is_cancelled() {
            pending::<()>().await;
        }
        let crash = {
            let mut inner = self.inner.lock().unwrap();
            let description = description();
            let crash = match &mut inner.crash {
                Some((remaining, timing, filter)) if filter(&description) => {
                    let is_last = *remaining == 0;
                    *remaining = remaining.wrapping_sub(1);
                    is_last.then_some(*timing)
                }
                Some(_) | None => None,
            };
            inner.calls.push(description);
            crash
        };
        if crash == Some(CrashTiming::Before) {
            self.terminate();
            pending::<()>().await;
        }
        InFlightCall {
            crash_after: crash.is_some(),
        }
    }

    /// Completes a call. Never returns if the process terminates before the response.
    pub async fn after_call(&self, in_flight: InFlightCall) {
        if in_flight.crash_after {
            self.terminate();
        }
        if self.terminated.is_cancelled() {
            pending::<()>().await;
        }
    }
}
