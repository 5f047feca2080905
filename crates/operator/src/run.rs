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
use dial::{Dialer, TcpTlsDialer};
use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::{Container, Node, Pod, PodSpec, PodTemplateSpec};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::client::ClientBuilder;
use kube::runtime::watcher;
use kube::{Api, Client, Resource, ResourceExt};
use leader::{CurrentTerm, LeaderElector, LeaderOnlyLayer, LeaderTerm, ProcessError, process};
use serde::de::DeserializeOwned;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use wire::operator_fault;

use crate::cluster::label_repair::LabelRepairer;
use crate::cluster::resources::GameDayMode;
use crate::cluster::supervisor::{self, ReconcileTrigger};
use crate::cluster::{crd_check, explain};
use crate::context::{Caches, Context, ContextParams};
use crate::crd_protection;
use crate::events::EventPublisher;
use crate::faults::{self, FaultInjector};
use crate::health;
use crate::k8s::cache::{
    Cache, ClusterKey, LiveLookup, LookupFn, run_reflector, trust_delete_events,
};
use crate::k8s::labels;
use crate::metrics::Metrics;
use crate::platform::PlatformOptions;

/// How often to check at startup whether the caches are synced.
const CACHE_SYNC_POLL_INTERVAL: Duration = Duration::from_millis(50);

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
    /// Maintain an admission policy that protects the MySQLCluster CRD and labeled namespaces from
    /// deletion, and that remains when the operator is uninstalled.
    #[arg(long, env = manifests::PROTECT_CRD_VARIABLE, value_parser = BoolishValueParser::new())]
    pub protect_crd: bool,
    /// Allow game days to inject faults into clusters that opt in with spec.gameDays.
    #[arg(long, env = manifests::GAME_DAYS_VARIABLE, value_parser = BoolishValueParser::new())]
    pub game_days: bool,
    /// Comma-separated clusters (namespace/name) whose game days may inject faults into the
    /// operator itself. These faults affect all clusters.
    #[arg(long, env = operator_fault::ENV_VAR, default_value = "")]
    pub operator_faults: faults::FaultAllowlist,
    /// Listen address for `/metrics`, `/livez` and `/readyz`.
    #[arg(long, env = "KATAZUKE_LISTEN", default_value = "0.0.0.0:8080")]
    pub listen: SocketAddr,
    /// Listen address for `katazuke explain` and `katazuke log-level`. Must not be reachable from
    /// outside the Pod.
    #[arg(long, env = "KATAZUKE_EXPLAIN_LISTEN", default_value = explain::DEFAULT_ADDRESS)]
    pub explain_listen: SocketAddr,
    /// Platform options.
    #[command(flatten)]
    pub platform: PlatformOptions,
    /// Logging options.
    #[command(flatten)]
    pub log: logs::LogOptions,
}

/// The operator's entry point. Runs until SIGTERM or SIGINT.
pub fn main(options: Options) -> ExitCode {
    let level = logs::init(&options.log);
    process::run(|stop| run(options, level, stop))
}

/// Runs the operator until `stop` is cancelled.
pub async fn run(
    options: Options,
    level: logs::LogLevelHandle,
    stop: CancellationToken,
) -> Result<(), ProcessError> {
    let metrics = Metrics::new();
    let term = CurrentTerm::new(LeaderTerm::inactive());
    let fault_injector =
        FaultInjector::if_enabled(&options.operator_faults, || std::process::abort());
    let dependencies = Dependencies {
        client: build_client(&term, metrics.clone(), fault_injector.as_ref()).await?,
        fault_injector,
        dialer: Arc::new(TcpTlsDialer),
        level,
    };
    run_with(dependencies, options, stop, metrics, term).await
}

/// Creates a client that writes only during `term`, with fault injection if it is enabled.
async fn build_client(
    term: &CurrentTerm,
    metrics: Arc<Metrics>,
    fault_injector: Option<&FaultInjector>,
) -> Result<Client, ProcessError> {
    let Some(fault_injector) = fault_injector else {
        return process::leader_only_client(term, metrics).await;
    };
    let builder = ClientBuilder::try_from(process::load_kube_config().await?)
        .map_err(ProcessError::Client)?;
    let layer = LeaderOnlyLayer {
        term: term.clone(),
        observer: metrics,
    };
    Ok(builder
        .with_layer(fault_injector)
        .with_layer(&layer)
        .build())
}

