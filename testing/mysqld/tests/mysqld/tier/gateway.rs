//! An HTTP gateway in front of an object store that records requests and injects faults.

use std::{
    error::Error,
    io,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use futures::{StreamExt, stream};
use http_body_util::{BodyExt, Full, StreamBody, combinators::BoxBody};
use hyper::{
    Request, Response,
    body::{Frame, Incoming},
    http::request::Parts,
    service::service_fn,
};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};

use super::stores::ObjectStore;

/// What the gateway does with a request.
#[derive(Clone, Copy)]
pub enum Reply {
    /// If the store is down, the client's connection is closed.
    Forward,
    /// Answers with a status and an S3 error code.
    Refuse(u16, &'static str),
    /// Forwards the request, and closes the connection instead of responding.
    LoseResponse,
    /// Sends half of the response's body, and then the end of the connection.
    BreakBody,
}

type Rule = Box<dyn FnMut(&Parts) -> Reply + Send>;

#[derive(Clone)]
pub struct Gateway {
    /// The command-line options that select the store behind this gateway.
    pub arguments: Vec<String>,
    store_port: u16,
    rule: Arc<Mutex<Rule>>,
    succeeded: Arc<Mutex<Vec<String>>>,
}

impl Gateway {
    pub async fn start(store: &ObjectStore) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let from = format!("127.0.0.1:{}", store.port);
        let to = listener.local_addr().unwrap().to_string();
        let arguments = store.arguments().into_iter();
        let gateway = Self {
            arguments: arguments.map(|it| it.replace(&from, &to)).collect(),
            store_port: store.port,
            rule: Arc::new(Mutex::new(Box::new(|_| Reply::Forward))),
            succeeded: Arc::default(),
        };
        let shared = gateway.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let gateway = shared.clone();
                let service = service_fn(move |request| gateway.clone().handle(request));
                let builder = hyper::server::conn::http1::Builder::new();
                tokio::spawn(builder.serve_connection(TokioIo::new(stream), service));
            }
        });
        gateway
    }

    pub fn set_rule(&self, rule: impl FnMut(&Parts) -> Reply + Send + 'static) {
        *self.rule.lock().unwrap() = Box::new(rule);
    }

    /// Whether [`Self::take_requests`] would return a matching request.
    pub fn has_request(&self, is_match: impl Fn(&str) -> bool) -> bool {
        self.succeeded.lock().unwrap().iter().any(|it| is_match(it))
    }

    /// Returns the method, URI and range of the requests that succeeded since the last call.
    pub fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.succeeded.lock().unwrap())
    }

    async fn handle(
        self,
        request: Request<Incoming>,
    ) -> Result<Response<BoxBody<Bytes, io::Error>>, Box<dyn Error + Send + Sync>> {
        let (request, body) = request.into_parts();
        let body = Full::new(body.collect().await?.to_bytes());
        let range = request.headers.get("range");
        let line = format!("{} {} {range:?}", request.method, request.uri);
        let reply = self.rule.lock().unwrap()(&request);
        let whole = |content: Bytes| Full::new(content).map_err(io::Error::other).boxed();
        if let Reply::Refuse(status, code) = reply {
            let document = format!("<Error><Code>{code}</Code></Error>");
            return Ok(Response::builder()
                .status(status)
                .body(whole(document.into()))?);
        }
        let stream = TcpStream::connect(("127.0.0.1", self.store_port)).await?;
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let response = sender.send_request(Request::from_parts(request, body));
        let (response, body) = response.await?.into_parts();
        let content = body.collect().await?.to_bytes();
        let body = match reply {
            Reply::LoseResponse => return Err("the response is lost".into()),
            Reply::BreakBody => {
                let half = Frame::data(content.slice(..content.len() / 2));
                let end = stream::once(async {
                    // Lets the server flush the first half.
                    tokio::task::yield_now().await;
                    Err(io::ErrorKind::ConnectionReset.into())
                });
                BodyExt::boxed(StreamBody::new(stream::iter([Ok(half)]).chain(end)))
            }
            Reply::Forward | Reply::Refuse(..) => {
                if response.status.is_success() {
                    self.succeeded.lock().unwrap().push(line);
                }
                whole(content)
            }
        };
        Ok(Response::from_parts(response, body))
    }
}
