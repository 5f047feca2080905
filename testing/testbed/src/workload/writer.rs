//! Runs the `verify` writer and reader with the settings used for measurements.

use std::time::Duration;

use tokio::sync::{mpsc, watch};
use verify::{
    TableSnapshot, WorkloadConfig, connect_and_read_tables, create_set_table, record_history,
    run_write_workload,
};

use super::WorkloadError;
use super::arguments::{Probes, ReadArguments, RunArguments};

/// The resolution of write downtime measurements.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);
/// Limits pending probes while the server is unresponsive.
const MAX_CONCURRENT_PROBES: usize = 80;
const LOGIN_INTERVAL: Duration = Duration::from_millis(50);
const PATIENT_TIMEOUT: Duration = Duration::from_secs(30);
/// Allows a new Service endpoint to become reachable.
const SERVICE_TIMEOUT_SECONDS: u64 = 30;
const CONNECT_TIMEOUT_SECONDS: u64 = 10;

/// Writes until standard input closes or the time limit expires.
pub async fn run(arguments: &RunArguments) -> Result<(), WorkloadError> {
    let RunArguments {
        target,
        record,
        clients,
        pause_milliseconds,
        seconds_max,
        probes,
    } = arguments;
    let is_patient = *probes == Probes::Patient;
    let mut endpoint = target.endpoint();
    if is_patient {
        endpoint.timeouts.connect = PATIENT_TIMEOUT;
        endpoint.timeouts.statement = PATIENT_TIMEOUT;
    }
    let tables = target.tables();
    let within = Duration::from_secs(SERVICE_TIMEOUT_SECONDS);
    create_set_table(&endpoint, &tables.set, within).await?;
    let (sender, attempts) = mpsc::unbounded_channel();
    let path = record.clone();
    let keeping = tokio::task::spawn_blocking(move || record_history(Some(&path), None, attempts));
    let pause = Duration::from_millis(*pause_milliseconds);
    let (probe_interval, login_interval) = match probes {
        Probes::Concurrent => (PROBE_INTERVAL, None),
        Probes::WithLogins => (PROBE_INTERVAL, Some(LOGIN_INTERVAL)),
        Probes::Sparse => (PROBE_INTERVAL.max(pause), Some(LOGIN_INTERVAL.max(pause))),
        Probes::Patient => (PROBE_INTERVAL.max(pause), None),
    };
    let (set_pause, pause) = watch::channel(pause);
    let work = WorkloadConfig {
        endpoint,
        tables,
        clients: *clients,
        pause,
        probe_interval,
        max_concurrent_probes: if is_patient { 1 } else { MAX_CONCURRENT_PROBES },
        login_interval,
        first_id: 1,
        track_gtids: false,
    };
    let (stop, stopped) = watch::channel(false);
    let ending = async {
        follow_stdin(set_pause, Duration::from_secs(*seconds_max)).await;
        let _ = stop.send(true);
    };
    tokio::join!(run_write_workload(work, sender, stopped), ending);
    match keeping.await {
        Ok(kept) => {
            kept?;
            Ok(())
        }
        Err(source) => Err(WorkloadError::File {
            path: record.clone(),
            source: std::io::Error::other(source),
        }),
    }
}

/// Reads the whole table.
pub async fn read(arguments: &ReadArguments) -> Result<TableSnapshot, WorkloadError> {
    let ReadArguments { target } = arguments;
    let within = Duration::from_secs(CONNECT_TIMEOUT_SECONDS);
    Ok(connect_and_read_tables(&target.endpoint(), &target.tables(), within).await?)
}

/// Returns when standard input closes. Each line sets the pause, in milliseconds.
async fn follow_stdin(pause: watch::Sender<Duration>, longest: Duration) {
    let (ended, end) = tokio::sync::oneshot::channel();
    // A thread, as reading standard input cannot be cancelled.
    std::thread::spawn(move || {
        let lines = std::io::stdin().lines().map_while(Result::ok);
        for milliseconds in lines.filter_map(|line| line.parse().ok()) {
            pause.send_replace(Duration::from_millis(milliseconds));
        }
        let _ = ended.send(());
    });
    let _ = tokio::time::timeout(longest, end).await;
}
