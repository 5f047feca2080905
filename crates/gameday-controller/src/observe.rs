//! Collects the planner's inputs for one run: permissions, cluster status, Pods, agent faults and
//! writer state. Reads bypass the cache, and a failed read is not treated as a missing object.

use api::{GameDayRun, GameDayRunStatus, MySQLCluster, Phase, TransitionKind};
use gameday::Observed;
use gameday::drill::OPERATOR;
use gameday::observed::{
    self, Agent, Allowed, Cluster, Consent, Instance, Mode, Run, Tally, Writer,
};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Pod, Secret};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use manifests::{labels, names, quantity};
use verify::Account;

use crate::agents::{Agents, text};
use crate::context::Context;
use crate::error::{ApiError, ObserveError};
use crate::operator::Word;

/// Keeps a run until its faults are reverted.
pub(crate) const FINALIZER: &str = "mysql.katazuke.dev/game-day";
/// A ConfigMap of this name in the controller's namespace stops all game days. Any content except
/// `off: "false"` counts, so that `yes` also works in an emergency.
pub(crate) const SWITCH: &str = "katazuke-game-days";

/// A run, its observed state and the client for its agents.
pub(crate) struct World {
    /// The object as read. Updates use its resource version.
    pub(crate) run: GameDayRun,
    pub(crate) seen: Observed,
    pub(crate) agents: Agents,
}

/// Observes a run. The cluster is not read if the run has finished.
pub(crate) async fn observe(context: &Context, run: GameDayRun) -> Result<World, ObserveError> {
    let of = Of::new(context, &run);
    let phase = of.status.phase;
    let mut rights = Rights::default();
    let ground = match phase {
        Phase::Finished => Ground::default(),
        Phase::Unseen
        | Phase::Waiting
        | Phase::Steadying
        | Phase::Injecting
        | Phase::Recovering
        | Phase::Undoing
        | Phase::Verifying => of.ground(&mut rights).await?,
    };
    let Ground {
        is_switched_off,
        is_namespace_ending,
        is_labelled,
        word,
        cluster,
        secret,
        pods,
    } = ground;
    let name = &run.spec.run.cluster;
    let agents = Agents::new(context.dialer.clone(), name, secret.as_ref(), &pods);
    let agents = agents.map_err(|source| ObserveError::Certificate {
        secret: names::game_day_secret(name),
        source,
    })?;
    let allowed = Allowed {
        anywhere: !is_switched_off,
        in_namespace: rights.consent(is_labelled),
        blast_class_max: blast_class_max(cluster.as_ref(), secret.as_ref()),
    };
    let cluster = match &cluster {
        Some(cluster) => Some(of.cluster(cluster, &pods, &agents).await?),
        None if rights.are_missing => Some(unread(&of.status)),
        None => None,
    };
    let seen = Observed {
        now: context.clock.now(),
        run: Run {
            namespace: of.namespace.clone(),
            uid: of.uid.clone(),
            created: of.created,
            spec: run.spec.clone(),
            status: of.status.clone(),
            is_deleted: run.metadata.deletion_timestamp.is_some(),
            is_held: run.finalizers().iter().any(|held| held == FINALIZER),
        },
        allowed,
        is_namespace_ending,
        cluster,
        operator: word.operator(&of.namespace, name),
        is_operator_asked: word.is_asked_by(&of.uid),
        is_led: word.leads,
        elsewhere: context.breaking.but(&of.uid),
        writer: of.writer(),
        before_us: of.before_us().await?,
    };
    Ok(World { run, seen, agents })
}

/// State read from the API server.
#[derive(Default)]
struct Ground {
    is_switched_off: bool,
    is_namespace_ending: bool,
    is_labelled: bool,
    word: Word,
    cluster: Option<MySQLCluster>,
    secret: Option<Secret>,
    pods: Vec<Pod>,
}

/// Tracks whether any read was forbidden. A namespace that has not granted RBAC permissions does
/// not allow game days, regardless of its label.
#[derive(Default)]
struct Rights {
    are_missing: bool,
}

