//! Brownout fault: alternately pauses and resumes mysqld. Signals are sent only while the fault is
//! active, so mysqld is not left paused.

use std::{sync::Arc, time::Duration};

use nix::sys::signal::Signal;
use tokio::time::sleep;

use super::{ActiveFault, FaultInjector};

const PAUSE_DURATION: Duration = Duration::from_millis(400);
const RUN_DURATION: Duration = Duration::from_millis(100);

pub(super) async fn throttle_mysqld(injector: Arc<FaultInjector>, active: ActiveFault) {
    for (signal, time) in [
        (Signal::SIGSTOP, PAUSE_DURATION),
        (Signal::SIGCONT, RUN_DURATION),
    ]
    .iter()
    .cycle()
    {
        {
            let _guard = injector.operation_lock.lock().await;
            if !injector.is_active(&active) {
                return;
            }
            active.running.child.signal(*signal);
        }
        sleep(*time).await;
    }
}
