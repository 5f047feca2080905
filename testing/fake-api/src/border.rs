//! The border between one life of a controller and the world: every call of it
//! comes past here, is numbered, and may be the last one. A life that has ended
//! here reaches nothing any more, whatever of it still runs.

use std::future::pending;
use std::sync::{Arc, Mutex};

use tokio_util::sync::CancellationToken;

/// On which side of a call the life ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The call never arrives.
    Before,
    /// The call is done; its answer never arrives.
    After,
}

/// Whether a call counts.
type Kind = fn(&str) -> bool;

#[derive(Default)]
struct Inner {
    calls: Vec<String>,
    /// So many more calls of this kind, and on which side of the last.
    crash: Option<(usize, Side, Kind)>,
}

/// One life's border.
#[derive(Clone, Default)]
pub struct Border {
    inner: Arc<Mutex<Inner>>,
    ended: CancellationToken,
}

/// A call that has come in.
pub struct Passage {
    last: bool,
}

impl Border {
    /// The life ends at this call, counted from 0 from now on.
    pub fn crash_at(&self, call: usize, side: Side) {
        self.crash_at_one_of(|_| true, call, side);
    }

    /// The same, where only calls of this kind are counted.
    pub fn crash_at_one_of(&self, kind: Kind, call: usize, side: Side) {
        self.inner.lock().unwrap().crash = Some((call, side, kind));
    }

    /// What was called, in order.
    pub fn calls(&self) -> Vec<String> {
        self.inner.lock().unwrap().calls.clone()
    }

    /// Ended, by a crash or by the test.
    pub fn end(&self) {
        self.ended.cancel();
    }

    pub fn is_over(&self) -> bool {
        self.ended.is_cancelled()
    }

    /// Waits for the end.
    pub async fn ended(&self) {
        self.ended.cancelled().await;
    }

    /// A call comes in; does not return where the life ends before it.
    pub async fn arrive(&self, what: impl FnOnce() -> String) -> Passage {
        if self.ended.is_cancelled() {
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
        if crash == Some(Side::Before) {
            self.end();
            pending::<()>().await;
        }
        Passage {
            last: crash.is_some(),
        }
    }

    /// The answer goes out; does not return where the life ends after the call.
    pub async fn leave(&self, passage: Passage) {
        if passage.last {
            self.end();
        }
        if self.ended.is_cancelled() {
            pending::<()>().await;
        }
    }
}
