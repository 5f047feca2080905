//! An in-memory Kubernetes API server for tests, as a tower service. Two servers share one store,
//! and either may lag. Single-object reads are always current; lists and watches are subject to the
//! lag.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::missing_panics_doc,
    reason = "this crate is used only by tests"
)]

pub mod crash;
pub mod fault;
mod fields;
mod request;
pub mod schema;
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

use crash::CrashInjector;
use fault::{Call, Fault, FaultPolicy, Lag};
use request::{ApiRequest, status};
use store::{Change, ObjectKey, Store};

pub type ResponseBody = UnsyncBoxBody<Bytes, std::io::Error>;
pub type ChangeHook = Box<dyn FnMut(&Change) + Send>;

/// One of the two servers.
#[derive(Clone, Default)]
struct Server {
    lag: Lag,
    /// Cancelling this closes the server's watches, with 410 Gone if `gone` is set.
    watches: CancellationToken,
    gone: bool,
    /// Whether cancelled watches stay open without delivering anything.
    silent: bool,
}

struct Shared {
    store: Mutex<Store>,
    /// `Notify` wakes waiters in a deterministic order, unlike a watch channel.
    changed: Notify,
    fault_policy: Mutex<Option<FaultPolicy>>,
    servers: Mutex<[Server; 2]>,
    writes: Mutex<Vec<String>>,
    hook: Mutex<Option<ChangeHook>>,
}

#[derive(Clone)]
pub struct FakeApi(Arc<Shared>);

impl Default for FakeApi {
    fn default() -> Self {
        Self::from_store(Store::default())
    }
}

impl FakeApi {
    pub fn from_store(store: Store) -> Self {
        Self(Arc::new(Shared {
            changed: Notify::new(),
            store: Mutex::new(store),
            fault_policy: Mutex::default(),
            servers: Mutex::default(),
            writes: Mutex::default(),
            hook: Mutex::default(),
        }))
    }

