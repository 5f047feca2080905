//! The checks that follow every drill (docs/testing.md).

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use super::DrillError;
use super::listener::{
    Heard, Listener, Spoken, amiss, documents, kstatus_disagrees, status_disagrees,
};
use super::scene::Scene;
use super::voices::Voice;
use testbed::host::{project_root, write};
use testbed::stage::{LogScan, Name, Picture, Stage};
use testbed::terminal::Terminal;
use testbed::workload::{History, terms, wall_micros, write_gap};

/// How long the operator must make no API writes.
const QUIET: Duration = Duration::from_secs(6);
/// Short, because the cluster should already be Ready.
const READY_AT_ONCE: &str = "--timeout=5s";

/// The measurements of a passed drill.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Measured {
    /// Longest time without an acknowledged write.
    pub gap_milliseconds: Option<u64>,
    /// From the last undo to Healthy.
    pub healthy_seconds: f64,
    /// Writes that were tried.
    pub attempted: usize,
    /// Acknowledged writes.
    pub acknowledged: usize,
    /// Of these, what is not there and was consented to.
    pub given_up: usize,
    /// How it was heard.
    pub spoken: Spoken,
}

/// The baseline and recorders that are set up before the fault.
pub(super) struct Witness<'a> {
    /// Claims that were there.
    pub(super) claims: BTreeSet<(String, String)>,
    pub(super) logs: &'a mut LogScan,
    pub(super) listener: Listener,
    /// What must be heard; `None`: faults by chance.
    pub(super) voice: Option<&'a Voice>,
}

/// Undoes the faults and runs all checks.
pub(super) fn judge(
    mut scene: Scene<'_>,
    table: &str,
    witness: Witness<'_>,
) -> Result<Measured, DrillError> {
    let Witness {
        claims,
        logs,
        listener,
        voice,
    } = witness;
    let settled = settle(&mut scene, &claims, logs);
    let heard = take_down(&scene, table, listener);
    let (last, healthy_seconds) = settled?;
    let heard = heard?;
    let changes = last.epoch().saturating_sub(scene.first.epoch());
    let began = scene.began_micros;
    let Scene {
        stage,
        name,
        terminal,
        writer,
        loss_accepted,
        ..
    } = scene;
    let history = writer.stop()?;
    one_at_a_time(&history, changes)?;
    let given_up = promises(stage, &name, (table, &history), loss_accepted, terminal)?;
    let spoken = voices(stage, table, (&heard, voice), &history)?;
    Ok(Measured {
        gap_milliseconds: write_gap(&history, began, wall_micros()).map(|gap| gap.milliseconds()),
        healthy_seconds,
        attempted: history.attempts.len(),
        acknowledged: history.acknowledged().count(),
        given_up,
        spoken,
    })
}

/// Checks that the cluster becomes Healthy, Ready and idle, with all PVCs and no logged errors.
/// Returns its state and the recovery time in seconds.
fn settle(
    scene: &mut Scene<'_>,
    claims: &BTreeSet<(String, String)>,
    logs: &mut LogScan,
) -> Result<(Picture, f64), DrillError> {
    logs.scan(scene.stage)?;
    scene.heal()?;
    let healed = wall_micros();
    scene.until_writes_flow()?;
    let last = scene.until_healthy()?;
    let healthy_seconds = Duration::from_micros(wall_micros() - healed).as_secs_f64();
    let Name { namespace, name } = &scene.name;
    let (here, which) = (["--namespace", namespace], format!("mysqlcluster/{name}"));
    let wait = ["wait", &which, "--for=condition=Ready", READY_AT_ONCE];
    // The context's kubectl would record a fault time.
    scene.stage.cluster.kubectl(here.iter().chain(&wait))?;
    quiet(scene)?;
    let now = scene.claims()?;
    let gone = claims.difference(&now);
    let gone = gone.filter(|claim| !scene.claims_lost.contains(claim));
    let gone: Vec<String> = gone.map(|(name, _)| name.clone()).collect();
    if !gone.is_empty() {
        return Err(DrillError::ClaimsGone(gone.join(", ")));
    }
    logs.scan(scene.stage)?;
    match logs.found().is_empty() {
        true => Ok((last, healthy_seconds)),
        false => Err(DrillError::Errors(logs.found().iter().cloned().collect())),
    }
}

/// Stops the recorder and saves the timeline, which outlives the cluster.
pub(super) fn take_down(
    scene: &Scene<'_>,
    table: &str,
    listener: Listener,
) -> Result<Heard, DrillError> {
    let heard = listener.end(
        scene.stage,
        (scene.struck.borrow().clone(), scene.unled.clone()),
    )?;
    write(&story(table), heard.story())?;
    Ok(heard)
}

fn story(table: &str) -> PathBuf {
    project_root().join(format!("target/e2e/{table}.timeline.txt"))
}

/// Checks that the recorded signals are complete and accurate.
fn voices(
    stage: &Stage,
    table: &str,
    (heard, voice): (&Heard, Option<&Voice>),
    history: &History,
) -> Result<Spoken, DrillError> {
    let (mut amiss, spoken) = amiss(voice, heard);
    amiss.extend(status_disagrees(heard, history));
    let judged = stage.cluster.kstatus(&documents(heard))?;
    amiss.extend(kstatus_disagrees(heard, &judged));
    match amiss.is_empty() {
        true => Ok(spoken),
        false => Err(DrillError::Voice {
            amiss,
            story: story(table),
        }),
    }
}

fn one_at_a_time(history: &History, changes: u64) -> Result<(), DrillError> {
    let terms = terms(history).len();
    match terms as u64 > changes + 1 {
        true => Err(DrillError::TwoPrimaries { terms, changes }),
        false => Ok(()),
    }
}

/// Fails on unexpected rows, and on lost writes unless the loss was approved. Returns the number of
/// lost writes.
fn promises(
    stage: &Stage,
    name: &Name,
    (table, history): (&str, &History),
    loss_accepted: bool,
    terminal: &mut Terminal,
) -> Result<usize, DrillError> {
    let verdict = stage.agreement(name, table, history, terminal)?.verdict;
    match verdict.holds() || (loss_accepted && verdict.unexpected.is_empty()) {
        true => Ok(verdict.lost.len()),
        false => Err(DrillError::Lost(Box::new(verdict))),
    }
}

/// Checks that the audit log shows no operator writes, except events.
fn quiet(scene: &mut Scene<'_>) -> Result<(), DrillError> {
    // What a change of health still has to write (status, labels of claims).
    scene.hold(QUIET);
    let position = scene.stage.cluster.audit_log().position()?;
    scene.hold(QUIET);
    let mut writes = scene.stage.operator_writes(position)?;
    writes.retain(|write| !write.is_event());
    match writes.first() {
        None => Ok(()),
        Some(first) => Err(DrillError::NotQuiet {
            count: writes.len(),
            seconds: QUIET.as_secs(),
            what: first.to_string(),
        }),
    }
}
