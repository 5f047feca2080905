//! Watch streams, with optional lag, duplicated or dropped events, disconnects and expiry.

use std::time::Duration;

use bytes::Bytes;
use futures::stream;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use serde_json::{Value, json};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::request::{ApiRequest, visible_version};
use super::store::{Change, Store};
use super::{FakeApi, ResponseBody, Server};

struct WatchStream {
    api: FakeApi,
    server: usize,
    request: ApiRequest,
    /// The index of the next change in the store's history.
    next: usize,
    since: u64,
    event_count: u32,
    cancellation: CancellationToken,
    /// When the request's `timeoutSeconds` have passed.
    deadline: Instant,
    finished: bool,
}

/// The next step of a watch stream.
enum WatchStep {
    Emit(Bytes),
    Skip,
    WaitUntil(Instant),
    WaitForChange,
}

pub(crate) fn start(api: &FakeApi, server: usize, request: &ApiRequest) -> ResponseBody {
    let since = request
        .query("resourceVersion")
        .and_then(|version| version.parse().ok());
    let timeout = request
        .query("timeoutSeconds")
        .map_or(1800, |seconds| seconds.parse().unwrap());
    let watch = WatchStream {
        deadline: Instant::now() + Duration::from_secs(timeout),
        api: api.clone(),
        server,
        request: request.clone(),
        next: 0,
        since: since.unwrap_or(0),
        event_count: 0,
        cancellation: api.0.servers.lock().unwrap()[server].watches.clone(),
        finished: false,
    };
    let lines = stream::unfold(watch, |mut watch| async move {
        let line = watch.next_line().await?;
        Some((Ok(Frame::data(line)), watch))
    });
    StreamBody::new(lines).boxed_unsync()
}

fn line(event: &Value) -> Bytes {
    Bytes::from(format!("{event}\n"))
}

impl WatchStream {
    async fn next_line(&mut self) -> Option<Bytes> {
        loop {
            if self.finished {
                return None;
            }
            if self.is_too_old() {
                return Some(self.expire());
            }
            let api = self.api.clone();
            let mut changed = std::pin::pin!(api.0.changed.notified());
            // Register before reading the history, so that no change is missed.
            changed.as_mut().enable();
            let wait = match self.next() {
                WatchStep::Emit(line) => return Some(line),
                WatchStep::Skip => continue,
                WatchStep::WaitUntil(at) => Some(at),
                WatchStep::WaitForChange => None,
            };
            let lag_elapsed = async {
                match wait {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                () = self.cancellation.cancelled() => {
                    self.finished = true;
                    let Server { gone, silent, .. } =
                        self.api.0.servers.lock().unwrap()[self.server].clone();
                    if silent {
                        std::future::pending::<()>().await;
                    }
                    return gone.then(|| self.expire());
                }
                () = tokio::time::sleep_until(self.deadline) => return None,
                () = lag_elapsed => {}
                () = changed, if wait.is_none() => {}
            }
        }
    }

    /// Whether the start version has been compacted. A lagging server still accepts the version
    /// that it just listed.
    fn is_too_old(&self) -> bool {
        let lag = self.api.0.servers.lock().unwrap()[self.server].lag.delay;
        let is_compacted =
            |store: &mut Store| self.since < store.compacted.min(visible_version(store, lag));
        self.event_count == 0 && self.api.with_store(is_compacted)
    }

    fn previously_matched(&self, change: &Change) -> bool {
        !change.previous.is_null() && self.request.matches_selectors(&change.previous)
    }

    /// Builds the event for a watch with a selector. An object that stops matching is reported as
    /// deleted, with its previous state (apiserver, `cacher/cache_watcher.go`).
    fn watch_event(&self, change: &Change) -> Value {
        let matches_now = self.request.matches_selectors(&change.object);
        let (kind, object) = match (self.previously_matched(change), matches_now) {
            (true, false) => ("DELETED", &change.previous),
            (false, true) if change.kind == "MODIFIED" => ("ADDED", &change.object),
            (true | false, true | false) => (change.kind, &change.object),
        };
        let mut object = object.clone();
        object["metadata"]["resourceVersion"] = json!(change.version.to_string());
        json!({"type": kind, "object": object})
    }

    fn expire(&mut self) -> Bytes {
        self.finished = true;
        line(&json!({"type": "ERROR", "object": {
            "kind": "Status", "apiVersion": "v1", "status": "Failure",
            "code": 410, "reason": "Expired", "message": "too old resource version",
        }}))
    }

    fn next(&mut self) -> WatchStep {
        let Server { lag, .. } = self.api.0.servers.lock().unwrap()[self.server].clone();
        let api = self.api.clone();
        api.with_store(|store| {
            let rest = store.history.iter().enumerate().skip(self.next);
            let mut matching = rest.filter(|(_, change)| {
                change.version > self.since
                    && self.request.key.matches(&change.key)
                    && (self.request.matches_selectors(&change.object)
                        || self.previously_matched(change))
            });
            let Some((index, change)) = matching.next() else {
                self.next = store.history.len();
                return WatchStep::WaitForChange;
            };
            if change.at + lag.delay > Instant::now() {
                self.next = index;
                return WatchStep::WaitUntil(change.at + lag.delay);
            }
            self.next = index + 1;
            self.event_count += 1;
            if lag.drop_every > 0 && self.event_count.is_multiple_of(lag.drop_every) {
                return WatchStep::Skip;
            }
            let event = line(&self.watch_event(change));
            let twice = [&event[..], &event[..]].concat();
            WatchStep::Emit(if lag.duplicate_events {
                twice.into()
            } else {
                event
            })
        })
    }
}
