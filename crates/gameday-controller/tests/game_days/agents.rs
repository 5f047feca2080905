//! In-memory agents without TLS, and the Secrets, label and opt-in that game days require.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use dial::{DialFuture, Dialer, Transport};
use fake_api::FakeApi;
use fake_api::crash::CrashInjector;
use fixtures::TestCa;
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
use wire::{CommandOutcome, FaultReply, FaultRequest};

use super::environment::{GROUP, NAMESPACE, SharedState};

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
    let ca = TestCa::generate();
    let issued = ca.issue("katazuke-gameday", None, &[]);
    let credentials = [
        ("ca.crt", &ca.pem()),
        ("tls.crt", &issued.certificate),
        ("tls.key", &issued.key),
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
    pub(crate) shared: Arc<SharedState>,
    pub(crate) border: CrashInjector,
}

impl Dialer for FakeAgentDialer {
    fn dial(&self, _: SocketAddr, name: ServerName<'static>, _: Arc<ClientConfig>) -> DialFuture {
        let name = name.to_str().into_owned();
        let (instance, _) = name.split_once('.').unwrap();
        let agent = FakeAgent {
            shared: self.shared.clone(),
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
    shared: Arc<SharedState>,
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
        if self.shared.cluster().servers[self.ordinal()].is_unresponsive {
            std::future::pending::<()>().await;
        }
        let reply = self.execute(fault_request);
        self.border.after_call(passage).await;
        Response::new(Full::new(serde_json::to_vec(&reply).unwrap().into()))
    }

    fn ordinal(&self) -> usize {
        self.instance.rsplit_once('-').unwrap().1.parse().unwrap()
    }

    fn execute(&self, request: FaultRequest) -> FaultReply {
        let mut cluster = self.shared.cluster();
        let outcome = match request {
            FaultRequest::Look => CommandOutcome::Done,
            FaultRequest::Undo => {
                cluster.revert_faults(self.ordinal());
                CommandOutcome::Done
            }
            FaultRequest::Inject(injection) => {
                self.shared
                    .check_recorded(&self.instance, &injection.server, None);
                cluster.inject(self.ordinal(), injection)
            }
        };
        let faults = cluster.servers[self.ordinal()].fault_status(cluster.now);
        FaultReply { outcome, faults }
    }
}
