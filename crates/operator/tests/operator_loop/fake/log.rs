//! Captures operator logs per test. The subscriber is global and installed before any operator
//! starts. A thread-local subscriber would lose lines, because tracing caches each callsite's
//! interest from the first thread that reaches it (`DefaultCallsite::register`).

use std::cell::RefCell;
use std::io;
use std::sync::Once;

use serde_json::Value;
use tracing_subscriber::filter::dynamic_filter_fn;
use tracing_subscriber::layer::SubscriberExt;

thread_local! {
    /// A test and its operator share one thread.
    static CAPTURED: RefCell<Option<Vec<u8>>> = const { RefCell::new(None) };
}

struct CaptureWriter;

impl io::Write for CaptureWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        CAPTURED.with_borrow_mut(|buffer| buffer.get_or_insert_default().extend(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Installs the global subscriber. Call this before starting an operator.
pub(super) fn install() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let (subscriber, _) = logs::subscriber(&logs::LogOptions::default(), || CaptureWriter);
        let is_capturing = dynamic_filter_fn(|_, _| CAPTURED.with_borrow(Option::is_some));
        let subscriber = subscriber.with(is_capturing);
        tracing::subscriber::set_global_default(subscriber).unwrap();
    });
}

/// Starts capturing on this thread.
pub(crate) fn start_capture() {
    CAPTURED.set(Some(Vec::new()));
}

/// Stops capturing and returns the captured lines.
pub(crate) fn take_lines() -> Vec<Value> {
    let text = String::from_utf8(CAPTURED.take().unwrap()).unwrap();
    let line = |line| serde_json::from_str(line).unwrap();
    text.lines().map(line).collect()
}
