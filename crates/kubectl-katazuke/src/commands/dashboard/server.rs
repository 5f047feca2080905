//! The dashboard's routes and its access check.

use std::sync::Arc;

use api::{GameDayRun, MySQLCluster};
use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, REFERRER_POLICY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::uri::Authority;
use axum::http::{StatusCode, Uri};
use axum::middleware::{self, Next};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::get;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};
use subtle::ConstantTimeEq;
use tokio::sync::watch::Receiver;

use super::{cluster, fleet, layout, manual};
use crate::shared::fleet::Scope;
use crate::shared::fleet::feed::Feed;
use crate::shared::fleet::operator::stopped_notice;
use crate::shared::fleet::summary::Surroundings;

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; \
                      img-src data:; base-uri 'self'; form-action 'none'; frame-ancestors 'none'";

pub(super) struct Site {
    /// The first segment of every path. A cookie would be sent to all other ports of this host.
    pub(super) token: String,
    pub(super) scope: Scope,
    pub(super) context_option: String,
    pub(super) clusters: Receiver<Feed<MySQLCluster>>,
    pub(super) leases: Receiver<Feed<Lease>>,
    pub(super) namespaces: Receiver<Feed<Namespace>>,
    pub(super) events: Receiver<Feed<Event>>,
    pub(super) runs: Receiver<Feed<GameDayRun>>,
}

type Shared = State<Arc<Site>>;

pub(super) fn router(site: Site) -> Router {
    let site = Arc::new(site);
    let root = format!("/{}", site.token);
    let asset = |kind: &'static str, text: &'static str| {
        get(move || async move { ([(CONTENT_TYPE, kind)], text) })
    };
    let to_list = Redirect::temporary(&format!("{root}/"));
    Router::new()
        .route(&root, get(|| async { to_list }))
        .route(&format!("{root}/"), get(fleet_page))
        .route(
            &format!("{root}/clusters/{{namespace}}/{{name}}"),
            get(cluster_page),
        )
        .route(
            &format!("{root}/clusters/{{namespace}}/{{name}}/docs/{{*path}}"),
            get(manual_page_for_cluster),
        )
        .route(&format!("{root}/docs/{{*path}}"), get(manual_page))
        .route(
            &format!("{root}/page.css"),
            asset("text/css", include_str!("assets/page.css")),
        )
        .route(
            &format!("{root}/page.js"),
            asset("text/javascript", include_str!("assets/page.js")),
        )
        .fallback(unknown_page)
        .layer(middleware::from_fn_with_state(site.clone(), guard))
        .with_state(site)
}

/// The token keeps out other users of this machine, and the Host check keeps out web sites whose
/// name resolves to loopback. The port may differ, as it does behind an SSH tunnel.
async fn guard(State(site): Shared, request: Request, next: Next) -> Response {
    let host = request.headers().get(HOST);
    let host = host.and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let is_local =
        host.is_some_and(|host| matches!(host.host(), "127.0.0.1" | "localhost" | "[::1]"));
    let token = request.uri().path().split('/').nth(1).unwrap_or_default();
    if !is_local || !bool::from(token.as_bytes().ct_eq(site.token.as_bytes())) {
        let message = "Open the address that kubectl katazuke dashboard has printed.\n";
        return (StatusCode::FORBIDDEN, message).into_response();
    }
    let headers = [
        (CONTENT_SECURITY_POLICY, POLICY),
        (REFERRER_POLICY, "no-referrer"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CACHE_CONTROL, "no-store"),
    ];
    (headers, next.run(request).await).into_response()
}

impl Site {
    fn page(&self, title: &str, sections: &Markup) -> Html<String> {
        let (clusters, leases) = (self.clusters.borrow(), self.leases.borrow());
        let stopped = stopped_notice(
            &clusters.readable().collect::<Vec<_>>(),
            &leases,
            Timestamp::now(),
        );
        Html(layout::page(&self.token, title, stopped.as_deref(), sections).into_string())
    }

    fn not_found(&self, message: &str) -> Response {
        let sections = html! { section { p { (message) " " a href="." { "Show all clusters" } } } };
        (StatusCode::NOT_FOUND, self.page("Not found", &sections)).into_response()
    }

    fn manual(&self, path: &str, cluster: Option<(&str, &str)>) -> Response {
        let subject = &manual::Subject {
            cluster,
            operator_namespace: &self.scope.operator_namespace,
            context_option: &self.context_option,
        };
        match manual::section(path.trim_end_matches('/'), subject) {
            Some(section) => self.page(path, &section).into_response(),
            None => self.not_found("The manual has no such page."),
        }
    }
}

async fn fleet_page(State(site): Shared) -> Html<String> {
    let sections = fleet::sections(
        &site.scope,
        &site.clusters.borrow(),
        Surroundings {
            leases: &site.leases.borrow(),
            namespaces: &site.namespaces.borrow(),
        },
        Timestamp::now(),
    );
    site.page("Clusters", &sections)
}

async fn cluster_page(State(site): Shared, Path(key): Path<(String, String)>) -> Response {
    if let Some(namespace) = site.scope.namespace.as_ref().filter(|it| **it != key.0) {
        return site.not_found(&format!("This dashboard shows only namespace {namespace}."));
    }
    let sections = cluster::sections(
        &key,
        &site.context_option,
        &site.clusters.borrow(),
        Surroundings {
            leases: &site.leases.borrow(),
            namespaces: &site.namespaces.borrow(),
        },
        &site.events.borrow(),
        &site.runs.borrow(),
        Timestamp::now(),
    );
    site.page(&format!("{}/{}", key.0, key.1), &sections)
        .into_response()
}

async fn manual_page(State(site): Shared, Path(path): Path<String>) -> Response {
    site.manual(&path, None)
}

async fn manual_page_for_cluster(
    State(site): Shared,
    Path((namespace, name, path)): Path<(String, String, String)>,
) -> Response {
    let key = &(namespace, name);
    // The address could put any text into a command. A cluster's name is safe in a shell.
    let exists = (site.clusters.borrow().objects.as_ref()).is_some_and(|it| it.contains_key(key));
    site.manual(&path, exists.then_some((&key.0, &key.1)))
}

/// The guard has checked that the path begins with the token, so the redirect stays on this site.
async fn unknown_page(State(site): Shared, uri: Uri) -> Response {
    match uri.path().strip_suffix('/') {
        Some(path) => Redirect::temporary(path).into_response(),
        None => site.not_found("This page does not exist."),
    }
}
