//! Tests the proxy against a fake API server on loopback.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bytes::Bytes;
use fixtures::TestCa;
use http::{HeaderValue, Request, Response};
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use kube::Client;
use kube::client::Body;
use tokio::net::TcpListener;
use tokio::sync::broadcast;

use super::cache::{StaleCache, StalenessReport};
use super::proxy::{Proxy, anonymous_client, serve, tls_acceptor};

const TIMEOUT: Duration = Duration::from_secs(10);
const LOOPBACK: std::net::IpAddr = std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
const WATCH: &str = "/api/v1/pods?watch=true&resourceVersion=7";
const CACHED_LIST: &str = "/api/v1/pods?resourceVersion=0";
const CONSISTENT_LIST: &str = "/api/v1/pods";

/// Writes a CA and a loopback certificate.
fn certificates(folder: &Path) {
    let ca = TestCa::generate();
    let leaf = ca.issue("localhost", None, &[]);
    for (name, text) in [
        ("ca", ca.pem()),
        ("crt", leaf.certificate),
        ("key", leaf.key),
    ] {
        std::fs::write(folder.join(name), text).unwrap();
    }
}

/// A fake API server. Watches stream `events`; other responses echo a sequence number, the method
/// and the token.
#[derive(Clone)]
struct FakeUpstream {
    events: broadcast::Sender<String>,
    answers: Arc<AtomicU32>,
}

type UpstreamResponse = Response<http_body_util::combinators::UnsyncBoxBody<Bytes, Infallible>>;

impl FakeUpstream {
    fn respond(&self, request: &Request<Incoming>) -> UpstreamResponse {
        if request.uri() == WATCH {
            let events = self.events.subscribe();
            let stream = futures::stream::unfold(events, |mut events| async move {
                let event: String = events.recv().await.ok()?;
                Some((Ok(Frame::data(Bytes::from(event))), events))
            });
            return Response::new(BodyExt::boxed_unsync(StreamBody::new(stream)));
        }
        let number = self.answers.fetch_add(1, Ordering::SeqCst) + 1;
        let token = request
            .headers()
            .get("authorization")
            .cloned()
            .unwrap_or(HeaderValue::from_static("anonymous"));
        let method = request.method();
        let text = format!("{number} {method} {}", token.to_str().unwrap());
        Response::new(Full::new(Bytes::from(text)).boxed_unsync())
    }

    async fn serve(self, listener: TcpListener, tls: tokio_rustls::TlsAcceptor) {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            let tls = tls.clone();
            let this = self.clone();
            tokio::spawn(async move {
                let stream = tls.accept(stream).await.unwrap();
                let service = service_fn(move |request| {
                    let answer = this.respond(&request);
                    async move { Ok::<_, Infallible>(answer) }
                });
                let stream = TokioIo::new(stream);
                // Ends when the proxy lets go of it.
                let _ = http1::Builder::new()
                    .serve_connection(stream, service)
                    .await;
            });
        }
    }
}

/// A client, the proxy and its upstream server.
struct Fixture {
    cache: Arc<StaleCache>,
    upstream: FakeUpstream,
    client: Client,
    _folder: tempfile::TempDir,
}

