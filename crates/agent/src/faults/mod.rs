//! Fault injection for game days. One fault is active at a time, and it targets a specific mysqld
//! process. Its expiry timer starts before injection, so it is reverted even if the game day
//! controller fails.

pub(crate) mod ballast;
mod brown_out;
mod link;
mod settings;

use std::{
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{Json, Router, body::Bytes, extract::State, routing::post};
use nix::sys::signal::Signal;
use tokio::time::{Instant, sleep, sleep_until};
use wire::{
    FAULT_SECONDS_MAX, Fault, FaultReply, FaultRequest, Faults, Injection, Outcome, Refusal, layout,
};

use crate::{
    acts::ActError,
    agent::{Agent, Running},
    lock,
};

const AGAIN: Duration = Duration::from_secs(1);
/// How often to check that fault injection is still enabled.
const CONSENT: Duration = Duration::from_secs(1);

/// Injects, tracks and reverts faults.
#[derive(Debug)]
struct Breaker {
    agent: Arc<Agent>,
    /// Distinguishes agent processes, because PIDs are reused after a container restart.
    life: uuid::Uuid,
    broken: Mutex<Broken>,
    /// Held while injecting or reverting, so that a late step cannot reapply a finished fault.
    at_work: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct Broken {
    active: Option<Active>,
    /// IDs of finished faults. A game day has only a few.
    over: Vec<String>,
    /// Finished faults whose variable changes the operator did not revert.
    neglected: Vec<String>,
}

#[derive(Debug, Clone)]
struct Active {
    id: String,
    fault: Fault,
    until: Instant,
    /// The target process.
    running: Arc<Running>,
}

/// Routes for the game day controller.
pub(crate) fn router(agent: Arc<Agent>) -> Router {
    let breaker = Breaker {
        agent,
        life: uuid::Uuid::new_v4(),
        broken: Mutex::default(),
        at_work: tokio::sync::Mutex::default(),
    };
    Router::new()
        .route(wire::PATH_FAULTS, post(take))
        .with_state(Arc::new(breaker))
}

async fn take(State(breaker): State<Arc<Breaker>>, body: Bytes) -> Json<FaultReply> {
    let taken = match serde_json::from_slice(&body) {
        Ok(request) => {
            // Use a separate task, so that a client disconnect cannot cancel the operation midway.
            let worker = Arc::clone(&breaker);
            let answered = tokio::spawn(async move { answer(&worker, request).await }).await;
            answered.unwrap_or_else(|error| {
                Err(ActError::Io {
                    doing: "inject or revert the fault",
                    source: io::Error::other(error),
                })
            })
        }
        Err(error) => Err(ActError::refused(Refusal::Unknown, error.to_string())),
    };
    let outcome = match taken {
        Ok(()) => Outcome::Done,
        Err(error) => {
            tracing::warn!(%error, "game day fault request failed");
            Outcome::from(error)
        }
    };
    let faults = breaker.tell();
    Json(FaultReply { outcome, faults })
}

async fn answer(breaker: &Arc<Breaker>, request: FaultRequest) -> Result<(), ActError> {
    match request {
        FaultRequest::Look => Ok(()),
        FaultRequest::Undo => breaker.undo_now().await,
        FaultRequest::Inject(injection) => inject(breaker, injection).await,
    }
}

async fn inject(breaker: &Arc<Breaker>, injection: Injection) -> Result<(), ActError> {
    let Injection {
        id,
        cluster_uid,
        server,
        fault,
    } = injection;
    let Some(running) = breaker.meant(&cluster_uid, &server) else {
        let message = format!(
            "the target mysqld process {server} of cluster {cluster_uid} is not running here"
        );
        return Err(ActError::refused(Refusal::NotMe, message));
    };
    if breaker.agent.state().terminating {
        return Err(ActError::wrong_state("the Pod is being deleted"));
    }
    let lasts = fault.seconds();
    if lasts > FAULT_SECONDS_MAX {
        let message =
            format!("fault duration {lasts} s exceeds the maximum of {FAULT_SECONDS_MAX} s");
        return Err(ActError::wrong_state(message));
    }
    let active = Active {
        id,
        fault,
        until: Instant::now() + Duration::from_secs(lasts.into()),
        running,
    };
    if !breaker.begin(active.clone())? {
        return Ok(());
    }
    let fault_json = serde_json::to_string(&fault).unwrap_or_default();
    tracing::warn!(
        id = active.id,
        fault = fault_json,
        "injecting game day fault"
    );
    if lasts > 0 {
        tokio::spawn(undo_in_time(Arc::clone(breaker), active.clone()));
    }
    let broken = break_it(breaker, &active).await;
    if lasts == 0 || broken.is_err() {
        breaker.undo_until_done(&active).await;
    }
    if broken.is_err() {
        breaker.never_was(&active.id);
    }
    broken
}

async fn break_it(breaker: &Arc<Breaker>, active: &Active) -> Result<(), ActError> {
    let _at_work = breaker.at_work.lock().await;
    if !breaker.is_active(active) {
        return Ok(());
    }
    let (agent, running) = (&breaker.agent, &active.running);
    match active.fault {
        Fault::Kill => drop(running.child.kill().await),
        Fault::Stop => running.child.signal(Signal::SIGTERM),
        Fault::Freeze { .. } => running.child.signal(Signal::SIGSTOP),
        Fault::Slow { .. } => {
            tokio::spawn(brown_out::go_on(Arc::clone(breaker), active.clone()));
        }
        Fault::Fill {
            percent,
            volume_bytes,
            ..
        } => {
            let options = agent.options.clone();
            let filling = move || ballast::fill(&options, percent, volume_bytes);
            let filled = tokio::task::spawn_blocking(filling).await;
            filled.map_err(|error| ActError::Io {
                doing: "fill the volume",
                source: io::Error::other(error),
            })??;
        }
        Fault::Silence { .. } => agent.audience.ignore(),
        Fault::Cut { .. } => link::cut(agent, running).await?,
        Fault::Change { .. } => {
            settings::change(agent, running).await?;
            tokio::spawn(settings::until_put_back(
                Arc::clone(breaker),
                active.clone(),
            ));
        }
    }
    Ok(())
}

/// Reverts the fault when it expires or when the game day certificate is removed, after which the
/// controller can no longer request that.
async fn undo_in_time(breaker: Arc<Breaker>, active: Active) {
    while Instant::now() < active.until && breaker.is_active(&active) && breaker.is_armed() {
        sleep_until(active.until.min(Instant::now() + CONSENT)).await;
    }
    breaker.undo_until_done(&active).await;
}

impl Breaker {
    fn name(&self, running: &Running) -> String {
        format!("{}/{}", self.life, running.child.pid())
    }

    fn living(&self) -> Option<Arc<Running>> {
        let running = self.agent.running();
        running.filter(|running| running.child.ended().is_none())
    }

    fn meant(&self, cluster_uid: &str, server: &str) -> Option<Arc<Running>> {
        let living = self.living().filter(|running| self.name(running) == server);
        living.filter(|_| self.agent.options.cluster_uid == cluster_uid)
    }

    fn tell(&self) -> Faults {
        let server = self.living().map(|running| self.name(&running));
        let broken = lock(&self.broken);
        let active = broken.active.iter();
        Faults {
            server,
            active: active.map(|active| active.id.clone()).collect(),
            over: broken.over.clone(),
            neglected: broken.neglected.clone(),
            unwilling: None,
        }
    }

    /// Registers the fault. Returns `false` if it is already active or finished.
    fn begin(&self, begun: Active) -> Result<bool, ActError> {
        let mut broken = lock(&self.broken);
        if broken.over.contains(&begun.id) {
            return Ok(false);
        }
        match &broken.active {
            Some(active) if active.id == begun.id => Ok(false),
            Some(other) => Err(ActError::wrong_state(format!(
                "fault {} is still active",
                other.id
            ))),
            None => {
                broken.active = Some(begun);
                Ok(true)
            }
        }
    }

    async fn undo_now(&self) -> Result<(), ActError> {
        let active = lock(&self.broken).active.clone();
        match active {
            Some(active) => self.undo(&active).await,
            None => Ok(()),
        }
    }

    fn is_armed(&self) -> bool {
        self.agent.options.tls(layout::TLS_GAMEDAY).exists()
    }

    /// Forgets a failed injection. Reporting it as finished would imply that it took effect.
    fn never_was(&self, id: &str) {
        let mut broken = lock(&self.broken);
        broken.over.retain(|over| over != id);
        broken.neglected.retain(|neglected| neglected != id);
    }

    fn is_active(&self, active: &Active) -> bool {
        let broken = lock(&self.broken);
        let present = broken.active.as_ref();
        present.is_some_and(|present| present.id == active.id)
    }

    async fn undo_until_done(&self, active: &Active) {
        while self.is_active(active) {
            if let Err(error) = self.undo(active).await {
                tracing::error!(%error, id = active.id, "failed to revert game day fault; retrying");
                sleep(AGAIN).await;
            }
        }
    }

    /// Does nothing if already reverted, because another fault may be active by now.
    async fn undo(&self, active: &Active) -> Result<(), ActError> {
        let _at_work = self.at_work.lock().await;
        if !self.is_active(active) {
            return Ok(());
        }
        let (agent, running) = (&self.agent, &active.running);
        let mut is_neglected = false;
        match active.fault {
            Fault::Kill | Fault::Stop => {}
            Fault::Freeze { .. } | Fault::Slow { .. } => running.child.signal(Signal::SIGCONT),
            Fault::Fill { .. } => {
                let options = agent.options.clone();
                let removed = tokio::task::spawn_blocking(move || ballast::remove(&options)).await;
                let removed = removed.map_err(io::Error::other).flatten();
                removed.map_err(|source| ActError::Io {
                    doing: "remove the ballast file",
                    source,
                })?;
            }
            Fault::Silence { .. } => agent.audience.attend(),
            // Restarting mysqld restores its accounts and variables.
            Fault::Cut { .. } | Fault::Change { .. } if running.child.ended().is_some() => {}
            Fault::Cut { .. } => link::mend(agent, running).await?,
            Fault::Change { .. } => is_neglected = settings::put_back(agent, running).await?,
        }
        let mut broken = lock(&self.broken);
        if let Some(ended) = broken.active.take_if(|one| one.id == active.id) {
            tracing::warn!(id = ended.id, "reverted game day fault");
            if is_neglected {
                broken.neglected.push(ended.id.clone());
            }
            broken.over.push(ended.id);
        }
        Ok(())
    }
}
