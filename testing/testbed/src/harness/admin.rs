//! SQL sessions on a test instance, with the agent's account to simulate manual changes, or with
//! the application's.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder};

use super::passwords::AgentPasswordWatcher;
use super::{HarnessError, MysqlClusterName, Signal, TestHarness};

const QUERY_TIMEOUT: Duration = Duration::from_secs(20);

/// An open session. Its locks are held until it is dropped.
pub struct AdminSession<'a> {
    harness: &'a TestHarness,
    namespace: String,
    pod: String,
    connection: Option<Conn>,
}

impl std::fmt::Debug for AdminSession<'_> {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        to.debug_struct("AdminSession")
            .field("pod", &self.pod)
            .finish_non_exhaustive()
    }
}

impl TestHarness {
    /// Connects to the Pod's mysqld through its Unix socket.
    pub fn admin_session(
        &self,
        namespace: &str,
        pod: &str,
        passwords: &AgentPasswordWatcher,
    ) -> Result<AdminSession<'_>, HarnessError> {
        let found: Pod = self.get(namespace, pod)?;
        let password = passwords.get(&found.metadata.uid.unwrap_or_default());
        let password = password.ok_or_else(|| HarnessError::MissingField {
            what: pod.to_owned(),
            field: "recorded agent password",
        })?;
        let login = OptsBuilder::default()
            .user(Some("katazuke_agent"))
            .pass(Some(password));
        self.open_session(namespace, pod, login)
    }

    /// Connects to the application's database through the Pod's Unix socket.
    pub fn app_session(
        &self,
        name: &MysqlClusterName,
        pod: &str,
    ) -> Result<AdminSession<'_>, HarnessError> {
        let app = self.app_credentials(name)?;
        let login = OptsBuilder::default()
            .user(Some(app.user))
            .pass(Some(app.password));
        self.open_session(&name.namespace, pod, login.db_name(Some(app.database)))
    }

    /// Connects to the Pod's mysqld through its Unix socket with the given account.
    pub fn session_as(
        &self,
        namespace: &str,
        pod: &str,
        (user, password): (&str, &str),
    ) -> Result<AdminSession<'_>, HarnessError> {
        let login = OptsBuilder::default().user(Some(user)).pass(Some(password));
        self.open_session(namespace, pod, login)
    }

    fn open_session(
        &self,
        namespace: &str,
        pod: &str,
        login: OptsBuilder,
    ) -> Result<AdminSession<'_>, HarnessError> {
        let processes = self.processes(namespace, pod)?;
        let socket = processes.path(&format!("{}/mysqld.sock", wire::layout::RUN_DIR));
        let options = login
            .socket(Some(socket.to_string_lossy()))
            .max_allowed_packet(Some(1 << 24))
            .wait_timeout(Some(28_800));
        let connection = self.with_query_timeout(format!("log in on {pod}"), Conn::new(options))?;
        Ok(AdminSession {
            harness: self,
            namespace: namespace.to_owned(),
            pod: pod.to_owned(),
            connection: Some(connection),
        })
    }

    fn with_query_timeout<T>(
        &self,
        operation: String,
        answer: impl Future<Output = Result<T, mysql_async::Error>>,
    ) -> Result<T, HarnessError> {
        let bounded = self.block_on(async { tokio::time::timeout(QUERY_TIMEOUT, answer).await });
        match bounded {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(source)) => Err(HarnessError::Mysql {
                operation,
                source: Box::new(source),
            }),
            Err(_) => Err(HarnessError::QueryTimeout {
                operation,
                seconds: QUERY_TIMEOUT.as_secs(),
            }),
        }
    }
}

impl AdminSession<'_> {
    /// Commits a transaction on a replica. The agent is suspended meanwhile, because it would
    /// disconnect a session that disables `super_read_only`.
    pub fn commit_errant_transaction(&mut self) -> Result<(), HarnessError> {
        let processes = self.harness.processes(&self.namespace, &self.pod)?;
        processes.signal_agent(Signal::SIGSTOP)?;
        let statements = [
            "SET GLOBAL super_read_only=0",
            "CREATE DATABASE errant_by_hand",
            "SET GLOBAL super_read_only=1",
        ];
        let result = statements.iter().try_for_each(|it| self.run(it));
        processes.signal_agent(Signal::SIGCONT)?;
        result
    }

    pub fn run(&mut self, statement: &str) -> Result<(), HarnessError> {
        let doing = format!("{}: {statement}", self.pod);
        match self.connection.as_mut() {
            Some(connection) => self
                .harness
                .with_query_timeout(doing, connection.query_drop(statement)),
            None => Ok(()),
        }
    }

    /// Returns the single value of a query as text.
    pub fn query_value(&mut self, query: &str) -> Result<String, HarnessError> {
        let doing = format!("{}: {query}", self.pod);
        let lacks = || HarnessError::MissingField {
            what: doing.clone(),
            field: "value",
        };
        let connection = self.connection.as_mut().ok_or_else(lacks)?;
        let value = connection.query_first::<String, _>(query);
        self.harness
            .with_query_timeout(doing.clone(), value)?
            .ok_or_else(lacks)
    }
}

/// Its connection closes inside the runtime.
impl Drop for AdminSession<'_> {
    fn drop(&mut self) {
        if let Some(connection) = self.connection.take() {
            // Whatever it says, the session is over.
            let _ = self
                .harness
                .with_query_timeout("log out".to_owned(), connection.disconnect());
        }
    }
}