async fn bind_loopback() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind((LOOPBACK, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

async fn start_fixture() -> Fixture {
    let folder = tempfile::tempdir().unwrap();
    certificates(folder.path());
    let file = |name: &str| folder.path().join(name);
    let tls = tls_acceptor(&file("crt"), &file("key")).unwrap();
    let upstream = FakeUpstream {
        events: broadcast::Sender::new(16),
        answers: Arc::default(),
    };
    let (listener, address) = bind_loopback().await;
    tokio::spawn(upstream.clone().serve(listener, tls.clone()));
    let cache = Arc::new(StaleCache::new());
    let proxy = Proxy {
        cache: cache.clone(),
        api_server: anonymous_client(&format!("https://{address}"), &file("ca")).unwrap(),
    };
    let (listener, address) = bind_loopback().await;
    tokio::spawn(serve(listener, tls, Arc::new(proxy)));
    let client = anonymous_client(&format!("https://{address}"), &file("ca")).unwrap();
    Fixture {
        cache,
        upstream,
        client,
        _folder: folder,
    }
}

impl Fixture {
    async fn send(&self, method: &str, what: &str) -> Response<Body> {
        let request = Request::builder()
            .method(method)
            .uri(what)
            .header("authorization", "Bearer mine");
        let request = request.body(Body::empty()).unwrap();
        self.client.send(request).await.unwrap()
    }

    async fn text(&self, method: &str, what: &str) -> String {
        let answer = self.send(method, what).await;
        let status = answer.status().as_u16();
        let body = answer.into_body().collect_bytes().await.unwrap();
        format!("{status} {}", String::from_utf8(body.to_vec()).unwrap())
    }

    /// Waits until `count` events have been withheld.
    async fn wait_for_withheld_events(&self, count: usize) {
        let all = async {
            while self.cache.report(LOOPBACK).held.len() < count {
                tokio::task::yield_now().await;
            }
        };
        tokio::time::timeout(TIMEOUT, all).await.unwrap();
    }
}

fn event(name: &str) -> String {
    let metadata = format!("{{\"namespace\":\"db\",\"name\":\"{name}\",\"uid\":\"{name}\"}}");
    format!("{{\"type\":\"ADDED\",\"object\":{{\"kind\":\"Pod\",\"metadata\":{metadata}}}}}\n")
}

async fn next_frame(body: &mut Body) -> String {
    let frame = tokio::time::timeout(TIMEOUT, body.frame()).await.unwrap();
    let bytes = frame.unwrap().unwrap().into_data().unwrap();
    String::from_utf8(bytes.to_vec()).unwrap()
}

#[tokio::test]
async fn forwards_requests_with_client_token() {
    let fixture = start_fixture().await;
    for (number, method) in ["GET", "POST", "PUT", "PATCH", "DELETE"].iter().enumerate() {
        let wanted = format!("200 {} {method} Bearer mine", number + 1);
        assert_eq!(fixture.text(method, CONSISTENT_LIST).await, wanted);
    }
    let mut watch = fixture.send("GET", WATCH).await.into_body();
    fixture.upstream.events.send(event("a")).unwrap();
    assert_eq!(next_frame(&mut watch).await, event("a"));
    assert_eq!(fixture.cache.report(LOOPBACK), StalenessReport::default());
}

#[tokio::test]
async fn delivers_withheld_events_in_order() {
    let fixture = start_fixture().await;
    let mut watch = fixture.send("GET", WATCH).await.into_body();
    fixture.cache.freeze(LOOPBACK);
    for name in ["a", "b"] {
        fixture.upstream.events.send(event(name)).unwrap();
    }
    fixture.wait_for_withheld_events(2).await;
    // What is begun meanwhile is open and silent as well.
    let mut later = fixture.send("GET", WATCH).await.into_body();
    fixture.upstream.events.send(event("c")).unwrap();
    fixture.wait_for_withheld_events(4).await;
    for body in [&mut watch, &mut later] {
        let none = tokio::time::timeout(Duration::from_millis(50), body.frame()).await;
        assert!(none.is_err(), "told {none:?}");
    }
    fixture.cache.unfreeze_all();
    let mut told = String::new();
    while told.len() < 3 * event("a").len() {
        told += &next_frame(&mut watch).await;
    }
    assert_eq!(told, event("a") + &event("b") + &event("c"));
    assert_eq!(next_frame(&mut later).await, event("c"));
}

#[tokio::test]
async fn only_cached_reads_are_stale() {
    let fixture = start_fixture().await;
    assert_eq!(
        fixture.text("GET", CACHED_LIST).await,
        "200 1 GET Bearer mine"
    );
    fixture.cache.freeze(LOOPBACK);
    assert_eq!(
        fixture.text("GET", CACHED_LIST).await,
        "200 1 GET Bearer mine"
    );
    assert_eq!(
        fixture.text("GET", CONSISTENT_LIST).await,
        "200 2 GET Bearer mine"
    );
    let one = "/api/v1/namespaces/db/pods/a";
    assert_eq!(fixture.text("GET", one).await, "200 3 GET Bearer mine");
    assert_eq!(
        fixture.text("DELETE", one).await,
        "200 4 DELETE Bearer mine"
    );
    let unknown = fixture.text("GET", "/api/v1/nodes?resourceVersion=0").await;
    assert!(unknown.starts_with("503 "), "{unknown}");
    let report = StalenessReport {
        held: Vec::new(),
        from_the_past: 1,
        unrecorded: 1,
        lists: 1,
        gets: 1,
        writes: 1,
    };
    assert_eq!(fixture.cache.report(LOOPBACK), report);
    fixture.cache.unfreeze_all();
    assert_eq!(
        fixture.text("GET", CACHED_LIST).await,
        "200 5 GET Bearer mine"
    );
}
