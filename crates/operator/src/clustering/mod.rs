//! One cluster, pass by pass: observe → judge → plan → act → report. The agents
//! are looked at first and the record second, so a record is never older than
//! what it is compared with; whatever is to be done is judged again on the
//! record as read live. Remembers nothing that matters: only refusals, links
//! and what was told. Never decides: core does.

mod act;
mod addresses;
mod aftermath;
mod error;
mod farewell;
mod gap;
mod labelled;
mod measure;
mod observe;
mod order;
mod patience;
mod record;
mod report;
mod rest;
mod steps;
mod story;
mod telling;
mod trouble;
mod volumes;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use api::MySQLCluster;
use katazuke_core::consent::Refused;
use katazuke_core::observed::Refusal;
use katazuke_core::record::{Ordinal, Record};
use katazuke_core::{Action, Judgement, Observed, Plan, Situation, judge, plan};
use kube::{Api, ResourceExt};
use time::OffsetDateTime;
use tokio::time::Instant;
use tracing::Instrument;

use crate::agents::{Agents, Said};
use crate::cache::Key;
use crate::context::{Context, Findings, Shared};
use crate::ending::Ending;
use crate::metrics::{ClusterLabels, ErrorStep};
use crate::trials::Verdict;
use act::{Performed, Stage, act};
use addresses::addresses;
use error::{PassError, Retry};
use farewell::LastWords;
use gap::Gap;
use labelled::Labelled;
use observe::{Sources, observe};

pub(crate) use addresses::{belongs, is_ours, maker_of_ownerless};
pub(crate) use farewell::left_unmarked;
pub use observe::ordinal;
use patience::Patience;
pub use record::Unreadable;
use record::read as read_record;
use rest::restless;
use steps::Steps;
pub(crate) use volumes::{ends_with, is_marked, is_of, uids, uses};
use waits::Clock;

/// The record of a cluster.
pub fn record_of(cluster: &MySQLCluster) -> Result<Record, Unreadable> {
    read_record(
        cluster
            .status
            .as_ref()
            .and_then(|status| status.ha.as_ref()),
    )
}

/// Between passes while all is well; the watches and streams wake it earlier.
const RESYNC: Duration = Duration::from_secs(15);
/// Between passes while anything is under way.
const QUICK: Duration = Duration::from_millis(250);
/// Between passes while nothing has changed for [`STALE`], though not all is well.
const CALM: Duration = Duration::from_secs(1);
/// A sentence that was left unsaid is said by a pass this long after the last.
const SAID: Duration = Duration::from_secs(3);
/// After the API server refused an action; changes wake the task earlier.
const REFUSED: Duration = Duration::from_secs(2);
/// See [`CALM`].
const STALE: Duration = Duration::from_mins(1);
/// Between two rounds in which nobody looked at settings.
const TRY_AGAIN: Duration = Duration::from_millis(500);
/// mysqld looks at settings.
const TRIAL: Duration = Duration::from_secs(5);
/// Least time between the beginnings of two passes, unless the record was written.
const LEAST: Duration = Duration::from_millis(5);

/// When the next pass begins at the latest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Next {
    /// At once: the record was written.
    Now,
    /// After this time.
    After(Duration),
    /// After [`REFUSED`], whatever changes: the record is not kept as we write it.
    Rest,
    /// Never: the resource is gone, or we do not lead.
    Never,
}

/// Runs the passes of one cluster until it is gone or the term ends; then it says
/// farewell.
pub async fn run(context: Arc<Context>, key: Key, uid: String, shared: Arc<Shared>) {
    let mut clustering = Clustering::new(context, key, uid, shared);
    loop {
        let begun = Instant::now();
        match clustering.step().await {
            Next::Never => break,
            Next::Now => continue,
            Next::Rest => tokio::time::sleep(REFUSED).await,
            Next::After(time) => {
                tokio::select! {
                    biased;
                    () = tokio::time::sleep(time) => {}
                    () = clustering.shared.wake.wait() => {}
                }
            }
        }
        tokio::time::sleep(LEAST.saturating_sub(begun.elapsed())).await;
    }
    let farewell = clustering.farewell();
    let span = clustering.shared.passes.span(&clustering.key, "farewell");
    drop(clustering);
    farewell.say().instrument(span).await;
}

