//! In-memory agents without TLS, and the Secrets, label and opt-in that game days require.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use dial::{Carrier, Dialer, Dialling};
use fake_api::FakeApi;
use fake_api::border::Border;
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
use wire::{Fault, FaultReply, FaultRequest, Faults, Injection, Outcome};

use super::ground::{Cluster, GROUP, NAMESPACE, is_told};

/// Creates the objects that permit game days.
pub(crate) fn allow(api: &FakeApi) {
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
    let made = rcgen::generate_simple_self_signed(["katazuke-gameday".to_owned()]).unwrap();
    let (certificate, key) = (made.cert.pem(), made.signing_key.serialize_pem());
    let armed = [
        ("ca.crt", &certificate),
        ("tls.crt", &certificate),
        ("tls.key", &key),
    ];
    secret(api, "shop-gameday", &armed);
    let app = "app".to_owned();
    let account = [
        ("user", &app),
        ("password", &app),
        ("database", &app),
        ("ca.crt", &app),
    ];
    secret(api, "shop-app", &account);
}

fn secret(api: &FakeApi, name: &str, parts: &[(&str, &String)]) {
    let parts = parts.iter();
    let parts = parts.map(|(key, text)| ((*key).to_owned(), ByteString(text.as_bytes().to_vec())));
    let mut secret = Secret {
        data: Some(parts.collect()),
        ..Secret::default()
    };
    secret.metadata.name = Some(name.to_owned());
    secret.metadata.namespace = Some(NAMESPACE.to_owned());
    api.put("v1", "secrets", serde_json::to_value(secret).unwrap());
}

/// Connects one controller process to the fake agents.
pub(crate) struct Streets {
    pub(crate) api: FakeApi,
    pub(crate) cluster: Arc<Mutex<Cluster>>,
    pub(crate) border: Border,
}

impl Dialer for Streets {
    fn dial(&self, _: SocketAddr, name: ServerName<'static>, _: Arc<ClientConfig>) -> Dialling {
        let name = name.to_str().into_owned();
        let (instance, _) = name.split_once('.').unwrap();
        let agent = Agent {
            api: self.api.clone(),
            cluster: self.cluster.clone(),
            border: self.border.clone(),
            instance: instance.to_owned(),
        };
        Box::pin(async move {
            let (ours, theirs) = tokio::io::duplex(1 << 16);
            tokio::spawn(agent.serve(ours));
            Ok(Box::new(theirs) as Box<dyn Carrier>)
        })
    }
}

#[derive(Clone)]
struct Agent {
    api: FakeApi,
    cluster: Arc<Mutex<Cluster>>,
    border: Border,
    instance: String,
}

impl Agent {
    async fn serve(self, stream: tokio::io::DuplexStream) {
        let service = service_fn(move |request| {
            let this = self.clone();
            async move { Ok::<_, std::io::Error>(this.answer(request).await) }
        });
        let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        let _ended = server.serve_connection(TokioIo::new(stream), service).await;
    }

    async fn answer(self, request: Request<Incoming>) -> Response<Full<Bytes>> {
        assert_eq!(request.uri().path(), wire::PATH_FAULTS);
        let body = request.into_body().collect().await.unwrap().to_bytes();
        let asked: FaultRequest = serde_json::from_slice(&body).unwrap();
        let word = match &asked {
            FaultRequest::Look => "Look",
            FaultRequest::Inject(_) => "Inject",
            FaultRequest::Undo => "Undo",
        };
        let what = || format!("AGENT {} {word}", self.instance);
        let passage = self.border.arrive(what).await;
        if self.cluster.lock().unwrap().servers[self.at()].is_mute {
            std::future::pending::<()>().await;
        }
        let outcome = match asked {
            FaultRequest::Look => Outcome::Done,
            FaultRequest::Undo => self.undo(),
            FaultRequest::Inject(injection) => self.inject(injection),
        };
        let faults = self.faults();
        self.border.leave(passage).await;
        let reply = FaultReply { outcome, faults };
        Response::new(Full::new(serde_json::to_vec(&reply).unwrap().into()))
    }

    fn at(&self) -> usize {
        self.instance.rsplit_once('-').unwrap().1.parse().unwrap()
    }

    fn undo(&self) -> Outcome {
        let server = &mut self.cluster.lock().unwrap().servers[self.at()];
        let undone = server.active.take();
        server.over.extend(undone.map(|(id, _, _)| id));
        Outcome::Done
    }

    /// Like the real agent, rejects a fault that targets another mysqld process.
    fn inject(&self, injection: Injection) -> Outcome {
        let Injection {
            id, server, fault, ..
        } = injection;
        let told = is_told(&self.api, &self.instance, &server, None);
        let (at, mut cluster) = (self.at(), self.cluster.lock().unwrap());
        if !told {
            cluster.untold.push(id.clone());
        }
        let hit = &mut cluster.servers[at];
        let was = hit.over.contains(&id) || hit.active.as_ref().is_some_and(|it| it.0 == id);
        if was || cluster.never_bites {
            return Outcome::Done;
        }
        let hit = &mut cluster.servers[at];
        if format!("life-{}", hit.life) != server {
            return Outcome::Refused {
                refusal: wire::Refusal::NotMe,
                message: format!("{server} is not here"),
            };
        }
        match fault {
            Fault::Kill | Fault::Stop => {
                hit.over.push(id);
                cluster.restart(at);
            }
            Fault::Freeze { .. }
            | Fault::Slow { .. }
            | Fault::Fill { .. }
            | Fault::Silence { .. }
            | Fault::Cut { .. }
            | Fault::Change { .. } => {
                let until = Instant::now() + Duration::from_secs(fault.seconds().into());
                hit.active = Some((id, fault, until));
            }
        }
        let line = format!("{fault:?} {}", self.instance);
        cluster.broken.push(line);
        Outcome::Done
    }

    fn faults(&self) -> Faults {
        let cluster = self.cluster.lock().unwrap();
        let server = &cluster.servers[self.at()];
        let now = Instant::now();
        let active = server.active.iter().map(|(id, _, _)| id.clone());
        Faults {
            server: (server.back_at <= now).then(|| format!("life-{}", server.life)),
            active: active.collect(),
            over: server.over.clone(),
            neglected: Vec::new(),
            unwilling: None,
        }
    }
}
