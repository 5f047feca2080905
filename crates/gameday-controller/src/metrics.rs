//! Prometheus metrics, listed in docs/metrics.md. Run metrics are computed from the resources on
//! each scrape, so they survive restarts. Cluster and namespace names are the only user-supplied
//! label values.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::{DrillRecord, GameDay, GameDayRun, GameDayRunStatus, Phase, Verdict};
use futures::FutureExt;
use http::Method;
use kube::ResourceExt;
use kube::runtime::reflector::{self, Store};
use leader::Witness;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeGaugeValue, EncodeLabelSet, EncodeMetric,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::{ConstGauge, Gauge};
use prometheus_client::registry::Registry;

/// The controller's metrics.
pub struct Metrics {
    registry: Registry,
    pub(crate) runs: Runs,
    pub(crate) api_writes: Family<WriteLabels, Counter>,
    pub(crate) errors: Family<ErrorLabels, Counter>,
    pub(crate) panics: Counter,
    pub(crate) leading: Gauge,
}

/// Labels of the API write counter.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct WriteLabels {
    pub(crate) verb: String,
    pub(crate) resource: String,
}

/// Labels of the error counter.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct ErrorLabels {
    pub(crate) step: &'static str,
    pub(crate) reason: &'static str,
}

impl Metrics {
    /// Registers all metrics.
    pub fn new() -> Arc<Self> {
        let mut metrics = Self {
            registry: Registry::with_prefix("katazuke_gameday"),
            runs: Runs::default(),
            api_writes: Family::default(),
            errors: Family::default(),
            panics: Counter::default(),
            leading: Gauge::default(),
        };
        let Self {
            registry,
            runs,
            api_writes,
            errors,
            panics,
            leading,
        } = &mut metrics;
        registry.register_collector(Box::new(runs.clone()));
        let help = "Write requests to the Kubernetes API server";
        registry.register("api_writes", help, api_writes.clone());
        registry.register(
            "errors",
            "Failed reconciliations and watches, by step",
            errors.clone(),
        );
        let help = "Reconciliations that panicked";
        registry.register("panics", help, panics.clone());
        let help = "1 if this controller replica is the leader";
        registry.register("leading", help, leading.clone());
        Arc::new(metrics)
    }

    /// Encodes the metrics as OpenMetrics text.
    pub fn text(&self) -> String {
        let mut text = String::new();
        match prometheus_client::encoding::text::encode(&mut text, &self.registry) {
            Ok(()) => text,
            Err(error) => format!("# failed to encode metrics: {error}\n"),
        }
    }
}

impl Witness for Metrics {
    fn asked(&self, verb: &Method, resource: &str) {
        let labels = WriteLabels {
            verb: verb.as_str().to_owned(),
            resource: resource.to_owned(),
        };
        self.api_writes.get_or_create(&labels).inc();
    }

    fn written(&self, _: &str, _: &str, _: &str) {}
}

/// The cached GameDayRuns and GameDays. Empty unless this replica is the leader.
#[derive(Clone, Default)]
pub(crate) struct Runs(Arc<Mutex<Option<Stores>>>);

pub(crate) type Stores = (Store<GameDayRun>, Store<GameDay>);

impl Runs {
    pub(crate) fn follow(&self, stores: Option<Stores>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = stores;
    }

    /// Whether the initial list of runs has completed.
    pub(crate) fn are_seen(&self) -> bool {
        let stores = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        stores.as_ref().is_some_and(|(runs, _)| is_listed(runs))
    }

    /// The UIDs of all GameDayRuns and GameDays, or `None` until both caches have synced.
    pub(crate) fn uids(&self) -> Option<BTreeSet<String>> {
        let stores = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (runs, days) = stores.as_ref()?;
        if !is_listed(runs) || !is_listed(days) {
            return None;
        }
        let (runs, days) = (runs.state(), days.state());
        let runs = runs.iter().filter_map(|run| run.uid());
        Some(
            runs.chain(days.iter().filter_map(|day| day.uid()))
                .collect(),
        )
    }

    fn all(&self) -> (Vec<Arc<GameDayRun>>, Vec<Arc<GameDay>>) {
        let stores = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let all = stores
            .as_ref()
            .map(|(runs, days)| (runs.state(), days.state()));
        all.unwrap_or_default()
    }
}

