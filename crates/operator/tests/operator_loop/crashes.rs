//! Crashes the operator before and after each external call, so that either the request or the
//! response is lost. After a restart the result must match a run without a crash: the same objects,
//! the same create and delete counts, and no further writes.
//!
//! `KATAZUKE_CRASHES` is the number of calls sampled per scenario, or `all` (`cargo xtask
//! crashes`). The default is one call.

mod game_days;
mod scaling;

use std::collections::BTreeMap;
use std::time::Duration;

use fake_api::border::Side;
use fake_api::store::Counts;
use katazuke_core::record::Ordinal;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::fake::life::Life;
use crate::fake::scene::{Picture, Scene};

/// A run that has not ended after this time has not converged.
const LONGEST: Duration = Duration::from_mins(4);
/// Time for status messages and agent connections to stabilize.
const SETTLES: Duration = Duration::from_secs(12);
/// How long the operator must then stay idle.
const QUIET: Duration = Duration::from_secs(20);
/// Polling is infrequent because checking all objects is expensive.
const STEP: Duration = Duration::from_secs(1);

/// A trigger and its completion condition.
struct Story {
    name: &'static str,
    replicas: u32,
    /// Whether to start from a Healthy cluster.
    healthy: bool,
    /// The primary of that cluster.
    primary: Option<u32>,
    spec: Value,
    begin: fn(&Scene),
    is_over: fn(&Scene) -> bool,
}

/// The state after a run.
#[derive(Debug, PartialEq)]
struct End {
    objects: BTreeMap<String, Value>,
    roles: BTreeMap<String, u32>,
    counts: Counts,
}

struct Run {
    end: Result<End, String>,
    /// Calls made by the first operator process after the trigger.
    calls: Vec<String>,
}

async fn until(scene: &Scene, longest: Duration, holds: impl Fn(&Scene) -> bool) -> bool {
    let begun = Instant::now();
    while !holds(scene) {
        if begun.elapsed() > longest || scene.violation().is_some() {
            return false;
        }
        tokio::time::sleep(STEP).await;
    }
    true
}

fn is_healthy(scene: &Scene) -> bool {
    scene.is_healthy("shop")
}

/// Builds the Healthy cluster from which each run starts.
async fn healthy(story: &Story) -> Picture {
    let scene = Scene::new(1, &[("shop", story.replicas)]);
    scene.create_cluster("shop", "uid-of-shop", &story.spec);
    let _life = Life::begin(&scene, "operator-0", 0);
    let healthy = until(&scene, LONGEST, is_healthy).await;
    assert!(healthy, "{:#}", scene.cluster("shop"));
    if let Some(to) = story.primary {
        switch_over(&scene, to);
        let there = |scene: &Scene| scene.primary("shop") == Some(Ordinal(to)) && is_healthy(scene);
        assert!(
            until(&scene, LONGEST, there).await,
            "{:#}",
            scene.cluster("shop")
        );
    }
    tokio::time::sleep(SETTLES).await;
    scene.picture()
}

async fn run(story: &Story, from: Option<&Picture>, crash: Option<(usize, Side)>) -> Run {
    let scene = match from {
        Some(picture) => Scene::from_picture(picture),
        None => Scene::new(1, &[("shop", story.replicas)]),
    };
    let mut life = Life::begin(&scene, "operator-1", 0);
    // It leads and is linked.
    tokio::time::sleep(SETTLES).await;
    let before = life.border.calls().len();
    if let Some((call, side)) = crash {
        life.border.crash_at(call, side);
    }
    scene.api.with(|store| store.counts.clear());
    (story.begin)(&scene);
    let first = life.border.clone();
    let end = follow(story, &scene, &mut life).await;
    let calls = first.calls()[before..].to_vec();
    Run { end, calls }
}

/// Runs the scenario to completion, restarting the operator if it crashes.
async fn follow(story: &Story, scene: &Scene, life: &mut Life) -> Result<End, String> {
    let begun = Instant::now();
    let mut over: Option<Instant> = None;
    let mut writes = 0;
    loop {
        if life.border.is_over() {
            *life = Life::begin(scene, "operator-2", 0);
            over = None;
        }
        if let Some(violation) = scene.violation() {
            return Err(violation);
        }
        if !(story.is_over)(scene) {
            over = None;
        } else if over.is_none() {
            over = Some(Instant::now());
        }
        let so_far = scene.api.writes_and_events().len();
        let settled = over.is_some_and(|over| over.elapsed() > SETTLES);
        if !settled {
            writes = so_far;
        } else if so_far != writes {
            let new = scene.api.writes_and_events()[writes..].join(", ");
            return Err(format!("not quiet: {new}"));
        }
        if over.is_some_and(|over| over.elapsed() > SETTLES + QUIET) {
            return Ok(end(scene));
        }
        if begun.elapsed() > LONGEST {
            let status = scene.status("shop");
            return Err(format!(
                "not over: {} {}",
                status["situation"], status["why"]
            ));
        }
        tokio::time::sleep(STEP).await;
    }
}

