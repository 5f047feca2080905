//! One verification run: create the tables, write, read back, build the report and clean up. A new
//! run refuses to use or drop the tables of another run.

use std::time::Duration;

use tokio::sync::{mpsc, watch};

use super::ask::{AskError, chain};
use super::connect::{Endpoint, Whom};
use super::final_read::read_everywhere;
use super::keep::{KeepError, keep_record, read_record};
use super::options::{Options, OptionsError};
use super::record::History;
use super::report::{Report, judge};
use super::tables::{MAKING, Place, remove};
use super::wall_micros;
use super::writer::{Work, write};

/// `ER_TABLE_EXISTS_ERROR`.
const TABLE_EXISTS: u16 = 1050;

const PROBE_EVERY: Duration = Duration::from_millis(50);
/// Limits the probes in flight while the server is unresponsive.
const PROBES_AT_ONCE: usize = 40;

/// An error that prevents a report.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    /// The options are invalid.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The history could not be written or read.
    #[error(transparent)]
    Keep(#[from] KeepError),
    /// The history was not written by `katazuke verify`.
    #[error("the history does not name its tables; use a file written with --history")]
    NoPlace,
    /// A MySQL request failed.
    #[error(transparent)]
    Ask(#[from] AskError),
    /// The schema contains the tables of another run.
    #[error(
        "schema {schema} contains tables from another run; use a different --schema or, if that \
         run has finished, drop katazuke_verify_set, katazuke_verify_heads and \
         katazuke_verify_entries"
    )]
    Taken {
        /// The schema name.
        schema: String,
    },
}

/// Writes until the duration elapses or `stopped` becomes true, then verifies the writes.
pub async fn verify(
    options: &Options,
    stopped: watch::Receiver<bool>,
) -> Result<Report, VerifyError> {
    let (endpoint, instances) = options.endpoints()?;
    let settle = Duration::from_secs(options.settle_seconds);
    let former = options.check.as_deref().map(read_record).transpose()?;
    let place = match &former {
        Some(history) => history.place.clone().ok_or(VerifyError::NoPlace)?,
        None => claim(&endpoint, &options.schema, settle).await?,
    };
    let judged = async {
        let history = match former {
            Some(history) => history,
            None => write_all(options, &endpoint, &place, stopped).await?,
        };
        let tables = place.tables();
        let copies = read_everywhere(&endpoint, &instances, &history, &tables, settle).await;
        Ok(judge(&history, &copies))
    };
    let judged = judged.await;
    if options.keep {
        return judged;
    }
    match (judged, remove(&endpoint, &place, settle).await) {
        (judged, Ok(())) => judged,
        (Ok(mut report), Err(error)) => {
            report.notes.push(format!(
                "the test tables were left behind: {}",
                chain(&error)
            ));
            Ok(report)
        }
        // Report the original error instead of the cleanup error.
        (Err(first), Err(_)) => Err(first),
    }
}

/// Creates the schema and the first table, which reserves the location for this run.
async fn claim(endpoint: &Endpoint, schema: &str, within: Duration) -> Result<Place, VerifyError> {
    let mut session = endpoint.reach(Whom::Writable, within).await?;
    let conn = &mut session.connection;
    let claiming = async {
        let place = Place::find(schema, conn).await?;
        let claimed = place.claim(conn).await;
        if claimed.is_err() && place.made {
            // This run just created the schema, so cleanup cannot remove other data.
            place.clear(conn).await?;
        }
        claimed.map(|()| place)
    };
    match endpoint
        .ask("create a test table on", MAKING, claiming)
        .await
    {
        Err(AskError::Refused {
            source: mysql_async::Error::Server(said),
            ..
        }) if said.code == TABLE_EXISTS => Err(VerifyError::Taken {
            schema: schema.to_owned(),
        }),
        claimed => Ok(claimed?),
    }
}

/// Creates the log tables and runs the workload until it is stopped.
async fn write_all(
    options: &Options,
    endpoint: &Endpoint,
    place: &Place,
    mut stopped: watch::Receiver<bool>,
) -> Result<History, VerifyError> {
    let settle = Duration::from_secs(options.settle_seconds);
    let mut session = endpoint.reach(Whom::Writable, settle).await?;
    let filling = place.fill(&mut session.connection);
    endpoint
        .ask("create the test tables on", MAKING, filling)
        .await?;
    drop(session);
    let (record, attempts) = mpsc::unbounded_channel();
    let (file, of) = (options.history.clone(), place.clone());
    let keeping =
        tokio::task::spawn_blocking(move || keep_record(file.as_deref(), Some(of), attempts));
    let (stop, told) = watch::channel(false);
    let writing = write(work(options, endpoint, place), record.clone(), told);
    let ending = async {
        tokio::select! {
            () = tokio::time::sleep(Duration::from_secs(options.seconds)) => {}
            // A dropped sender also stops the run.
            _ = stopped.wait_for(|stopped| *stopped) => {}
            // The recorder failed, so further writes could not be verified.
            () = record.closed() => {}
        }
        let _ = stop.send(true);
        // The recorder finishes once all senders are dropped.
        drop(record);
    };
    tokio::join!(writing, ending);
    match keeping.await {
        Ok(history) => Ok(history?),
        Err(source) => Err(KeepError::File {
            path: options.history.clone().unwrap_or_default(),
            source: std::io::Error::other(source),
        })?,
    }
}

fn work(options: &Options, endpoint: &Endpoint, place: &Place) -> Work {
    Work {
        endpoint: endpoint.clone(),
        tables: place.tables(),
        clients: options.clients,
        pause: Duration::from_secs(1) * options.clients / options.rate,
        probe_every: PROBE_EVERY,
        probes_at_once: PROBES_AT_ONCE,
        // A timestamp avoids reusing the IDs of an earlier run.
        first_id: wall_micros(),
        gtids: true,
    }
}
