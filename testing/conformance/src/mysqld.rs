//! Runs a real mysqld on loopback with the settings that the agent enforces.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use sim::scripted::ServerId;
use wire::{DurabilityLevel, layout};

/// Applies to each statement, startup and shutdown.
const OPERATION_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A result whose error is a message for the test output.
pub(crate) type Result<T> = std::result::Result<T, String>;

/// A MySQL server and its directory. The process is killed on drop.
pub(crate) struct Mysqld {
    pub(crate) name: ServerId,
    pub(crate) directory: PathBuf,
    pub(crate) port: u16,
    /// Whose replication accounts are open.
    pub(crate) peers: BTreeSet<ServerId>,
    child: Option<std::process::Child>,
    /// Opened at boot, as the agent's: new logins may hang (fact 7).
    kept: Option<Conn>,
}

/// Builds the command that runs mysqld from `KATAZUKE_MYSQL_ROOT`.
fn mysqld_command() -> Result<(Command, String)> {
    let root = std::env::var("KATAZUKE_MYSQL_ROOT").map_err(|_| {
        "KATAZUKE_MYSQL_ROOT must name a root file system with mysqld in it; \
         `cargo xtask test --tier conformance` sets it"
            .to_owned()
    })?;
    let server = format!("{root}/usr/sbin/mysqld");
    if !Path::new(&server).exists() {
        return Err(format!("{server} not found"));
    }
    let mut command = Command::new(format!("{root}/lib64/ld-linux-x86-64.so.2"));
    command
        .arg("--library-path")
        .arg(format!(
            "{root}/usr/lib/x86_64-linux-gnu:{root}/usr/lib/mysql/private"
        ))
        .arg(server)
        .arg("--no-defaults");
    if nix::unistd::geteuid().is_root() {
        command.arg("--user=root");
    }
    command
        .arg(format!("--lc-messages-dir={root}/usr/share/mysql"))
        .arg(format!(
            "--character-sets-dir={root}/usr/share/mysql/charsets"
        ))
        .arg(format!("--plugin-dir={root}/usr/lib/mysql/plugin"));
    Ok((command, root))
}

/// Creates the template data directory.
pub(crate) fn initialize(datadir: &Path, log: &Path) -> Result<()> {
    let (mut command, _) = mysqld_command()?;
    let log = fs::File::create(log).map_err(|error| error.to_string())?;
    let status = command
        .arg("--initialize-insecure")
        .arg(format!("--datadir={}", datadir.display()))
        .args(["--skip-log-bin", "--innodb-flush-method=nosync"])
        .arg("--innodb-redo-log-capacity=16M")
        .stdin(Stdio::null())
        .stdout(log.try_clone().map_err(|error| error.to_string())?)
        .stderr(log)
        .status()
        .map_err(|error| error.to_string())?;
    if status.success() {
        Ok(())
    } else {
        Err(format!("mysqld initialization failed: {status}"))
    }
}

/// Finds a free port below the ephemeral range, so that no outgoing connection takes it during a
/// restart.
fn free_port() -> Result<u16> {
    static NEXT_OFFSET: AtomicU16 = AtomicU16::new(0);
    // Far from those of tests that were started together with this one.
    let first = std::process::id().wrapping_mul(97) % u32::from(PORT_COUNT);
    let first = u16::try_from(first).unwrap_or(0);
    for _ in 0..PORT_COUNT {
        let next = NEXT_OFFSET.fetch_add(1, Ordering::Relaxed);
        let port = FIRST_PORT + (first + next % PORT_COUNT) % PORT_COUNT;
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return Ok(port);
        }
    }
    Err("no port is free".to_owned())
}

const FIRST_PORT: u16 = 20_000;
const PORT_COUNT: u16 = 12_000;

impl Mysqld {
    pub(crate) fn new(name: ServerId, parent: &Path) -> Result<Mysqld> {
        let directory = parent.join(name.to_string());
        fs::create_dir_all(directory.join("tmp")).map_err(|error| error.to_string())?;
        Ok(Mysqld {
            name,
            directory,
            port: free_port()?,
            peers: BTreeSet::new(),
            child: None,
            kept: None,
        })
    }

