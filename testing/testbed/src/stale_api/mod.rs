//! A proxy that simulates an API server with a stale watch cache.
//!
//! A frozen client's watches stay open but deliver no events, and its cacheable reads return
//! responses from before the freeze. Consistent reads and writes are forwarded unchanged. The proxy
//! forwards each client's token and has no client credentials of its own.

mod cache;
mod control;
mod error;
mod process;
mod proxy;
mod request_kind;
mod watch_event;

#[cfg(test)]
mod tests;

pub use cache::StalenessReport;
pub use control::{Arguments, run};
pub use error::StaleApiError;
pub use process::StaleApi;
pub use watch_event::WatchEventSummary;

/// Runs inside the control plane's network, for [`StaleApi`].
pub fn execute(arguments: &Arguments) -> Result<(), StaleApiError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|source| StaleApiError::Runtime { source })?;
    let result = runtime.block_on(run(arguments));
    // Held watches would keep the process for ever.
    runtime.shutdown_background();
    result
}