impl Rights {
    fn consent(&self, is_labelled: bool) -> Consent {
        match (self.are_missing, is_labelled) {
            (true, _) => Consent::NoRights,
            (false, false) => Consent::NoLabel,
            (false, true) => Consent::Given,
        }
    }

    fn take<T: Default>(&mut self, read: Result<T, ApiError>) -> Result<T, ApiError> {
        match read {
            Err(error) if error.is_forbidden() => {
                self.are_missing = true;
                Ok(T::default())
            }
            read => read,
        }
    }
}

/// Reads the state related to one run.
struct Of<'c> {
    context: &'c Context,
    namespace: String,
    name: String,
    uid: String,
    created: Option<Timestamp>,
    cluster: String,
    status: GameDayRunStatus,
}

impl<'c> Of<'c> {
    fn new(context: &'c Context, run: &GameDayRun) -> Self {
        Self {
            context,
            namespace: run.namespace().unwrap_or_default(),
            name: run.name_any(),
            uid: run.uid().unwrap_or_default(),
            created: run.creation_timestamp().map(|at| at.0),
            cluster: run.spec.run.cluster.clone(),
            status: run.status.clone().unwrap_or_default(),
        }
    }

    async fn ground(&self, rights: &mut Rights) -> Result<Ground, ApiError> {
        let (client, namespace) = (&self.context.client, &self.namespace);
        let maps: Api<ConfigMap> = Api::namespaced(client.clone(), &self.context.namespace);
        let switch = maps.get_opt(SWITCH).await;
        let switch = switch.map_err(ApiError::of("read", "ConfigMap", SWITCH))?;
        let is_switched_off = switch.is_some_and(|switch| {
            let off = switch.data.as_ref().and_then(|data| data.get("off"));
            off.is_none_or(|off| off != "false")
        });
        let word = Word::read(self.context).await?;

        let namespaces: Api<Namespace> = Api::all(client.clone());
        let found = namespaces.get_opt(namespace).await;
        let found = rights.take(found.map_err(ApiError::of("read", "Namespace", namespace)))?;
        let found = found.map(|found| found.metadata).unwrap_or_default();
        let label = found
            .labels
            .and_then(|mut labels| labels.remove(labels::GAME_DAYS));

        let clusters: Api<MySQLCluster> = Api::namespaced(client.clone(), namespace);
        let cluster = clusters.get_opt(&self.cluster).await;
        let cluster = cluster.map_err(ApiError::of("read", "MySQLCluster", &self.cluster));

        let secrets: Api<Secret> = Api::namespaced(client.clone(), namespace);
        let name = names::game_day_secret(&self.cluster);
        let secret = secrets.get_opt(&name).await;
        let secret = secret.map_err(ApiError::of("read", "Secret", &name));

        let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
        let ours = ListParams::default().labels(&labels::pods_of(&self.cluster));
        let pods = pods.list(&ours).await.map(|pods| pods.items);
        let pods = pods.map_err(ApiError::of("list", "Pods of", &self.cluster));
        Ok(Ground {
            is_switched_off,
            is_namespace_ending: found.deletion_timestamp.is_some(),
            is_labelled: label.as_deref() == Some(labels::GAME_DAYS_ALLOWED),
            word,
            cluster: rights.take(cluster)?,
            secret: rights.take(secret)?,
            pods: rights.take(pods)?,
        })
    }

    async fn cluster(
        &self,
        cluster: &MySQLCluster,
        pods: &[Pod],
        agents: &Agents,
    ) -> Result<Cluster, ApiError> {
        let wanted = u32::try_from(cluster.spec.replicas).unwrap_or_default();
        let mut instances: Vec<String> = (0..wanted)
            .map(|ordinal| names::instance(&self.cluster, ordinal))
            .collect();
        let mut leaving = hit(&self.status);
        leaving.retain(|name| name != OPERATOR && !instances.contains(name));
        let stay = instances.len();
        instances.extend(leaving);
        let says = match self.status.phase {
            Phase::Steadying | Phase::Injecting | Phase::Recovering | Phase::Undoing => {
                agents.look(&instances).await
            }
            // The run has no active faults in these phases, so skip polling.
            Phase::Unseen | Phase::Waiting | Phase::Verifying | Phase::Finished => {
                vec![Agent::Silent; instances.len()]
            }
        };
        let instances = instances.into_iter().zip(says);
        let instances = instances.map(|(name, agent)| Instance {
            pod: pods.iter().find(|pod| pod.name_any() == name).map(pod),
            name,
            agent,
        });
        let mut instances: Vec<Instance> = instances.collect();
        let leaving = instances.split_off(stay);
        Ok(Cluster {
            is_account_changed: self.is_account_changed().await?,
            ..tell(cluster, instances, leaving)
        })
    }

