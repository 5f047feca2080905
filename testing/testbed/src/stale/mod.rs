//! An API server that answers from an old cache, for whom it is told to: a proxy
//! between operators and the real one. Watches of the chosen client stay open and
//! fall silent, and what may be answered from a watch cache is answered as it was
//! when that began. Everything else is passed on as it is: a read that Kubernetes
//! answers by quorum is never stale, and a write never is.
//!
//! asked (what a request may be answered from) → told (what a watch tells) →
//! desk (who sees the past, and what was kept from whom) → proxy (the server) →
//! orders (from standard input) → process (all of it, seen from the host).
//!
//! It must never change what it passes on, and never authenticate by itself: the
//! client's own token goes to the API server.

mod asked;
mod desk;
mod error;
mod orders;
mod process;
mod proxy;
mod told;

#[cfg(test)]
mod tests;

pub use desk::Report;
pub use error::StaleError;
pub use orders::{Arguments, run};
pub use process::StaleApi;
pub use told::Told;

/// Runs inside the control plane's network, for [`StaleApi`].
pub fn execute(arguments: &Arguments) -> Result<(), StaleError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .map_err(|source| StaleError::Runtime { source })?;
    let result = runtime.block_on(run(arguments));
    // Held watches would keep the process for ever.
    runtime.shutdown_background();
    result
}
