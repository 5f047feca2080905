//! Operator startup: the client, watches, leader election, supervisor and HTTP servers.
//!
//! All replicas keep their caches warm, but only the leader writes and connects to agents. Delayed
//! requests from a former leader are harmless because HA record updates and agent commands are
//! versioned (R1, R2).

use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use clap::builder::BoolishValueParser;
use dial::{Dialer, Network};
use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::{Container, Node, Pod, PodSpec};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::client::ClientBuilder;
use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use leader::{CurrentTerm, Elector, Gate, ProcessError, Term, process};
use serde::de::DeserializeOwned;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use wire::operator_fault;

use crate::cache::{Cache, Key, Look, Sight, gone_is_gone, keep};
use crate::context::{Context, Parts};
use crate::events::Voice;
use crate::faults::{self, Breaker};
use crate::metrics::Metrics;
use crate::relabel::Relabel;
use crate::resources::GameDays;
use crate::supervisor::{self, Touches};
use crate::{definition, explain, health, labels};

/// How often to check at startup whether the caches are synced.
const SYNC: Duration = Duration::from_millis(50);

/// Arguments of `katazuke operator`.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Namespace of the operator and its leader election Lease.
    #[arg(long, env = "POD_NAMESPACE")]
    pub namespace: String,
    /// Unique identity for leader election, normally the Pod name.
    #[arg(long, env = "POD_NAME")]
    pub identity: String,
    /// Operator image, from which the agent is copied into database Pods.
    #[arg(long = "image", env = "KATAZUKE_IMAGE")]
    pub agent_image: String,
    /// Manage only the clusters in this namespace. Defaults to all namespaces.
    #[arg(long, env = "KATAZUKE_WATCH_NAMESPACE")]
    pub watch_namespace: Option<String>,
    /// Allow game days to inject faults into clusters that opt in with spec.gameDays.
    #[arg(long, env = manifests::GAME_DAYS_VARIABLE, value_parser = BoolishValueParser::new())]
    pub game_days: bool,
    /// Comma-separated clusters (namespace/name) whose game days may inject faults into the
    /// operator itself. These faults affect all clusters.
    #[arg(long, env = operator_fault::VARIABLE, default_value = "")]
    pub operator_faults: faults::Allowed,
    /// Listen address for `/metrics`, `/livez` and `/readyz`.
    #[arg(long, env = "KATAZUKE_LISTEN", default_value = "0.0.0.0:8080")]
    pub listen: SocketAddr,
    /// Listen address for `katazuke explain` and `katazuke log-level`. Must not be reachable from
    /// outside the Pod.
    #[arg(long, env = "KATAZUKE_EXPLAIN_LISTEN", default_value = explain::ADDRESS)]
    pub explain_listen: SocketAddr,
    /// Logging options.
    #[command(flatten)]
    pub log: logs::Options,
}

/// The operator's entry point. Runs until SIGTERM or SIGINT.
pub fn main(options: Options) -> ExitCode {
    let level = logs::start(&options.log);
    process::run(|stop| run(options, level, stop))
}

/// Runs the operator until `stop` is cancelled.
pub async fn run(
    options: Options,
    level: logs::Level,
    stop: CancellationToken,
) -> Result<(), ProcessError> {
    let metrics = Metrics::new();
    let term = CurrentTerm::new(Term::none());
    let breaker = Breaker::armed(&options.operator_faults, || std::process::abort());
    let way = Way {
        client: client(&term, metrics.clone(), breaker.as_ref()).await?,
        breaker,
        dialer: Arc::new(Network),
        level,
    };
    run_over(way, options, stop, metrics, term).await
}

/// Creates a client that writes only during `term`, with fault injection if it is enabled.
async fn client(
    term: &CurrentTerm,
    metrics: Arc<Metrics>,
    breaker: Option<&Breaker>,
) -> Result<Client, ProcessError> {
    let Some(breaker) = breaker else {
        return process::client(term, metrics).await;
    };
    let builder =
        ClientBuilder::try_from(process::config().await?).map_err(ProcessError::Client)?;
    let gate = Gate {
        term: term.clone(),
        witness: metrics,
    };
    Ok(builder.with_layer(breaker).with_layer(&gate).build())
}

/// The operator's external dependencies, which tests replace.
pub struct Way {
    /// The Kubernetes client, which writes only while this process is the leader.
    pub client: Client,
    /// The client's fault injector. `None` unless operator faults are enabled.
    pub breaker: Option<Breaker>,
    /// Opens connections to agents.
    pub dialer: Arc<dyn Dialer>,
    /// Changes the log filter at run time.
    pub level: logs::Level,
}

/// Runs with the given dependencies. The client must already restrict writes to `term`.
pub async fn run_over(
    way: Way,
    options: Options,
    stop: CancellationToken,
    metrics: Arc<Metrics>,
    term: CurrentTerm,
) -> Result<(), ProcessError> {
    let Way {
        client,
        breaker,
        dialer,
        level,
    } = way;
    let mut aside = JoinSet::new();
    let (voice, publisher) = Voice::new(client.clone(), options.identity.clone());
    aside.spawn(publisher);
    let context = Context::new(Parts {
        client: client.clone(),
        metrics,
        term,
        dialer,
        voice,
        agent_image: options.agent_image.clone(),
        game_days: match options.game_days {
            true => GameDays::Armed,
            false => GameDays::Off,
        },
    });
    aside.spawn(health::serve(options.listen, context.clone()).await?);
    aside.spawn(explain::serve(options.explain_listen, context.clone(), level).await?);
    let namespace = options.namespace.clone();
    aside.spawn(faults::listen(context.clone(), namespace, breaker));
    let touches = Touches::default();
    watch(
        &context,
        options.watch_namespace.as_deref(),
        &touches,
        &mut aside,
    );
    let mut elector = Elector::new(
        client,
        &options.namespace,
        manifests::OPERATOR_SERVICE_ACCOUNT,
        options.identity,
    );
    while !synced(&context, &stop).await {
        tracing::warn!("still waiting for the watch caches to sync");
    }
    while definition::is_known(&context, &stop).await
        && let Some(term) = elector.acquire(&stop).await
    {
        lead(&context, &touches, &mut elector, term, &stop).await;
        if stop.is_cancelled() {
            elector.release().await;
            break;
        }
    }
    tracing::info!("operator stopped");
    Ok(())
}

