//! Tracks frozen clients, their cached responses and the watch events withheld from them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::asked::Asked;
use super::told::Told;

/// A recorded response from the watch cache.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Recorded {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

/// The requests and withheld events of a client since it was frozen.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Events that it was not told, in the order in which they came.
    pub held: Vec<Told>,
    /// Reads that were answered as they would have been then.
    pub from_the_past: u64,
    /// Reads that may be answered from the past, of which nothing was recorded.
    pub unrecorded: u64,
    /// Lists of what is there now: whoever made one does not see the past any more.
    pub lists: u64,
    /// Single objects read as they are now.
    pub gets: u64,
    /// Writes.
    pub writes: u64,
}

/// How the proxy handles a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Course {
    /// To the API server.
    PassOn,
    /// Answered as it was.
    Answer(Recorded),
    /// It would be answered from the past, and nobody knows what that was.
    Unrecorded,
}

#[derive(Default)]
struct State {
    /// The last answer to each read that comes from the watch cache.
    present: BTreeMap<String, Recorded>,
    /// The same for each client that sees the past, as it was when that began.
    past: BTreeMap<IpAddr, BTreeMap<String, Recorded>>,
    /// Kept after the past has ended, until it begins anew.
    reports: BTreeMap<IpAddr, Report>,
}

/// The state shared by all proxy connections.
pub(super) struct Desk {
    state: Mutex<State>,
    held: watch::Sender<BTreeSet<IpAddr>>,
}

impl Desk {
    pub(super) fn new() -> Self {
        Self {
            state: Mutex::default(),
            held: watch::Sender::new(BTreeSet::new()),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Freezes the client's view at the current state.
    pub(super) fn hold(&self, client: IpAddr) {
        let mut state = self.state();
        let present = state.present.clone();
        state.past.insert(client, present);
        state.reports.insert(client, Report::default());
        self.held.send_modify(|held| {
            held.insert(client);
        });
    }

    /// Unfreezes all clients, which then receive their withheld events.
    pub(super) fn release(&self) {
        self.state().past.clear();
        self.held.send_modify(BTreeSet::clear);
    }

    /// The report for the client's current or most recent freeze.
    pub(super) fn report(&self, client: IpAddr) -> Report {
        let state = self.state();
        state.reports.get(&client).cloned().unwrap_or_default()
    }

    /// Decides how to handle a request, and counts it if the client is frozen.
    pub(super) fn course(&self, client: IpAddr, asked: Asked, what: &str) -> Course {
        let mut state = self.state();
        let State {
            present: _,
            past,
            reports,
        } = &mut *state;
        let Some(past) = past.get(&client) else {
            return Course::PassOn;
        };
        let report = reports.entry(client).or_default();
        match asked {
            Asked::Watch => {}
            Asked::ListNow => report.lists += 1,
            Asked::GetNow => report.gets += 1,
            Asked::Write => report.writes += 1,
            Asked::Cached => {
                let recorded = past.get(what).cloned();
                match recorded.is_some() {
                    true => report.from_the_past += 1,
                    false => report.unrecorded += 1,
                }
                return recorded.map_or(Course::Unrecorded, Course::Answer);
            }
        }
        Course::PassOn
    }

    /// Stores a response for replay to clients that are frozen later.
    pub(super) fn record(&self, what: &str, recorded: Recorded) {
        self.state().present.insert(what.to_owned(), recorded);
    }

    /// Records watch events as withheld if the client is frozen.
    pub(super) fn heard(&self, client: IpAddr, told: Vec<Told>) {
        let mut state = self.state();
        if state.past.contains_key(&client) {
            state.reports.entry(client).or_default().held.extend(told);
        }
    }

    /// Waits until the client is not frozen.
    pub(super) async fn presence(&self, client: IpAddr) {
        let mut held = self.held.subscribe();
        // It cannot end: the sender is ours.
        let _ = held.wait_for(|held| !held.contains(&client)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 244, 1, 2));
    const OTHER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 244, 2, 2));
    const LIST: &str = "/api/v1/pods?resourceVersion=0";

    fn recorded(body: &'static str) -> Recorded {
        Recorded {
            status: StatusCode::OK,
            headers: HeaderMap::new(),
            body: Bytes::from_static(body.as_bytes()),
        }
    }

    #[test]
    fn one_sees_what_was_and_the_other_what_is() {
        let desk = Desk::new();
        desk.record(LIST, recorded("old"));
        desk.hold(ONE);
        desk.record(LIST, recorded("new"));
        let old = Course::Answer(recorded("old"));
        assert_eq!(desk.course(ONE, Asked::Cached, LIST), old);
        assert_eq!(desk.course(OTHER, Asked::Cached, LIST), Course::PassOn);
        let never = "/api/v1/nodes?resourceVersion=0";
        let unknown = desk.course(ONE, Asked::Cached, never);
        assert_eq!(unknown, Course::Unrecorded);
        for asked in [Asked::Watch, Asked::ListNow, Asked::GetNow, Asked::Write] {
            assert_eq!(desk.course(ONE, asked, LIST), Course::PassOn, "{asked:?}");
        }
        let counted = Report {
            held: Vec::new(),
            from_the_past: 1,
            unrecorded: 1,
            lists: 1,
            gets: 1,
            writes: 1,
        };
        assert_eq!(desk.report(ONE), counted);
        assert_eq!(desk.report(OTHER), Report::default());
        desk.release();
        assert_eq!(desk.course(ONE, Asked::Cached, LIST), Course::PassOn);
        assert_eq!(desk.report(ONE), counted, "kept, and counted no further");
    }

    #[test]
    fn what_came_before_the_past_began_was_not_kept_from_anybody() {
        let told = |name: &str| Told {
            change: "ADDED".to_owned(),
            kind: "Pod".to_owned(),
            namespace: "db".to_owned(),
            name: name.to_owned(),
            uid: name.to_owned(),
        };
        let desk = Desk::new();
        desk.heard(ONE, vec![told("before")]);
        desk.hold(ONE);
        desk.heard(ONE, vec![told("kept")]);
        desk.heard(OTHER, vec![told("told")]);
        assert_eq!(desk.report(ONE).held, [told("kept")]);
        assert_eq!(desk.report(OTHER).held, []);
    }
}
