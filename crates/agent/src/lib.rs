//! The agent runs as PID 1 of the mysqld container. It supervises mysqld, executes the operator's
//! commands and reports the instance's state. It has no access to the Kubernetes API. It must stay
//! small and must not panic, because mysqld exits with it.

mod acts;
mod agent;
mod alone;
mod archives;
mod audience;
#[cfg(test)]
mod baseline;
mod certificate;
mod client;
mod faults;
mod flush;
mod gate;
mod life;
mod metrics;
mod mysqld;
mod nudge;
mod options;
mod orders;
mod outsiders;
mod probes;
mod run;
mod server;
mod sql;
mod stall;
mod strictness;
mod terminate;
mod tls;
mod volume;

use std::{
    path::Path,
    process::ExitCode,
    sync::{Mutex, MutexGuard, PoisonError},
};

pub use archives::{ArchiveCommand, archive};
pub use client::{ClientCommand, client};
pub use mysqld::settings::forced_arguments;
pub use options::Options;

/// Runs the agent until SIGTERM.
pub fn main(options: Options) -> ExitCode {
    let level = logs::start(&options.log);
    // mysql_async needs a default crypto provider. An error means it is already installed.
    let _same = rustls::crypto::ring::default_provider().install_default();
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .worker_threads(3)
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!(%error, "failed to start the async runtime");
            return ExitCode::FAILURE;
        }
    };
    let ended = runtime.block_on(run::run(options, level));
    runtime.shutdown_background();
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(%error, "agent is exiting after a fatal error");
            ExitCode::FAILURE
        }
    }
}

/// Copies the running program to `destination`, a directory or a file name.
pub fn install(destination: &Path) -> ExitCode {
    logs::start(&logs::Options::default());
    match run::install(destination) {
        Ok(target) => {
            tracing::info!(target_file = %target.display(), "installed the agent binary");
            ExitCode::SUCCESS
        }
        Err(error) => {
            tracing::error!(%error, destination = %destination.display(), "failed to install the agent binary");
            ExitCode::FAILURE
        }
    }
}

/// Scans the data directory of a stopped mysqld.
pub fn facts_on_disk(datadir: &Path, agent_dir: &Path) -> wire::Volume {
    volume::on_disk::volume(
        datadir,
        agent_dir,
        &volume::live_binlog::LiveBinlog::default(),
        &gtid::GtidSet::default(),
    )
    .volume
}

/// Ignores poisoning, because no holder can panic partway through an update.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