    pub(crate) fn datadir(&self) -> PathBuf {
        self.directory.join("data")
    }

    /// Where a clone is received.
    pub(crate) fn clone_dir(&self) -> PathBuf {
        self.directory.join("incoming")
    }

    fn socket(&self) -> PathBuf {
        self.directory.join("sock")
    }

    /// Accounts and the table, unlogged, before anybody can log in (fact 18).
    fn init_file(&self) -> String {
        let mut lines = vec![
            "SET SESSION sql_log_bin=0".to_owned(),
            "CREATE DATABASE IF NOT EXISTS d".to_owned(),
            "CREATE TABLE IF NOT EXISTS d.t (id BIGINT PRIMARY KEY)".to_owned(),
            "CREATE USER IF NOT EXISTS app".to_owned(),
            "GRANT ALL ON d.* TO app".to_owned(),
            // For the verifying workload, which comes by TCP.
            "GRANT ALL ON katazuke_verify.* TO app".to_owned(),
            "GRANT SELECT ON performance_schema.* TO app".to_owned(),
        ];
        for name in (0..3).map(ServerId) {
            let user = format!("'kz_{name}'@'%'");
            let lock = if self.peers.contains(&name) {
                "UNLOCK"
            } else {
                "LOCK"
            };
            lines.push(format!("CREATE USER IF NOT EXISTS {user} IDENTIFIED BY ''"));
            lines.push(format!(
                "GRANT REPLICATION SLAVE, BACKUP_ADMIN, CONNECTION_ADMIN ON *.* TO {user}"
            ));
            lines.push(format!("ALTER USER {user} ACCOUNT {lock}"));
        }
        lines.join(";\n") + ";\n"
    }

