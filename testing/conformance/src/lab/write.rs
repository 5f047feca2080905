//! Client writes to real servers. Each uses its own connection and is not retried.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};
use sim::stand::{Answer, Name, Told};

use super::{Lab, Result};

/// Errors raised before anything is written: read-only (1290) and offline mode (3032).
const REFUSED: [u16; 2] = [1290, 3032];
/// Logins can block indefinitely (fact 7).
const CONNECT: Duration = Duration::from_secs(5);

/// A client write and its progress.
pub(super) struct Write {
    at: Name,
    known: Arc<Mutex<Known>>,
}

#[derive(Default)]
struct Known {
    connection: Option<u32>,
    told: Option<(Told, String)>,
}

impl Write {
    pub(super) fn told(&self) -> Told {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.told.as_ref().map_or(Told::Waits, |(told, _)| *told)
    }

    /// Formats the result with the server's error message.
    pub(super) fn words(&self) -> String {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        match &known.told {
            Some((told, words)) => format!("{told:?} {words}"),
            None => "Waits".to_owned(),
        }
    }
}

impl Lab {
    /// Starts a write in the background.
    pub(super) fn write(&mut self, at: Name) -> Result<Answer> {
        self.written += 1;
        let id = self.written;
        let options = self.server(at)?.mysqld.options("app");
        let known = Arc::new(Mutex::new(Known::default()));
        tokio::spawn(client(options, id, Arc::clone(&known)));
        self.writes.push(Write { at, known });
        Ok(Answer::Done)
    }

    pub(super) async fn kill_client(&mut self, number: usize) -> Result<Answer> {
        let write = self.writes.get(number.saturating_sub(1));
        let write = write.ok_or_else(|| format!("no write {number}"))?;
        let at = write.at;
        let connection = {
            let known = write.known.lock().unwrap_or_else(PoisonError::into_inner);
            known.connection
        };
        let id = connection.ok_or_else(|| format!("write {number} has no connection"))?;
        self.server(at)?.mysqld.rows(&format!("KILL {id}")).await?;
        Ok(Answer::Done)
    }
}

async fn client(options: OptsBuilder, id: u64, known: Arc<Mutex<Known>>) {
    let connected = tokio::time::timeout(CONNECT, Conn::new(options)).await;
    let tell = |told: Told, words: String| {
        let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
        known.told = Some((told, words));
    };
    let mut conn = match connected {
        Ok(Ok(conn)) => conn,
        Ok(Err(error)) => return tell(Told::Refused, error.to_string()),
        Err(_) => return tell(Told::Lost, "login timed out".to_owned()),
    };
    {
        let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
        known.connection = Some(conn.id());
    }
    let statement = format!("INSERT INTO d.t VALUES ({id})");
    match conn.query_drop(statement).await {
        Ok(()) => tell(Told::Ok, String::new()),
        Err(mysql_async::Error::Server(error)) if REFUSED.contains(&error.code) => {
            tell(Told::Refused, error.to_string());
        }
        Err(error) => tell(Told::Lost, error.to_string()),
    }
}
