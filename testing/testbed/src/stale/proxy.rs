//! The HTTP/1.1 proxy server, with TLS on both sides. It does not retry requests.

use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{ACCEPT_ENCODING, CONNECTION, HOST, TRANSFER_ENCODING};
use http::{HeaderMap, Request, Response, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use kube::client::Body;
use kube::{Client, Config};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;

use super::StaleError;
use super::asked::{Asked, asked};
use super::desk::{Course, Desk, Recorded};
use super::told::Lines;
use crate::host::read;

const HANDSHAKE: Duration = Duration::from_secs(5);
/// The API server's request size limit.
const BODY_BYTES_MAX: usize = 3 * 1024 * 1024;

type AnswerBody = UnsyncBoxBody<Bytes, kube::Error>;
type Answer = Response<AnswerBody>;

/// State shared by all connections.
pub(super) struct Proxy {
    pub(super) desk: Arc<Desk>,
    pub(super) api_server: Client,
}

/// Creates a TLS acceptor from PEM files.
pub(super) fn acceptor(certificate: &Path, key: &Path) -> Result<TlsAcceptor, StaleError> {
    let of = |path: &Path| {
        let path = path.to_path_buf();
        move |why: &dyn std::fmt::Display| StaleError::Tls {
            path: path.clone(),
            why: why.to_string(),
        }
    };
    let (certificate_text, key_text) = (read(certificate)?, read(key)?);
    let chain = CertificateDer::pem_slice_iter(certificate_text.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .map_err(|error| of(certificate)(&error))?;
    let private = PrivateKeyDer::from_pem_slice(key_text.as_bytes());
    let private = private.map_err(|error| of(key)(&error))?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| of(certificate)(&error))?
        .with_no_client_auth()
        .with_single_cert(chain, private)
        .map_err(|error| of(certificate)(&error))?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(TlsAcceptor::from(Arc::new(config)))
}

/// An API client without credentials. Each forwarded request has its own token.
pub(super) fn nobody(address: &str, authority: &Path) -> Result<Client, StaleError> {
    let failed = |why: &dyn std::fmt::Display| StaleError::Client {
        address: address.to_owned(),
        why: why.to_string(),
    };
    let url = address.parse().map_err(|error| failed(&error))?;
    let text = read(authority)?;
    let root = CertificateDer::from_pem_slice(text.as_bytes()).map_err(|error| failed(&error))?;
    let mut config = Config::new(url);
    config.root_cert = Some(vec![root.to_vec()]);
    config.default_retry = false;
    config.disable_compression = true;
    Client::try_from(config).map_err(|error| failed(&error))
}

/// Accepts connections until the process exits.
pub(super) async fn serve(listener: TcpListener, tls: TlsAcceptor, proxy: Arc<Proxy>) {
    loop {
        match listener.accept().await {
            Ok((stream, client)) => {
                tokio::spawn(connection(stream, client, tls.clone(), proxy.clone()));
            }
            // Of the one that was to come; the next may be well.
            Err(error) => eprintln!("accept: {error}"),
        }
    }
}

async fn connection(stream: TcpStream, client: SocketAddr, tls: TlsAcceptor, proxy: Arc<Proxy>) {
    // A watch sends small pieces; without it, it just takes longer.
    let _ = stream.set_nodelay(true);
    let stream = match tokio::time::timeout(HANDSHAKE, tls.accept(stream)).await {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => return eprintln!("TLS with {client}: {error}"),
        Err(_) => return eprintln!("TLS handshake with {client} timed out after {HANDSHAKE:?}"),
    };
    let from = client.ip();
    let service = service_fn(|request| {
        let proxy = proxy.clone();
        async move { Ok::<_, Infallible>(proxy.answer(from, request).await) }
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .serve_connection(TokioIo::new(stream), service);
    if let Err(error) = served.await {
        eprintln!("HTTP with {client}: {error}");
    }
}

impl Proxy {
    async fn answer(&self, client: IpAddr, request: Request<Incoming>) -> Answer {
        let asked = asked(request.method(), request.uri());
        let what = request.uri().to_string();
        match self.desk.course(client, asked, &what) {
            Course::PassOn => {}
            Course::Answer(recorded) => return again(recorded),
            Course::Unrecorded => {
                let why = format!("no cached response for {what}");
                return trouble(StatusCode::SERVICE_UNAVAILABLE, &why);
            }
        }
        let answer = match self.pass_on(request).await {
            Ok(answer) => answer,
            Err(why) => {
                eprintln!("{what}: {why}");
                return trouble(StatusCode::BAD_GATEWAY, &why);
            }
        };
        match (asked, answer.status().is_success()) {
            (Asked::Watch, true) => self.watch(client, answer),
            (Asked::Cached, true) => self.recorded(&what, answer).await,
            (_, _) => answer.map(BodyExt::boxed_unsync),
        }
    }

    async fn pass_on(&self, request: Request<Incoming>) -> Result<Response<Body>, String> {
        let (mut head, body) = request.into_parts();
        let whole = Limited::new(body, BODY_BYTES_MAX).collect().await;
        let whole = whole.map_err(|error| error.to_string())?.to_bytes();
        for own in [HOST, CONNECTION, TRANSFER_ENCODING, ACCEPT_ENCODING] {
            head.headers.remove(own);
        }
        head.version = http::Version::HTTP_11;
        let request = Request::from_parts(head, Body::from(whole));
        let answer = self.api_server.send(request).await;
        let mut answer = answer.map_err(|error| error.to_string())?;
        own_headers_removed(answer.headers_mut());
        *answer.version_mut() = http::Version::HTTP_11;
        Ok(answer)
    }

    /// Streams a watch to the client, buffering events while the client is frozen.
    fn watch(&self, client: IpAddr, answer: Response<Body>) -> Answer {
        let (desk, (sender, receiver)) = (self.desk.clone(), mpsc::unbounded_channel());
        let (head, mut body) = answer.into_parts();
        let reading = desk.clone();
        tokio::spawn(async move {
            let mut lines = Lines::default();
            loop {
                let frame = tokio::select! {
                    frame = body.frame() => frame,
                    () = sender.closed() => None,
                };
                let Some(frame) = frame else { break };
                if let Some(bytes) = frame.as_ref().ok().and_then(Frame::data_ref) {
                    reading.heard(client, lines.take(bytes));
                }
                if sender.send(frame).is_err() {
                    break;
                }
            }
        });
        let told =
            futures::stream::unfold((receiver, desk), move |(mut receiver, desk)| async move {
                let frame = receiver.recv().await;
                // The end of a watch is news as well.
                desk.presence(client).await;
                Some((frame?, (receiver, desk)))
            });
        Response::from_parts(head, BodyExt::boxed_unsync(StreamBody::new(told)))
    }

    async fn recorded(&self, what: &str, answer: Response<Body>) -> Answer {
        let (head, body) = answer.into_parts();
        let body = match body.collect().await {
            Ok(body) => body.to_bytes(),
            Err(error) => return trouble(StatusCode::BAD_GATEWAY, &error.to_string()),
        };
        let recorded = Recorded {
            status: head.status,
            headers: head.headers,
            body,
        };
        self.desk.record(what, recorded.clone());
        again(recorded)
    }
}

fn own_headers_removed(headers: &mut HeaderMap) {
    headers.remove(CONNECTION);
    headers.remove(TRANSFER_ENCODING);
}

fn again(recorded: Recorded) -> Answer {
    let Recorded {
        status,
        headers,
        body,
    } = recorded;
    let mut answer = Response::new(whole(body));
    *answer.status_mut() = status;
    *answer.headers_mut() = headers;
    answer
}

/// An error response in the Kubernetes `Status` format.
fn trouble(status: StatusCode, why: &str) -> Answer {
    let text = serde_json::json!({
        "kind": "Status",
        "apiVersion": "v1",
        "status": "Failure",
        "message": why,
        "code": status.as_u16(),
    });
    let mut answer = Response::new(whole(text.to_string().into()));
    *answer.status_mut() = status;
    answer
}

fn whole(body: Bytes) -> AnswerBody {
    Full::new(body)
        .map_err(|never| match never {})
        .boxed_unsync()
}
