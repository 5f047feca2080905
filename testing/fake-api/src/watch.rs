//! Watch streams, with optional lag, duplicated or dropped events, disconnects and expiry.

use bytes::Bytes;
use futures::stream;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use serde_json::{Value, json};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::request::{Asked, visible};
use super::store::{Change, Store};
use super::{FakeApi, ResponseBody, Server};

struct Watching {
    api: FakeApi,
    server: usize,
    asked: Asked,
    /// Next index of the history.
    next: usize,
    since: u64,
    told: u32,
    ends: CancellationToken,
    over: bool,
}

/// The next step of a watch stream.
enum Next {
    Tell(Bytes),
    Skip,
    At(Instant),
    Later,
}

pub(crate) fn begin(api: &FakeApi, server: usize, asked: &Asked) -> ResponseBody {
    let since = asked
        .query("resourceVersion")
        .and_then(|version| version.parse().ok());
    let watching = Watching {
        api: api.clone(),
        server,
        asked: asked.clone(),
        next: 0,
        since: since.unwrap_or(0),
        told: 0,
        ends: api.0.servers.lock().unwrap()[server].watches.clone(),
        over: false,
    };
    let lines = stream::unfold(watching, |mut watching| async move {
        let line = watching.line().await?;
        Some((Ok(Frame::data(line)), watching))
    });
    StreamBody::new(lines).boxed_unsync()
}

fn line(event: &Value) -> Bytes {
    Bytes::from(format!("{event}\n"))
}

impl Watching {
    async fn line(&mut self) -> Option<Bytes> {
        loop {
            if self.over {
                return None;
            }
            if self.is_too_old() {
                return Some(self.gone());
            }
            let api = self.api.clone();
            let mut changed = std::pin::pin!(api.0.changed.notified());
            // What changes from here on is not missed.
            changed.as_mut().enable();
            let wait = match self.next() {
                Next::Tell(line) => return Some(line),
                Next::Skip => continue,
                Next::At(at) => Some(at),
                Next::Later => None,
            };
            let late = async {
                match wait {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                () = self.ends.cancelled() => {
                    self.over = true;
                    let gone = self.api.0.servers.lock().unwrap()[self.server].gone;
                    return gone.then(|| self.gone());
                }
                () = late => {}
                () = changed, if wait.is_none() => {}
            }
        }
    }

    /// Whether the start version has been compacted. A lagging server still accepts the version
    /// that it just listed.
    fn is_too_old(&self) -> bool {
        let behind = self.api.0.servers.lock().unwrap()[self.server].lag.behind;
        let old = |store: &mut Store| self.since < store.compacted.min(visible(store, behind));
        self.told == 0 && self.api.with(old)
    }

    fn selected(&self, change: &Change) -> bool {
        !change.former.is_null() && self.asked.selects(&change.former)
    }

    /// Builds the event for a watch with a selector. An object that stops matching is reported as
    /// deleted, with its previous state (apiserver, `cacher/cache_watcher.go`).
    fn as_selected(&self, change: &Change) -> Value {
        let is = self.asked.selects(&change.object);
        let (kind, object) = match (self.selected(change), is) {
            (true, false) => ("DELETED", &change.former),
            (false, true) if change.kind == "MODIFIED" => ("ADDED", &change.object),
            (true | false, true | false) => (change.kind, &change.object),
        };
        let mut object = object.clone();
        object["metadata"]["resourceVersion"] = json!(change.version.to_string());
        json!({"type": kind, "object": object})
    }

    fn gone(&mut self) -> Bytes {
        self.over = true;
        line(&json!({"type": "ERROR", "object": {
            "kind": "Status", "apiVersion": "v1", "status": "Failure",
            "code": 410, "reason": "Expired", "message": "too old resource version",
        }}))
    }

    fn next(&mut self) -> Next {
        let Server { lag, .. } = self.api.0.servers.lock().unwrap()[self.server].clone();
        let api = self.api.clone();
        api.with(|store| {
            let rest = store.history.iter().enumerate().skip(self.next);
            let mut ours = rest.filter(|(_, change)| {
                change.version > self.since
                    && self.asked.place.matches(&change.place)
                    && (self.asked.selects(&change.object) || self.selected(change))
            });
            let Some((index, change)) = ours.next() else {
                self.next = store.history.len();
                return Next::Later;
            };
            if change.at + lag.behind > Instant::now() {
                self.next = index;
                return Next::At(change.at + lag.behind);
            }
            self.next = index + 1;
            self.told += 1;
            if lag.misses > 0 && self.told.is_multiple_of(lag.misses) {
                return Next::Skip;
            }
            let event = line(&self.as_selected(change));
            let twice = [&event[..], &event[..]].concat();
            Next::Tell(if lag.twice { twice.into() } else { event })
        })
    }
}
