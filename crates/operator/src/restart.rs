//! Restarts a task that panics, with backoff and without affecting other tasks.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use dial::Backoff;
use futures::FutureExt;

use crate::metrics::Metrics;

const INITIAL_PANIC_BACKOFF: Duration = Duration::from_secs(1);
const MAX_PANIC_BACKOFF: Duration = Duration::from_mins(1);

pub(crate) async fn restart_on_panic<F: Future<Output = ()>>(
    name: String,
    metrics: Arc<Metrics>,
    new_task: impl Fn() -> F,
) {
    let mut backoff = Backoff::new(INITIAL_PANIC_BACKOFF, MAX_PANIC_BACKOFF);
    while let Err(panic) = AssertUnwindSafe(new_task()).catch_unwind().await {
        metrics.panics.inc();
        tracing::error!(
            task = name,
            panic = panic_message(&*panic),
            "task panicked, restarting it"
        );
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "non-string panic payload".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering};

    #[tokio::test(start_paused = true)]
    async fn restarts_panicked_task_without_affecting_others() {
        let metrics = Metrics::new();
        let bad = AtomicU32::new(0);
        let good = AtomicU32::new(0);
        let bad_task = restart_on_panic("bad".into(), metrics.clone(), || async {
            assert!(bad.fetch_add(1, Ordering::SeqCst) >= 2, "not yet");
        });
        let good_task = restart_on_panic("good".into(), metrics.clone(), || async {
            for _ in 0..50 {
                tokio::time::sleep(Duration::from_millis(10)).await;
                good.fetch_add(1, Ordering::SeqCst);
            }
        });
        tokio::join!(bad_task, good_task);
        assert_eq!((bad.into_inner(), good.into_inner()), (3, 50));
        assert_eq!(metrics.panics.get(), 2);
    }
}
