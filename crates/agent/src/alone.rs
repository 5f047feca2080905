//! Autonomous recovery after ten seconds without an operator (clustering.md, section 12).
//!
//! Polls the peers and runs the step chosen by the core crate, under the persisted HA record
//! version. Does nothing while an operator is connected or a command is running.

mod ask;
mod testify;

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use futures::future::join_all;
use katazuke_core::{
    alone::{
        ALONE_AFTER_MILLISECONDS, Files, Mine, Myself, Mysqld as Own, Peer, Step, Told, decide,
        whom_to_ask,
    },
    observed::Access,
    record::{Member, Ordinal},
};
use tokio::time::sleep;
use wire::{AgentState, Mysqld, Server, Stamp, Topology, Volume};

pub(crate) use testify::testify;

use crate::{
    acts::{ActError, Hands, running, serve},
    agent::Agent,
    gate,
    volume::record::{Record, Resumed},
};

const ALONE_AFTER: Duration = Duration::from_millis(ALONE_AFTER_MILLISECONDS);
const LOOK: Duration = Duration::from_millis(500);
/// Delay before retrying a failed start of mysqld.
const RESTART_AFTER: Duration = Duration::from_secs(30);

/// Runs for the lifetime of the agent. Requires the volume lock.
pub(crate) async fn watch(agent: Arc<Agent>) {
    let mut booted: Option<Instant> = None;
    loop {
        sleep(LOOK).await;
        if agent.audience.silence() >= ALONE_AFTER {
            look(&agent, &mut booted).await;
        }
    }
}

async fn look(agent: &Arc<Agent>, booted: &mut Option<Instant>) {
    let Some(me) = myself(agent) else { return };
    let peers = ask_all(agent, &whom_to_ask(&me)).await;
    // An operator may have connected or sent a command while the peers were queried.
    let Ok(_turn) = agent.turn.try_lock() else {
        return;
    };
    let (Some(me), true) = (myself(agent), agent.audience.silence() >= ALONE_AFTER) else {
        return;
    };
    let step = decide(&me, &peers);
    if step == Step::Boot && restarts_too_soon(&agent.state(), *booted) {
        return;
    }
    let stays = match &step {
        Step::Stay(why) => Some(why.clone()),
        Step::Nothing | Step::Boot | Step::SemiSync { .. } | Step::Open { .. } => None,
    };
    tell(agent, stays);
    if step == Step::Boot {
        *booted = Some(Instant::now());
    }
    if let Err(error) = perform(agent, &step).await {
        let step = step_name(&step);
        tracing::warn!(step, %error, "autonomous recovery step failed");
    }
}

fn step_name(step: &Step) -> &'static str {
    match step {
        Step::Nothing | Step::Stay(_) => "wait",
        Step::Boot => "start mysqld",
        Step::SemiSync { .. } => "configure semi-sync",
        Step::Open { .. } => "enable writes",
    }
}

fn restarts_too_soon(state: &AgentState, booted: Option<Instant>) -> bool {
    let failed = matches!(
        &state.mysqld,
        Mysqld::Gated { last_exit: Some(exit) } if exit.failed_starts > 0
    );
    failed && booted.is_some_and(|booted| booted.elapsed() < RESTART_AFTER)
}

/// Publishes why recovery is blocked, and logs the reason when it changes.
fn tell(agent: &Agent, stays: Option<String>) {
    let before = agent.state().alone.and_then(|alone| alone.stays);
    if let Some(why) = stays.as_ref().filter(|_| before != stays) {
        tracing::warn!(
            reason = why,
            "no operator is connected; mysqld cannot resume autonomously"
        );
    }
    agent.publish_stays(stays);
}

async fn perform(agent: &Arc<Agent>, step: &Step) -> Result<(), ActError> {
    let stamp = agent.record().ok_or_else(ActError::volume_not_ours)?.seen;
    match step {
        Step::Nothing | Step::Stay(_) => Ok(()),
        Step::Boot => {
            tracing::warn!(
                version = stamp.version,
                "no operator is connected; starting mysqld"
            );
            gate::open(agent, stamp.version)
        }
        Step::SemiSync { k } => {
            let running = running(agent)?;
            let mut hands = Hands::under(stamp, agent, &running).await?;
            serve::semi_sync(&mut hands, stamp, *k).await.map(drop)
        }
        Step::Open { k } => open(agent, stamp, *k).await,
    }
}

/// Enables writes. Persists that fact first, so that it is reported even after a crash.
async fn open(agent: &Arc<Agent>, stamp: Stamp, k: u32) -> Result<(), ActError> {
    let running = running(agent)?;
    let mut hands = Hands::under(stamp, agent, &running).await?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let at_seconds = now.map(|since| since.as_secs()).unwrap_or_default();
    agent.amend_record(|record| record.resumed = Some(Resumed { stamp, at_seconds }))?;
    serve::open(&mut hands, stamp, k).await?;
    tracing::warn!(
        version = stamp.version,
        epoch = stamp.epoch,
        "no operator is connected; primary resumed writes autonomously"
    );
    Ok(())
}

