//! An in-memory Kubernetes API server for tests, as a tower service. Two servers share one store,
//! and either may lag. Single-object reads are always current; lists and watches are subject to the
//! lag.

#![allow(
    missing_docs,
    clippy::unwrap_used,
    clippy::panic,
    clippy::missing_panics_doc,
    reason = "a part of tests that two crates share"
)]

pub mod border;
pub mod definition;
pub mod fault;
mod fields;
mod request;
pub mod store;
mod watch;

use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use kube::client::Body;
use serde_json::Value;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use border::Border;
use fault::{Call, Decide, Fault, Lag};
use request::{Asked, status};
use store::{Change, Place, Store};

pub type ResponseBody = UnsyncBoxBody<Bytes, std::io::Error>;
pub type Hook = Box<dyn FnMut(&Change) + Send>;

/// One of the two servers.
#[derive(Clone, Default)]
struct Server {
    lag: Lag,
    /// Cancelling this closes the server's watches, with 410 Gone if `gone` is set.
    watches: CancellationToken,
    gone: bool,
}

struct Shared {
    store: Mutex<Store>,
    /// `Notify` wakes waiters in a deterministic order, unlike a watch channel.
    changed: Notify,
    decide: Mutex<Option<Decide>>,
    servers: Mutex<[Server; 2]>,
    writes: Mutex<Vec<String>>,
    hook: Mutex<Option<Hook>>,
}

#[derive(Clone)]
pub struct FakeApi(Arc<Shared>);

impl Default for FakeApi {
    fn default() -> Self {
        Self::over(Store::default())
    }
}

impl FakeApi {
    pub fn over(store: Store) -> Self {
        Self(Arc::new(Shared {
            changed: Notify::new(),
            store: Mutex::new(store),
            decide: Mutex::default(),
            servers: Mutex::default(),
            writes: Mutex::default(),
            hook: Mutex::default(),
        }))
    }

    /// Gives direct access to the store and notifies watches of any changes.
    pub fn with<T>(&self, f: impl FnOnce(&mut Store) -> T) -> T {
        let mut store = self.0.store.lock().unwrap();
        let before = store.history.len();
        let result = f(&mut store);
        if let Some(hook) = &mut *self.0.hook.lock().unwrap() {
            store.history[before..].iter().for_each(hook);
        }
        let changed = store.history.len() > before;
        drop(store);
        if changed {
            self.0.changed.notify_waiters();
        }
        result
    }

    /// Sets a hook that is called synchronously for every change.
    pub fn set_hook(&self, hook: Hook) {
        *self.0.hook.lock().unwrap() = Some(hook);
    }

    /// Returns the write requests so far, excluding Leases and Events.
    pub fn writes(&self) -> Vec<String> {
        let all = self.0.writes.lock().unwrap();
        let noisy = ["leases/", "events/"];
        let quiet = |write: &&String| !noisy.iter().any(|noise| write.contains(noise));
        all.iter().filter(quiet).cloned().collect()
    }

    /// Returns the write requests so far, excluding Leases.
    pub fn writes_and_events(&self) -> Vec<String> {
        let all = self.0.writes.lock().unwrap();
        all.iter()
            .filter(|write| !write.contains("leases/"))
            .cloned()
            .collect()
    }

    pub fn set_faults(&self, decide: Option<Decide>) {
        *self.0.decide.lock().unwrap() = decide;
    }

    pub fn set_lag(&self, server: usize, lag: Lag) {
        self.0.servers.lock().unwrap()[server].lag = lag;
    }

    /// Closes a server's watches. With `gone`, they fail with 410 Gone, which forces a relist.
    pub fn break_watches(&self, server: usize, gone: bool) {
        let former = {
            let server = &mut self.0.servers.lock().unwrap()[server];
            server.gone = gone;
            std::mem::take(&mut server.watches)
        };
        if gone {
            self.with(|store| store.compacted = store.version());
        }
        former.cancel();
    }