/// The memory of one cluster's passes.
struct Clustering {
    context: Arc<Context>,
    key: Key,
    uid: String,
    labels: ClusterLabels,
    shared: Arc<Shared>,
    agents: Agents,
    refusals: BTreeMap<Ordinal, Refusal>,
    patience: Patience,
    ending: Ending,
    /// Annotations that were told to be refused: consents and fences.
    annotations_refused: BTreeSet<Refused>,
    /// The resource as we last wrote it: the cache may be behind.
    written: Option<Arc<MySQLCluster>>,
    situation: Option<Situation>,
    /// Since when a change of primary is under way.
    hurried: Option<Instant>,
    /// When the status was last written.
    reported: Option<Instant>,
    /// The words of the last pass, and since when they are the same.
    words: (String, Instant),
    former: BTreeMap<Ordinal, story::Former>,
    /// What this life has told of archives, while the status does not yet.
    told_archives: BTreeSet<story::archived::Telling>,
    gap: Gap,
    steps: Steps,
    waits: Clock,
    last_words: LastWords,
    labelled: Labelled,
}

/// However the task ends, its metrics go: the resource is gone, the term is
/// over, or a new task begins.
impl Drop for Clustering {
    fn drop(&mut self) {
        self.forget();
    }
}

/// One picture and what core makes of it.
struct Decided {
    observed: Observed,
    judgement: Judgement,
    plan: Plan,
    /// Of the instances that answer and have their volume.
    archives: BTreeMap<Ordinal, Vec<wire::Archive>>,
}

impl Clustering {
    fn new(context: Arc<Context>, key: Key, uid: String, shared: Arc<Shared>) -> Self {
        let labels = ClusterLabels {
            namespace: key.namespace.clone(),
            cluster: key.name.clone(),
        };
        Self {
            agents: Agents::new(
                shared.wake.clone(),
                context.term.clone(),
                context.dialer.clone(),
            ),
            context,
            key,
            uid,
            labels,
            shared,
            refusals: BTreeMap::new(),
            patience: Patience::default(),
            ending: Ending::default(),
            annotations_refused: BTreeSet::new(),
            written: None,
            situation: None,
            reported: None,
            words: (String::new(), Instant::now()),
            former: BTreeMap::new(),
            told_archives: BTreeSet::new(),
            gap: Gap::default(),
            steps: Steps::default(),
            waits: Clock::new(Instant::now()),
            last_words: LastWords::default(),
            labelled: Labelled::default(),
            hurried: None,
        }
    }

    /// One pass with its span, its metrics and its errors.
    async fn step(&mut self) -> Next {
        let span = self.shared.passes.span(&self.key, "clustering");
        let begun = Instant::now();
        let result = self.pass().instrument(span.clone()).await;
        self.context
            .metrics
            .pass
            .observe(begun.elapsed().as_secs_f64());
        let error = match result {
            Ok(next) => return next,
            Err(error) => error,
        };
        let metrics = &self.context.metrics;
        metrics.failed(ErrorStep::Clustering, error.reason());
        span.in_scope(|| {
            if error.needs_human() {
                tracing::error!(%error, "the pass failed");
            } else {
                tracing::warn!(%error, "the pass failed");
            }
        });
        if let PassError::ReadRecord(damage) = &error {
            self.tell_unreadable(damage).instrument(span).await;
        }
        match error.retry() {
            Retry::After(time) => Next::After(time),
            Retry::Never => Next::Never,
        }
    }

