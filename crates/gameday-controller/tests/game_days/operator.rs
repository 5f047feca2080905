//! Operator fault tests, with a fake operator that exchanges faults through its ConfigMap. Some
//! faults keep it from recreating Pods.

use std::time::Duration;

use fake_api::FakeApi;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use manifests::OPERATOR_SERVICE_ACCOUNT;
use serde_json::{Value, json};
use tokio::time::Instant;
use wire::operator_fault::{ALLOWED, ASKED, CONFIG_MAP, TOLD};
use wire::{Faults, Injection, OperatorFault};

use super::ground::{MORNING, World, is_told};
use super::life::Life;

#[derive(Default)]
pub(crate) struct Operator {
    /// Increases with each new leader.
    life: u32,
    active: Option<(String, OperatorFault, Instant)>,
    over: Vec<String>,
}

/// Enables operator faults for the cluster.
pub(crate) fn allow(api: &FakeApi) {
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "data": {ALLOWED: "db/mall\ndb/shop\n"},
        "metadata": {"name": CONFIG_MAP, "namespace": "ops"},
    });
    api.put("v1", "configmaps", map);
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": OPERATOR_SERVICE_ACCOUNT, "namespace": "ops"},
        "spec": {"holderIdentity": "operator-0"},
    });
    api.put("coordination.k8s.io/v1", "leases", lease);
}

impl Operator {
    /// Returns any newly started fault, and whether a run recorded it.
    pub(crate) fn look(&mut self, api: &FakeApi) -> Option<(String, bool)> {
        let asked = asked(api);
        let is_asked = |id: &str| asked.as_ref().is_some_and(|asked| asked.id == id);
        let now = Instant::now();
        let is_over = |(id, _, until): &mut (String, _, Instant)| *until <= now || !is_asked(id);
        if let Some((id, fault, _)) = self.active.take_if(is_over) {
            self.over.push(id);
            self.life += u32::from(fault == OperatorFault::LoseLease);
        }
        let begun = asked.filter(|asked| {
            let is_known = self.active.is_some() || self.over.contains(&asked.id);
            !is_known && asked.server == self.name()
        });
        let begun = begun.map(
            |Injection {
                 id, server, fault, ..
             }| {
                let until = now + Duration::from_secs(fault.seconds().into());
                self.active = Some((id, fault, until));
                (
                    format!("{fault:?}"),
                    is_told(api, "operator", &server, None),
                )
            },
        );
        self.tell(api);
        begun
    }

    /// Renews the Lease periodically, unless a fault prevents it.
    pub(crate) fn renew(&self, api: &FakeApi, since: Duration) {
        let is_refused = self.active.as_ref().is_some_and(|(_, fault, _)| {
            matches!(
                fault,
                OperatorFault::FailApi { .. } | OperatorFault::ConflictApi { .. }
            )
        });
        if !is_refused && since.as_secs().is_multiple_of(5) {
            let now = MORNING.parse::<Timestamp>().unwrap() + since;
            let now = Timestamp::from_second(now.as_second()).unwrap();
            api.change("leases", OPERATOR_SERVICE_ACCOUNT, |lease| {
                lease["spec"]["renewTime"] = json!(MicroTime(now));
            });
        }
    }

    fn name(&self) -> String {
        format!("operator-{}", self.life)
    }

    fn tell(&self, api: &FakeApi) {
        let faults = Faults {
            server: Some(self.name()),
            active: self.active.iter().map(|active| active.0.clone()).collect(),
            over: self.over.clone(),
            neglected: Vec::new(),
            unwilling: None,
        };
        api.change("configmaps", CONFIG_MAP, |map| {
            map["data"][TOLD] = json!(json!(faults).to_string());
        });
    }

    /// Whether the operator can recreate a Pod now. Triggers any pending crash fault.
    pub(crate) fn makes_a_pod(&mut self) -> bool {
        match self.active.as_ref().map(|active| active.1) {
            Some(OperatorFault::FailApi { .. } | OperatorFault::ConflictApi { .. }) => false,
            Some(OperatorFault::CrashBeforeWrite | OperatorFault::CrashAfterWrite) => {
                *self = Self {
                    life: self.life + 1,
                    ..Self::default()
                };
                true
            }
            Some(OperatorFault::SlowApi { .. } | OperatorFault::LoseLease) | None => true,
        }
    }
}

