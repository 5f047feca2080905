//! What may go wrong between a controller and the API server. Decided per call
//! by a test or by a seed; never by the store.

use std::time::Duration;

/// One call, as a fault is decided by.
pub struct Call<'a> {
    pub method: &'a http::Method,
    pub plural: &'a str,
    pub name: &'a str,
    pub body: &'a serde_json::Value,
}

impl Call<'_> {
    pub fn writes(&self) -> bool {
        self.method != http::Method::GET
    }
}

/// What happens to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// Refused with this code; nothing happened.
    Refuse(u16),
    /// Refused, since the namespace is being deleted.
    NamespaceEnds,
    /// It never arrives: a connection error.
    Cut,
    /// It is done, and the answer is a connection error.
    LoseAnswer,
    /// It never arrives, and nobody says so.
    Hang,
    /// It takes so long.
    Delay(Duration),
}

/// What goes wrong with watches and lists of one API server.
#[derive(Debug, Clone, Copy, Default)]
pub struct Lag {
    /// Lists and watches show the world as it was so long ago.
    pub behind: Duration,
    /// Every event of a watch is told twice.
    pub twice: bool,
    /// A watch misses every n-th event; 0: none. Such a watch ends as one that
    /// is gone, the next time that it is told to.
    pub misses: u32,
}

pub type Decide = Box<dyn FnMut(&Call<'_>) -> Option<Fault> + Send>;