    async fn pass(&mut self) -> Result<Next, PassError> {
        let Some(cached) = self.latest() else {
            return Ok(Next::Never);
        };
        self.context.term.check()?;
        self.follow_agents(&cached)?;
        self.have_settings_tried(&cached);
        let said = self.agents.snapshot(Instant::now());
        let findings = self.shared.findings();
        let mut base = cached;
        let mut decided = self.decide(&base, &said, &findings)?;
        if let Plan::Do(_) | Plan::NeedsHuman(_) = decided.plan {
            // Whether or not the API server answers: a game day that keeps it from that ends.
            self.explain(&decided, &findings);
            let Some(live) = self.read_live().await? else {
                return Ok(Next::Never);
            };
            base = Arc::new(live);
            decided = self.decide(&base, &said, &findings)?;
        }
        self.waits.count(&decided.observed, Instant::now());
        self.note(&decided, &findings);
        if decided.judgement.situation == Situation::Deleting {
            self.last_words
                .listen(&self.agents, &self.context.caches, &self.key, &self.uid);
        }
        let valid = findings.valid.as_deref();
        let mut actions = actions(&decided.plan, valid.is_some());
        let held_back = self.patience.hold_back(
            &decided.observed,
            decided.judgement.situation,
            &mut actions,
            Instant::now(),
        );
        let unmade = self.leave_unmade(&mut actions);
        let stage = Stage {
            context: &self.context,
            live: &base,
            observed: &decided.observed,
            judgement: &decided.judgement,
            agents: &self.agents,
            valid,
        };
        let performed = act(&stage, &actions).await;
        let mut taken = self.take_in(&decided, &base, &performed);
        taken.refused |= unmade.is_some();
        taken.told.hindrance = taken.told.hindrance.or(held_back).or(unmade);
        let next = match (taken.recorded, taken.refused) {
            (true, _) => Next::Now,
            _ if performed.iter().any(Performed::is_unkept) => Next::Rest,
            (false, true) => Next::After(REFUSED),
            (false, false) => self.pause(&decided),
        };
        self.report(&decided, &findings, taken).await?;
        Ok(next)
    }

    /// Beside the passes, by the first that answers, the primary before the others.
    fn have_settings_tried(&self, cluster: &MySQLCluster) {
        let Some(my_cnf) = self.shared.trials.to_ask() else {
            return;
        };
        let primary = cluster.status.as_ref().and_then(|it| it.primary.as_deref());
        let primary = primary.and_then(|name| ordinal(&self.key.name, name));
        let handles = self.agents.handles(primary);
        let shared = self.shared.clone();
        tokio::spawn(async move {
            let trial = wire::Trial { my_cnf };
            for handle in &handles {
                if let Ok(tried) = handle.try_settings(&trial, TRIAL).await {
                    let verdict = tried.refused.map_or(Verdict::Good, Verdict::Refused);
                    shared.trials.note(&trial.my_cnf, verdict);
                    return shared.resources.notify_one();
                }
            }
            tokio::time::sleep(TRY_AGAIN).await;
            shared.trials.ask_again();
            shared.resources.notify_one();
        });
    }

    /// Takes out what a namespace that is being deleted refused; what was told of it.
    fn leave_unmade(&self, actions: &mut Vec<Action>) -> Option<String> {
        let (_, note) = self.ending.rest(Instant::now())?;
        let planned = actions.len();
        actions.retain(|action| !matches!(action, Action::CreateInstance { .. }));
        (actions.len() < planned).then(|| note.to_owned())
    }

    /// The resource: from the cache, or as we wrote it where that is newer.
    fn latest(&mut self) -> Option<Arc<MySQLCluster>> {
        let cached = self.context.caches.clusters.get(&self.key, &self.key.name);
        let cached = cached.filter(|cluster| cluster.metadata.uid.as_deref() == Some(&self.uid))?;
        let version = |cluster: &MySQLCluster| cluster.resource_version()?.parse::<u64>().ok();
        match &self.written {
            Some(written) if version(written) > version(&cached) => Some(written.clone()),
            Some(_) | None => {
                self.written = None;
                Some(cached)
            }
        }
    }

    /// A quorum read; `None` when the resource is gone or another one.
    async fn read_live(&self) -> Result<Option<MySQLCluster>, PassError> {
        let api: Api<MySQLCluster> =
            Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let live = api
            .get_opt(&self.key.name)
            .await
            .map_err(PassError::ReadCluster)?;
        Ok(live.filter(|live| live.metadata.uid.as_deref() == Some(&self.uid)))
    }