    /// While this run is Waiting, finds a run on the same cluster that has started or is older.
    async fn before_us(&self) -> Result<Option<String>, ApiError> {
        if self.status.phase != Phase::Waiting {
            return Ok(None);
        }
        let runs: Api<GameDayRun> = Api::namespaced(self.context.client.clone(), &self.namespace);
        let runs = runs.list(&ListParams::default()).await;
        let runs = runs.map_err(ApiError::of("list", "GameDayRuns for", &self.cluster))?;
        let order = (self.created, self.name.clone());
        let others = runs.items.into_iter().filter(|run| {
            run.spec.run.cluster == self.cluster && run.uid().as_ref() != Some(&self.uid)
        });
        let before = others.filter(|other| goes_first(other, &order));
        Ok(before.map(|run| run.name_any()).min())
    }

    /// Checked only while the writer is active. Startup and verification reread the credentials.
    async fn is_account_changed(&self) -> Result<bool, ApiError> {
        let writes = matches!(
            self.status.phase,
            Phase::Steadying | Phase::Injecting | Phase::Recovering
        );
        let account = self.context.writers.account(&self.uid);
        let Some(account) = account.filter(|_| writes) else {
            return Ok(false);
        };
        let name = names::app_secret(&self.cluster);
        let secrets: Api<Secret> = Api::namespaced(self.context.client.clone(), &self.namespace);
        match secrets.get_opt(&name).await {
            Ok(secret) => Ok(secret.is_some_and(|secret| login(&secret) != account)),
            // Revoked RBAC permissions abort the run through a separate check.
            Err(error) => match ApiError::of("read", "Secret", &name)(error) {
                error if error.is_forbidden() => Ok(false),
                error => Err(error),
            },
        }
    }

    fn writer(&self) -> Writer {
        // Writes count toward a drill until the next one starts.
        let drill = self.status.drills.last();
        let since = drill.and_then(|drill| drill.faults.first());
        let writers = &self.context.writers;
        let writer = writers.look(&self.uid, since.map(|fault| fault.planned_at.0));
        // A history file left by a previous process can still be verified. Report a running writer,
        // so that the planner requests verification.
        if self.status.phase == Phase::Verifying && writers.recalls(&self.uid) {
            return Writer::Writes(Tally::default());
        }
        writer
    }
}

/// Whether `run` precedes the run on the same cluster with the given creation time and name.
fn goes_first(run: &GameDayRun, other: &(Option<Timestamp>, String)) -> bool {
    let phase = run.status.as_ref().map(|status| status.phase);
    match phase.unwrap_or_default() {
        // Until finalized, it may still drop the test tables, whose names all runs share.
        Phase::Finished => run.finalizers().iter().any(|held| held == FINALIZER),
        // A run that is waiting for approval does not block others.
        Phase::Unseen | Phase::Waiting if run.spec.waits_for_approval() => false,
        Phase::Unseen | Phase::Waiting => {
            (run.creation_timestamp().map(|at| at.0), run.name_any()) < *other
        }
        Phase::Steadying
        | Phase::Injecting
        | Phase::Recovering
        | Phase::Undoing
        | Phase::Verifying => true,
    }
}

/// Returns 0 without the game day Secret, which the operator issues only with game days enabled.
fn blast_class_max(cluster: Option<&MySQLCluster>, secret: Option<&Secret>) -> u8 {
    let allowed = cluster.and_then(|cluster| cluster.spec.game_days);
    let allowed = allowed.filter(|_| secret.is_some());
    allowed.map_or(0, |allowed| {
        u8::try_from(allowed.blast_class_max).unwrap_or_default()
    })
}

