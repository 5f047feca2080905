//! In-memory agents without TLS, and the Secrets, label and opt-in that game days require.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use dial::{DialFuture, Dialer, Transport};
use fake_api::FakeApi;
use fake_api::crash::CrashInjector;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde_json::json;
use tokio::time::Instant;
use wire::{AgentFault, CommandOutcome, FaultInjection, FaultReply, FaultRequest, FaultStatus};

use super::environment::{FakeCluster, GROUP, NAMESPACE, is_fault_recorded};

/// Creates the objects that permit game days.
pub(crate) fn allow_game_days(api: &FakeApi) {
    let label = json!({manifests::labels::GAME_DAYS: manifests::labels::GAME_DAYS_ALLOWED});
    let namespace = json!({
        "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE, "labels": label},
    });
    api.put("v1", "namespaces", namespace);
    api.put(
        GROUP,
        "mysqlclusters",
        json!({
            "apiVersion": GROUP, "kind": "MySQLCluster",
            "metadata": {"name": "shop", "namespace": NAMESPACE, "uid": "uid-of-shop"},
            "spec": {"image": "mysql:9.7", "storage": {"size": "1Gi"}, "replicas": 3,
                "gameDays": {"blastClassMax": 3}},
        }),
    );
    let generated = rcgen::generate_simple_self_signed(["katazuke-gameday".to_owned()]).unwrap();
    let certificate = generated.cert.pem();
    let key = generated.signing_key.serialize_pem();
    let credentials = [
        ("ca.crt", &certificate),
        ("tls.crt", &certificate),
        ("tls.key", &key),
    ];
    put_secret(api, "shop-gameday", &credentials);
    let app = "app".to_owned();
    let account = [
        ("user", &app),
        ("password", &app),
        ("database", &app),
        ("ca.crt", &app),
    ];
    put_secret(api, "shop-app", &account);
}

fn put_secret(api: &FakeApi, name: &str, parts: &[(&str, &String)]) {
    let parts = parts
        .iter()
        .map(|(key, text)| ((*key).to_owned(), ByteString(text.as_bytes().to_vec())));
    let mut secret = Secret {
        data: Some(parts.collect()),
        ..Secret::default()
    };
    secret.metadata.name = Some(name.to_owned());
    secret.metadata.namespace = Some(NAMESPACE.to_owned());
    api.put("v1", "secrets", serde_json::to_value(secret).unwrap());
}

/// Connects one controller process to the fake agents.
pub(crate) struct FakeAgentDialer {
    pub(crate) api: FakeApi,
    pub(crate) cluster: Arc<Mutex<FakeCluster>>,
    pub(crate) border: CrashInjector,
}

impl Dialer for FakeAgentDialer {
    fn dial(&self, _: SocketAddr, name: ServerName<'static>, _: Arc<ClientConfig>) -> DialFuture {
        let name = name.to_str().into_owned();
        let (instance, _) = name.split_once('.').unwrap();
        let agent = FakeAgent {
            api: self.api.clone(),
            cluster: self.cluster.clone(),
            border: self.border.clone(),
            instance: instance.to_owned(),
        };
        Box::pin(async move {
            let (server_stream, client_stream) = tokio::io::duplex(1 << 16);
            tokio::spawn(agent.serve(server_stream));
            Ok(Box::new(client_stream) as Box<dyn Transport>)
        })
    }
}

#[derive(Clone)]
struct FakeAgent {
    api: FakeApi,
    cluster: Arc<Mutex<FakeCluster>>,
    border: CrashInjector,
    instance: String,
}

impl FakeAgent {
    async fn serve(self, stream: tokio::io::DuplexStream) {
        let service = service_fn(move |request| {
            let this = self.clone();
            async move { Ok::<_, std::io::Error>(this.handle_request(request).await) }
        });
        let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        let _ended = server.serve_connection(TokioIo::new(stream), service).await;
    }

    async fn handle_request(self, request: Request<Incoming>) -> Response<Full<Bytes>> {
        assert_eq!(request.uri().path(), wire::PATH_FAULTS);
        let body = request.into_body().collect().await.unwrap().to_bytes();
        let fault_request: FaultRequest = serde_json::from_slice(&body).unwrap();
        let kind = match &fault_request {
            FaultRequest::Look => "Look",
            FaultRequest::Inject(_) => "Inject",
            FaultRequest::Undo => "Undo",
        };
        let what = || format!("AGENT {} {kind}", self.instance);
        let passage = self.border.before_call(what).await;
        if self.cluster.lock().unwrap().servers[self.ordinal()].is_unresponsive {
            std::future::pending::<()>().await;
        }
        let outcome = match fault_request {
            FaultRequest::Look => CommandOutcome::Done,
            FaultRequest::Undo => self.revert(),
            FaultRequest::Inject(injection) => self.inject(injection),
        };
        let faults = self.faults();
        self.border.after_call(passage).await;
        let reply = FaultReply { outcome, faults };
        Response::new(Full::new(serde_json::to_vec(&reply).unwrap().into()))
    }

    fn ordinal(&self) -> usize {
        self.instance.rsplit_once('-').unwrap().1.parse().unwrap()
    }

    fn revert(&self) -> CommandOutcome {
        let server = &mut self.cluster.lock().unwrap().servers[self.ordinal()];
        let undone = server.active.take();
        server.ended.extend(undone.map(|(id, _, _)| id));
        CommandOutcome::Done
    }

    /// Like the real agent, rejects a fault that targets another mysqld process.
    fn inject(&self, injection: FaultInjection) -> CommandOutcome {
        let FaultInjection {
            id, server, fault, ..
        } = injection;
        let recorded = is_fault_recorded(&self.api, &self.instance, &server, None);
        let at = self.ordinal();
        let mut cluster = self.cluster.lock().unwrap();
        if !recorded {
            cluster.unrecorded.push(id.clone());
        }
        let target = &mut cluster.servers[at];
        let is_duplicate =
            target.ended.contains(&id) || target.active.as_ref().is_some_and(|it| it.0 == id);
        if is_duplicate || cluster.ignores_faults {
            return CommandOutcome::Done;
        }
        let target = &mut cluster.servers[at];
        if format!("life-{}", target.process_generation) != server {
            return CommandOutcome::Refused {
                refusal: wire::RejectionReason::NotMe,
                message: format!("{server} is not here"),
            };
        }
        match fault {
            AgentFault::Kill | AgentFault::Stop => {
                target.ended.push(id);
                cluster.restart(at);
            }
            AgentFault::Freeze { .. }
            | AgentFault::Slow { .. }
            | AgentFault::Fill { .. }
            | AgentFault::Silence { .. }
            | AgentFault::Cut { .. }
            | AgentFault::Change { .. } => {
                let until = Instant::now() + Duration::from_secs(fault.seconds().into());
                target.active = Some((id, fault, until));
            }
        }
        let line = format!("{fault:?} {}", self.instance);
        cluster.injected.push(line);
        CommandOutcome::Done
    }

    fn faults(&self) -> FaultStatus {
        let cluster = self.cluster.lock().unwrap();
        let server = &cluster.servers[self.ordinal()];
        let now = Instant::now();
        let active = server.active.iter().map(|(id, _, _)| id.clone());
        FaultStatus {
            server: (server.available_at <= now)
                .then(|| format!("life-{}", server.process_generation)),
            active: active.collect(),
            finished: server.ended.clone(),
            self_reverted: Vec::new(),
            blocked_reason: None,
        }
    }
}
