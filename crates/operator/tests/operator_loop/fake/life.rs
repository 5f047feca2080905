//! A simulated operator process, connected to the fake API server and simulated agents. It loses
//! its in-memory state when it crashes or is dropped.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use dial::{Carrier, Dialer, Dialling};
use fake_api::Door;
use fake_api::border::Border;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame as Part, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use kube::client::ClientBuilder;
use leader::{CurrentTerm, Gate, Term};
use operator::faults::Breaker;
use operator::metrics::Metrics;
use operator::{Options, Way, run_over};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use sim::{Answer, Given, Stage};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use wire::{Act, AgentState, Frame, Order, Outcome, Reply};

use super::log;
use super::scene::{Clock, Ground, Home, Scene};
use super::wire::{self as words, Speaker};

/// The maximum interval between watch frames.
const FRAME: Duration = Duration::from_millis(wire::HEARTBEAT_MILLISECONDS);
/// How often a simulated agent checks for state changes.
const LOOK: Duration = Duration::from_millis(100);

/// A running operator.
pub(crate) struct Life {
    pub(crate) border: Border,
    pub(crate) metrics: Arc<Metrics>,
    _task: AbortOnDropHandle<()>,
}

impl Life {
    /// Starts an operator. `name` is its leader election identity and must be unique.
    pub(crate) fn begin(scene: &Scene, name: &str, server: usize) -> Self {
        log::install();
        let border = Border::default();
        let metrics = Metrics::new();
        let term = CurrentTerm::new(Term::none());
        let gate = Gate {
            term: term.clone(),
            witness: metrics.clone(),
        };
        let door = Door {
            api: scene.api.clone(),
            server,
            border: border.clone(),
        };
        let operator_faults = scene.ground.lock().unwrap().operator_faults.clone();
        let end = border.clone();
        let breaker = Breaker::armed(&operator_faults, move || end.end());
        let builder = ClientBuilder::new(door, "default");
        let way = Way {
            client: match &breaker {
                Some(breaker) => builder.with_layer(breaker).with_layer(&gate).build(),
                None => builder.with_layer(&gate).build(),
            },
            breaker,
            dialer: Arc::new(Streets {
                ground: scene.ground.clone(),
                clock: scene.clock,
                border: border.clone(),
            }),
            level: logs::subscriber(&logs::Options::default(), std::io::sink).1,
        };
        let options = Options {
            namespace: "ops".into(),
            identity: name.into(),
            agent_image: "katazuke:test".into(),
            watch_namespace: None,
            game_days: !scene.ground.lock().unwrap().is_disarmed,
            operator_faults,
            listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            explain_listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0),
            log: logs::Options::default(),
        };
        let stop = CancellationToken::new();
        let running = run_over(way, options, stop, metrics.clone(), term);
        let task = tokio::spawn(async move { running.await.unwrap() });
        Self {
            border,
            metrics,
            _task: AbortOnDropHandle::new(task),
        }
    }
}

impl Drop for Life {
    fn drop(&mut self) {
        self.border.end();
    }
}

/// Connects to simulated agents in memory, without TLS.
struct Streets {
    ground: Arc<Mutex<Ground>>,
    clock: Clock,
    border: Border,
}

/// One operator connection to a simulated agent.
#[derive(Clone)]
struct Agent {
    ground: Arc<Mutex<Ground>>,
    clock: Clock,
    border: Border,
    home: Home,
    process: usize,
    /// The sequence number of the last state on this connection.
    sequence: Arc<Mutex<u64>>,
}

impl Dialer for Streets {
    fn dial(&self, address: SocketAddr, _: ServerName<'static>, _: Arc<ClientConfig>) -> Dialling {
        let (ground, clock) = (self.ground.clone(), self.clock);
        let border = self.border.clone();
        Box::pin(async move {
            let refused = || std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
            let (home, process) = {
                let ground = ground.lock().unwrap();
                let home = ground
                    .homes
                    .get(&address.ip())
                    .cloned()
                    .ok_or_else(refused)?;
                let stage = ground.stages.get(&home.cluster).ok_or_else(refused)?;
                let process = stage.process(home.ordinal).ok_or_else(refused)?;
                (home, process)
            };
            let agent = Agent {
                ground,
                clock,
                border,
                home,
                process,
                sequence: Arc::default(),
            };
            let (ours, theirs) = tokio::io::duplex(1 << 20);
            tokio::spawn(agent.serve(ours));
            Ok(Box::new(theirs) as Box<dyn Carrier>)
        })
    }
}

type Body = UnsyncBoxBody<Bytes, std::io::Error>;

impl Agent {
    async fn serve(self, stream: tokio::io::DuplexStream) {
        let ended = self.border.clone();
        let service = service_fn(move |request| {
            let this = self.clone();
            async move { this.answer(request).await }
        });
        let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        let connection = server.serve_connection(TokioIo::new(stream), service);
        // The other side of a life that ended may be gone in any state.
        tokio::select! {
            biased;
            () = ended.ended() => {}
            _ended = connection => {}
        }
    }