fn is_listed<K>(store: &Store<K>) -> bool
where
    K: reflector::Lookup<DynamicType = ()> + Clone + 'static,
{
    let ready = store.wait_until_ready().now_or_never();
    ready.is_some_and(|ready| ready.is_ok())
}

impl fmt::Debug for Runs {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.debug_struct("ResourceCache").finish_non_exhaustive()
    }
}

/// Namespace and name.
type Of = (String, String);

/// Metrics aggregated over the runs of one cluster.
#[derive(Debug, Default, PartialEq)]
struct Told {
    runs: BTreeMap<String, i64>,
    last: Option<Last>,
    faults_active: i64,
    missed: i64,
}

/// The values of the `last_*` metrics.
#[derive(Debug, PartialEq)]
struct Last {
    verdict: Verdict,
    finished_at: Option<i64>,
    lost: Option<i64>,
    unavailable_seconds: Option<f64>,
    recovery_seconds: Option<f64>,
}

impl Last {
    fn of(status: &GameDayRunStatus, verdict: Verdict) -> Self {
        let recovery = |drill: &DrillRecord| {
            let begun = &drill.faults.first()?.planned_at;
            Some(drill.healthy_at.as_ref()?.0.duration_since(begun.0))
        };
        let writes = status.writes.as_ref();
        let unavailable = writes.map(|writes| writes.unavailable_milliseconds);
        let finished_at = status.finished_at.as_ref();
        Self {
            verdict,
            finished_at: finished_at.map(|at| at.0.as_second()),
            lost: writes.and_then(|writes| i64::try_from(writes.lost?).ok()),
            unavailable_seconds: unavailable.map(|it| Duration::from_millis(it).as_secs_f64()),
            recovery_seconds: status
                .drills
                .iter()
                .filter_map(recovery)
                .max()
                .map(|it| it.as_secs_f64()),
        }
    }
}

fn told(runs: &[Arc<GameDayRun>], days: &[Arc<GameDay>]) -> BTreeMap<Of, Told> {
    let mut all: BTreeMap<Of, Told> = BTreeMap::new();
    for day in days.iter().filter(|day| day.spec.schedule.is_some()) {
        let of = (
            day.namespace().unwrap_or_default(),
            day.spec.run.cluster.clone(),
        );
        all.entry(of).or_default().missed += i64::from(is_missed(day, runs));
    }
    let mut finished: BTreeMap<Of, Vec<Finished<'_>>> = BTreeMap::new();
    for run in runs {
        let of = (
            run.namespace().unwrap_or_default(),
            run.spec.run.cluster.clone(),
        );
        let told = all.entry(of.clone()).or_default();
        let Some(status) = &run.status else { continue };
        let faults = status.drills.iter().flat_map(|drill| &drill.faults);
        let active = faults.filter(|fault| fault.undone_at.is_none()).count();
        told.faults_active += i64::try_from(active).unwrap_or(i64::MAX);
        if let Some(verdict) = status.verdict.filter(|_| status.phase == Phase::Finished) {
            *told.runs.entry(verdict.to_string()).or_default() += 1;
            finished.entry(of).or_default().push(Finished {
                run,
                status,
                verdict,
            });
        }
    }
    for (of, mut runs) in finished {
        runs.sort_by_key(|one| {
            let at = one.status.finished_at.as_ref();
            (at.map(|at| at.0), one.run.name_any())
        });
        let last = last(&runs).map(|one| Last::of(one.status, one.verdict));
        all.entry(of).or_default().last = last;
    }
    all
}

struct Finished<'r> {
    run: &'r GameDayRun,
    status: &'r GameDayRunStatus,
    verdict: Verdict,
}

impl Finished<'_> {
    fn is_trouble(&self) -> bool {
        matches!(self.verdict, Verdict::Fail | Verdict::Invalid)
    }

    /// Whether this run passed and repeated every drill named in the findings of `other`, or all of
    /// its drills if none is named.
    fn takes_back(&self, other: &Self) -> bool {
        let findings = other.status.findings.iter();
        let named: Vec<&String> = findings.filter_map(|it| it.drill.as_ref()).collect();
        let is_found = |drill: &&DrillRecord| named.is_empty() || named.contains(&&drill.name);
        let had = |drill: &DrillRecord| {
            let mut drills = self.status.drills.iter();
            drills.any(|one| (&one.name, one.scenario) == (&drill.name, drill.scenario))
        };
        let mut found = other.status.drills.iter().filter(is_found);
        self.verdict == Verdict::Pass && found.all(had)
    }
}