/// Reads the application credentials. Missing keys yield empty strings.
pub(crate) fn login(secret: &Secret) -> Account {
    Account {
        user: text(secret, "user"),
        password: text(secret, "password"),
    }
}

fn pod(pod: &Pod) -> observed::Pod {
    observed::Pod {
        uid: pod.uid().unwrap_or_default(),
        is_deleted: pod.metadata.deletion_timestamp.is_some(),
    }
}

/// Converts a MySQLCluster to the planner's model.
fn tell(cluster: &MySQLCluster, instances: Vec<Instance>, leaving: Vec<Instance>) -> Cluster {
    let status = cluster.status.clone().unwrap_or_default();
    let ready = status
        .conditions
        .iter()
        .find(|condition| condition.type_ == "Ready");
    let is_ready = ready.is_some_and(|ready| {
        ready.status == "True" && status.observed_generation == cluster.metadata.generation
    });
    let ha = status.ha.as_ref();
    let transition = ha.and_then(|ha| ha.transition.as_ref());
    Cluster {
        uid: cluster.uid().unwrap_or_default(),
        generation: cluster.metadata.generation.unwrap_or_default(),
        silence: SignedDuration::from_secs(cluster.spec.failover.silence_seconds.into()),
        // Use the spec: the status lags, and is not updated during an operator fault.
        mode: match (cluster.spec.offline, cluster.spec.paused) {
            (true, _) => Mode::Offline,
            (false, true) => Mode::Paused,
            (false, false) => Mode::Run,
        },
        situation: status.situation.unwrap_or_else(|| "Unseen".to_owned()),
        why: status.why.unwrap_or_default(),
        is_ready,
        primary: status.primary,
        epoch: ha.map_or(0, |ha| ha.epoch),
        is_changing: transition.is_some_and(|transition| match transition.kind {
            TransitionKind::Failover | TransitionKind::Switchover => true,
            TransitionKind::Reconfigure => false,
        }),
        is_account_changed: false,
        volume_bytes: bytes(&cluster.spec.storage.size),
        instances,
        leaving,
    }
}

fn bytes(size: &Quantity) -> u64 {
    let nano = quantity::nano(size).unwrap_or_default();
    u64::try_from(nano / 1_000_000_000).unwrap_or_default()
}

/// The targets of faults that are not confirmed as reverted.
fn hit(status: &GameDayRunStatus) -> Vec<String> {
    let faults = status.drills.iter().flat_map(|drill| &drill.faults);
    let open = faults.filter(|fault| fault.undone_at.is_none());
    let mut hit: Vec<String> = open.map(|fault| fault.instance.clone()).collect();
    hit.sort();
    hit.dedup();
    hit
}

/// A placeholder for a cluster that RBAC no longer permits reading. Its agents are unreachable.
fn unread(status: &GameDayRunStatus) -> Cluster {
    let silent = |name| Instance {
        name,
        pod: None,
        agent: Agent::Silent,
    };
    Cluster {
        uid: String::new(),
        generation: 0,
        mode: Mode::Run,
        silence: SignedDuration::ZERO,
        situation: "Unknown".to_owned(),
        why: "The game day controller lacks permission to read the cluster.".to_owned(),
        is_ready: false,
        primary: None,
        epoch: 0,
        is_changing: false,
        is_account_changed: false,
        volume_bytes: 0,
        instances: hit(status).into_iter().map(silent).collect(),
        leaving: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_run_that_is_over_goes_first_until_it_has_let_go() {
        let run = |finalizers: &[&str]| -> GameDayRun {
            let drills = json!([{"name": "kill", "scenario": "KillMysqld"}]);
            let run = json!({
                "apiVersion": "mysql.katazuke.dev/v1alpha1", "kind": "GameDayRun",
                "metadata": {"name": "former", "namespace": "db", "finalizers": finalizers},
                "spec": {"run": {"cluster": "shop", "drills": drills}},
                "status": {"phase": "Finished"},
            });
            serde_json::from_value(run).unwrap()
        };
        let next = (None, "next".to_owned());
        assert!(goes_first(&run(&[FINALIZER]), &next));
        assert!(!goes_first(&run(&[]), &next));
    }
}
