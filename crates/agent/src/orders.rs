//! Validates and dispatches commands. Each must match this cluster and server, and must not be
//! older than the highest version seen (R2). The version is persisted before execution.

use std::{sync::Arc, time::Duration};

use gtid::Uuid;
use tokio::time::timeout;
use wire::{Act, Mysqld, Order, Outcome, Refusal, Reply, Volume};

use crate::{
    acts::{
        ActError, Hands, app, archives, catch_up, clone, discard, end, fence, follow, gated,
        initialise, level, peers, promote, running, serve, settings, trim,
    },
    agent::Agent,
    gate,
    volume::{durable, live_binlog::LiveBinlog, record::Told},
};

/// How long a command waits for the previous one to finish.
const TURN_BOUND: Duration = Duration::from_mins(1);

/// Limit for refreshing the server state after a command.
const LOOK_BOUND: Duration = Duration::from_secs(1);

/// Executes a command and returns its outcome with the resulting state.
pub(crate) async fn take(agent: &Arc<Agent>, order: Order) -> Reply {
    let stamp = order.stamp;
    let outcome = match in_turn(agent, &order).await {
        Ok(outcome) => outcome,
        Err(error) => Outcome::from(error),
    };
    log_outcome(&order, &outcome);
    if matches!(outcome, Outcome::Done | Outcome::Started) {
        agent.obeyed(stamp);
        agent.publish_stays(None);
        look(agent).await;
    }
    Reply {
        outcome,
        state: agent.state(),
    }
}

fn log_outcome(request: &Order, outcome: &Outcome) {
    let command = name(&request.act);
    let (version, epoch) = (request.stamp.version, request.stamp.epoch);
    match outcome {
        Outcome::Done => tracing::info!(command, version, epoch, "command completed"),
        Outcome::Started => tracing::info!(command, version, epoch, "command started"),
        Outcome::Refused { refusal, message } => {
            tracing::warn!(command, version, epoch, %refusal, error = message, "command refused");
        }
        Outcome::Failed { message } => {
            tracing::warn!(command, version, epoch, error = message, "command failed");
        }
    }
}

/// Queries mysqld so that the reply reflects the command's effect.
async fn look(agent: &Arc<Agent>) {
    let Some(running) = agent.running() else {
        return;
    };
    let looked = timeout(LOOK_BOUND, async {
        let mut hands = Hands::on(agent, &running).await?;
        hands.observe().await.map_err(ActError::from)
    });
    match looked.await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::debug!(%error, "failed to query mysqld after the command"),
        Err(_) => tracing::warn!("timed out querying mysqld after the command"),
    }
    running.poke.notify_one();
}

/// Runs commands one at a time. Fencing and killing bypass the queue, because the current command
/// may be blocked in mysqld.
async fn in_turn(agent: &Arc<Agent>, order: &Order) -> Result<Outcome, ActError> {
    match &order.act {
        Act::FenceSelf => {
            admit(agent, order)?;
            fence::fence_self(agent, order.stamp).await
        }
        Act::Kill => {
            admit(agent, order)?;
            Ok(end::kill(agent).await)
        }
        Act::Fence => {
            // Fencing has its own timeout and kills a hung mysqld.
            admit(agent, order)?;
            fence::fence(agent, order.stamp).await
        }
        Act::Initialise
        | Act::Clone { .. }
        | Act::Boot
        | Act::Resume
        | Act::RenewUuid
        | Act::Follow { .. }
        | Act::Admit { .. }
        | Act::CatchUp
        | Act::Promote { .. }
        | Act::SemiSync { .. }
        | Act::Open { .. }
        | Act::ServeReads
        | Act::OpenReads
        | Act::CloseReads
        | Act::Freeze { .. }
        | Act::Stop
        | Act::Trim { .. }
        | Act::Discard { .. }
        | Act::DiscardRelayLogs { .. }
        | Act::DropArchive { .. }
        | Act::EnsureApp
        | Act::PutBack { .. }
        | Act::Peers => {
            let Ok(_turn) = timeout(TURN_BOUND, agent.turn.lock()).await else {
                return Err(ActError::wrong_state(
                    "timed out after one minute waiting for another command to finish",
                ));
            };
            admit(agent, order)?;
            obey(agent, order).await
        }
    }
}

