//! The agent's mutual TLS API. The client certificate selects the routes: commands, config
//! validation and the watch stream for the operator, status for peers, and faults for the game day
//! controller. All other clients are rejected.

use std::{
    convert::Infallible,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use axum::{
    Json, Router,
    body::{Body, Bytes},
    extract::State,
    http::{StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use futures::stream;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
    service::TowerToHyperService,
};
use rustls::pki_types::CertificateDer;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::watch,
    time::{Instant, sleep, timeout, timeout_at},
};
use tokio_rustls::TlsAcceptor;
use wire::{AgentState, Frame, Order, Outcome, Refusal, Reply, Trial, layout};

use crate::{
    agent::Agent,
    alone::testify,
    certificate::{Identity, may_break},
    faults,
    mysqld::trial::try_out,
    orders,
    tls::{Served, TlsError},
};

const HANDSHAKE_BOUND: Duration = Duration::from_secs(5);
const PING: Duration = Duration::from_secs(2);
const PING_BOUND: Duration = Duration::from_secs(4);
/// Shorter than the protocol's limit, to allow for network delay.
const HEARTBEAT: Duration = Duration::from_millis(wire::HEARTBEAT_MILLISECONDS * 4 / 5);

/// Binds to `address`, or to all interfaces, preferring IPv6.
pub(crate) async fn bind(address: Option<IpAddr>, port: u16) -> io::Result<TcpListener> {
    if let Some(address) = address {
        return TcpListener::bind(SocketAddr::new(address, port)).await;
    }
    match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
        Ok(listener) => Ok(listener),
        Err(_) => TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await,
    }
}

