//! Game days on the local cluster: the full catalog, an ineffective fault, aborted runs and a
//! deliberately broken build. Run with `cargo xtask test --tier nightly`.

use std::sync::Once;
use std::time::Instant;

use api::{FaultRecord, GameDayRun, GameDayRunStatus, RunPhase, Verdict};
use e2e::{ClusterFixture, test_bed};
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use manifests::OPERATOR_NAMESPACE;
use manifests::labels::COMPONENT;
use serde_json::{Value, json};
use testbed::harness::MysqlClusterName;
use testbed::host::project_root;
use testbed::image::{BuildProfile, load_katazuke, load_with_injected_bugs};
use testbed::source_edit::SourceEdit;
use testbed::terminal::Terminal;

/// How long a fault lasts unless it is undone.
const FAULT_SECONDS: u32 = 120;

/// The timeout for a run. The full catalog takes 15 minutes on a fast machine.
const RUN_SECONDS_MAX: u64 = 3_000;

/// The tests whose clusters may break the operators as well.
const FULL_CATALOG_TEST: &str = "gameday";
const ABORT_TEST: &str = "gameday-cut-short";

/// A Healthy cluster that game days may break.
fn create_cluster(test: &str) -> ClusterFixture {
    create_cluster_with_config(test, &json!({}))
}

fn create_cluster_with_config(test: &str, config: &Value) -> ClusterFixture {
    static INSTALLED: Once = Once::new();
    let harness = test_bed();
    INSTALLED.call_once(|| {
        let may = [FULL_CATALOG_TEST, ABORT_TEST]
            .map(|test| MysqlClusterName::new(&format!("e2e-{test}"), "shop"));
        let installed = harness.install_game_days(&may, &mut Terminal::new());
        installed.unwrap();
    });
    let spec = json!({"replicas": 3, "gameDays": {"blastClassMax": 3}, "config": config});
    let cluster = ClusterFixture::create(test, &spec);
    harness.allow_game_days(&cluster.name).unwrap();
    cluster.wait_until_healthy();
    cluster
}

/// Generous limits, so that the result does not depend on machine speed.
fn lenient_hypothesis() -> Value {
    json!({"writesUnavailableAtMost": "3m", "recoveredWithin": "10m"})
}

/// A run of one drill.
fn single_drill_spec(name: &str, scenario: &Value) -> Value {
    let mut drill = scenario.clone();
    drill["name"] = json!(name);
    drill["hypothesis"] = lenient_hypothesis();
    json!({"run": {"cluster": "shop", "steadyFor": "10s", "drills": [drill]}})
}

fn apply(cluster: &ClusterFixture, kind: &str, name: &str, spec: &Value) {
    let resource = json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION), "kind": kind,
        "metadata": {"name": name, "namespace": cluster.name.namespace}, "spec": spec,
    });
    test_bed().apply_text(&resource.to_string()).unwrap();
}

fn runs(cluster: &ClusterFixture) -> Vec<GameDayRun> {
    let runs: Api<GameDayRun> = Api::namespaced(test_bed().client(), &cluster.name.namespace);
    let listed = test_bed().api_request("list the runs", async {
        runs.list(&ListParams::default()).await
    });
    let mut runs = listed.unwrap().items;
    runs.sort_by_key(|run| (run.creation_timestamp().map(|at| at.0), run.name_any()));
    runs
}

fn status(cluster: &ClusterFixture, run: &str) -> GameDayRunStatus {
    let run = runs(cluster).into_iter().find(|one| one.name_any() == run);
    run.and_then(|run| run.status).unwrap_or_default()
}

/// Waits for the run to finish, then prints and returns its status.
fn wait_until_finished(cluster: &ClusterFixture, run: &str) -> GameDayRunStatus {
    cluster.poll_with_timeout(RUN_SECONDS_MAX, &format!("{run} to end"), || {
        status(cluster, run).phase == RunPhase::Finished
    });
    let status = status(cluster, run);
    println!("{}", serde_json::to_string_pretty(&status).unwrap());
    status
}

/// The example that has the whole catalogue, as a user applies it.
fn full_catalog_example(cluster: &ClusterFixture) -> Value {
    let file = project_root().join("examples/game-day-everything.yaml");
    let text = std::fs::read_to_string(file).unwrap();
    let mut day: Value = serde_yaml_ng::from_str(&text).unwrap();
    day["metadata"]["namespace"] = json!(cluster.name.namespace);
    day["spec"]["schedule"] = json!("* * * * *");
    let run = &mut day["spec"]["run"];
    run["steadyFor"] = json!("15s");
    for drill in run["drills"].as_array_mut().unwrap() {
        drill["hypothesis"] = lenient_hypothesis();
    }
    day
}