    pub fn all(&self, plural: &str) -> Vec<Value> {
        self.with(|store| {
            let of = store.all().filter(|(place, _)| place.plural == plural);
            of.map(|(_, object)| object.clone()).collect()
        })
    }

    pub fn get(&self, plural: &str, namespace: &str, name: &str) -> Option<Value> {
        self.with(|store| {
            let mut all = store.all();
            let found = all.find(|(place, _)| {
                place.plural == plural && place.namespace == namespace && place.name == name
            });
            found.map(|(_, object)| object.clone())
        })
    }

    /// Creates an object as an external client.
    pub fn put(&self, group_version: &str, plural: &str, object: Value) {
        let text = |field: &str| {
            object["metadata"][field]
                .as_str()
                .unwrap_or_default()
                .to_owned()
        };
        let place = Place {
            group_version: group_version.into(),
            plural: plural.into(),
            namespace: text("namespace"),
            name: text("name"),
        };
        self.with(|store| store.create(place, object, "somebody"))
            .unwrap();
    }

    /// Requests the deletion of an object as an external client.
    pub fn delete(&self, plural: &str, name: &str) {
        self.with(|store| {
            if let Some(place) = store.find(plural, name).cloned() {
                store.delete(&place, &Value::Null).unwrap();
            }
        });
    }

    /// Updates an object as an external client.
    pub fn change(&self, plural: &str, name: &str, change: impl FnOnce(&mut Value)) {
        self.with(|store| {
            let Some(place) = store.find(plural, name).cloned() else {
                return;
            };
            let mut object = store.get(&place).unwrap().clone();
            change(&mut object);
            store.update(&place, object, "somebody");
        });
    }

    fn decide(&self, call: &Call<'_>) -> Option<Fault> {
        self.0.decide.lock().unwrap().as_mut()?(call)
    }
}

/// A controller process's connection to one of the servers.
#[derive(Clone)]
pub struct Door {
    pub api: FakeApi,
    pub server: usize,
    pub border: Border,
}

impl Door {
    async fn serve(&self, asked: Asked) -> Result<Response<ResponseBody>, std::io::Error> {
        let passage = self.border.arrive(|| asked.words()).await;
        let fault = self.api.decide(&asked.call());
        match fault {
            Some(Fault::Cut) => return Err(std::io::Error::other("the connection was cut")),
            Some(Fault::Delay(time)) => tokio::time::sleep(time).await,
            Some(Fault::Hang) => std::future::pending().await,
            Some(Fault::Refuse(_) | Fault::NamespaceEnds | Fault::LoseAnswer) | None => {}
        }
        let answer = match fault {
            Some(Fault::Refuse(code)) => respond(&status(code, "Refused", "refused by the test")),
            Some(Fault::NamespaceEnds) => respond(&request::namespace_ends()),
            _ if asked.is_watch() => {
                let body = watch::begin(&self.api, self.server, &asked);
                Response::new(body)
            }
            _ => respond(&self.answer(&asked)),
        };
        self.border.leave(passage).await;
        match fault {
            Some(Fault::LoseAnswer) => Err(std::io::Error::other("the answer was lost")),
            _ => Ok(answer),
        }
    }

    fn answer(&self, asked: &Asked) -> (u16, Value) {
        if asked.writes() {
            self.api.0.writes.lock().unwrap().push(asked.words());
        }
        if asked.is_list() {
            let behind = self.api.0.servers.lock().unwrap()[self.server].lag.behind;
            return self.api.with(|store| request::list(store, asked, behind));
        }
        self.api.with(|store| request::answer(store, asked))
    }
}

fn respond((code, body): &(u16, Value)) -> Response<ResponseBody> {
    let body = Full::new(Bytes::from(body.to_string()));
    let body = body.map_err(|never| match never {}).boxed_unsync();
    Response::builder().status(*code).body(body).unwrap()
}

impl tower::Service<Request<Body>> for Door {
    type Response = Response<ResponseBody>;
    type Error = std::io::Error;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let this = self.clone();
        // Nothing happens before the first poll: a call of a life that ended is never made.
        Box::pin(async move { this.serve(Asked::read(request).await).await })
    }
}
