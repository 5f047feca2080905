//! Lets a pass go on while the API server delays one of its writes.

use std::time::Duration;

use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument;

use crate::agents::PassTrigger;

/// How long a pass waits for a write. It normally takes a few milliseconds.
const PASS_WAIT: Duration = Duration::from_millis(200);

pub(super) enum RequestState<T> {
    Finished(T),
    Slow(SlowRequest<T>),
}

/// A request that outlasts its pass. Dropping it is like a timeout: it may still take effect.
pub(super) struct SlowRequest<T>(AbortOnDropHandle<T>);

/// Runs `request`. If it is slow, it continues in its own task and triggers a pass when it ends.
pub(super) async fn start<T: Send + 'static>(
    wake: &PassTrigger,
    request: impl Future<Output = T> + Send + 'static,
) -> RequestState<T> {
    let mut request = Box::pin(request);
    if let Ok(result) = tokio::time::timeout(PASS_WAIT, &mut request).await {
        return RequestState::Finished(result);
    }
    let wake = wake.clone();
    let finishing = async move {
        let result = request.await;
        wake.trigger();
        result
    };
    let task = tokio::spawn(finishing.in_current_span());
    RequestState::Slow(SlowRequest(AbortOnDropHandle::new(task)))
}

impl<T> SlowRequest<T> {
    pub(super) fn is_finished(&self) -> bool {
        self.0.is_finished()
    }

    /// Waits for the result. A panic continues in the HA task, which is then restarted.
    pub(super) async fn result(self) -> T {
        match self.0.await.map_err(tokio::task::JoinError::try_into_panic) {
            Ok(result) => result,
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // Only the shutdown of the runtime cancels the task, and it also ends the caller.
            Err(Err(_)) => std::future::pending().await,
        }
    }
}