/// Rejects stale or misdirected commands (R2), then persists the version and topology.
fn admit(agent: &Agent, order: &Order) -> Result<(), ActError> {
    if order.cluster_uid != agent.options.cluster_uid {
        let message = format!(
            "this agent belongs to cluster {}",
            agent.options.cluster_uid
        );
        return Err(ActError::refused(Refusal::NotMe, message));
    }
    let checked = agent.amend_record(|record| {
        if order.stamp.version < record.seen.version {
            let message = format!(
                "the command was superseded by HA record version {}",
                record.seen.version
            );
            return Err(ActError::refused(Refusal::Stale, message));
        }
        meant_for(agent, order.uuid)?;
        if order.stamp.version > record.seen.version {
            record.seen = order.stamp;
            record.told = None;
            record.resumed = None;
        }
        if let Some(topology) = &order.topology {
            record.told = Some(Told {
                cluster_uid: order.cluster_uid.clone(),
                topology: topology.clone(),
            });
        }
        record.stopped = stopped(&order.act, record.stopped);
        record.peers.clone_from(&order.peers);
        record.acknowledge = order.acknowledge;
        Ok(())
    })?;
    checked.unwrap_or_else(|| Err(ActError::volume_not_ours()))
}

fn meant_for(agent: &Agent, uuid: Option<Uuid>) -> Result<(), ActError> {
    let state = agent.state();
    let ours = match (state.mysqld, state.volume) {
        (Mysqld::Running { server }, _) => Some(server.uuid),
        (Mysqld::Gated { .. } | Mysqld::Starting, Volume::Data { on_disk }) => {
            // During a rollback, auto.cnf may already be deleted.
            on_disk.uuid.or(on_disk.undo.map(|undo| undo.uuid))
        }
        (
            Mysqld::Gated { .. } | Mysqld::Starting,
            Volume::Locked | Volume::Empty | Volume::Partial { .. } | Volume::Unreadable { .. },
        ) => None,
    };
    if uuid == ours {
        return Ok(());
    }
    let show = |uuid: Option<Uuid>| uuid.map_or("none".to_owned(), |uuid| uuid.to_string());
    let message = format!(
        "server UUID mismatch: the command expects {}, this instance has {}",
        show(uuid),
        show(ours)
    );
    Err(ActError::refused(Refusal::NotMe, message))
}

/// A server stopped by a command must not restart autonomously (clustering.md, section 12).
fn stopped(act: &Act, before: bool) -> bool {
    match act {
        Act::Stop | Act::Kill => true,
        Act::Initialise | Act::Clone { .. } | Act::Boot | Act::Resume | Act::RenewUuid => false,
        Act::Follow { .. }
        | Act::Admit { .. }
        | Act::Fence
        | Act::FenceSelf
        | Act::CatchUp
        | Act::Promote { .. }
        | Act::SemiSync { .. }
        | Act::Open { .. }
        | Act::ServeReads
        | Act::OpenReads
        | Act::CloseReads
        | Act::Freeze { .. }
        | Act::Discard { .. }
        | Act::Trim { .. }
        | Act::DiscardRelayLogs { .. }
        | Act::DropArchive { .. }
        | Act::EnsureApp
        | Act::PutBack { .. }
        | Act::Peers => before,
    }
}

async fn obey(agent: &Arc<Agent>, order: &Order) -> Result<Outcome, ActError> {
    match &order.act {
        Act::Initialise => initialise::initialise(agent),
        Act::Clone { donor } => clone::clone(agent, donor),
        Act::Boot => boot(agent, order.stamp.version),
        Act::Resume => resume(agent, order),
        Act::RenewUuid => renew_uuid(agent, order.stamp.version),
        Act::Fence => fence::fence(agent, order.stamp).await,
        Act::FenceSelf => fence::fence_self(agent, order.stamp).await,
        Act::CatchUp => catch_up::catch_up(agent).await,
        Act::Kill => Ok(end::kill(agent).await),
        Act::Stop => Ok(end::stop(agent).await),
        Act::Trim { epoch, kept } => trim::trim(agent, order.stamp.version, *epoch, kept).await,
        Act::Discard { epoch, kept } => discard::discard(agent, *epoch, kept).await,
        Act::DropArchive {
            name,
            gtids,
            older_than_seconds,
        } => archives::drop(agent, name, gtids, *older_than_seconds).await,
        Act::Peers if agent.running().is_none() => Ok(Outcome::Done),
        Act::Follow { .. }
        | Act::Admit { .. }
        | Act::Promote { .. }
        | Act::SemiSync { .. }
        | Act::Open { .. }
        | Act::ServeReads
        | Act::OpenReads
        | Act::CloseReads
        | Act::Freeze { .. }
        | Act::DiscardRelayLogs { .. }
        | Act::EnsureApp
        | Act::PutBack { .. }
        | Act::Peers => by_statements(agent, order).await,
    }
}