fn end(scene: &Scene) -> End {
    let mut objects = BTreeMap::new();
    let mut roles: BTreeMap<String, u32> = BTreeMap::new();
    let counts = scene.api.with(|store| {
        for (place, object) in store.all() {
            if ["leases", "events"].contains(&place.plural.as_str()) {
                continue;
            }
            if let Some(role) = object["metadata"]["labels"][manifests::labels::ROLE].as_str() {
                *roles.entry(format!("{} {role}", place.plural)).or_default() += 1;
            }
            objects.insert(place.words(), lasting(object));
        }
        let mut counts = store.counts.clone();
        counts.retain(|(_, what), _| !what.starts_with("leases/") && !what.starts_with("events/"));
        counts
    });
    End {
        objects,
        roles,
        counts,
    }
}

/// Removes fields that vary between runs: UIDs, versions, timestamps, keys and roles.
fn lasting(object: &Value) -> Value {
    let mut object = object.clone();
    let metadata = object["metadata"].as_object_mut().unwrap();
    for key in ["uid", "resourceVersion", "creationTimestamp", "generation"] {
        metadata.remove(key);
    }
    if let Some(labels) = metadata.get_mut("labels").and_then(Value::as_object_mut) {
        labels.remove(manifests::labels::ROLE);
        labels.remove(manifests::labels::READS);
    }
    if object["kind"] == "PersistentVolumeClaim" {
        // Who was not there to hear them cannot tell them.
        let annotations = object["metadata"]["annotations"].as_object_mut();
        annotations.map(|all| all.remove(manifests::labels::RETAINED_GTIDS));
        for key in [
            manifests::labels::KEPT_SINCE,
            manifests::labels::KEPT_GTIDS,
            manifests::labels::RETAINED_SINCE,
        ] {
            if let Some(value) = object["metadata"]["annotations"].get_mut(key) {
                *value = json!("…");
            }
        }
    }
    if object["kind"] == "Secret" {
        let annotations = object["metadata"]["annotations"].as_object_mut();
        annotations.map(|annotations| annotations.remove("mysql.katazuke.dev/applied"));
        for (_, value) in object["data"].as_object_mut().into_iter().flatten() {
            *value = json!("…");
        }
    }
    let conditions = object["status"]["conditions"].clone();
    let lines = conditions.as_array().into_iter().flatten();
    let lines: Vec<String> = lines
        .map(|condition| format!("{} {}", condition["type"], condition["status"]))
        .collect();
    let situation = object["status"]["situation"].clone();
    object["status"] = json!({"conditions": lines, "situation": situation});
    object
}

/// The calls to crash at: evenly spaced, with an offset that differs by scenario.
fn taken(calls: usize, story: &str) -> Vec<usize> {
    let samples = match std::env::var("KATAZUKE_CRASHES").as_deref() {
        Ok("all") => calls,
        Ok(count) => count
            .parse()
            .expect("KATAZUKE_CRASHES is a number or `all`"),
        Err(_) => 1,
    };
    let apart = (calls / samples).max(1);
    let first = story.len() % apart;
    println!("{story}: {calls} calls, every {apart}th from {first} is taken");
    (first..calls).step_by(apart).collect()
}

/// Crashes the scenario at each selected call and compares the result with a reference run.
async fn enumerate(story: Story) {
    let picture = match story.healthy {
        true => Some(healthy(&story).await),
        false => None,
    };
    let reference = run(&story, picture.as_ref(), None).await;
    let wanted = reference.end.unwrap();
    let mut failures = Vec::new();
    let mut crashes = 0;
    for call in taken(reference.calls.len(), story.name) {
        for side in [Side::Before, Side::After] {
            let one = run(&story, picture.as_ref(), Some((call, side))).await;
            let what = one
                .calls
                .get(call)
                .map_or("never came so far", String::as_str);
            crashes += usize::from(one.calls.len() > call);
            let why = match one.end {
                Ok(end) => difference(&wanted, &end),
                Err(why) => Some(why),
            };
            if let Some(why) = why {
                failures.push(format!("{side:?} call {call} ({what}): {why}"));
            }
        }
    }
    println!("{}: {crashes} crashes", story.name);
    assert!(crashes > 0, "nothing was crashed");
    assert!(
        failures.is_empty(),
        "{}: {} failures\n{}",
        story.name,
        failures.len(),
        failures.join("\n")
    );
}