/// Returns `None` if the record is not loaded or an instance name cannot be parsed.
fn myself(agent: &Agent) -> Option<Myself> {
    let record = agent.record()?;
    let state = agent.state();
    let told = match &record.told {
        Some(told) => Some(as_told(record.seen, &told.topology)?),
        None => None,
    };
    Some(Myself {
        ordinal: ordinal(&agent.options.instance)?,
        held: held(agent, &record, &state),
        told,
        fenced_version: record.self_fenced.map(|fence| fence.version),
        mysqld: mine(&state),
    })
}

fn held(agent: &Agent, record: &Record, state: &AgentState) -> Option<String> {
    if let Some(told) = &record.told
        && told.cluster_uid != agent.options.cluster_uid
    {
        return Some(format!(
            "its volume belongs to cluster {}",
            told.cluster_uid
        ));
    }
    if state.terminating {
        return Some("its Pod is being deleted".to_owned());
    }
    if let Some(job) = &state.job {
        return Some(format!("a {} job is in progress: {}", job.kind, job.stage));
    }
    record
        .stopped
        .then(|| "the operator stopped mysqld and has not restarted it".to_owned())
}

fn mine(state: &AgentState) -> Mine {
    match (&state.mysqld, &state.volume) {
        (Mysqld::Starting, _) => Mine::Starting,
        (Mysqld::Running { server }, _) => Mine::Running(own(server)),
        (Mysqld::Gated { .. }, Volume::Data { on_disk }) => match &on_disk.undo {
            None => Mine::Gated(Files {
                uuid: on_disk.uuid,
                binlog: on_disk.binlog.clone(),
            }),
            Some(undo) => Mine::Unfit(format!(
                "a transaction rollback on server {} is incomplete",
                undo.uuid
            )),
        },
        (Mysqld::Gated { .. }, Volume::Locked) => Mine::Unfit("its volume is locked".to_owned()),
        (Mysqld::Gated { .. }, Volume::Empty | Volume::Partial { .. }) => {
            Mine::Unfit("its volume contains no data".to_owned())
        }
        (Mysqld::Gated { .. }, Volume::Unreadable { message }) => Mine::Unfit(message.clone()),
    }
}

fn own(server: &Server) -> Own {
    Own {
        uuid: server.uuid,
        written: server.executed.union(&server.last_binlog_gtids),
        // Use the host, because a source has no UUID until the first connection.
        follows: server
            .replication
            .as_ref()
            .map(|replication| replication.host.clone()),
        access: match (server.read_only, server.offline) {
            (true, true) => Access::Closed,
            (true, false) => Access::Reads,
            (false, false) => Access::Writes,
            (false, true) => Access::Opening,
        },
        semi_sync: server.semi_sync.enabled.then_some(server.semi_sync.k),
    }
}

fn as_told(seen: Stamp, topology: &Topology) -> Option<Told> {
    let member = |member: &wire::Member| {
        Some(Member {
            ordinal: ordinal(&member.instance)?,
            uuid: member.uuid,
            incarnation: member.incarnation.clone(),
        })
    };
    let primary = match &topology.primary {
        Some(primary) => Some(member(primary)?),
        None => None,
    };
    Some(Told {
        version: seen.version,
        epoch: seen.epoch,
        instances: topology.instances,
        primary,
        k: topology.k,
        ackers: topology
            .ackers
            .iter()
            .map(member)
            .collect::<Option<Vec<_>>>()?,
        watermark: topology.watermark.clone(),
        transition: topology.transition.clone(),
    })
}

/// The number in `<cluster>-<ordinal>`.
fn ordinal(instance: &str) -> Option<Ordinal> {
    let (_, number) = instance.rsplit_once('-')?;
    number.parse().ok().map(Ordinal)
}

/// Returns the status of the peers that respond in time.
async fn ask_all(agent: &Agent, whom: &[Ordinal]) -> BTreeMap<Ordinal, Peer> {
    let told = agent.record().and_then(|record| record.told);
    let members = told.map(|told| told.topology.ackers).unwrap_or_default();
    let asked = members.iter().filter_map(|member| {
        let of = ordinal(&member.instance).filter(|of| whom.contains(of))?;
        Some(async move {
            match ask::ask(&agent.options, member).await {
                Ok(peer) => Some((of, peer)),
                Err(error) => {
                    tracing::info!(instance = member.instance, %error, "failed to query peer agent");
                    None
                }
            }
        })
    });
    join_all(asked).await.into_iter().flatten().collect()
}