#[test]
fn a_full_catalog_run_passes() {
    let cluster = create_cluster(FULL_CATALOG_TEST);
    let mut day = full_catalog_example(&cluster);
    test_bed().apply_text(&day.to_string()).unwrap();
    cluster.poll_until("a run by schedule", || !runs(&cluster).is_empty());
    day["spec"]["suspend"] = json!(true);
    test_bed().apply_text(&day.to_string()).unwrap();
    let run = runs(&cluster)[0].name_any();
    let status = wait_until_finished(&cluster, &run);
    assert_eq!(status.verdict, Some(Verdict::Pass), "{:?}", status.why);
    let held = status.invariants.iter().filter(|it| it.holds == Some(true));
    assert_eq!(held.count(), 4, "{:#?}", status.invariants);
    let report = format!("configmap/{run}-report");
    let page = cluster.kubectl(&["get", &report, "--output", "jsonpath={.data}"]);
    assert!(page.contains(&format!("# {run}: Pass")), "{page}");
}

#[test]
fn a_run_of_one_drill_passes() {
    let cluster = create_cluster("gameday-one-drill");
    // `plugin_command` passes the cluster's name as the argument.
    let run = &cluster.name.name;
    let kill = json!({"scenario": "KillMysqld", "target": "Primary"});
    apply(
        &cluster,
        "GameDayRun",
        run,
        &single_drill_spec("kill", &kill),
    );
    let status = wait_until_finished(&cluster, run);
    assert_eq!(status.verdict, Some(Verdict::Pass), "{:?}", status.why);
    let held = status.invariants.iter().filter(|it| it.holds == Some(true));
    assert_eq!(held.count(), 4, "{:#?}", status.invariants);

    let series = status.write_series.unwrap();
    let acknowledged: u64 = series.acknowledged.iter().sum();
    assert_eq!(acknowledged, status.writes.unwrap().acknowledged);
    // The file is kept, so that a person can look at it.
    let folder = project_root().join("target/e2e");
    std::fs::create_dir_all(&folder).unwrap();
    let file = folder.join("game-day.html");
    if file.exists() {
        std::fs::remove_file(&file).unwrap();
    }
    let mut report = cluster.plugin_command("gameday report --html game-day.html");
    let written = report.current_dir(&folder).output().unwrap();
    assert!(written.status.success(), "{written:?}");
    let page = std::fs::read_to_string(&file).unwrap();
    assert!(page.contains(&format!("<title>Game day {run}: Pass</title>")));
    let count = |title: &str| page.matches(&format!("<title>{title}")).count();
    let drill = &status.drills[0];
    let has_failed_over = drill.primary_after.as_ref() != Some(&drill.primary_before);
    assert_eq!(
        ["Drill 1, kill", "New primary", "No acknowledged write"].map(count),
        [1, usize::from(has_failed_over), 2 * series.stalls.len()],
        "{page}"
    );
    let refused = report.output().unwrap();
    let error = String::from_utf8_lossy(&refused.stderr);
    assert!(error.contains("choose another file with --html"), "{error}");
}

#[test]
fn an_ineffective_fault_is_invalid() {
    let cluster = create_cluster("gameday-invalid");
    // Whoever owns the namespace lets Pods be seen, and not deleted.
    cluster.kubectl(&["delete", "rolebinding", "shop-gameday-pods"]);
    let who = format!("--serviceaccount={OPERATOR_NAMESPACE}:katazuke-gameday");
    cluster.kubectl(&["create", "role", "see", "--verb=list", "--resource=pods"]);
    cluster.kubectl(&["create", "rolebinding", "see", "--role=see", &who]);
    let deletes = json!({"scenario": "DeletePod", "target": "Replica"});
    apply(
        &cluster,
        "GameDayRun",
        "in-vain",
        &single_drill_spec("pod", &deletes),
    );
    let status = wait_until_finished(&cluster, "in-vain");
    assert_eq!(status.verdict, Some(Verdict::Invalid), "{:?}", status.why);
}

/// How a run is aborted.
#[derive(Debug, Clone, Copy)]
enum AbortMethod {
    Stopped,
    ControllerKilled,
}

fn abort_run(cluster: &ClusterFixture, run: &str, end: AbortMethod) {
    match end {
        AbortMethod::Stopped => {
            let stop = json!({"spec": {"stop": true}}).to_string();
            let run = format!("gamedayrun/{run}");
            cluster.kubectl(&["patch", &run, "--type=merge", "--patch", &stop]);
        }
        AbortMethod::ControllerKilled => {
            let pods: Api<Pod> = Api::namespaced(test_bed().client(), OPERATOR_NAMESPACE);
            let ours = ListParams::default().labels(&format!("{COMPONENT}=gameday"));
            let controllers =
                test_bed().api_request("list the controllers", async { pods.list(&ours).await });
            for controller in controllers.unwrap() {
                let name = controller.name_any();
                test_bed().force_delete(OPERATOR_NAMESPACE, &name).unwrap();
            }
        }
    }
}

