//! Starts the client, leader election, both reconcilers and the metrics server. Only the leader
//! watches and acts, and its in-memory state is dropped when its term ends.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use api::{GameDay, GameDayRun};
use dial::{Dialer, Network};
use futures::{FutureExt, Stream, StreamExt};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::api::ListParams;
use kube::runtime::reflector::ObjectRef;
use kube::runtime::{Controller, controller, watcher};
use kube::{Api, Client, Resource, ResourceExt};
use leader::{CurrentTerm, Elector, ProcessError, Term, process};
use tokio_util::sync::CancellationToken;

use crate::context::{Breaking, Clock, Context, Steps, Turns};
use crate::events::{Happening, Reason, Voice};
use crate::metrics::{ErrorLabels, Metrics};
use crate::runs::Next;
use crate::writers::{Database, MySql, Writers};
use crate::{days, health, runs};

/// Name of the Lease.
pub(crate) const LEASE: &str = "katazuke-gameday";
const PANICKED: Duration = Duration::from_secs(30);

/// Options of the game day controller.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Namespace of the controller's Lease and of the katazuke-game-days ConfigMap, which disables
    /// all game days.
    #[arg(long, env = "POD_NAMESPACE")]
    pub namespace: String,
    /// Unique identity for leader election, usually the Pod name.
    #[arg(long, env = "POD_NAME")]
    pub identity: String,
    /// Watch only this namespace. By default, all namespaces are watched.
    #[arg(long, env = "KATAZUKE_WATCH_NAMESPACE")]
    pub watch_namespace: Option<String>,
    /// Directory for write histories, so that they survive a restart. By default, they are kept
    /// only in memory.
    #[arg(long)]
    pub history: Option<PathBuf>,
    /// Listen address for `/metrics`, `/livez` and `/readyz`.
    #[arg(long, env = "KATAZUKE_LISTEN", default_value = "0.0.0.0:8080")]
    pub listen: SocketAddr,
    /// Logging options.
    #[command(flatten)]
    pub log: logs::Options,
}

/// Runs the controller until SIGTERM or SIGINT.
pub fn main(options: Options) -> ExitCode {
    let _level = logs::start(&options.log);
    process::run(|stop| run(options, stop))
}

/// Runs the controller until `stop` is canceled.
pub async fn run(options: Options, stop: CancellationToken) -> Result<(), ProcessError> {
    let metrics = Metrics::new();
    let term = CurrentTerm::new(Term::none());
    let way = Way {
        client: process::client(&term, metrics.clone()).await?,
        dialer: Arc::new(Network),
        database: Arc::new(MySql),
        clock: Clock::real(),
    };
    run_over(way, options, stop, metrics, term).await
}

/// External dependencies, which tests replace.
#[derive(Clone)]
pub struct Way {
    /// The Kubernetes client, which rejects writes unless this process is the leader.
    pub client: Client,
    /// Connects to agents.
    pub dialer: Arc<dyn Dialer>,
    /// Runs the test workload on MySQL.
    pub database: Arc<dyn Database>,
    /// The wall clock.
    pub clock: Clock,
}

/// Runs with the given dependencies. The client must already restrict writes to `term`.
pub async fn run_over(
    way: Way,
    options: Options,
    stop: CancellationToken,
    metrics: Arc<Metrics>,
    term: CurrentTerm,
) -> Result<(), ProcessError> {
    let served = health::serve(options.listen, metrics.clone()).await?;
    let _served = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(served));
    let identity = options.identity.clone();
    let mut elector = Elector::new(way.client.clone(), &options.namespace, LEASE, identity);
    while let Some(won) = elector.acquire(&stop).await {
        term.set(won.clone());
        metrics.leading.set(1);
        let context = context(&way, &options, &metrics, &term);
        let work = lead(context, options.watch_namespace.as_deref(), won.ended());
        tokio::join!(work, elector.hold(&won, &stop));
        term.set(Term::none());
        metrics.leading.set(0);
        metrics.runs.follow(None);
        if stop.is_cancelled() {
            elector.release().await;
            break;
        }
    }
    tracing::info!("game day controller stopped");
    Ok(())
}

fn context(
    way: &Way,
    options: &Options,
    metrics: &Arc<Metrics>,
    term: &CurrentTerm,
) -> Arc<Context> {
    let Way {
        client,
        dialer,
        database,
        clock,
    } = way.clone();
    Arc::new(Context {
        voice: Voice::new(client.clone(), options.identity.clone()),
        client,
        namespace: options.namespace.clone(),
        term: term.clone(),
        dialer,
        writers: Writers::new(database, clock.clone(), options.history.clone()),
        clock,
        metrics: metrics.clone(),
        steps: Steps::default(),
        breaking: Breaking::default(),
        turns: Turns::default(),
        turn: tokio::sync::Mutex::default(),
    })
}

