//! Wiring: client, election, the two controllers, metrics. Only the leader watches and
//! acts; everything that it remembers dies with its term.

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
/// After a panic.
const PANICKED: Duration = Duration::from_secs(30);

/// How to run.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The controller's own namespace, in which its Lease lives, and the ConfigMap
    /// katazuke-game-days that switches all game days off.
    #[arg(long, env = "POD_NAMESPACE")]
    pub namespace: String,
    /// A name that no other running replica has: the Pod's.
    #[arg(long, env = "POD_NAME")]
    pub identity: String,
    /// Run the game days of one namespace only; without it, of all.
    #[arg(long, env = "KATAZUKE_WATCH_NAMESPACE")]
    pub watch_namespace: Option<String>,
    /// Folder for the records of the writes, which then outlive the process; without it
    /// they are in memory alone.
    #[arg(long)]
    pub history: Option<PathBuf>,
    /// Address of `/metrics`, `/livez` and `/readyz`.
    #[arg(long, env = "KATAZUKE_LISTEN", default_value = "0.0.0.0:8080")]
    pub listen: SocketAddr,
    /// How it logs.
    #[command(flatten)]
    pub log: logs::Options,
}

/// The whole process: runs until SIGTERM or SIGINT.
pub fn main(options: Options) -> ExitCode {
    let _level = logs::start(&options.log);
    process::run(|stop| run(options, stop))
}

/// Runs until `stop`.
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

/// The ways out of this process.
#[derive(Clone)]
pub struct Way {
    /// To the API server, behind the gate of the term.
    pub client: Client,
    /// To the agents.
    pub dialer: Arc<dyn Dialer>,
    /// To MySQL.
    pub database: Arc<dyn Database>,
    /// The wall clock.
    pub clock: Clock,
}

/// Runs over a client that is behind the gate of `term` already.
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
    tracing::info!("stopped");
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

/// One term, until its end. What is under way then is dropped where it stands: the next
/// leader finds all that matters in the status of the runs.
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
        () = work => tracing::error!("the watches have ended"),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "kube calls it so")]
fn of_day(run: GameDayRun) -> Option<ObjectRef<GameDay>> {
    let day = run.spec.game_day.as_deref().map(ObjectRef::new)?;
    Some(day.within(&run.namespace()?))
}

/// Records of runs that are over, or gone, are of no use.
async fn forget_former(context: &Context, runs: &Api<GameDayRun>) {
    match runs.list_metadata(&ListParams::default()).await {
        Ok(runs) => {
            let there: BTreeSet<String> = runs.iter().filter_map(ResourceExt::uid).collect();
            context.writers.keep_only(&there);
        }
        Err(error) => tracing::warn!(%error, "cannot list the runs; old records stay"),
    }
}

/// What comes of a pass, as kube's controller tells it.
type Passed<K> =
    Result<(ObjectRef<K>, controller::Action), controller::Error<Infallible, watcher::Error>>;

async fn watched<K>(kind: &'static str, context: &Context, passes: impl Stream<Item = Passed<K>>)
where
    K: Resource<DynamicType = ()>,
{
    let each = passes.for_each(|pass| async move {
        match pass {
            Ok(_) => {}
            // A pass was due for what is deleted by now.
            Err(controller::Error::ObjectNotFound(_)) => context.forget_gone(),
            Err(error) => {
                failed(context, ["watch", kind]);
                let error = verify::chain(&error);
                tracing::warn!(kind, error, "the watch broke and is begun again");
            }
        }
    });
    each.await;
}

fn failed(context: &Context, [step, reason]: [&'static str; 2]) {
    let labels = ErrorLabels { step, reason };
    context.metrics.errors.get_or_create(&labels).inc();
}

/// A pass that says what went wrong in it, and hurts no other.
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
            tracing::error!(name, "a pass panicked; it is tried again");
            return Ok(controller::Action::requeue(PANICKED));
        }
    };
    let again = error.again();
    if !error.is_ordinary() {
        failed(&context, error.labels());
        tracing::warn!(name, %error, "a pass failed; it is tried again");
        let happening = Happening::new(Reason::PassFailed, error.to_string());
        context.voice.tell(&about, happening).await;
    }
    Ok(controller::Action::requeue(again))
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "kube calls it so")]
fn never_fails<K>(_: Arc<K>, never: &Infallible, _: Arc<Context>) -> controller::Action {
    match *never {}
}
