//! `PutBack`: reverts forced variables to their required values. Other variables are refused.

use wire::{Acknowledge, Outcome};

use super::{ActError, Hands, promote::stop_applier};
use crate::{
    agent::Running,
    lock,
    mysqld::settings::{forced, is_dynamic},
    sql::{observe, session::text},
};

/// A forced variable and its value.
type Setting = (&'static str, String);

/// Variables that block writes. `read_only` is last because it outlasts `super_read_only`.
const CLOSED_BY: [&str; 2] = ["super_read_only", "read_only"];

/// The variable values required now. A writable primary must also stay writable, because the
/// operator would not treat a manual `read_only` as a failure.
pub(crate) fn wanted(running: &Running, level: Acknowledge) -> Vec<Setting> {
    let mut wanted = forced(level);
    if lock(&running.facts).is_open() {
        wanted.extend(CLOSED_BY.map(|name| (name, "0".to_owned())));
    }
    wanted
}

/// Validates all names, then reverts the variables.
pub(crate) async fn put_back(
    hands: &mut Hands<'_>,
    settings: &[String],
) -> Result<Outcome, ActError> {
    let record = hands.agent.record().ok_or_else(ActError::volume_not_ours)?;
    let forced = wanted(hands.running, record.acknowledge);
    let mut wanted = settings
        .iter()
        .map(|name| lookup(name, &forced))
        .collect::<Result<Vec<_>, _>>()?;
    // `gtid_mode=ON` requires `enforce_gtid_consistency`, so set it last.
    wanted.sort_by_key(|(name, _)| *name == "gtid_mode");
    for (name, value) in &wanted {
        set(hands, name, value).await?;
    }
    let drift = observe::drift(&mut hands.session, &forced).await?;
    lock(&hands.running.facts).drift.clone_from(&drift);
    hands.observe().await?;
    match drift.iter().find(|drift| settings.contains(&drift.name)) {
        None => Ok(Outcome::Done),
        Some(drift) => Err(ActError::NotReached(format!(
            "{} was changed to {} again (required: {}); another client is setting it",
            drift.name, drift.have, drift.want
        ))),
    }
}

fn lookup(name: &str, forced: &[Setting]) -> Result<Setting, ActError> {
    let known = forced.iter().find(|(known, _)| *known == name);
    let known = known.ok_or_else(|| {
        ActError::wrong_state(format!("{name} is not a variable enforced by the operator"))
    })?;
    match is_dynamic(name) {
        true => Ok(known.clone()),
        false => Err(ActError::wrong_state(format!(
            "{name} is not dynamic; changing it requires a restart"
        ))),
    }
}

async fn set(hands: &mut Hands<'_>, name: &str, value: &str) -> Result<(), ActError> {
    // `persisted_globals_load` is off, but a manually started mysqld would load the value.
    hands
        .session
        .run(&format!("RESET PERSIST IF EXISTS {name}"))
        .await?;
    match name {
        "gtid_mode" => gtid_mode(hands).await,
        "binlog_format" | "replica_preserve_commit_order" => {
            between_applications(hands, name, value).await
        }
        "init_replica" => Ok(hands.session.run("SET GLOBAL init_replica=''").await?),
        _ => Ok(hands
            .session
            .run(&format!("SET GLOBAL {name}={value}"))
            .await?),
    }
}

/// MySQL only allows `gtid_mode` to change one step at a time.
async fn gtid_mode(hands: &mut Hands<'_>) -> Result<(), ActError> {
    const STEPS: [&str; 4] = ["OFF", "OFF_PERMISSIVE", "ON_PERMISSIVE", "ON"];
    let rows = hands
        .session
        .rows("SELECT @@global.gtid_mode AS mode")
        .await?;
    let mode = rows.first().and_then(|row| text(row, "mode"));
    let later = STEPS
        .iter()
        .skip_while(|step| Some(**step) != mode.as_deref());
    for step in later.skip(1) {
        hands
            .session
            .run(&format!("SET GLOBAL gtid_mode={step}"))
            .await?;
    }
    Ok(())
}

/// Sets a variable that requires a stopped applier, then restarts the applier if it was running. If
/// this is interrupted, the next `Follow` command restarts it.
async fn between_applications(
    hands: &mut Hands<'_>,
    name: &str,
    value: &str,
) -> Result<(), ActError> {
    let server = hands.observe().await?;
    let ran = server.replication.is_some_and(|r| r.applier);
    if ran {
        stop_applier(hands).await?;
    }
    let set = hands
        .session
        .run(&format!("SET GLOBAL {name}={value}"))
        .await;
    if ran {
        hands.session.run("START REPLICA SQL_THREAD").await?;
    }
    Ok(set?)
}
