//! The writer of the demo and the tests: the shared one, as long as standard input
//! is open, at the pace that their figures are made with.

use std::time::Duration;

use tokio::sync::{mpsc, watch};
use verify::{Reading, Work, keep_record, make_set, read_back, write};

use super::WorkloadError;
use super::arguments::{ReadArguments, RunArguments};

/// One attempt to measure per tick.
const PROBE_EVERY: Duration = Duration::from_millis(20);
/// As many as can wait at once when nothing answers.
const PROBES_AT_ONCE: usize = 80;
/// Until a Service that has just got its endpoint is reached.
const REACHED_SECONDS_MAX: u64 = 30;
const CONNECT_SECONDS_MAX: u64 = 10;

/// Writes until standard input ends or the time is over.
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