/// The operator's external dependencies, which tests replace.
pub struct Dependencies {
    /// The Kubernetes client, which writes only while this process is the leader.
    pub client: Client,
    /// The client's fault injector. `None` unless operator faults are enabled.
    pub fault_injector: Option<FaultInjector>,
    /// Opens connections to agents.
    pub dialer: Arc<dyn Dialer>,
    /// Changes the log filter at run time.
    pub level: logs::LogLevelHandle,
}

/// Runs with the given dependencies. The client must already restrict writes to `term`.
pub async fn run_with(
    dependencies: Dependencies,
    options: Options,
    stop: CancellationToken,
    metrics: Arc<Metrics>,
    term: CurrentTerm,
) -> Result<(), ProcessError> {
    let Dependencies {
        client,
        fault_injector,
        dialer,
        level,
    } = dependencies;
    let mut background = JoinSet::new();
    let (events, publisher) = EventPublisher::new(client.clone(), options.identity.clone());
    background.spawn(publisher);
    let context = Context::new(ContextParams {
        client: client.clone(),
        metrics,
        term,
        dialer,
        events,
        agent_image: options.agent_image.clone(),
        platform: options.platform.resolve(),
        game_days: match options.game_days {
            true => GameDayMode::Armed,
            false => GameDayMode::Off,
        },
    });
    background.spawn(health::serve(options.listen, context.clone()).await?);
    background.spawn(explain::serve(options.explain_listen, context.clone(), level).await?);
    let namespace = options.namespace.clone();
    background.spawn(faults::poll_fault_requests(
        context.clone(),
        namespace,
        fault_injector,
    ));
    let trigger = ReconcileTrigger::default();
    start_watches(
        &context,
        options.watch_namespace.as_deref(),
        &trigger,
        &mut background,
    );
    let mut elector = LeaderElector::new(
        client,
        &options.namespace,
        manifests::OPERATOR_SERVICE_ACCOUNT,
        options.identity,
    );
    while !wait_for_cache_sync(&context, &stop).await {
        tracing::warn!("still waiting for the watch caches to sync");
    }
    while crd_check::wait_for_current_crd(&context, &stop).await
        && let Some(term) = elector.acquire(&stop).await
    {
        let _task = options.protect_crd.then(|| crd_protection::spawn(&context));
        run_leader_term(&context, &trigger, &mut elector, term, &stop).await;
        if stop.is_cancelled() {
            elector.release().await;
            break;
        }
    }
    tracing::info!("operator stopped");
    Ok(())
}

/// Reconciles all clusters until the leadership term ends.
async fn run_leader_term(
    context: &Arc<Context>,
    trigger: &ReconcileTrigger,
    elector: &mut LeaderElector,
    term: LeaderTerm,
    stop: &CancellationToken,
) {
    context.term.set(term.clone());
    context.metrics.leading.set(1);
    let clusters = supervisor::run(context.clone(), trigger.clone(), term.ended());
    let renewal = elector.keep_renewing(&term, stop);
    tokio::join!(clusters, renewal);
    context.term.set(LeaderTerm::inactive());
    context.metrics.leading.set(0);
}

/// Returns true once the caches are synced or `stop` is cancelled, and false after 30 seconds.
async fn wait_for_cache_sync(context: &Context, stop: &CancellationToken) -> bool {
    for _ in 0..600 {
        if context.caches.are_synced() || stop.is_cancelled() {
            return true;
        }
        tokio::time::sleep(CACHE_SYNC_POLL_INTERVAL).await;
    }
    false
}

