//! Temporary servers. They have no network, binary log or event scheduler, and do not sync their
//! writes, because an interrupted Job starts again from the beginning.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use gtid::GtidSet;
use mysql_async::{
    Conn, OptsBuilder,
    prelude::{FromRow, Queryable},
};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tokio::{
    process::{Child, Command},
    time::{Instant, sleep},
};

use crate::{BackupError, binlog::invalid, cli::MysqldOptions, datadir, error::shorten};

/// Options that decide how data is stored and which statements can be replayed. A temporary server
/// takes them from the donor.
pub(crate) const DATA_SETTINGS: [&str; 14] = [
    "plugin_load_add",
    "partial_revokes",
    "innodb_use_native_aio",
    "lower_case_table_names",
    "innodb_page_size",
    "innodb_data_file_path",
    "innodb_default_row_format",
    "innodb_file_per_table",
    "innodb_ft_enable_stopword",
    "innodb_ft_min_token_size",
    "innodb_ft_max_token_size",
    "ngram_token_size",
    "collation_server",
    "character_set_server",
];
/// SQL list of the schemas that belong to MySQL.
pub(crate) const SYSTEM_SCHEMAS: &str = "('mysql','sys','performance_schema','information_schema')";
/// Exists only while the server runs, and is reachable only through the socket.
const USER: &str = "katazuke_temporary";
const CONNECT_RETRY_INTERVAL: Duration = Duration::from_millis(20);
/// Includes the crash recovery of a fresh clone.
const START_TIMEOUT: Duration = Duration::from_hours(2);
const BUFFER_POOL_UNIT: u64 = 128 << 20;
const FLAGS: [&str; 18] = [
    "--plugin-load-add=rpl_semi_sync_source=semisync_source.so",
    "--plugin-load-add=rpl_semi_sync_replica=semisync_replica.so",
    "--plugin-load-add=clone=mysql_clone.so",
    "--skip-networking",
    "--skip-log-bin",
    "--skip-replica-start",
    "--loose-mysqlx=OFF",
    "--loose-mysql-native-password=ON",
    "--event-scheduler=DISABLED",
    "--secure-file-priv=NULL",
    "--persisted-globals-load=OFF",
    "--auto-generate-certs=OFF",
    "--caching-sha2-password-auto-generate-rsa-keys=OFF",
    "--loose-sha256-password-auto-generate-rsa-keys=OFF",
    "--innodb-doublewrite=OFF",
    "--innodb-flush-method=nosync",
    "--innodb-flush-log-at-trx-commit=0",
    "--innodb-buffer-pool-load-at-startup=OFF",
];
const SERVER_FLAGS: [&str; 11] = [
    "--performance-schema=OFF",
    "--innodb-log-writer-threads=OFF",
    // The source may have accepted a table definition that strict mode rejects.
    "--innodb-strict-mode=OFF",
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    "--server-id=1",
    // By default, the applier silently skips events with its own server ID.
    "--replicate-same-server-id",
    "--replica-preserve-commit-order=OFF",
    "--max-allowed-packet=1G",
    "--max-heap-table-size=16G",
    "--lock-wait-timeout=60",
];

/// The directories and settings of a temporary server.
#[derive(Debug, Clone)]
pub(crate) struct Workspace<'a> {
    pub(crate) options: &'a MysqldOptions,
    /// Holds the data directory, the relay logs and the error log.
    pub(crate) directory: PathBuf,
    pub(crate) settings: BTreeMap<String, String>,
}

impl Workspace<'_> {
    pub(crate) fn datadir(&self) -> PathBuf {
        self.directory.join("data")
    }

    fn error_log(&self) -> PathBuf {
        self.directory.join("error.log")
    }

    fn spawn(&self, arguments: &[String]) -> Result<Child, BackupError> {
        let mut command = Command::new(&self.options.program);
        command.arg("--no-defaults").args(FLAGS).args(arguments);
        if nix::unistd::geteuid().is_root() {
            command.arg("--user=root");
        }
        // A manifest must not be able to pass arbitrary options.
        for name in DATA_SETTINGS {
            command.args(self.settings.get(name).map(|it| format!("--{name}={it}")));
        }
        let memory = self.options.memory_bytes.unwrap_or(0);
        let units = (memory.saturating_sub(512 << 20) / 2 / BUFFER_POOL_UNIT).max(1);
        command
            .arg(format!(
                "--innodb-buffer-pool-size={}",
                units * BUFFER_POOL_UNIT
            ))
            .arg("--innodb-buffer-pool-instances=1")
            .arg(path_option("datadir", &self.datadir()))
            .arg(path_option("tmpdir", &self.options.tmp_dir));
        let log = self.error_log();
        let log = fs::File::create(&log).map_err(BackupError::file("create", &log))?;
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        let child = command.kill_on_drop(true).spawn();
        child.map_err(BackupError::file("run", &self.options.program))
    }

    /// Creates an empty data directory.
    pub(crate) async fn initialize(&self) -> Result<(), BackupError> {
        datadir::recreate(&self.directory).await?;
        let arguments = ["--initialize-insecure", "--innodb-redo-log-capacity=32M"];
        let mut child = self.spawn(&arguments.map(str::to_owned))?;
        wait_for_success(&mut child, &self.error_log()).await
    }

    pub(crate) async fn start(&self, extra_arguments: &[String]) -> Result<Server, BackupError> {
        let relay_dir = self.directory.join("relay");
        datadir::recreate(&relay_dir).await?;
        let run_dir = &self.options.run_dir;
        let (socket, init_file) = (run_dir.join("backup.sock"), run_dir.join("backup.sql"));
        // A killed server leaves its lock file, and a container reuses process IDs.
        let _absent = fs::remove_file(run_dir.join("backup.sock.lock"));
        let statements = format!(
            "CREATE USER IF NOT EXISTS {USER}@localhost IDENTIFIED WITH caching_sha2_password \
             AS '';\nGRANT ALL ON *.* TO {USER}@localhost;\n"
        );
        fs::write(&init_file, statements).map_err(BackupError::file("write", &init_file))?;
        let mut arguments = SERVER_FLAGS.map(str::to_owned).to_vec();
        arguments.extend([
            path_option("socket", &socket),
            path_option("pid-file", &run_dir.join("backup.pid")),
            path_option("init-file", &init_file),
            path_option("relay-log", &relay_dir.join("relay")),
        ]);
        arguments.extend_from_slice(extra_arguments);
        let mut child = self.spawn(&arguments)?;
        let connection = tokio::select! {
            connection = connect_with_retry(&socket) => connection?,
            status = child.wait() => return Err(exited(status, &self.error_log())),
        };
        Ok(Server {
            child,
            connection,
            relay_dir,
            error_log: self.error_log(),
        })
    }
}