fn difference(wanted: &End, end: &End) -> Option<String> {
    let mut said = Vec::new();
    let all = wanted.objects.keys().chain(end.objects.keys());
    for name in all.collect::<std::collections::BTreeSet<_>>() {
        match (wanted.objects.get(name), end.objects.get(name)) {
            (Some(a), Some(b)) if a == b => {}
            (Some(a), Some(b)) => said.push(format!("{name} is {b}, not {a}")),
            (None, Some(_)) => said.push(format!("{name} is too much")),
            (Some(_), None) => said.push(format!("{name} is missing")),
            (None, None) => {}
        }
    }
    if wanted.roles != end.roles {
        said.push(format!("roles {:?}, not {:?}", end.roles, wanted.roles));
    }
    let all = wanted.counts.keys().chain(end.counts.keys());
    for key in all.collect::<std::collections::BTreeSet<_>>() {
        let count = |end: &End| end.counts.get(key).copied().unwrap_or(0);
        if count(wanted) != count(end) {
            said.push(format!(
                "{} {}: {} times, not {}",
                key.0,
                key.1,
                count(end),
                count(wanted)
            ));
        }
    }
    (!said.is_empty()).then(|| said.join("; "))
}

fn switch_over(scene: &Scene, to: u32) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/switchover"] =
            json!(format!("r-1 to={to}"));
    });
}

fn create(scene: &Scene, replicas: u32) {
    scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": replicas}));
}

#[tokio::test(start_paused = true)]
async fn one_instance_is_created_whatever_call_is_the_last() {
    enumerate(Story {
        name: "create 1",
        replicas: 1,
        healthy: false,
        primary: None,
        spec: Value::Null,
        begin: |scene| create(scene, 1),
        is_over: is_healthy,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn three_instances_are_created_whatever_call_is_the_last() {
    enumerate(Story {
        name: "create 3",
        replicas: 3,
        healthy: false,
        primary: None,
        spec: Value::Null,
        begin: |scene| create(scene, 3),
        is_over: is_healthy,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_failover_ends_whatever_call_is_the_last() {
    enumerate(Story {
        name: "failover",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3}),
        begin: |scene| {
            let primary = scene.primary("shop").unwrap();
            scene.stage("shop", |stage| stage.kill_mysqld(primary));
        },
        is_over: |scene| is_healthy(scene) && scene.has_role_on_every_pod("shop"),
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_switchover_ends_whatever_call_is_the_last() {
    enumerate(Story {
        name: "switchover",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3}),
        begin: |scene| {
            let primary = scene.primary("shop").unwrap();
            let to = (primary.0 + 1) % 3;
            switch_over(scene, to);
        },
        is_over: |scene| {
            let asked =
                scene.cluster("shop")["metadata"]["annotations"]["mysql.katazuke.dev/switchover"]
                    .clone();
            let to = scene
                .primary("shop")
                .map(|primary| format!("r-1 to={primary}"));
            is_healthy(scene) && to.is_some() && asked.as_str() == to.as_deref()
        },
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_rollout_ends_whatever_call_is_the_last() {
    enumerate(Story {
        name: "rollout",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3}),
        begin: |scene| {
            scene.api.change("mysqlclusters", "shop", |shop| {
                shop["spec"]["config"] = json!({"max_connections": "321"});
            });
        },
        is_over: |scene| {
            let config = scene
                .api
                .get("configmaps", "db", "shop-config")
                .unwrap_or_default();
            let generation = scene.cluster("shop")["metadata"]["generation"].clone();
            is_healthy(scene)
                && config.to_string().contains("321")
                && scene.status("shop")["observedGeneration"] == generation
        },
    })
    .await;
}

/// Nothing is left but what the policy keeps.
fn is_gone(scene: &Scene) -> bool {
    scene.api.with(|store| {
        store.all().all(|(place, _)| {
            ["leases", "events", "persistentvolumeclaims"].contains(&place.plural.as_str())
        })
    })
}

/// Every claim that stays says since when.
fn is_gone_and_told(scene: &Scene) -> bool {
    let claims = scene.api.all("persistentvolumeclaims");
    let told = |claim: &Value| {
        claim["metadata"]["annotations"][manifests::labels::RETAINED_SINCE].is_string()
    };
    is_gone(scene) && claims.len() == 3 && claims.iter().all(told)
}

#[tokio::test(start_paused = true)]
async fn a_deleted_cluster_leaves_its_data_whatever_call_is_the_last() {
    enumerate(Story {
        name: "delete, Retain",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3, "deletion": {"policy": "Retain"}}),
        begin: |scene| scene.delete_foreground("shop"),
        is_over: is_gone_and_told,
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_deleted_cluster_leaves_nothing_whatever_call_is_the_last() {
    enumerate(Story {
        name: "delete, Delete",
        replicas: 3,
        healthy: true,
        primary: None,
        spec: json!({"replicas": 3, "deletion": {"policy": "Delete"}}),
        begin: |scene| scene.delete_foreground("shop"),
        is_over: |scene| is_gone(scene) && scene.api.all("persistentvolumeclaims").is_empty(),
    })
    .await;
}
