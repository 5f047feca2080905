//! Connects to the cluster of a kubeconfig context, and makes its waits interruptible.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::signal::unix::{SignalKind, signal};

use super::ContextError;
use crate::demo::DemoError;
use testbed::harness::{Environment, TestHarness};

/// A cluster that is reachable only through its API server.
#[derive(Debug, Default)]
pub(super) struct ExistingCluster {
    interrupts: Arc<AtomicUsize>,
}

impl ExistingCluster {
    /// The first signal stops the demo, and a further Ctrl-C stops the cleanup.
    pub(super) fn is_cleanup_interrupted(&self) -> bool {
        self.interrupts.load(Ordering::Relaxed) > 1
    }
}

impl Environment for ExistingCluster {
    fn is_interrupted(&self) -> bool {
        self.interrupts.load(Ordering::Relaxed) > 0
    }
}

pub(super) fn connect(context: &str) -> Result<TestHarness<ExistingCluster>, DemoError> {
    let file = kubeconfig::read(None).map_err(ContextError::from)?;
    let name = context.to_owned();
    let available: Vec<_> = file.contexts.iter().map(|it| it.name.clone()).collect();
    if !available.contains(&name) {
        return Err(ContextError::UnknownContext { name, available }.into());
    }
    let config = kubeconfig::load(&file, Some(context))
        .map_err(|error| ContextError::Kubeconfig(Box::new(error)))?;
    Ok(TestHarness::connect(ExistingCluster::default(), config)?)
}

/// From now on SIGINT, SIGTERM and SIGHUP fail the current wait instead of ending the process.
pub(super) fn handle_signals(harness: &TestHarness<ExistingCluster>) -> Result<(), ContextError> {
    for kind in [
        SignalKind::interrupt(),
        SignalKind::terminate(),
        SignalKind::hangup(),
    ] {
        let mut signals = harness
            .block_on(async { signal(kind) })
            .map_err(ContextError::Signals)?;
        let interrupts = Arc::clone(&harness.cluster.interrupts);
        harness.spawn(async move {
            while signals.recv().await.is_some() {
                // Closing a terminal can send SIGHUP twice, and `timeout` sends SIGTERM twice.
                if kind == SignalKind::interrupt() {
                    interrupts.fetch_add(1, Ordering::Relaxed)
                } else {
                    interrupts.fetch_max(1, Ordering::Relaxed)
                };
            }
        });
    }
    Ok(())
}
