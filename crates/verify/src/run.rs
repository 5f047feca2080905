//! One verification run: create the tables, write, read back, build the report and clean up. A new
//! run refuses to use or drop the tables of another run.

use std::time::Duration;

use tokio::sync::{mpsc, watch};

use super::connect::{MysqlEndpoint, ServerRequirement};
use super::final_read::read_all_servers;
use super::history::WriteHistory;
use super::options::{OptionsError, VerifyOptions};
use super::recorder::{HistoryFileError, read_history, record_history};
use super::report::{VerifyReport, build_verify_report};
use super::request::{MysqlRequestError, format_error_chain};
use super::tables::{DDL_TIMEOUT, TableLocation, drop_workload_tables};
use super::wall_micros;
use super::writer::{WorkloadConfig, run_write_workload};

/// `ER_TABLE_EXISTS_ERROR`.
const TABLE_EXISTS: u16 = 1050;

const PROBE_INTERVAL: Duration = Duration::from_millis(50);
/// Limits the probes in flight while the server is unresponsive.
const MAX_CONCURRENT_PROBES: usize = 40;

#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    #[error(transparent)]
    Options(#[from] OptionsError),
    #[error(transparent)]
    History(#[from] HistoryFileError),
    /// The history was not written by `katazuke verify`.
    #[error("the history does not name its tables; use a file written with --history")]
    MissingTableLocation,
    #[error(transparent)]
    Request(#[from] MysqlRequestError),
    #[error(
        "schema {schema} contains tables from another run; use a different --schema or, if that \
         run has finished, drop katazuke_verify_set, katazuke_verify_heads and \
         katazuke_verify_entries"
    )]
    SchemaInUse { schema: String },
}

/// Writes until the duration elapses or `stopped` becomes true, then verifies the writes.
pub async fn verify(
    options: &VerifyOptions,
    stopped: watch::Receiver<bool>,
) -> Result<VerifyReport, VerifyError> {
    let (endpoint, instances) = options.endpoints()?;
    let settle = Duration::from_secs(options.settle_seconds);
    let saved_history = options.check.as_deref().map(read_history).transpose()?;
    let location = match &saved_history {
        Some(history) => history
            .location
            .clone()
            .ok_or(VerifyError::MissingTableLocation)?,
        None => reserve_schema(&endpoint, &options.schema, settle).await?,
    };
    let result = async {
        let history = match saved_history {
            Some(history) => history,
            None => record_workload(options, &endpoint, &location, stopped).await?,
        };
        let tables = location.tables();
        let copies = read_all_servers(&endpoint, &instances, &history, &tables, settle).await;
        Ok(build_verify_report(&history, &copies))
    };
    let result = result.await;
    if options.keep {
        return result;
    }
    let dropped = drop_workload_tables(&endpoint, &location, settle).await;
    match (result, dropped) {
        (result, Ok(())) => result,
        (Ok(mut report), Err(error)) => {
            report.notes.push(format!(
                "the test tables were left behind: {}",
                format_error_chain(&error)
            ));
            Ok(report)
        }
        // Report the original error instead of the cleanup error.
        (Err(first), Err(_)) => Err(first),
    }
}

/// Creates the schema and the first table, which reserves the location for this run.
async fn reserve_schema(
    endpoint: &MysqlEndpoint,
    schema: &str,
    within: Duration,
) -> Result<TableLocation, VerifyError> {
    let mut session = endpoint
        .connect_with_retry(ServerRequirement::Writable, within)
        .await?;
    let conn = &mut session.connection;
    let reserve = async {
        let location = TableLocation::ensure_schema(schema, conn).await?;
        let reserved = location.reserve(conn).await;
        if reserved.is_err() && location.owns_schema {
            // This run just created the schema, so cleanup cannot remove other data.
            location.drop_tables(conn).await?;
        }
        reserved.map(|()| location)
    };
    match endpoint
        .with_timeout("create a test table on", DDL_TIMEOUT, reserve)
        .await
    {
        Err(MysqlRequestError::Failed {
            source: mysql_async::Error::Server(error),
            ..
        }) if error.code == TABLE_EXISTS => Err(VerifyError::SchemaInUse {
            schema: schema.to_owned(),
        }),
        reserved => Ok(reserved?),
    }
}

/// Creates the log tables and runs the workload until it is stopped.
async fn record_workload(
    options: &VerifyOptions,
    endpoint: &MysqlEndpoint,
    location: &TableLocation,
    mut stopped: watch::Receiver<bool>,
) -> Result<WriteHistory, VerifyError> {
    let settle = Duration::from_secs(options.settle_seconds);
    let mut session = endpoint
        .connect_with_retry(ServerRequirement::Writable, settle)
        .await?;
    let create_logs = location.create_log_tables(&mut session.connection);
    endpoint
        .with_timeout("create the test tables on", DDL_TIMEOUT, create_logs)
        .await?;
    drop(session);
    let (sender, attempts) = mpsc::unbounded_channel();
    let file = options.history.clone();
    let recorded_location = location.clone();
    let recorder = tokio::task::spawn_blocking(move || {
        record_history(file.as_deref(), Some(recorded_location), attempts)
    });
    let (stop, stop_requested) = watch::channel(false);
    let config = WorkloadConfig {
        endpoint: endpoint.clone(),
        tables: location.tables(),
        clients: options.clients,
        pause: watch::channel(Duration::from_secs(1) * options.clients / options.rate).1,
        probe_interval: PROBE_INTERVAL,
        max_concurrent_probes: MAX_CONCURRENT_PROBES,
        login_interval: options.logins.then_some(PROBE_INTERVAL),
        // A timestamp avoids reusing the IDs of an earlier run.
        first_id: wall_micros(),
        track_gtids: true,
    };
    let writing = run_write_workload(config, sender.clone(), stop_requested);
    let stop_trigger = async {
        tokio::select! {
            () = tokio::time::sleep(Duration::from_secs(options.seconds)) => {}
            // A dropped sender also stops the run.
            _ = stopped.wait_for(|stopped| *stopped) => {}
            // The recorder failed, so further writes could not be verified.
            () = sender.closed() => {}
        }
        let _ = stop.send(true);
        // The recorder finishes once all senders are dropped.
        drop(sender);
    };
    tokio::join!(writing, stop_trigger);
    match recorder.await {
        Ok(history) => Ok(history?),
        Err(source) => Err(HistoryFileError::Io {
            path: options.history.clone().unwrap_or_default(),
            source: std::io::Error::other(source),
        })?,
    }
}
