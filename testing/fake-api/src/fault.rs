//! Faults that a test can inject between a controller and the API server.

use std::time::Duration;

/// The request attributes that a fault policy can inspect.
pub struct Call<'a> {
    pub method: &'a http::Method,
    pub plural: &'a str,
    pub name: &'a str,
    pub body: &'a serde_json::Value,
}

impl Call<'_> {
    pub fn is_write(&self) -> bool {
        self.method != http::Method::GET
    }
}

/// A fault injected into one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The request is rejected with this HTTP status code.
    Reject(u16),
    /// The request is rejected because the namespace is terminating.
    NamespaceTerminating,
    /// The ResourceQuota `team` rejects the request.
    ExceedQuota,
    /// The connection fails before the request is delivered.
    Disconnect,
    /// The request takes effect, but the client gets a connection error.
    LoseResponse,
    /// The request is never delivered and never returns.
    Hang,
    /// The request is delayed.
    Delay(Duration),
}

/// Faults in the lists and watches of one API server.
#[derive(Debug, Clone, Copy, Default)]
pub struct Lag {
    /// How stale lists and watches are.
    pub delay: Duration,
    /// Whether every watch event is delivered twice.
    pub duplicate_events: bool,
    /// Drops every n-th watch event; 0 drops none. Tests must expire such a watch to force a
    /// relist.
    pub drop_every: u32,
}

pub type FaultPolicy = Box<dyn FnMut(&Call<'_>) -> Option<Fault> + Send>;
