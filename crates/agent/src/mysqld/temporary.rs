//! A temporary server without networking, which runs on the pre-initialized directory. It receives
//! a clone or a dump.

use std::{process::Stdio, time::Duration};

use tokio::time::sleep;

use super::child::ChildProcess;
use super::{init_file, settings};
use crate::error::{CommandError, failed_to};
use crate::mysqld::child::ProcessManager;
use crate::options::Options;
use crate::sql::accounts::{AGENT_USER, generate_password};
use crate::sql::session::{Login, Session, SqlError};
use crate::volume::durable;

const CONNECT_RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// The directory is empty, so the startup involves no crash recovery.
const START_TIMEOUT: Duration = Duration::from_mins(2);

/// The caller must stop `child`.
pub(crate) struct TemporaryServer {
    pub(crate) child: ChildProcess,
    pub(crate) login: Login,
}

impl TemporaryServer {
    /// The caller must hold the lock of the pre-initialized directory, and mark it as used.
    pub(crate) fn start(
        options: &Options,
        children: &ProcessManager,
        arguments: &[String],
    ) -> Result<Self, CommandError> {
        let login = Login {
            socket: options.run_dir.join("recipient.sock"),
            user: AGENT_USER.to_owned(),
            password: generate_password(),
        };
        let file = login.socket.with_extension("sql");
        init_file::write(
            &file,
            &init_file::account_statements(&[], &login.password, &[]),
        )
        .map_err(failed_to("write the init file"))?;
        let mut command = settings::recipient_command(options, &login.socket, &file);
        let child = children
            .spawn_server(&login.socket, command.args(arguments), Stdio::null())
            .map_err(failed_to("start a temporary server"))?;
        Ok(Self { child, login })
    }

    /// Waits for the startup, then removes the init file with its password.
    pub(crate) async fn connect(&self) -> Result<Session, CommandError> {
        let connecting = async {
            loop {
                match Session::open(self.login.clone()).await {
                    Ok(session) => return session,
                    Err(_) => sleep(CONNECT_RETRY_INTERVAL).await,
                }
            }
        };
        let session = tokio::select! {
            session = connecting => session,
            error = self.failure() => return Err(error),
            () = sleep(START_TIMEOUT) => return Err(SqlError::LoginTimeout.into()),
        };
        let removed = durable::remove_file(&self.login.socket.with_extension("sql"));
        removed.map_err(failed_to("remove the init file"))?;
        Ok(session)
    }

    /// Waits for the server to exit, and returns the cause.
    pub(crate) async fn failure(&self) -> CommandError {
        self.child.failure("the temporary server").await
    }
}
