//! Game days on the local cluster: the full catalog, an ineffective fault, aborted runs and a
//! deliberately broken build. Run with `cargo xtask test --tier nightly`.

use std::sync::Once;
use std::time::Instant;

use api::{FaultRecord, GameDayRun, GameDayRunStatus, Phase, Verdict};
use e2e::{Field, stage};
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use manifests::OPERATOR_NAMESPACE;
use manifests::labels::COMPONENT;
use serde_json::{Value, json};
use testbed::host::project_root;
use testbed::image::{Build, load_katazuke, load_planted};
use testbed::source_edit::Edit;
use testbed::stage::Name;
use testbed::terminal::Terminal;

/// How long a fault lasts unless it is undone.
const LASTS_SECONDS: u32 = 120;

/// The timeout for a run. The full catalog takes 15 minutes on a fast machine.
const RUN_SECONDS_MAX: u64 = 3_000;

/// The tests whose clusters may break the operators as well.
const EVERYTHING: &str = "gameday";
const CUT_SHORT: &str = "gameday-cut-short";

/// A Healthy cluster that game days may break.
fn field(test: &str) -> Field {
    field_with(test, &json!({}))
}

fn field_with(test: &str, config: &Value) -> Field {
    static INSTALLED: Once = Once::new();
    let stage = stage();
    INSTALLED.call_once(|| {
        let may = [EVERYTHING, CUT_SHORT].map(|test| Name::new(&format!("e2e-{test}"), "shop"));
        let installed = stage.install_game_days(&may, &mut Terminal::new());
        installed.unwrap();
    });
    let spec = json!({"replicas": 3, "gameDays": {"blastClassMax": 3}, "config": config});
    let field = Field::with(test, &spec);
    stage.allow_game_days(&field.name).unwrap();
    field.is_healthy();
    field
}

/// Generous limits, so that the result does not depend on machine speed.
fn patient() -> Value {
    json!({"writesUnavailableAtMost": "3m", "recoveredWithin": "10m"})
}

/// A run of one drill.
fn run_of(name: &str, scenario: &Value) -> Value {
    let mut drill = scenario.clone();
    drill["name"] = json!(name);
    drill["hypothesis"] = patient();
    json!({"run": {"cluster": "shop", "steadyFor": "10s", "drills": [drill]}})
}

fn apply(field: &Field, kind: &str, name: &str, spec: &Value) {
    let resource = json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION), "kind": kind,
        "metadata": {"name": name, "namespace": field.name.namespace}, "spec": spec,
    });
    stage().apply_text(&resource.to_string()).unwrap();
}

fn runs(field: &Field) -> Vec<GameDayRun> {
    let runs: Api<GameDayRun> = Api::namespaced(stage().client(), &field.name.namespace);
    let listed = stage().ask("list the runs", async {
        runs.list(&ListParams::default()).await
    });
    let mut runs = listed.unwrap().items;
    runs.sort_by_key(|run| (run.creation_timestamp().map(|at| at.0), run.name_any()));
    runs
}

fn status(field: &Field, run: &str) -> GameDayRunStatus {
    let run = runs(field).into_iter().find(|one| one.name_any() == run);
    run.and_then(|run| run.status).unwrap_or_default()
}

/// Waits for the run to finish, then prints and returns its status.
fn ends(field: &Field, run: &str) -> GameDayRunStatus {
    field.until_there_within(RUN_SECONDS_MAX, &format!("{run} to end"), || {
        status(field, run).phase == Phase::Finished
    });
    let status = status(field, run);
    println!("{}", serde_json::to_string_pretty(&status).unwrap());
    status
}

/// The example that has the whole catalogue, as a user applies it.
fn everything(field: &Field) -> Value {
    let file = project_root().join("examples/game-day-everything.yaml");
    let text = std::fs::read_to_string(file).unwrap();
    let mut day: Value = serde_yaml_ng::from_str(&text).unwrap();
    day["metadata"]["namespace"] = json!(field.name.namespace);
    day["spec"]["schedule"] = json!("* * * * *");
    let run = &mut day["spec"]["run"];
    run["steadyFor"] = json!("15s");
    for drill in run["drills"].as_array_mut().unwrap() {
        drill["hypothesis"] = patient();
    }
    day
}

#[test]
fn a_game_day_breaks_everything_that_it_can_and_passes() {
    let field = field(EVERYTHING);
    let mut day = everything(&field);
    stage().apply_text(&day.to_string()).unwrap();
    field.until_there("a run by schedule", || !runs(&field).is_empty());
    day["spec"]["suspend"] = json!(true);
    stage().apply_text(&day.to_string()).unwrap();
    let run = runs(&field)[0].name_any();
    let status = ends(&field, &run);
    assert_eq!(status.verdict, Some(Verdict::Pass), "{:?}", status.why);
    let held = status.invariants.iter().filter(|it| it.holds == Some(true));
    assert_eq!(held.count(), 4, "{:#?}", status.invariants);
    let report = format!("configmap/{run}-report");
    let page = field.kubectl(&["get", &report, "--output", "jsonpath={.data}"]);
    assert!(page.contains(&format!("# {run}: Pass")), "{page}");
}

#[test]
fn a_run_of_one_drill_passes() {
    let field = field("gameday-one-drill");
    let kill = json!({"scenario": "KillMysqld", "target": "Primary"});
    apply(&field, "GameDayRun", "kill", &run_of("kill", &kill));
    let status = ends(&field, "kill");
    assert_eq!(status.verdict, Some(Verdict::Pass), "{:?}", status.why);
    let held = status.invariants.iter().filter(|it| it.holds == Some(true));
    assert_eq!(held.count(), 4, "{:#?}", status.invariants);
}

