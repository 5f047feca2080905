//! Privileged SQL sessions on a test instance, which simulate manual changes. Uses the agent's
//! account.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};

use super::passwords::Passwords;
use super::{Stage, StageError};

const PATIENCE: Duration = Duration::from_secs(20);

/// An open session. Its locks are held until it is dropped.
pub struct Admin<'a> {
    stage: &'a Stage,
    pod: String,
    connection: Option<Conn>,
}

impl std::fmt::Debug for Admin<'_> {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        to.debug_struct("AdminSession")
            .field("pod", &self.pod)
            .finish_non_exhaustive()
    }
}

impl Stage {
    /// Connects to the Pod's mysqld through its Unix socket.
    pub fn admin(
        &self,
        namespace: &str,
        pod: &str,
        passwords: &Passwords,
    ) -> Result<Admin<'_>, StageError> {
        let found: Pod = self.get(namespace, pod)?;
        let processes = self.processes(namespace, pod)?;
        let password = passwords.of(&found.metadata.uid.unwrap_or_default());
        let password = password.ok_or_else(|| StageError::Lacks {
            what: pod.to_owned(),
            field: "recorded agent password",
        })?;
        let socket = processes.path(&format!("{}/mysqld.sock", wire::layout::RUN_DIR));
        let options = OptsBuilder::default()
            .socket(Some(socket.to_string_lossy()))
            .user(Some("katazuke_agent"))
            .pass(Some(password))
            .max_allowed_packet(Some(1 << 24))
            .wait_timeout(Some(28_800));
        let connection = self.mysql(format!("log in on {pod}"), Conn::new(options))?;
        Ok(Admin {
            stage: self,
            pod: pod.to_owned(),
            connection: Some(connection),
        })
    }

    fn mysql<T>(
        &self,
        doing: String,
        answer: impl Future<Output = Result<T, mysql_async::Error>>,
    ) -> Result<T, StageError> {
        let bounded = self.block_on(async { tokio::time::timeout(PATIENCE, answer).await });
        match bounded {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(source)) => Err(StageError::Mysql {
                doing,
                source: Box::new(source),
            }),
            Err(_) => Err(StageError::Hangs {
                doing,
                seconds: PATIENCE.as_secs(),
            }),
        }
    }
}

impl Admin<'_> {
    /// Runs a statement.
    pub fn run(&mut self, statement: &str) -> Result<(), StageError> {
        let doing = format!("{}: {statement}", self.pod);
        match self.connection.as_mut() {
            Some(connection) => self.stage.mysql(doing, connection.query_drop(statement)),
            None => Ok(()),
        }
    }

    /// Returns the single value of a query as text.
    pub fn value(&mut self, query: &str) -> Result<String, StageError> {
        let doing = format!("{}: {query}", self.pod);
        let lacks = || StageError::Lacks {
            what: doing.clone(),
            field: "value",
        };
        let connection = self.connection.as_mut().ok_or_else(lacks)?;
        let value = connection.query_first::<String, _>(query);
        self.stage.mysql(doing.clone(), value)?.ok_or_else(lacks)
    }
}

/// Its connection closes inside the runtime.
impl Drop for Admin<'_> {
    fn drop(&mut self) {
        if let Some(connection) = self.connection.take() {
            // Whatever it says, the session is over.
            let _ = self
                .stage
                .mysql("log out".to_owned(), connection.disconnect());
        }
    }
}