pub(crate) fn path_option(name: &str, path: &Path) -> String {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    format!("--{name}={}", absolute.display())
}

/// Returns the version of the mysqld executable.
pub(crate) async fn version(options: &MysqldOptions) -> Result<String, BackupError> {
    let failed = || BackupError::file("read the version of", &options.program);
    let mut command = Command::new(&options.program);
    let output = command.args(["--no-defaults", "--version"]).output().await;
    let text = String::from_utf8_lossy(&output.map_err(failed())?.stdout).into_owned();
    let version = text.split_whitespace().skip_while(|it| *it != "Ver").nth(1);
    let version = version.map(str::to_owned);
    version.ok_or_else(|| failed()(invalid(format!("unexpected output {text:?}"))))
}

async fn connect_with_retry(socket: &Path) -> Result<Conn, BackupError> {
    let options = OptsBuilder::default()
        .socket(Some(socket.to_string_lossy()))
        .user(Some(USER))
        .prefer_socket(false);
    let deadline = Instant::now() + START_TIMEOUT;
    loop {
        match Conn::new(options.clone()).await {
            Err(mysql_async::Error::Io(_)) if Instant::now() < deadline => {
                sleep(CONNECT_RETRY_INTERVAL).await;
            }
            other => return other.map_err(BackupError::sql("connect to the temporary server")),
        }
    }
}

async fn wait_for_success(child: &mut Child, error_log: &Path) -> Result<(), BackupError> {
    match child.wait().await {
        Ok(status) if status.success() => Ok(()),
        other => Err(exited(other, error_log)),
    }
}

fn exited(status: std::io::Result<std::process::ExitStatus>, error_log: &Path) -> BackupError {
    let status = status.map_or_else(|error| error.to_string(), |status| status.to_string());
    let log = fs::read(error_log).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    let errors = log.lines().filter_map(|line| line.split_once("[ERROR] "));
    let errors: Vec<&str> = errors.map(|(_, text)| text).take(4).collect();
    let message = format!(
        "the temporary mysqld exited ({status}). Check the Job's memory limit and the free space \
         on its volume. {}",
        errors.join(" ")
    );
    BackupError::other("MysqldFailed", message)
}

/// A running temporary server. Dropping it kills mysqld.
pub(crate) struct Server {
    child: Child,
    connection: Conn,
    pub(crate) relay_dir: PathBuf,
    error_log: PathBuf,
}

impl Server {
    pub(crate) async fn query<T: FromRow + Send + 'static>(
        &mut self,
        statement: &str,
    ) -> Result<Vec<T>, BackupError> {
        match self.connection.query(statement).await {
            Ok(rows) => Ok(rows),
            Err(error @ mysql_async::Error::Server(_)) => {
                let operation = format!("run `{}`", shorten(statement, 200));
                Err(BackupError::sql(operation)(error))
            }
            // Only the server's exit can break a connection over a local socket.
            Err(error) => {
                tracing::warn!(%error, "lost the connection to the temporary server");
                let _already_exited = self.child.start_kill();
                Err(exited(self.child.wait().await, &self.error_log))
            }
        }
    }

    pub(crate) async fn execute(&mut self, statement: &str) -> Result<(), BackupError> {
        self.query::<mysql_async::Row>(statement).await.map(drop)
    }

    pub(crate) async fn executed_gtids(&mut self) -> Result<GtidSet, BackupError> {
        let rows: Vec<String> = self.query("SELECT @@global.gtid_executed").await?;
        let parsed = rows.concat().parse::<GtidSet>();
        parsed.map_err(|error| BackupError::io("read gtid_executed")(invalid(error.to_string())))
    }

    /// Shuts down cleanly, so that the data directory can be used elsewhere.
    pub(crate) async fn shut_down(mut self) -> Result<(), BackupError> {
        self.execute("RESET REPLICA ALL").await?;
        self.execute(&format!("DROP USER IF EXISTS {USER}@localhost"))
            .await?;
        let disconnected = self.connection.disconnect().await;
        disconnected.map_err(BackupError::sql("disconnect from the temporary server"))?;
        if let Some(id) = self.child.id() {
            let signalled = kill(Pid::from_raw(id.cast_signed()), Signal::SIGTERM);
            signalled.map_err(|errno| BackupError::io("stop mysqld")(errno.into()))?;
        }
        wait_for_success(&mut self.child, &self.error_log).await
    }

    /// Stops a server whose data directory is no longer needed.
    pub(crate) async fn discard(mut self) -> Result<(), BackupError> {
        self.child
            .kill()
            .await
            .map_err(BackupError::io("kill mysqld"))
    }
}
