//! Tracks frozen clients, their cached responses and the watch events withheld from them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::request_kind::RequestKind;
use super::watch_event::WatchEventSummary;

/// A recorded response from the watch cache.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CachedResponse {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
}

/// The requests and withheld events of a client since it was frozen.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StalenessReport {
    /// Events that it was not told, in the order in which they came.
    pub held: Vec<WatchEventSummary>,
    /// Reads that were answered as they would have been then.
    pub from_the_past: u64,
    /// Reads that may be answered from the past, of which nothing was recorded.
    pub unrecorded: u64,
    /// Live list requests, after which the client's cache is no longer stale.
    pub lists: u64,
    /// Single objects read as they are now.
    pub gets: u64,
    pub writes: u64,
}

/// How the proxy handles a request.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RoutingDecision {
    /// To the API server.
    Forward,
    /// Answered as it was.
    Replay(CachedResponse),
    /// A stale response is required, but none was recorded.
    CacheMiss,
}

#[derive(Default)]
struct State {
    /// The last answer to each read that comes from the watch cache.
    present: BTreeMap<String, CachedResponse>,
    /// The same for each client that sees the past, as it was when that began.
    past: BTreeMap<IpAddr, BTreeMap<String, CachedResponse>>,
    /// Kept after a client is unfrozen, until it is frozen again.
    reports: BTreeMap<IpAddr, StalenessReport>,
}

/// The state shared by all proxy connections.
pub(super) struct StaleCache {
    state: Mutex<State>,
    held: watch::Sender<BTreeSet<IpAddr>>,
}

impl StaleCache {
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
    pub(super) fn freeze(&self, client: IpAddr) {
        let mut state = self.state();
        let present = state.present.clone();
        state.past.insert(client, present);
        state.reports.insert(client, StalenessReport::default());
        self.held.send_modify(|held| {
            held.insert(client);
        });
    }

    /// Unfreezes all clients, which then receive their withheld events.
    pub(super) fn unfreeze_all(&self) {
        self.state().past.clear();
        self.held.send_modify(BTreeSet::clear);
    }

    /// The report for the client's current or most recent freeze.
    pub(super) fn report(&self, client: IpAddr) -> StalenessReport {
        let state = self.state();
        state.reports.get(&client).cloned().unwrap_or_default()
    }

    /// Decides how to handle a request, and counts it if the client is frozen.
    pub(super) fn route(&self, client: IpAddr, asked: RequestKind, what: &str) -> RoutingDecision {
        let mut state = self.state();
        let State {
            present: _,
            past,
            reports,
        } = &mut *state;
        let Some(past) = past.get(&client) else {
            return RoutingDecision::Forward;
        };
        let report = reports.entry(client).or_default();
        match asked {
            RequestKind::Watch => {}
            RequestKind::ConsistentList => report.lists += 1,
            RequestKind::ConsistentGet => report.gets += 1,
            RequestKind::Write => report.writes += 1,
            RequestKind::Cached => {
                let recorded = past.get(what).cloned();
                if recorded.is_some() {
                    report.from_the_past += 1;
                } else {
                    report.unrecorded += 1;
                }
                return recorded.map_or(RoutingDecision::CacheMiss, RoutingDecision::Replay);
            }
        }
        RoutingDecision::Forward
    }

    /// Stores a response for replay to clients that are frozen later.
    pub(super) fn record(&self, what: &str, recorded: CachedResponse) {
        self.state().present.insert(what.to_owned(), recorded);
    }

    /// Records watch events as withheld if the client is frozen.
    pub(super) fn record_events(&self, client: IpAddr, told: Vec<WatchEventSummary>) {
        let mut state = self.state();
        if state.past.contains_key(&client) {
            state.reports.entry(client).or_default().held.extend(told);
        }
    }

    /// Waits until the client is not frozen.
    pub(super) async fn wait_until_unfrozen(&self, client: IpAddr) {
        let mut held = self.held.subscribe();
        // It cannot end: the sender is ours.
        let _ = held.wait_for(|held| !held.contains(&client)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FROZEN_CLIENT: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 244, 1, 2));
    const LIVE_CLIENT: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 244, 2, 2));
    const LIST: &str = "/api/v1/pods?resourceVersion=0";

    fn cached_response(body: &'static str) -> CachedResponse {
        CachedResponse {
            status: StatusCode::OK,
            headers: HeaderMap::new(),
            body: Bytes::from_static(body.as_bytes()),
        }
    }

    #[test]
    fn only_frozen_client_gets_stale_responses() {
        let desk = StaleCache::new();
        desk.record(LIST, cached_response("old"));
        desk.freeze(FROZEN_CLIENT);
        desk.record(LIST, cached_response("new"));
        let old = RoutingDecision::Replay(cached_response("old"));
        assert_eq!(desk.route(FROZEN_CLIENT, RequestKind::Cached, LIST), old);
        assert_eq!(
            desk.route(LIVE_CLIENT, RequestKind::Cached, LIST),
            RoutingDecision::Forward
        );
        let never = "/api/v1/nodes?resourceVersion=0";
        let unknown = desk.route(FROZEN_CLIENT, RequestKind::Cached, never);
        assert_eq!(unknown, RoutingDecision::CacheMiss);
        for asked in [
            RequestKind::Watch,
            RequestKind::ConsistentList,
            RequestKind::ConsistentGet,
            RequestKind::Write,
        ] {
            assert_eq!(
                desk.route(FROZEN_CLIENT, asked, LIST),
                RoutingDecision::Forward,
                "{asked:?}"
            );
        }
        let counted = StalenessReport {
            held: Vec::new(),
            from_the_past: 1,
            unrecorded: 1,
            lists: 1,
            gets: 1,
            writes: 1,
        };
        assert_eq!(desk.report(FROZEN_CLIENT), counted);
        assert_eq!(desk.report(LIVE_CLIENT), StalenessReport::default());
        desk.unfreeze_all();
        assert_eq!(
            desk.route(FROZEN_CLIENT, RequestKind::Cached, LIST),
            RoutingDecision::Forward
        );
        assert_eq!(
            desk.report(FROZEN_CLIENT),
            counted,
            "kept, and counted no further"
        );
    }

    #[test]
    fn reports_only_events_received_while_frozen() {
        let told = |name: &str| WatchEventSummary {
            change: "ADDED".to_owned(),
            kind: "Pod".to_owned(),
            namespace: "db".to_owned(),
            name: name.to_owned(),
            uid: name.to_owned(),
        };
        let desk = StaleCache::new();
        desk.record_events(FROZEN_CLIENT, vec![told("before")]);
        desk.freeze(FROZEN_CLIENT);
        desk.record_events(FROZEN_CLIENT, vec![told("kept")]);
        desk.record_events(LIVE_CLIENT, vec![told("told")]);
        assert_eq!(desk.report(FROZEN_CLIENT).held, [told("kept")]);
        assert_eq!(desk.report(LIVE_CLIENT).held, []);
    }
}
