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
    pub fn crash_at(&self, call: usize, side: CrashTiming) {
        self.crash_at_matching(|_| true, call, side);
    }

    /// Schedules a crash, counting only calls that match the filter.
    pub fn crash_at_matching(&self, kind: CallFilter, call: usize, side: CrashTiming) {
        self.inner.lock().unwrap().crash = Some((call, side, kind));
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
    pub async fn before_call(&self, what: impl FnOnce() -> String) -> InFlightCall {
        if self.terminated.is_cancelled() {
            pending::<()>().await;
        }
        let crash = {
            let mut inner = self.inner.lock().unwrap();
            let what = what();
            let crash = match &mut inner.crash {
                Some((left, side, kind)) if kind(&what) => {
                    let is_last = *left == 0;
                    *left = left.wrapping_sub(1);
                    is_last.then_some(*side)
                }
                Some(_) | None => None,
            };
            inner.calls.push(what);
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
    pub async fn after_call(&self, passage: InFlightCall) {
        if passage.crash_after {
            self.terminate();
        }
        if self.terminated.is_cancelled() {
            pending::<()>().await;
        }
    }
}
