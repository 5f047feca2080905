//! Runs the `verify` writer and reader with the settings used for measurements.

use std::time::Duration;

use tokio::sync::{mpsc, watch};
use verify::{Reading, Work, keep_record, make_set, read_back, write};

use super::WorkloadError;
use super::arguments::{ReadArguments, RunArguments};

/// The resolution of write downtime measurements.
const PROBE_EVERY: Duration = Duration::from_millis(20);
/// Limits pending probes while the server is unresponsive.
const PROBES_AT_ONCE: usize = 80;
/// Allows a new Service endpoint to become reachable.
const REACHED_SECONDS_MAX: u64 = 30;
const CONNECT_SECONDS_MAX: u64 = 10;

/// Writes until standard input closes or the time limit expires.
pub async fn run(arguments: &RunArguments) -> Result<(), WorkloadError> {
    let RunArguments {
        target,
        record,
        clients,
        pause_milliseconds,
        seconds_max,
    } = arguments;
    let (endpoint, tables) = (target.endpoint(), target.tables());
    let within = Duration::from_secs(REACHED_SECONDS_MAX);
    make_set(&endpoint, &tables.set, within).await?;
    let (sender, attempts) = mpsc::unbounded_channel();
    let path = record.clone();
    let keeping = tokio::task::spawn_blocking(move || keep_record(Some(&path), None, attempts));
    let work = Work {
        endpoint,
        tables,
        clients: *clients,
        pause: Duration::from_millis(*pause_milliseconds),
        probe_every: PROBE_EVERY,
        probes_at_once: PROBES_AT_ONCE,
        first_id: 1,
        gtids: false,
    };
    let (stop, stopped) = watch::channel(false);
    let ending = async {
        wait_for_the_end(Duration::from_secs(*seconds_max)).await;
        let _ = stop.send(true);
    };
    tokio::join!(write(work, sender, stopped), ending);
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
pub async fn read(arguments: &ReadArguments) -> Result<Reading, WorkloadError> {
    let ReadArguments { target } = arguments;
    let within = Duration::from_secs(CONNECT_SECONDS_MAX);
    Ok(read_back(&target.endpoint(), &target.tables(), within).await?)
}

async fn wait_for_the_end(longest: Duration) {
    let (ended, end) = tokio::sync::oneshot::channel();
    // A thread, as reading standard input cannot be cancelled.
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        let _ = ended.send(());
    });
    let _ = tokio::time::timeout(longest, end).await;
}