#[test]
fn a_fault_that_does_not_bite_shows_nothing() {
    let field = field("gameday-invalid");
    // Whoever owns the namespace lets Pods be seen, and not deleted.
    field.kubectl(&["delete", "rolebinding", "shop-gameday-pods"]);
    let who = format!("--serviceaccount={OPERATOR_NAMESPACE}:katazuke-gameday");
    field.kubectl(&["create", "role", "see", "--verb=list", "--resource=pods"]);
    field.kubectl(&["create", "rolebinding", "see", "--role=see", &who]);
    let deletes = json!({"scenario": "DeletePod", "target": "Replica"});
    apply(&field, "GameDayRun", "in-vain", &run_of("pod", &deletes));
    let status = ends(&field, "in-vain");
    assert_eq!(status.verdict, Some(Verdict::Invalid), "{:?}", status.why);
}

/// How a run is aborted.
#[derive(Debug, Clone, Copy)]
enum End {
    Stopped,
    ControllerKilled,
}

fn cut_short(field: &Field, run: &str, end: End) {
    match end {
        End::Stopped => {
            let stop = json!({"spec": {"stop": true}}).to_string();
            let run = format!("gamedayrun/{run}");
            field.kubectl(&["patch", &run, "--type=merge", "--patch", &stop]);
        }
        End::ControllerKilled => {
            let pods: Api<Pod> = Api::namespaced(stage().client(), OPERATOR_NAMESPACE);
            let ours = ListParams::default().labels(&format!("{COMPONENT}=gameday"));
            let controllers = stage().ask("list the controllers", async { pods.list(&ours).await });
            for controller in controllers.unwrap() {
                let name = controller.name_any();
                stage().force_delete(OPERATOR_NAMESPACE, &name).unwrap();
            }
        }
    }
}

/// Aborting a run must undo its faults before they expire.
#[test]
fn no_fault_outlives_a_run_that_is_cut_short() {
    let field = field(CUT_SHORT);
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
        for end in [End::Stopped, End::ControllerKilled] {
            let run = format!("{end:?}-{number}").to_lowercase();
            let mut drill = drill.clone();
            drill["lasts"] = json!(format!("{LASTS_SECONDS}s"));
            apply(&field, "GameDayRun", &run, &run_of("broken", &drill));
            field.until_there("the faults to be injected", || {
                let faults = faults(status(&field, &run));
                !faults.is_empty() && faults.iter().all(|it| it.injected_at.is_some())
            });
            let cut = Instant::now();
            cut_short(&field, &run, end);
            let status = ends(&field, &run);
            assert_eq!(status.verdict, Some(Verdict::Aborted), "{:?}", status.why);
            let broken = faults(status);
            assert!(broken.iter().all(is_undone_early), "{broken:#?}");
            println!(
                "{drill} {end:?}: over after {:.0} s",
                cut.elapsed().as_secs_f64()
            );
            field.is_healthy();
        }
    }
}

/// Whether the fault was undone before it expired.
fn is_undone_early(fault: &FaultRecord) -> bool {
    let ended = fault.injected_at.as_ref().zip(fault.undone_at.as_ref());
    ended.is_some_and(|(began, ended)| {
        ended.0.duration_since(began.0).as_secs() < i64::from(LASTS_SECONDS)
    })
}

fn faults(of: GameDayRunStatus) -> Vec<FaultRecord> {
    of.drills
        .into_iter()
        .flat_map(|drill| drill.faults)
        .collect()
}

/// Source edits that disable the validation rule and the agent's check against replication filters.
fn filters_allowed() -> [Edit; 2] {
    [
        (
            "crates/api/src/forced.rs",
            "row(\"replicate_*\", SAME_DATA),",
            "",
        ),
        (
            "crates/agent/src/agent.rs",
            "self.note_filter(filter);",
            "drop(filter);",
        ),
    ]
    .map(|(file, find, put)| Edit {
        file: file.to_owned(),
        find: find.to_owned(),
        put: put.to_owned(),
    })
}

fn rules_without_it() -> Value {
    fn take_out(of: &mut Value) {
        match of {
            Value::Array(all) => {
                all.retain(|one| !one["message"].to_string().contains("replicate_*:"));
                all.iter_mut().for_each(take_out);
            }
            Value::Object(fields) => fields.values_mut().for_each(take_out),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }
    let mut crd = json!(api::crd());
    take_out(&mut crd);
    crd
}

/// With replication filters allowed, the cluster looks Healthy while replicas miss writes.
#[test]
fn a_game_day_finds_a_build_with_a_safety_rule_off() {
    let stage = stage();
    load_planted(&stage.cluster, &filters_allowed()).unwrap();
    stage.apply_text(&rules_without_it().to_string()).unwrap();
    stage.restart_operators(&mut Terminal::new()).unwrap();
    let filter = json!({"replicate_wild_ignore_table": "%.katazuke_gameday%"});
    let field = field_with("gameday-planted", &filter);
    let deletes = json!({"scenario": "DeletePod", "target": "Replica"});
    apply(&field, "GameDayRun", "finds-it", &run_of("pod", &deletes));
    let status = ends(&field, "finds-it");
    load_katazuke(&stage.cluster, Build::Debug).unwrap();
    stage.install(&mut Terminal::new()).unwrap();
    stage.restart_operators(&mut Terminal::new()).unwrap();
    assert_eq!(status.verdict, Some(Verdict::Fail), "{:?}", status.why);
    let why = status.why.unwrap();
    assert!(why.contains("NoAcknowledgedLost"), "{why}");
}