    /// Starts mysqld and waits until it accepts connections.
    pub(crate) async fn boot(&mut self, more: &[&str]) -> Result<()> {
        let failed = |error: std::io::Error| error.to_string();
        let init = self.directory.join("init.sql");
        fs::write(&init, self.init_file()).map_err(failed)?;
        let log = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.directory.join("log"))
            .map_err(failed)?;
        let (mut command, _) = mysqld_command()?;
        command
            .args(agent::forced_arguments(DurabilityLevel::Received))
            .arg(format!("--log-bin={}", layout::BINLOG_BASENAME))
            .arg(format!("--relay-log={}", layout::RELAY_LOG_BASENAME))
            .arg(format!("--server-id={}", 1 + self.name.0))
            .arg(format!("--port={}", self.port))
            .args(["--bind-address=127.0.0.1", "--skip-name-resolve"])
            .args(["--mysqlx=OFF", "--innodb-buffer-pool-size=32M"])
            .args(["--innodb-redo-log-capacity=16M", "--max-connections=60"])
            .arg("--replica-net-timeout=60")
            .arg(format!("--tmpdir={}", self.directory.join("tmp").display()))
            .arg(format!("--datadir={}", self.datadir().display()))
            .arg(format!("--socket={}", self.socket().display()))
            .arg(format!(
                "--pid-file={}",
                self.directory.join("pid").display()
            ))
            .arg(format!("--init-file={}", init.display()))
            .args(more)
            .stdin(Stdio::null())
            .stdout(log.try_clone().map_err(failed)?)
            .stderr(log);
        self.child = Some(command.spawn().map_err(failed)?);
        self.kept = Some(self.wait_for_connection().await?);
        Ok(())
    }

    async fn wait_for_connection(&mut self) -> Result<Conn> {
        let deadline = Instant::now() + OPERATION_TIMEOUT;
        loop {
            let error = match self.login("root").await {
                Ok(conn) => return Ok(conn),
                Err(error) => error,
            };
            if self.has_exited() {
                return Err(format!("{} exited during startup", self.name));
            }
            if Instant::now() > deadline {
                return Err(format!("failed to connect to {}: {error}", self.name));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns options for connecting through the Unix socket.
    pub(crate) fn connect_options(&self, user: &str) -> OptsBuilder {
        OptsBuilder::default()
            .socket(Some(self.socket().to_string_lossy()))
            .user(Some(user))
            .prefer_socket(false)
    }

    pub(crate) async fn login(&self, user: &str) -> std::result::Result<Conn, mysql_async::Error> {
        Conn::new(self.connect_options(user)).await
    }

    pub(crate) fn is_running(&mut self) -> bool {
        !self.has_exited()
    }

    fn has_exited(&mut self) -> bool {
        let ended = match &mut self.child {
            None => true,
            Some(child) => !matches!(child.try_wait(), Ok(None)),
        };
        if ended {
            self.child = None;
            self.kept = None;
        }
        ended
    }

    pub(crate) fn signal(&mut self, signal: Signal) -> Result<()> {
        let Some(child) = &self.child else {
            return Err(format!("{} is not running", self.name));
        };
        let pid = i32::try_from(child.id()).map_err(|error| error.to_string())?;
        kill(Pid::from_raw(pid), signal).map_err(|error| error.to_string())
    }

    /// Waits until the process has been reaped.
    pub(crate) async fn wait_for_exit(&mut self) -> Result<()> {
        let deadline = Instant::now() + OPERATION_TIMEOUT;
        while !self.has_exited() {
            if Instant::now() > deadline {
                return Err(format!("timed out waiting for {} to exit", self.name));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Runs a statement on the persistent connection. The inner error comes from the server.
    pub(crate) async fn try_query(
        &mut self,
        statement: &str,
    ) -> Result<std::result::Result<Vec<Row>, mysql_async::ServerError>> {
        let name = self.name;
        let Some(kept) = &mut self.kept else {
            return Err(format!("{name} is not running"));
        };
        let answer = tokio::time::timeout(OPERATION_TIMEOUT, kept.query(statement)).await;
        match answer {
            Ok(Ok(rows)) => Ok(Ok(rows)),
            Ok(Err(mysql_async::Error::Server(error))) => Ok(Err(error)),
            Ok(Err(error)) => Err(format!("{name}: {statement}: {error}")),
            Err(_) => Err(format!("{name}: {statement} timed out")),
        }
    }

    /// Runs a statement that must succeed.
    pub(crate) async fn query_rows(&mut self, statement: &str) -> Result<Vec<Row>> {
        let name = self.name;
        let answer = self.try_query(statement).await?;
        answer.map_err(|error| format!("{name}: {statement}: {error}"))
    }

    /// The first value of the first row.
    pub(crate) async fn query_value(&mut self, statement: &str) -> Result<String> {
        let rows = self.query_rows(statement).await?;
        let value: Option<Option<String>> = rows.first().and_then(|row| row.get(0));
        value
            .flatten()
            .ok_or_else(|| format!("{}: {statement}: no value", self.name))
    }

    /// Kills a user's connections and waits until they are closed.
    pub(crate) async fn kill_connections(&mut self, user: &str) -> Result<()> {
        let connections = format!(
            "SELECT processlist_id FROM performance_schema.threads WHERE processlist_user='{user}'"
        );
        let deadline = Instant::now() + OPERATION_TIMEOUT;
        loop {
            let rows = self.query_rows(&connections).await?;
            let ids: Vec<u64> = rows.iter().filter_map(|row| row.get(0)).collect();
            if ids.is_empty() {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(format!("{}: failed to disconnect {user}", self.name));
            }
            for id in ids {
                // It may be gone already.
                let _gone = self.try_query(&format!("KILL {id}")).await?;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// The last lines of its log.
    pub(crate) fn log_tail(&self) -> String {
        let log = fs::read_to_string(self.directory.join("log")).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(15)..].join("\n")
    }
}

impl Drop for Mysqld {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            // It may have ended by itself; either way it is reaped.
            let _ended = child.kill();
            let _reaped = child.wait();
        }
    }
}