fn asked(api: &FakeApi) -> Option<Injection<OperatorFault>> {
    let map = api.get("configmaps", "ops", CONFIG_MAP)?;
    let asked = map["data"][ASKED].as_str()?;
    Some(serde_json::from_str(asked).unwrap())
}

#[tokio::test(start_paused = true)]
async fn an_operator_is_broken_while_it_has_a_pod_to_make_anew() {
    let world = World::begin();
    let _life = Life::begin(&world, "gameday-0");
    let drills = json!([
        {"name": "fail", "scenario": "FailApi", "lasts": "30s"},
        {"name": "slow", "scenario": "SlowApi", "lasts": "30s"},
        {"name": "conflict", "scenario": "ConflictApi", "lasts": "30s"},
        {"name": "crash", "scenario": "CrashOperator"},
        {"name": "lease", "scenario": "LoseLease"},
    ]);
    world.run("weekly-1", &drills);
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Pass", "{status:#}");
    assert!(asked(&world.api).is_none(), "nothing is asked any more");
    let cluster = world.cluster();
    assert_eq!(cluster.untold, Vec::<String>::new());
    assert_eq!(
        cluster.broken,
        [
            "FailApi { seconds: 30 }",
            "delete shop-2",
            "SlowApi { seconds: 30 }",
            "delete shop-1",
            "ConflictApi { seconds: 30 }",
            "delete shop-2",
            "CrashAfterWrite",
            "delete shop-1",
            "LoseLease",
            "delete shop-2",
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_deleted_leaves_no_operator_broken() {
    let world = World::begin();
    let _life = Life::begin(&world, "gameday-0");
    let drills = json!([{"name": "fail", "scenario": "FailApi", "lasts": "2m"}]);
    world.run("weekly-1", &drills);
    let is_broken = |world: &World| world.cluster().operator.active.is_some();
    world.until("a fault", is_broken).await;
    let begun = Instant::now();
    world.api.delete("gamedayruns", "weekly-1");
    let is_gone = |world: &World| world.status("weekly-1").is_null();
    world.until("the run is deleted", is_gone).await;
    assert!(!is_broken(&world) && begun.elapsed() < Duration::from_secs(30));
}

/// Starts an operator fault, then removes the run's finalizer and deletes it.
async fn vanished(fail: &Value) -> (World, Life) {
    let world = World::begin();
    let life = Life::begin(&world, "gameday-0");
    world.run("weekly-1", fail);
    let is_broken = |world: &World| world.cluster().operator.active.is_some();
    world.until("a fault", is_broken).await;
    world.api.change("gamedayruns", "weekly-1", |run| {
        run["metadata"]["finalizers"] = json!([]);
    });
    world.api.delete("gamedayruns", "weekly-1");
    (world, life)
}

#[tokio::test(start_paused = true)]
async fn a_run_that_vanishes_writes_no_more_and_the_next_may_break_the_operator() {
    let fail = json!([{"name": "fail", "scenario": "FailApi", "lasts": "30s"}]);
    let (world, _life) = vanished(&fail).await;
    world.pass(Duration::from_secs(15)).await;
    let written = world.cluster().rows.len();
    world.pass(Duration::from_secs(15)).await;
    assert_eq!(world.cluster().rows.len(), written);
    // Also recreate a run under the same name while the watches are down.
    let (another, _other_life) = vanished(&fail).await;
    another.api.break_watches(0, true);
    for (world, next) in [(another, "weekly-1"), (world, "weekly-2")] {
        world.run(next, &fail);
        world
            .until("the run finishes", |world| world.is_over(next))
            .await;
        let status = world.status(next);
        assert_eq!(status["verdict"], "Pass", "{next}: {status:#}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_operator_that_nobody_lets_be_broken_is_left_alone() {
    let world = World::begin();
    world.api.delete("configmaps", CONFIG_MAP);
    let _life = Life::begin(&world, "gameday-0");
    world.run(
        "weekly-1",
        &json!([{"name": "lease", "scenario": "LoseLease"}]),
    );
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Refused", "{status:#}");
}
