//! The agent: PID 1 of the mysqld container and mysqld's parent. It holds the
//! start gate, obeys the operator's orders, and says what it sees. It must stay
//! tiny and must not panic: when it ends, so does mysqld. It never decides what
//! a cluster should do, and it never talks to Kubernetes.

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
    // mysql_async asks for the process's provider; set twice is the same one.
    let _same = rustls::crypto::ring::default_provider().install_default();
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .worker_threads(3)
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!(%error, "no runtime");
            return ExitCode::FAILURE;
        }
    };
    let ended = runtime.block_on(run::run(options, level));
    runtime.shutdown_background();
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(%error, "the agent ends");
            ExitCode::FAILURE
        }
    }
}

/// Copies the running program to `destination`, a directory or a file name.
pub fn install(destination: &Path) -> ExitCode {
    logs::start(&logs::Options::default());
    match run::install(destination) {
        Ok(target) => {
            tracing::info!(target_file = %target.display(), "installed");
            ExitCode::SUCCESS
        }
        Err(error) => {
            tracing::error!(%error, destination = %destination.display(), "not installed");
            ExitCode::FAILURE
        }
    }
}

/// What the start gate reads of a data directory while mysqld does not run.
pub fn facts_on_disk(datadir: &Path, agent_dir: &Path) -> wire::Volume {
    volume::on_disk::volume(
        datadir,
        agent_dir,
        &volume::live_binlog::LiveBinlog::default(),
        &gtid::GtidSet::default(),
    )
    .volume
}

/// A poisoned lock still holds whole values here: nothing panics between writes.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