/// Selects the run for the `last_*` metrics from one cluster's runs, given oldest first.
///
/// Prefers the newest unresolved Fail or Invalid run, then the newest run that a user did not stop.
/// A Refused or Aborted run can therefore replace a Pass but cannot hide a failure.
fn last<'f, 'r>(finished: &'f [Finished<'r>]) -> Option<&'f Finished<'r>> {
    let stands = |(at, one): &(usize, &Finished<'_>)| {
        let mut since = finished[at + 1..].iter();
        one.is_trouble() && !since.any(|later| later.takes_back(one))
    };
    let trouble = finished.iter().enumerate().rev().find(stands);
    let is_told = |one: &&Finished<'_>| !one.run.spec.stop || one.verdict == Verdict::Pass;
    let newest = || finished.iter().rev().find(is_told);
    trouble.map(|(_, one)| one).or_else(newest)
}

/// Whether the GameDay has had no run since its last missed schedule.
fn is_missed(day: &GameDay, runs: &[Arc<GameDayRun>]) -> bool {
    let status = day.status.as_ref().filter(|_| !day.spec.suspend);
    let Some(missed) = status.and_then(|status| status.last_missed.as_ref()) else {
        return false;
    };
    let mut since = runs.iter().filter(|run| {
        let made = run.creation_timestamp();
        made.is_some_and(|made| made.0 > missed.0) && run.namespace() == day.namespace()
    });
    !since.any(|run| run.spec.game_day == Some(day.name_any()))
}

impl Collector for Runs {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let (runs, days) = self.all();
        let told = told(&runs, &days);
        let to = &mut encoder;
        let runs = told.iter().flat_map(|(of, told)| {
            let runs = told.runs.iter();
            runs.map(move |(verdict, count)| (of, Some(verdict.clone()), *count))
        });
        let help = "Retained finished runs, by verdict";
        gauge(to, "runs", help, runs)?;
        let last = || {
            told.iter()
                .filter_map(|(of, told)| Some((of, told.last.as_ref()?)))
        };
        let verdicts = last().map(|(of, last)| (of, Some(last.verdict.to_string()), 1));
        let help = "1 for the verdict of the last run; other verdicts have no series";
        gauge(to, "last_verdict", help, verdicts)?;
        let finished = last().filter_map(|(of, last)| Some((of, None, last.finished_at?)));
        let help = "Unix time at which the last run finished";
        gauge(to, "last_finished_timestamp_seconds", help, finished)?;
        let lost = last().filter_map(|(of, last)| Some((of, None, last.lost?)));
        let help = "Acknowledged writes lost in the last run";
        gauge(to, "last_lost_writes", help, lost)?;
        let gap = last().filter_map(|(of, last)| Some((of, None, last.unavailable_seconds?)));
        let help = "Longest write downtime in the last run";
        gauge(to, "last_unavailable_seconds", help, gap)?;
        let recovery = last().filter_map(|(of, last)| Some((of, None, last.recovery_seconds?)));
        let help = "Longest time from a fault until the cluster was Healthy in the last run";
        gauge(to, "last_recovery_seconds", help, recovery)?;
        let faults = told.iter().map(|(of, told)| (of, None, told.faults_active));
        let help = "Recorded faults that are not confirmed as reverted";
        gauge(to, "faults_active", help, faults)?;
        let missed = told.iter().map(|(of, told)| (of, None, told.missed));
        let help = "GameDays that missed a scheduled run and have not run since";
        gauge(to, "missed", help, missed)
    }
}

/// Encodes a gauge with one series per value and an optional `verdict` label.
fn gauge<'o, V: EncodeGaugeValue>(
    to: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    values: impl Iterator<Item = (&'o Of, Option<String>, V)>,
) -> fmt::Result {
    let mut family = to.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for ((namespace, cluster), verdict, value) in values {
        let mut labels = vec![("namespace", namespace.as_str()), ("cluster", cluster)];
        labels.extend(verdict.as_deref().map(|verdict| ("verdict", verdict)));
        ConstGauge::new(value).encode(family.encode_family(&labels)?)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
