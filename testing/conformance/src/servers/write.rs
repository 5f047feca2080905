//! Client writes to real servers. Each uses its own connection and is not retried.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};
use sim::scripted::{ServerId, StepResult, WriteResult};

use super::{RealServers, Result};

/// Errors raised before anything is written: read-only (1290) and offline mode (3032).
const REJECTION_CODES: [u16; 2] = [1290, 3032];
/// Logins can block indefinitely (fact 7).
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A client write and its progress.
pub(super) struct ClientWrite {
    at: ServerId,
    known: Arc<Mutex<WriteProgress>>,
}

#[derive(Default)]
struct WriteProgress {
    connection: Option<u32>,
    told: Option<(WriteResult, String)>,
}

impl ClientWrite {
    pub(super) fn result(&self) -> WriteResult {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        known
            .told
            .as_ref()
            .map_or(WriteResult::Waits, |(told, _)| *told)
    }

    /// Formats the result with the server's error message.
    pub(super) fn describe(&self) -> String {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        match &known.told {
            Some((told, words)) => format!("{told:?} {words}"),
            None => "Waits".to_owned(),
        }
    }
}

impl RealServers {
    /// Starts a write in the background.
    pub(super) fn write(&mut self, at: ServerId) -> Result<StepResult> {
        self.written += 1;
        let id = self.written;
        let options = self.server(at)?.mysqld.connect_options("app");
        let known = Arc::new(Mutex::new(WriteProgress::default()));
        tokio::spawn(run_client(options, id, Arc::clone(&known)));
        self.writes.push(ClientWrite { at, known });
        Ok(StepResult::Done)
    }

    pub(super) async fn kill_client(&mut self, number: usize) -> Result<StepResult> {
        let write = self.writes.get(number.saturating_sub(1));
        let write = write.ok_or_else(|| format!("no write {number}"))?;
        let at = write.at;
        let connection = {
            let known = write.known.lock().unwrap_or_else(PoisonError::into_inner);
            known.connection
        };
        let id = connection.ok_or_else(|| format!("write {number} has no connection"))?;
        self.server(at)?
            .mysqld
            .query_rows(&format!("KILL {id}"))
            .await?;
        Ok(StepResult::Done)
    }
}

async fn run_client(options: OptsBuilder, id: u64, known: Arc<Mutex<WriteProgress>>) {
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, Conn::new(options)).await;
    let tell = |told: WriteResult, words: String| {
        let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
        known.told = Some((told, words));
    };
    let mut conn = match connected {
        Ok(Ok(conn)) => conn,
        Ok(Err(error)) => return tell(WriteResult::Refused, error.to_string()),
        Err(_) => return tell(WriteResult::Lost, "login timed out".to_owned()),
    };
    {
        let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
        known.connection = Some(conn.id());
    }
    let statement = format!("INSERT INTO d.t VALUES ({id})");
    match conn.query_drop(statement).await {
        Ok(()) => tell(WriteResult::Ok, String::new()),
        Err(mysql_async::Error::Server(error)) if REJECTION_CODES.contains(&error.code) => {
            tell(WriteResult::Refused, error.to_string());
        }
        Err(error) => tell(WriteResult::Lost, error.to_string()),
    }
}