/// Serves the API indefinitely.
pub(crate) async fn serve(
    agent: Arc<Agent>,
    listener: TcpListener,
) -> Result<Infallible, TlsError> {
    let tls = Served::read(&agent.options)?;
    let routers = Routers {
        operators: Router::new()
            .route(wire::PATH_ORDER, post(take_order))
            .route(wire::PATH_WATCH, get(watch_state))
            .route(wire::PATH_TRIAL, post(try_settings))
            .with_state(Arc::clone(&agent)),
        peers: Router::new()
            .route(wire::PATH_PEER, post(answer_peer))
            .with_state(Arc::clone(&agent)),
        faults: faults::router(Arc::clone(&agent)),
        agent,
    };
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => {
                let acceptor = tls.acceptor();
                let routers = routers.clone();
                tokio::spawn(async move {
                    if let Err(error) = connection(stream, acceptor, routers).await {
                        tracing::debug!(%peer, %error, "API connection failed");
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "failed to accept an API connection");
                sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// The routes available to each kind of client.
#[derive(Clone)]
struct Routers {
    operators: Router,
    peers: Router,
    faults: Router,
    agent: Arc<Agent>,
}

/// The role of an authenticated client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Caller {
    Operator,
    Peer,
    Breaker,
}

impl Routers {
    fn caller(&self, shown: Option<&CertificateDer<'_>>) -> io::Result<Caller> {
        let options = &self.agent.options;
        if shown.is_some_and(|shown| may_break(shown, &options.tls(layout::TLS_GAMEDAY))) {
            return Ok(Caller::Breaker);
        }
        let caller = shown.and_then(Identity::of);
        match &caller {
            Some(caller) if caller.is_operator() => Ok(Caller::Operator),
            Some(caller) if caller.is_peer_of(&options.instance) => Ok(Caller::Peer),
            Some(_) | None => Err(io::Error::other(format!(
                "the client is neither the operator nor an instance of this cluster: {}",
                caller
                    .as_ref()
                    .map_or("unknown subject".to_owned(), Identity::to_string)
            ))),
        }
    }

    fn of(self, caller: Caller) -> Router {
        match caller {
            Caller::Operator => self.operators,
            Caller::Peer => self.peers,
            Caller::Breaker => self.faults,
        }
    }
}

async fn connection(stream: TcpStream, acceptor: TlsAcceptor, routers: Routers) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let stream = timeout(HANDSHAKE_BOUND, acceptor.accept(stream))
        .await
        .map_err(io::Error::other)??;
    let certificates = stream.get_ref().1.peer_certificates();
    let caller = routers.caller(certificates.and_then(|chain| chain.first()))?;
    let agent = Arc::clone(&routers.agent);
    let mut builder = auto::Builder::new(TokioExecutor::new());
    // Pings close dead streams, which would otherwise count as a connected operator.
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(PING)
        .keep_alive_timeout(PING_BOUND);
    let service = TowerToHyperService::new(routers.of(caller));
    let serving = builder.serve_connection(TokioIo::new(stream), service);
    let served = match caller {
        // Exempt from a simulated partition, so that the controller can end it.
        Caller::Breaker => serving.await,
        Caller::Operator | Caller::Peer => tokio::select! {
            // Check for a partition first, so that no request is read during one.
            biased;
            () = agent.audience.until_ignored() => Ok(()),
            served = serving => served,
        },
    };
    served.map_err(io::Error::other)
}

async fn answer_peer(State(agent): State<Arc<Agent>>, body: Bytes) -> Response {
    let refused =
        |error: &dyn std::fmt::Display| (StatusCode::CONFLICT, error.to_string()).into_response();
    match serde_json::from_slice(&body) {
        Ok(question) => match testify(&agent, &question) {
            Ok(testimony) => Json(testimony).into_response(),
            Err(error) => refused(&error),
        },
        Err(error) => refused(&error),
    }
}

async fn try_settings(State(agent): State<Arc<Agent>>, body: Bytes) -> Response {
    let refused =
        |error: &dyn std::fmt::Display| (StatusCode::CONFLICT, error.to_string()).into_response();
    match serde_json::from_slice::<Trial>(&body) {
        Ok(trial) => match try_out(&agent, &trial.my_cnf).await {
            Ok(tried) => Json(tried).into_response(),
            Err(error) => refused(&error),
        },
        Err(error) => refused(&error),
    }
}

async fn take_order(State(agent): State<Arc<Agent>>, body: Bytes) -> Json<Reply> {
    match serde_json::from_slice::<Order>(&body) {
        Ok(order) => {
            agent.audience.orders();
            // Use a separate task, so that a client disconnect cannot cancel the command midway.
            let worker = Arc::clone(&agent);
            match tokio::spawn(async move { orders::take(&worker, order).await }).await {
                Ok(reply) => Json(reply),
                Err(error) => Json(Reply {
                    outcome: Outcome::Failed {
                        message: error.to_string(),
                    },
                    state: agent.state(),
                }),
            }
        }
        Err(error) => Json(Reply {
            outcome: Outcome::Refused {
                refusal: Refusal::Unknown,
                message: error.to_string(),
            },
            state: agent.state(),
        }),
    }
}

struct Watch {
    agent: Arc<Agent>,
    states: watch::Receiver<AgentState>,
    next: Instant,
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.agent.audience.leaves();
    }
}

async fn watch_state(State(agent): State<Arc<Agent>>) -> Response {
    let mut states = agent.subscribe();
    states.mark_changed();
    agent.audience.joins();
    let watch = Watch {
        agent,
        states,
        next: Instant::now(),
    };
    let lines = stream::unfold(watch, |mut watch| async {
        let line = next_line(&mut watch).await?;
        Some((Ok::<_, Infallible>(line), watch))
    });
    (
        [(CONTENT_TYPE, "application/jsonl")],
        Body::from_stream(lines),
    )
        .into_response()
}

/// The next change, or a heartbeat.
async fn next_line(watch: &mut Watch) -> Option<Bytes> {
    let changed = match timeout_at(watch.next, watch.states.changed()).await {
        Ok(Ok(())) => true,
        Ok(Err(_)) => return None,
        Err(_) => watch.states.has_changed().unwrap_or(false),
    };
    watch.next = Instant::now() + HEARTBEAT;
    let mut frame: Frame = watch.agent.heartbeat();
    if changed {
        frame.state = Some(Box::new(watch.states.borrow_and_update().clone()));
    }
    let mut line = serde_json::to_vec(&frame).ok()?;
    line.push(b'\n');
    Some(line.into())
}
