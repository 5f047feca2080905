//! Brownout fault: alternately pauses and resumes mysqld. Signals are sent only while the fault is
//! active, so mysqld is not left paused.

use std::{sync::Arc, time::Duration};

use nix::sys::signal::Signal;
use tokio::time::sleep;

use super::{Active, Breaker};

const STANDS: Duration = Duration::from_millis(400);
const RUNS: Duration = Duration::from_millis(100);

pub(super) async fn go_on(breaker: Arc<Breaker>, active: Active) {
    for (signal, time) in [(Signal::SIGSTOP, STANDS), (Signal::SIGCONT, RUNS)]
        .iter()
        .cycle()
    {
        {
            let _at_work = breaker.at_work.lock().await;
            if !breaker.is_active(&active) {
                return;
            }
            active.running.child.signal(*signal);
        }
        sleep(*time).await;
    }
}