    /// Gives direct access to the store and notifies watches of any changes.
    pub fn with_store<T>(&self, f: impl FnOnce(&mut Store) -> T) -> T {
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
    pub fn set_hook(&self, hook: ChangeHook) {
        *self.0.hook.lock().unwrap() = Some(hook);
    }

    /// Returns the write requests so far, excluding Leases and Events.
    pub fn writes(&self) -> Vec<String> {
        let all = self.0.writes.lock().unwrap();
        let excluded = ["leases/", "events/"];
        let is_included = |write: &&String| !excluded.iter().any(|prefix| write.contains(prefix));
        all.iter().filter(is_included).cloned().collect()
    }

    /// Returns the write requests so far, excluding Leases.
    pub fn writes_and_events(&self) -> Vec<String> {
        let all = self.0.writes.lock().unwrap();
        all.iter()
            .filter(|write| !write.contains("leases/"))
            .cloned()
            .collect()
    }

    pub fn set_faults(&self, policy: Option<FaultPolicy>) {
        *self.0.fault_policy.lock().unwrap() = policy;
    }

    pub fn set_lag(&self, server: usize, lag: Lag) {
        self.0.servers.lock().unwrap()[server].lag = lag;
    }

    /// Closes a server's watches. With `gone`, they fail with 410 Gone, which forces a relist.
    pub fn break_watches(&self, server: usize, gone: bool) {
        let previous = {
            let server = &mut self.0.servers.lock().unwrap()[server];
            (server.gone, server.silent) = (gone, false);
            std::mem::take(&mut server.watches)
        };
        if gone {
            self.with_store(|store| store.compacted = store.version());
        }
        previous.cancel();
    }

    /// Makes a server's open watches hang, like connections that a load balancer has dropped.
    pub fn silence_watches(&self, server: usize) {
        let previous = {
            let server = &mut self.0.servers.lock().unwrap()[server];
            server.silent = true;
            std::mem::take(&mut server.watches)
        };
        previous.cancel();
    }

    pub fn all(&self, plural: &str) -> Vec<Value> {
        self.with_store(|store| {
            let matching = store.all().filter(|(key, _)| key.plural == plural);
            matching.map(|(_, object)| object.clone()).collect()
        })
    }

    pub fn get(&self, plural: &str, namespace: &str, name: &str) -> Option<Value> {
        self.with_store(|store| {
            let mut all = store.all();
            let found = all.find(|(key, _)| {
                key.plural == plural && key.namespace == namespace && key.name == name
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
        let key = ObjectKey {
            group_version: group_version.into(),
            plural: plural.into(),
            namespace: text("namespace"),
            name: text("name"),
        };
        self.with_store(|store| store.create(key, object, "test-client"))
            .unwrap();
    }

    /// Requests the deletion of an object as an external client.
    pub fn delete(&self, plural: &str, name: &str) {
        self.with_store(|store| {
            if let Some(key) = store.find(plural, name).cloned() {
                store.delete(&key, &Value::Null).unwrap();
            }
        });
    }

    /// Updates an object as an external client.
    pub fn change(&self, plural: &str, name: &str, change: impl FnOnce(&mut Value)) {
        self.with_store(|store| {
            let Some(key) = store.find(plural, name).cloned() else {
                return;
            };
            let mut object = store.get(&key).unwrap().clone();
            change(&mut object);
            store.update(&key, object, "test-client");
        });
    }

    fn select_fault(&self, call: &Call<'_>) -> Option<Fault> {
        self.0.fault_policy.lock().unwrap().as_mut()?(call)
    }
}

/// A controller process's connection to one of the servers.
#[derive(Clone)]
pub struct ApiConnection {
    pub api: FakeApi,
    pub server: usize,
    pub crash_injector: CrashInjector,
}

impl ApiConnection {
    async fn serve(&self, request: ApiRequest) -> Result<Response<ResponseBody>, std::io::Error> {
        let in_flight = self.crash_injector.before_call(|| request.describe()).await;
        let fault = self.api.select_fault(&request.call());
        match fault {
            Some(Fault::Disconnect) => return Err(std::io::Error::other("the connection was cut")),
            Some(Fault::Delay(time)) => tokio::time::sleep(time).await,
            Some(Fault::Hang) => std::future::pending().await,
            Some(
                Fault::Reject(_)
                | Fault::ExceedQuota
                | Fault::NamespaceTerminating
                | Fault::LoseResponse,
            )
            | None => {}
        }
        let response = match fault {
            Some(Fault::Reject(code)) => respond(&status(code, "Refused", "refused by the test")),
            Some(Fault::ExceedQuota) => respond(&status(403, "Forbidden", "exceeded quota: team")),
            Some(Fault::NamespaceTerminating) => respond(&request::namespace_terminating_error()),
            _ if request.is_watch() => {
                let body = watch::start(&self.api, self.server, &request);
                Response::new(body)
            }
            _ => respond(&self.handle_request(&request)),
        };
        self.crash_injector.after_call(in_flight).await;
        match fault {
            Some(Fault::LoseResponse) => Err(std::io::Error::other("the answer was lost")),
            _ => Ok(response),
        }
    }

    fn handle_request(&self, request: &ApiRequest) -> (u16, Value) {
        if request.is_write() {
            self.api.0.writes.lock().unwrap().push(request.describe());
        }
        if request.is_list() {
            let lag = self.api.0.servers.lock().unwrap()[self.server].lag.delay;
            return self
                .api
                .with_store(|store| request::list(store, request, lag));
        }
        self.api.with_store(|store| request::handle(store, request))
    }
}

fn respond((code, body): &(u16, Value)) -> Response<ResponseBody> {
    let body = Full::new(Bytes::from(body.to_string()))
        .map_err(|never| match never {})
        .boxed_unsync();
    Response::builder().status(*code).body(body).unwrap()
}

impl tower::Service<Request<Body>> for ApiConnection {
    type Response = Response<ResponseBody>;
    type Error = std::io::Error;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let this = self.clone();
        // The request is sent on the first poll, so a crashed process never sends it.
        Box::pin(async move { this.serve(ApiRequest::read(request).await).await })
    }
}