/// Executes a command that needs a connection to mysqld.
async fn by_statements(agent: &Arc<Agent>, order: &Order) -> Result<Outcome, ActError> {
    let running = running(agent)?;
    let hands = &mut Hands::under(order.stamp, agent, &running).await?;
    let stamp = order.stamp;
    if let Act::Freeze {
        wait_milliseconds, ..
    } = &order.act
    {
        // Skip the account updates, which could block waiting for an acknowledgement.
        return serve::freeze(hands, Duration::from_millis(*wait_milliseconds)).await;
    }
    peers::apply(hands).await?;
    level::apply(hands).await?;
    match &order.act {
        Act::Follow { source, within } => follow::follow(hands, source, within).await,
        Act::Admit { source } => follow::admit(hands, *source).await,
        Act::Promote { until, k } => promote::promote(hands, until, *k).await,
        Act::SemiSync { k } => serve::semi_sync(hands, stamp, *k).await,
        Act::Open { k } => serve::open(hands, stamp, *k).await,
        Act::ServeReads => serve::serve_reads(hands).await,
        Act::OpenReads => serve::open_reads(hands).await,
        Act::CloseReads => serve::close_reads(hands).await,
        Act::DiscardRelayLogs { kept } => discard::discard_relay_logs(hands, kept).await,
        Act::EnsureApp => app::ensure(hands).await,
        Act::PutBack { settings } => settings::put_back(hands, settings).await,
        Act::Peers => {
            hands.observe().await?;
            Ok(Outcome::Done)
        }
        Act::Freeze { .. }
        | Act::Initialise
        | Act::Clone { .. }
        | Act::Boot
        | Act::Resume
        | Act::RenewUuid
        | Act::Fence
        | Act::FenceSelf
        | Act::CatchUp
        | Act::Kill
        | Act::Stop
        | Act::Trim { .. }
        | Act::DropArchive { .. }
        | Act::Discard { .. } => Err(ActError::refused(
            Refusal::Unknown,
            "internal error: the command was dispatched to the wrong handler",
        )),
    }
}

fn boot(agent: &Arc<Agent>, version: u64) -> Result<Outcome, ActError> {
    if agent.running().is_some() {
        return Ok(Outcome::Done);
    }
    may_boot(agent)?;
    gate::open(agent, version)?;
    Ok(Outcome::Done)
}

/// Deletes auto.cnf and starts mysqld. After a crash in between, the operator repeats the command
/// without a server UUID.
fn renew_uuid(agent: &Arc<Agent>, version: u64) -> Result<Outcome, ActError> {
    may_boot(agent)?;
    let file = agent.options.datadir.join("auto.cnf");
    durable::remove_file(&file).map_err(|source| ActError::Io {
        doing: "remove auto.cnf",
        source,
    })?;
    agent.refresh_volume(&LiveBinlog::default());
    gate::open(agent, version)?;
    Ok(Outcome::Done)
}

/// Requires a stopped mysqld, no running job and a complete data directory.
fn may_boot(agent: &Agent) -> Result<(), ActError> {
    gated(agent)?;
    let state = agent.state();
    if let Some(job) = state.job {
        return Err(ActError::wrong_state(format!(
            "a {} job is in progress: {}",
            job.kind, job.stage
        )));
    }
    if state.terminating {
        return Err(ActError::wrong_state("the Pod is being deleted"));
    }
    match state.volume {
        Volume::Data { on_disk } => match on_disk.undo {
            None => Ok(()),
            Some(undo) => {
                let message = format!(
                    "a transaction rollback on server {} is incomplete",
                    undo.uuid
                );
                Err(ActError::wrong_state(message))
            }
        },
        Volume::Empty | Volume::Partial { .. } => {
            Err(ActError::wrong_state("the volume contains no data"))
        }
        Volume::Unreadable { message } => Err(ActError::wrong_state(message)),
        Volume::Locked => Err(ActError::volume_not_ours()),
    }
}

fn resume(agent: &Arc<Agent>, order: &Order) -> Result<Outcome, ActError> {
    serve::not_fenced(&agent.state(), order.stamp)?;
    boot(agent, order.stamp.version)
}

/// The command's wire name, for logging.
fn name(act: &Act) -> &'static str {
    match act {
        Act::Initialise => "Initialise",
        Act::Clone { .. } => "Clone",
        Act::Boot => "Boot",
        Act::Resume => "Resume",
        Act::RenewUuid => "RenewUuid",
        Act::Follow { .. } => "Follow",
        Act::Admit { .. } => "Admit",
        Act::Fence => "Fence",
        Act::FenceSelf => "FenceSelf",
        Act::CatchUp => "CatchUp",
        Act::Promote { .. } => "Promote",
        Act::SemiSync { .. } => "SemiSync",
        Act::Open { .. } => "Open",
        Act::ServeReads => "ServeReads",
        Act::OpenReads => "OpenReads",
        Act::CloseReads => "CloseReads",
        Act::Freeze { .. } => "Freeze",
        Act::Kill => "Kill",
        Act::Stop => "Stop",
        Act::Trim { .. } => "Trim",
        Act::Discard { .. } => "Discard",
        Act::DiscardRelayLogs { .. } => "DiscardRelayLogs",
        Act::DropArchive { .. } => "DropArchive",
        Act::EnsureApp => "EnsureApp",
        Act::Peers => "Peers",
        Act::PutBack { .. } => "PutBack",
    }
}