    async fn answer(self, request: Request<Incoming>) -> Result<Response<Body>, std::io::Error> {
        if self.is_mute() {
            std::future::pending::<()>().await;
        }
        if request.uri().path() == wire::PATH_WATCH {
            let frames = futures::stream::unfold((self, None), |(this, former)| async move {
                let (frame, state) = this.frame(former).await?;
                let line = format!("{}\n", serde_json::to_string(&frame).unwrap());
                Some((Ok(Part::data(Bytes::from(line))), (this, Some(state))))
            });
            return Ok(Response::new(StreamBody::new(frames).boxed_unsync()));
        }
        let is_trial = request.uri().path() == wire::PATH_TRIAL;
        let body = request.into_body().collect().await;
        let body = body.map_err(std::io::Error::other)?.to_bytes();
        let answer = if is_trial {
            super::tried(&body)
        } else {
            let order: Order = serde_json::from_slice(&body).unwrap();
            serde_json::to_vec(&self.obey(&order).await?)
                .unwrap()
                .into()
        };
        let body = Full::new(answer);
        Ok(Response::new(
            body.map_err(|never| match never {}).boxed_unsync(),
        ))
    }

    fn instance(&self) -> String {
        format!("{}-{}", self.home.cluster, self.home.ordinal)
    }

    fn is_mute(&self) -> bool {
        self.ground.lock().unwrap().mute.contains(&self.instance())
    }

    fn refuse_next(&self) -> Option<Outcome> {
        let mut ground = self.ground.lock().unwrap();
        ground.refuse_next = ground.refuse_next.checked_sub(1)?;
        Some(Outcome::Refused {
            refusal: wire::Refusal::WrongState,
            message: "refused by the test".to_owned(),
        })
    }

    fn stage<T>(&self, f: impl FnOnce(&mut Stage) -> T) -> T {
        let now = self.clock.now();
        let mut ground = self.ground.lock().unwrap();
        let stage = ground.stages.get_mut(&self.home.cluster).unwrap();
        stage.run_until(now);
        f(stage)
    }

    /// Returns the state, and how long mysqld and the replication source have been unresponsive.
    fn state(&self) -> Option<(AgentState, u64, Option<u64>)> {
        let agent = self.stage(|stage| stage.agent(self.process))?;
        let sequence = {
            let mut sequence = self.sequence.lock().unwrap();
            *sequence += 1;
            *sequence
        };
        let speaker = Speaker {
            instance: self.instance(),
            cluster_uid: self.home.cluster_uid.clone(),
            sequence,
        };
        let mut state = words::state(speaker, &agent);
        let kept = self.ground.lock().unwrap().archives.clone();
        state.archives = kept.get(&state.instance).cloned().unwrap_or_default();
        Some((
            state,
            agent.unanswered_milliseconds,
            agent.source_silent_milliseconds,
        ))
    }

    /// The next frame: at once if something changed, else a heartbeat.
    async fn frame(&self, former: Option<AgentState>) -> Option<(Frame, AgentState)> {
        let begun = Instant::now();
        loop {
            let (state, unanswered, silent) = self.state()?;
            let same = former.as_ref().is_some_and(|former| same(former, &state));
            if !same || begun.elapsed() >= FRAME {
                let frame = Frame {
                    state: (!same).then(|| Box::new(state.clone())),
                    unanswered_milliseconds: unanswered,
                    source_silent_milliseconds: silent,
                };
                return Some((frame, state));
            }
            tokio::time::sleep(LOOK).await;
        }
    }

    async fn obey(&self, order: &Order) -> Result<Reply, std::io::Error> {
        let act = format!("{:?}", words::directive(&order.act).name());
        let what = || format!("ORDER {} {act}", self.instance());
        let passage = self.border.arrive(what).await;
        let lost = || std::io::Error::from(std::io::ErrorKind::ConnectionReset);
        if let Some(refused) = self.refuse_next() {
            self.border.leave(passage).await;
            let (state, _, _) = self.state().ok_or_else(lost)?;
            let outcome = refused;
            return Ok(Reply { outcome, state });
        }
        let given = Given {
            version: order.stamp.version,
            epoch: order.stamp.epoch,
            uuid: order.uuid,
            peers: order
                .peers
                .iter()
                .map(|peer| words::ordinal(wire::instance_of(peer)))
                .collect(),
            told: words::told(order),
            acknowledge: words::acknowledge(order.acknowledge),
            directive: words::directive(&order.act),
        };
        let ticket = self
            .stage(|stage| stage.order(self.process, given))
            .ok_or_else(lost)?;
        let answer = loop {
            if let Some(answer) = self.stage(|stage| stage.answer(ticket)) {
                break answer;
            }
            self.stage(|stage| stage.agent(self.process))
                .ok_or_else(lost)?;
            tokio::time::sleep(Duration::from_millis(2)).await;
        };
        self.border.leave(passage).await;
        if let (Answer::Done(_), Act::DropArchive { name, .. }) = (&answer, &order.act) {
            let mut ground = self.ground.lock().unwrap();
            let kept = ground.archives.entry(self.instance()).or_default();
            kept.retain(|archive| archive.name != *name);
        }
        let outcome = match answer {
            Answer::Done(_) if words::is_long(&order.act) => Outcome::Started,
            Answer::Done(_) => Outcome::Done,
            Answer::Refused(message) => Outcome::Refused {
                refusal: words::refusal(&message),
                message,
            },
            Answer::Failed => Outcome::Failed {
                message: "the model could not".to_owned(),
            },
        };
        let (state, _, _) = self.state().ok_or_else(lost)?;
        Ok(Reply { outcome, state })
    }
}

fn same(a: &AgentState, b: &AgentState) -> bool {
    let b = AgentState {
        sequence: a.sequence,
        ..b.clone()
    };
    *a == b
}