/// Aborting a run must undo its faults before they expire.
#[test]
fn no_fault_outlives_an_aborted_run() {
    let cluster = create_cluster(ABORT_TEST);
    for (number, drill) in [
        json!({"scenario": "FreezeMysqld", "target": "Primary"}),
        json!({"scenario": "SlowMysqld", "target": "Replica"}),
        json!({"scenario": "FillVolume", "target": "Replica"}),
        json!({"scenario": "SilenceAgent", "target": "Primary"}),
        json!({"scenario": "CutReplication"}),
        json!({"scenario": "ChangeSettings", "target": "Replica"}),
        json!({"scenario": "FailApi"}),
        json!({"scenario": "SlowApi"}),
        json!({"scenario": "ConflictApi"}),
    ]
    .into_iter()
    .enumerate()
    {
        for end in [AbortMethod::Stopped, AbortMethod::ControllerKilled] {
            let run = format!("{end:?}-{number}").to_lowercase();
            let mut drill = drill.clone();
            drill["lasts"] = json!(format!("{FAULT_SECONDS}s"));
            apply(
                &cluster,
                "GameDayRun",
                &run,
                &single_drill_spec("broken", &drill),
            );
            cluster.poll_until("the faults to be injected", || {
                let faults = faults(status(&cluster, &run));
                !faults.is_empty() && faults.iter().all(|it| it.injected_at.is_some())
            });
            let cut = Instant::now();
            abort_run(&cluster, &run, end);
            let status = wait_until_finished(&cluster, &run);
            assert_eq!(status.verdict, Some(Verdict::Aborted), "{:?}", status.why);
            let broken = faults(status);
            assert!(broken.iter().all(is_undone_early), "{broken:#?}");
            println!(
                "{drill} {end:?}: over after {:.0} s",
                cut.elapsed().as_secs_f64()
            );
            cluster.wait_until_healthy();
        }
    }
}

/// Whether the fault was undone before it expired.
fn is_undone_early(fault: &FaultRecord) -> bool {
    let ended = fault.injected_at.as_ref().zip(fault.undone_at.as_ref());
    ended.is_some_and(|(began, ended)| {
        ended.0.duration_since(began.0).as_secs() < i64::from(FAULT_SECONDS)
    })
}

fn faults(of: GameDayRunStatus) -> Vec<FaultRecord> {
    of.drills
        .into_iter()
        .flat_map(|drill| drill.faults)
        .collect()
}

/// Source edits that disable the validation rule and the agent's check against replication filters.
fn allow_replication_filters() -> [SourceEdit; 2] {
    [
        (
            "crates/syntax/src/mycnf/rules/managed.rs",
            "setting(\"replicate_*\", CONSISTENCY),",
            "",
        ),
        (
            "crates/agent/src/state/mysqld_slot.rs",
            "self.record_store.record_replication_filter(filter);",
            "drop(filter);",
        ),
    ]
    .map(|(file, find, put)| SourceEdit {
        file: file.to_owned(),
        find: find.to_owned(),
        put: put.to_owned(),
    })
}

/// With replication filters allowed, the cluster looks Healthy while replicas miss writes.
#[test]
fn a_game_day_finds_a_build_with_a_safety_rule_off() {
    let harness = test_bed();
    load_with_injected_bugs(&harness.cluster, &allow_replication_filters()).unwrap();
    let binding = "validatingadmissionpolicybinding/katazuke-mysql-settings";
    harness.cluster.kubectl(["delete", binding]).unwrap();
    harness.restart_operators(&mut Terminal::new()).unwrap();
    let filter = json!({"replicate_wild_ignore_table": "%.katazuke_gameday%"});
    let cluster = create_cluster_with_config("gameday-planted", &filter);
    let deletes = json!({"scenario": "DeletePod", "target": "Replica"});
    apply(
        &cluster,
        "GameDayRun",
        "finds-it",
        &single_drill_spec("pod", &deletes),
    );
    let status = wait_until_finished(&cluster, "finds-it");
    load_katazuke(&harness.cluster, BuildProfile::Debug).unwrap();
    harness.install(&mut Terminal::new()).unwrap();
    harness.restart_operators(&mut Terminal::new()).unwrap();
    assert_eq!(status.verdict, Some(Verdict::Fail), "{:?}", status.why);
    let why = status.why.unwrap();
    assert!(why.contains("NoAcknowledgedLost"), "{why}");
}