/// Reconciles all clusters until the leadership term ends.
async fn lead(
    context: &Arc<Context>,
    touches: &Touches,
    elector: &mut Elector,
    term: Term,
    stop: &CancellationToken,
) {
    context.term.set(term.clone());
    context.metrics.leading.set(1);
    let clusters = supervisor::run(context.clone(), touches.clone(), term.ended());
    let held = elector.hold(&term, stop);
    tokio::join!(clusters, held);
    context.term.set(Term::none());
    context.metrics.leading.set(0);
}

/// Returns true once the caches are synced or `stop` is cancelled, and false after 30 seconds.
async fn synced(context: &Context, stop: &CancellationToken) -> bool {
    for _ in 0..600 {
        if context.caches.are_synced() || stop.is_cancelled() {
            return true;
        }
        tokio::time::sleep(SYNC).await;
    }
    false
}

fn watch(
    context: &Arc<Context>,
    namespace: Option<&str>,
    touches: &Touches,
    tasks: &mut JoinSet<()>,
) {
    let caches = &context.caches;
    let mut watches = Watches {
        client: context.client.clone(),
        namespace,
        relabel: Relabel {
            client: context.client.clone(),
            term: context.term.clone(),
            voice: context.voice.clone(),
            writes: context.metrics.writes.clone(),
            clusters: caches.clusters.clone(),
            passes: Arc::default(),
        },
        touches,
        tasks,
    };
    let all = watcher::Config::default();
    watches.add(
        &caches.clusters,
        all,
        |_: &mut MySQLCluster| {},
        gone_is_gone(),
    );
    watches.add_managed(&caches.pods, |pod: &mut Pod| {
        // The hash in the environment variable is authoritative, but is stripped below. Copy it
        // over the annotation.
        if let Some(mark) = manifests::spec_hash(pod).map(str::to_owned) {
            let annotations = pod.annotations_mut();
            annotations.insert(manifests::SPEC_HASH.to_owned(), mark);
        }
        pod.spec = pod.spec.take().map(slim);
    });
    watches.add_managed(&caches.claims, |_| {});
    watches.add_managed(&caches.services, |_| {});
    watches.add_managed(&caches.config_maps, |_| {});
    watches.add_managed(&caches.secrets, |_| {});
    watches.add_managed(&caches.budgets, |_| {});
    // EndpointSlices inherit their Service's labels, and their controller restores them.
    watches.add(
        &caches.slices,
        watcher::Config::default().labels(labels::MANAGED),
        |_: &mut EndpointSlice| {},
        gone_is_gone(),
    );
    let nodes = keep(
        Api::<Node>::all(context.client.clone()),
        watcher::Config::default(),
        caches.nodes.clone(),
        |node: &mut Node| {
            node.status = None;
            node.annotations_mut().clear();
        },
        gone_is_gone(),
        |_: Key| {},
    );
    tasks.spawn(nodes);
}

/// Keeps only the fields that the operator reads: the node name, PVCs and images.
fn slim(spec: PodSpec) -> PodSpec {
    let containers = spec.containers.into_iter();
    let containers = containers.map(|container| Container {
        name: container.name,
        image: container.image,
        ..Container::default()
    });
    PodSpec {
        node_name: spec.node_name,
        containers: containers.collect(),
        volumes: spec.volumes.map(|mut volumes| {
            volumes.retain(|volume| volume.persistent_volume_claim.is_some());
            volumes
        }),
        ..PodSpec::default()
    }
}

struct Watches<'a> {
    client: Client,
    namespace: Option<&'a str>,
    relabel: Relabel,
    touches: &'a Touches,
    tasks: &'a mut JoinSet<()>,
}

impl Watches<'_> {
    /// Watches by label. Deletions are verified, because an object may only have lost the label.
    fn add_managed<K>(&mut self, cache: &Arc<Cache<K>>, strip: fn(&mut K))
    where
        K: Watched,
    {
        let relabel = self.relabel.clone();
        let look = Box::new(move |before: Arc<K>| -> BoxFuture<'static, Sight> {
            let relabel = relabel.clone();
            Box::pin(async move { relabel.look(before).await })
        });
        let managed = watcher::Config::default().labels(labels::MANAGED);
        self.add(cache, managed, strip, look);
    }

    fn add<K>(
        &mut self,
        cache: &Arc<Cache<K>>,
        config: watcher::Config,
        strip: fn(&mut K),
        look: Look<K>,
    ) where
        K: Watched,
    {
        let client = self.client.clone();
        let api = match self.namespace {
            Some(namespace) => Api::namespaced(client, namespace),
            None => Api::all(client),
        };
        let touches = self.touches.clone();
        let touched = move |key| touches.touch(key);
        let kept = keep(api, config, cache.clone(), strip, look, touched);
        self.tasks.spawn(kept);
    }
}

/// A namespaced resource type that can be watched and cached.
trait Watched:
    Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>
    + Clone
    + std::fmt::Debug
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
}

impl<K> Watched for K where
    K: Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>
        + Clone
        + std::fmt::Debug
        + DeserializeOwned
        + Send
        + Sync
        + 'static
{
}