fn start_watches(
    context: &Arc<Context>,
    namespace: Option<&str>,
    trigger: &ReconcileTrigger,
    tasks: &mut JoinSet<()>,
) {
    let caches = &context.caches;
    let mut watches = WatchSpawner {
        client: context.client.clone(),
        namespace,
        label_repairer: LabelRepairer {
            client: context.client.clone(),
            term: context.term.clone(),
            events: context.events.clone(),
            writes: context.metrics.writes.clone(),
            clusters: caches.clusters.clone(),
            passes: Arc::default(),
        },
        trigger,
        tasks,
    };
    let all = watcher::Config::default();
    watches.add(
        &caches.clusters,
        all,
        |_: &mut MySQLCluster| {},
        trust_delete_events(),
    );
    watches.add_managed(&caches.pods, |pod: &mut Pod| {
        // The hash in the environment variable is authoritative, but is stripped below. Copy it
        // over the annotation.
        if let Some(hash) = manifests::spec_hash(pod).map(str::to_owned) {
            let annotations = pod.annotations_mut();
            annotations.insert(manifests::SPEC_HASH.to_owned(), hash);
        }
        pod.spec = pod.spec.take().map(strip_pod_spec);
    });
    watches.add_managed(&caches.pvcs, |_| {});
    watches.add_managed(&caches.services, |_| {});
    watches.add_managed(&caches.config_maps, |_| {});
    watches.add_managed(&caches.secrets, |_| {});
    watches.add_managed(&caches.pdbs, |_| {});
    // EndpointSlices inherit their Service's labels, and their controller restores them.
    watches.add(
        &caches.endpoint_slices,
        watcher::Config::default().labels(labels::MANAGED_SELECTOR),
        |_: &mut EndpointSlice| {},
        trust_delete_events(),
    );
    start_backup_watches(&mut watches, caches);
    let nodes = run_reflector(
        Api::<Node>::all(context.client.clone()),
        watcher::Config::default(),
        caches.nodes.clone(),
        |node: &mut Node| {
            node.status = None;
            node.annotations_mut().clear();
        },
        trust_delete_events(),
        |_: ClusterKey| {},
    );
    tasks.spawn(nodes);
}

/// These watches keep retrying if their CRD or permission is missing.
fn start_backup_watches(watches: &mut WatchSpawner<'_>, caches: &Caches) {
    let all = watcher::Config::default;
    watches.add(&caches.backups, all(), |_| {}, trust_delete_events());
    watches.add_managed(&caches.jobs, |job| {
        if let Some(spec) = &mut job.spec {
            spec.template = PodTemplateSpec::default();
        }
    });
    watches.add_managed(&caches.deployments, |_| {});
    watches.add(
        &caches.backup_pods,
        all().labels(manifests::backup::POD_LABEL),
        |pod| pod.spec = pod.spec.take().map(strip_pod_spec),
        trust_delete_events(),
    );
}

/// Keeps only the fields that the operator reads: the node name, PVCs and images.
fn strip_pod_spec(spec: PodSpec) -> PodSpec {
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

struct WatchSpawner<'a> {
    client: Client,
    namespace: Option<&'a str>,
    label_repairer: LabelRepairer,
    trigger: &'a ReconcileTrigger,
    tasks: &'a mut JoinSet<()>,
}

impl WatchSpawner<'_> {
    /// Watches by label. Deletions are verified, because an object may only have lost the label.
    fn add_managed<K>(&mut self, cache: &Arc<Cache<K>>, strip: fn(&mut K))
    where
        K: WatchedResource,
    {
        let label_repairer = self.label_repairer.clone();
        let lookup = Box::new(move |before: Arc<K>| -> BoxFuture<'static, LiveLookup> {
            let label_repairer = label_repairer.clone();
            Box::pin(async move { label_repairer.look_up(before).await })
        });
        let managed = watcher::Config::default().labels(labels::MANAGED_SELECTOR);
        self.add(cache, managed, strip, lookup);
    }

    fn add<K>(
        &mut self,
        cache: &Arc<Cache<K>>,
        config: watcher::Config,
        strip: fn(&mut K),
        lookup: LookupFn<K>,
    ) where
        K: WatchedResource,
    {
        let client = self.client.clone();
        let api = match self.namespace {
            Some(namespace) => Api::namespaced(client, namespace),
            None => Api::all(client),
        };
        let trigger = self.trigger.clone();
        let on_change = move |key| trigger.notify(key);
        let reflector = run_reflector(api, config, cache.clone(), strip, lookup, on_change);
        self.tasks.spawn(reflector);
    }
}

/// A namespaced resource type that can be watched and cached.
trait WatchedResource:
    Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>
    + Clone
    + std::fmt::Debug
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
}

impl<K> WatchedResource for K where
    K: Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>
        + Clone
        + std::fmt::Debug
        + DeserializeOwned
        + Send
        + Sync
        + 'static
{
}
