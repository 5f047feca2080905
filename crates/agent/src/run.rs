//! Agent startup, background tasks and signal handling. mysqld is started later, by a command or by
//! autonomous recovery.

use std::{
    convert::Infallible,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use tokio::{
    net::TcpListener,
    signal::unix::{SignalKind, signal},
    time::sleep,
};
use wire::{Volume, layout};

use crate::{
    acts::discard::prepare,
    agent::Agent,
    alone,
    certificate::{CertificateError, SubjectPattern},
    faults::ballast,
    flush,
    mysqld::{child::Children, slow_log},
    options::Options,
    probes, server,
    terminate::terminate,
    tls::{self, TlsError},
    volume::{
        archive::removal,
        durable, incarnation,
        live_binlog::LiveBinlog,
        lock::VolumeLock,
        record::{self, Record},
    },
};

const LOCK_RETRY: Duration = Duration::from_millis(500);
/// Interval for checking certificates, rollback archives and an unreadable volume.
const HOUSEKEEPING: Duration = Duration::from_secs(10);
/// Short, because the remaining space can fill up within seconds.
const ROOM: Duration = Duration::from_secs(1);

/// A fatal agent error.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RunError {
    #[error("failed to {doing}: {source}")]
    Io {
        doing: &'static str,
        source: io::Error,
    },
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// Runs the agent until SIGTERM or SIGINT has been handled.
pub(crate) async fn run(options: Options, level: logs::Level) -> Result<(), RunError> {
    let io = |doing| move |source| RunError::Io { doing, source };
    fs::create_dir_all(&options.run_dir).map_err(io("create the run directory"))?;
    let log_socket = options.log_socket();
    tokio::spawn(async move {
        if let Err(error) = logs::serve_on_socket(&log_socket, level).await {
            tracing::warn!(%error, "failed to serve the log level socket");
        }
    });
    slow_log::follow(&options);
    let subjects = SubjectPattern::read(&options.tls(layout::TLS_CERT))?;
    let children = Children::reap().map_err(io("install the SIGCHLD handler"))?;
    let incarnation = incarnation::read(&options.run_dir).map_err(io("read the incarnation"))?;
    let agent = Arc::new(Agent::new(options, children, subjects, incarnation));
    let mut terminations =
        signal(SignalKind::terminate()).map_err(io("install the SIGTERM handler"))?;
    let mut interrupts =
        signal(SignalKind::interrupt()).map_err(io("install the SIGINT handler"))?;
    let bind = agent.options.bind;
    let orders = server::bind(bind, agent.options.agent_port)
        .await
        .map_err(io("bind the agent port"))?;
    let probes = server::bind(bind, agent.options.probe_port)
        .await
        .map_err(io("bind the probe port"))?;
    tokio::spawn(own_volume(Arc::clone(&agent)));
    tokio::spawn(housekeeping(Arc::clone(&agent)));
    tokio::spawn(watch_room(Arc::clone(&agent)));
    let serving = serve(&agent, orders, probes);
    tokio::pin!(serving);
    tokio::select! {
        never = &mut serving => return Err(failed(never)),
        _ = terminations.recv() => {}
        _ = interrupts.recv() => {}
    }
    // Keep serving commands so that the operator can perform a switchover.
    tokio::select! {
        never = &mut serving => Err(failed(never)),
        () = terminate(&agent) => Ok(()),
    }
}

fn failed(serving: Result<Infallible, RunError>) -> RunError {
    match serving {
        Ok(never) => match never {},
        Err(error) => error,
    }
}

async fn serve(
    agent: &Arc<Agent>,
    orders: TcpListener,
    probes: TcpListener,
) -> Result<Infallible, RunError> {
    tokio::select! {
        never = server::serve(Arc::clone(agent), orders) => Ok(never?),
        never = probes::serve(Arc::clone(agent), probes) => Ok(never),
    }
}

/// Locks and scans the volume, then runs autonomous recovery.
async fn own_volume(agent: Arc<Agent>) {
    let lock = loop {
        match VolumeLock::take(&agent.options.agent_dir) {
            Ok(Some(lock)) => break lock,
            Ok(None) => tracing::warn!("data volume is locked by another process; retrying"),
            Err(error) => {
                tracing::error!(%error, "failed to lock the data volume");
                agent.publish(|state| {
                    state.volume = Volume::Unreadable {
                        message: error.to_string(),
                    }
                });
            }
        }
        sleep(LOCK_RETRY).await;
    };
    tokio::spawn(flush::watch(Arc::clone(&agent)));
    let record = read_record(&agent).await;
    clear(&agent.options);
    agent.adopt_record(record);
    agent.refresh_volume(&LiveBinlog::default());
    prepare(&agent);
    tokio::spawn(read_again(Arc::clone(&agent)));
    alone::watch(Arc::clone(&agent)).await;
    // Hold the lock until the process exits.
    std::future::pending::<()>().await;
    drop(lock);
}

/// Retries until the record is readable, logging each new error. Commands are refused until then.
async fn read_record(agent: &Agent) -> Record {
    let mut told = String::new();
    loop {
        let message = match Record::read(&agent.options.agent_dir) {
            Ok(record) => return record,
            Err(error) => error.to_string(),
        };
        if message != told {
            tracing::error!(error = message, "failed to read the agent record");
            told.clone_from(&message);
            agent.publish(|state| state.volume = Volume::Unreadable { message });
        }
        sleep(LOCK_RETRY).await;
    }
}

/// Rescans an unreadable volume in case the storage has recovered. Commands are refused in that
/// state, so nothing else would trigger a scan.
async fn read_again(agent: Arc<Agent>) {
    loop {
        sleep(HOUSEKEEPING).await;
        let _turn = agent.turn.lock().await;
        let is_unreadable = matches!(agent.state().volume, Volume::Unreadable { .. });
        if !is_unreadable || agent.running().is_some() || agent.state().job.is_some() {
            continue;
        }
        let reader = Arc::clone(&agent);
        let reading = move || reader.refresh_volume(&LiveBinlog::default());
        if let Err(error) = tokio::task::spawn_blocking(reading).await {
            tracing::error!(%error, "failed to rescan the data volume");
        }
    }
}

/// Removes temporary files left by a previous agent process.
fn clear(options: &Options) {
    for directory in [
        options.pristine(),
        options.incoming(),
        options.agent_dir.join("discarded"),
        options.agent_dir.join(removal::DROPPED),
    ] {
        if let Err(error) = durable::remove_directory(&directory) {
            tracing::warn!(%error, directory = %directory.display(), "failed to remove temporary directory");
        }
    }
    ballast::clear(options);
    // Without a data directory the rollback is complete. A stale marker would be applied to the
    // next data directory.
    let gone =
        fs::metadata(&options.datadir).is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
    if gone && let Err(error) = record::remove_undo(&options.agent_dir) {
        tracing::error!(%error, "failed to remove a stale rollback marker");
    }
}

/// Runs as a separate task, because SQL blocks on a full disk and `statvfs` can block on a failing
/// one.
async fn watch_room(agent: Arc<Agent>) {
    loop {
        sleep(ROOM).await;
        let looking = Arc::clone(&agent);
        let looked = tokio::task::spawn_blocking(move || looking.refresh_disk()).await;
        if let Err(error) = looked {
            tracing::error!(%error, "failed to check disk space");
        }
    }
}

/// Refreshes the rollback archive list and makes mysqld reload renewed certificates.
async fn housekeeping(agent: Arc<Agent>) {
    let mut certificates = tls::changed_at(&agent.options);
    loop {
        sleep(HOUSEKEEPING).await;
        if agent.record().is_some() {
            agent.refresh_archives();
        }
        let changed_at = tls::changed_at(&agent.options);
        if changed_at == certificates {
            continue;
        }
        let Some(running) = agent.running() else {
            certificates = changed_at;
            continue;
        };
        match running
            .orders
            .lock()
            .await
            .run("ALTER INSTANCE RELOAD TLS")
            .await
        {
            Ok(()) => certificates = changed_at,
            Err(error) => tracing::warn!(%error, "failed to reload mysqld's TLS certificates"),
        }
    }
}

/// Copies this executable to the volume shared with the mysqld container.
pub(crate) fn install(destination: &Path) -> io::Result<PathBuf> {
    let target = if destination.is_dir() {
        destination.join("katazuke")
    } else {
        destination.to_owned()
    };
    let temporary = target.with_extension("tmp");
    fs::copy(std::env::current_exe()?, &temporary)?;
    fs::rename(&temporary, &target)?;
    Ok(target)
}