/// Runs both reconcilers until the leadership term ends. Work in progress is then dropped, and the
/// next leader resumes from the status of each run.
async fn lead(context: Arc<Context>, namespace: Option<&str>, ended: CancellationToken) {
    let client = context.client.clone();
    let (all_days, all_runs) = match namespace {
        Some(namespace) => (
            Api::<GameDay>::namespaced(client.clone(), namespace),
            Api::<GameDayRun>::namespaced(client, namespace),
        ),
        None => (Api::all(client.clone()), Api::all(client)),
    };
    let any = watcher::Config::default();
    let runs = Controller::new(all_runs.clone(), any.clone());
    let days = Controller::new(all_days, any.clone());
    let stores = (runs.store(), days.store());
    context.metrics.runs.follow(Some(stores));
    let runs = runs.run(
        |run, context| {
            guarded(
                run.object_ref(&()),
                runs::pass(run, context.clone()),
                context,
            )
        },
        never_fails,
        context.clone(),
    );
    let days = days.watches(all_runs.clone(), any, of_day).run(
        |day, context| {
            guarded(
                day.object_ref(&()),
                days::pass(day, context.clone()),
                context,
            )
        },
        never_fails,
        context.clone(),
    );
    let work = async {
        forget_former(&context, &all_runs).await;
        tokio::join!(
            watched("GameDayRun", &context, runs),
            watched("GameDay", &context, days)
        );
    };
    tokio::select! {
        biased;
        () = ended.cancelled() => {}
        () = work => tracing::error!("resource watches ended unexpectedly"),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "signature required by kube")]
fn of_day(run: GameDayRun) -> Option<ObjectRef<GameDay>> {
    let day = run.spec.game_day.as_deref().map(ObjectRef::new)?;
    Some(day.within(&run.namespace()?))
}

/// Removes the history files of runs that no longer exist.
async fn forget_former(context: &Context, runs: &Api<GameDayRun>) {
    match runs.list_metadata(&ListParams::default()).await {
        Ok(runs) => {
            let there: BTreeSet<String> = runs.iter().filter_map(ResourceExt::uid).collect();
            context.writers.keep_only(&there);
        }
        Err(error) => tracing::warn!(%error, "failed to list runs; keeping old write histories"),
    }
}

/// An item of the stream returned by kube's `Controller::run`.
type Passed<K> =
    Result<(ObjectRef<K>, controller::Action), controller::Error<Infallible, watcher::Error>>;

async fn watched<K>(kind: &'static str, context: &Context, passes: impl Stream<Item = Passed<K>>)
where
    K: Resource<DynamicType = ()>,
{
    let each = passes.for_each(|pass| async move {
        match pass {
            Ok(_) => {}
            // The object was deleted while its reconciliation was queued.
            Err(controller::Error::ObjectNotFound(_)) => context.forget_gone(),
            Err(error) => {
                failed(context, ["watch", kind]);
                let error = verify::chain(&error);
                tracing::warn!(kind, error, "watch failed; restarting it");
            }
        }
    });
    each.await;
}

fn failed(context: &Context, [step, reason]: [&'static str; 2]) {
    let labels = ErrorLabels { step, reason };
    context.metrics.errors.get_or_create(&labels).inc();
}

/// Runs one reconciliation, reporting errors and catching panics so that others are unaffected.
async fn guarded(
    about: ObjectReference,
    pass: impl Future<Output = Next>,
    context: Arc<Context>,
) -> Result<controller::Action, Infallible> {
    let name = about.name.clone().unwrap_or_default();
    let error = match AssertUnwindSafe(pass).catch_unwind().await {
        Ok(Ok(next)) => return Ok(next),
        Ok(Err(error)) => error,
        Err(_) => {
            context.metrics.panics.inc();
            tracing::error!(name, "reconciliation panicked; will retry");
            return Ok(controller::Action::requeue(PANICKED));
        }
    };
    let again = error.again();
    if !error.is_ordinary() {
        failed(&context, error.labels());
        tracing::warn!(name, %error, "reconciliation failed; will retry");
        let note = format!("Reconciliation failed and will be retried: {error}");
        let happening = Happening::new(Reason::PassFailed, note);
        context.voice.tell(&about, happening).await;
    }
    Ok(controller::Action::requeue(again))
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "signature required by kube"
)]
fn never_fails<K>(_: Arc<K>, never: &Infallible, _: Arc<Context>) -> controller::Action {
    match *never {}
}