    /// Links to the agents of all Pods that have an address.
    fn follow_agents(&mut self, cluster: &MySQLCluster) -> Result<(), PassError> {
        let primary = read_record(
            cluster
                .status
                .as_ref()
                .and_then(|status| status.ha.as_ref()),
        )?
        .primary_ordinal();
        self.gap
            .serving(primary.and_then(|primary| self.agents.serving(primary)));
        let caches = &self.context.caches;
        let authority = crate::resources::authority(caches, &self.key, &self.uid);
        let wanted = addresses(caches, &self.key, &self.uid);
        let now = OffsetDateTime::now_utc();
        let followed = self.agents.follow(wanted, authority.as_ref(), now);
        if let Err(error) = followed {
            // The links that stand go on; the task of owned objects reports it.
            tracing::warn!(%error, "cannot dial the agents");
        }
        Ok(())
    }

    fn decide(
        &self,
        cluster: &MySQLCluster,
        said: &BTreeMap<Ordinal, Said>,
        findings: &Findings,
    ) -> Result<Decided, PassError> {
        let caches = &self.context.caches;
        let record = read_record(
            cluster
                .status
                .as_ref()
                .and_then(|status| status.ha.as_ref()),
        )?;
        let generations = record.clone();
        let observed = observe(&Sources {
            cluster,
            record,
            said,
            milliseconds_without_link: self.agents.milliseconds_without_link(Instant::now()),
            pods: caches.pods.is_synced().then(|| caches.pods.of(&self.key)),
            claims: caches
                .claims
                .is_synced()
                .then(|| caches.claims.of(&self.key)),
            slices: caches.slices.of(&self.key),
            node: &|name| caches.node(name),
            spec_hash: &|of| {
                let valid = findings.valid.as_ref()?;
                valid.spec_hash(of, generations.generation(of))
            },
            quotes: &findings.quotes,
            labelled: &self.labelled,
            waits: self.waits.so_far(Instant::now()),
            refusals: &self.refusals,
            now_seconds: now_seconds(),
        });
        let judgement = judge(&observed);
        let plan = plan(&observed, &judgement);
        Ok(Decided {
            observed,
            judgement,
            plan,
            archives: story::archived::known(said),
        })
    }

    /// Span, metrics and the event of a new situation.
    fn note(&mut self, decided: &Decided, findings: &Findings) {
        let Decided {
            observed,
            judgement,
            plan,
            archives: _,
        } = decided;
        let Record { epoch, version, .. } = observed.record;
        crate::pass::found(judgement.situation.word(), epoch, version);
        let words = format!("{judgement:?} {plan:?}");
        if words != self.words.0 {
            tracing::info!(why = judgement.why, plan = ?plan, "judged");
            self.words = (words, Instant::now());
        }
        self.shared.wake.set_restless(restless(observed, judgement));
        self.explain(decided, findings);
        if self.is_new() {
            return;
        }
        self.measure(observed, judgement, findings);
    }

    /// A life that has just begun and has not heard everybody yet. It acts on
    /// what it knows, as ever; but that it does not know more is no news about
    /// the cluster, and is not told.
    fn is_new(&self) -> bool {
        self.situation.is_none() && self.agents.are_unheard(Instant::now())
    }

    fn pause(&self, decided: &Decided) -> Next {
        Next::After(if !restless(&decided.observed, &decided.judgement) {
            match self.reported.is_some_and(|at| at.elapsed() < SAID) {
                true => SAID,
                false => RESYNC,
            }
        } else if self.words.1.elapsed() > STALE {
            CALM
        } else {
            QUICK
        })
    }
}

/// Since 1970.
fn now_seconds() -> u64 {
    u64::try_from(report::now().0.as_second()).unwrap_or_default()
}

/// What can be performed: no Pod without a spec that was valid once. That there
/// is none is said by the task of owned objects.
fn actions(plan: &Plan, has_valid_spec: bool) -> Vec<Action> {
    let planned = match plan {
        Plan::Do(actions) => actions.as_slice(),
        Plan::Settled | Plan::Wait(_) | Plan::NeedsHuman(_) => &[],
    };
    let creates = |action: &Action| matches!(action, Action::CreateInstance { .. });
    planned
        .iter()
        .filter(|action| has_valid_spec || !creates(action))
        .cloned()
        .collect()
}

#[cfg(test)]
mod baseline;
