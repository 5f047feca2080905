//! A MySQL server without an agent, as the source of a standby.

use std::{
    fs::File,
    path::PathBuf,
    process::{Child, Command, Stdio},
};

use mysql_async::{Conn, OptsBuilder, prelude::Queryable};
use tempfile::TempDir;
use testbed::host::Progress;
use testbed::tools;
use wire::source::{SeedMethod, SourceConfig, SourceTls};

use super::wrappers::{User, client_program, write_mysqld_wrapper_for};
use super::{instance::free_port, sql::Sql, wait::wait_until};

/// Satisfies `validate_password`.
pub const COPIER_PASSWORD: &str = "Copier's-1";
/// What the migration guide grants for both copy methods.
const COPIER_PRIVILEGES: &str = "SELECT, REPLICATION SLAVE, REPLICATION CLIENT, BACKUP_ADMIN, RELOAD, SHOW VIEW, TRIGGER, EVENT, \
     XA_RECOVER_ADMIN";
const OPTIONS: [&str; 9] = [
    "--no-defaults",
    "--user=root",
    "--innodb-redo-log-capacity=32M",
    "--innodb-doublewrite=OFF",
    "--secure-file-priv=NULL",
    "--loose-mysqlx=OFF",
    "--bind-address=127.0.0.1",
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
];

/// The release of a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    /// That of the tier's instances.
    Default,
    /// The tier's 8.4 image.
    Mysql84,
    /// conda-forge's build. Its standby needs [`Release::Mysql84`].
    Mysql80,
}

impl Release {
    /// Names the root file system of a standby of this release.
    pub fn root_variable(self) -> &'static str {
        match self {
            Self::Default => "KATAZUKE_MYSQL_ROOT",
            Self::Mysql84 | Self::Mysql80 => "KATAZUKE_MYSQL_8_4_ROOT",
        }
    }
}

/// Is killed when dropped.
pub struct Source {
    pub release: Release,
    pub port: u16,
    /// Take effect at the next start.
    pub options: Vec<String>,
    pub environment: Vec<(&'static str, &'static str)>,
    directory: TempDir,
    program: PathBuf,
    process: Option<Child>,
}

impl Source {
    /// Starts a new server that has the account `copier`.
    pub async fn start(release: Release, options: &[&str]) -> Self {
        let mut source = Self::initialize(release, options);
        source.resume().await;
        source.create_copier().await;
        source
    }

    /// Creates the data directory of a stopped server.
    pub fn initialize(release: Release, options: &[&str]) -> Self {
        let directory = tempfile::Builder::new().prefix("kz").tempdir().unwrap();
        let program = if release == Release::Mysql80 {
            let prefix = tools::MYSQL_8_0.install(&Progress::stderr());
            prefix.unwrap().join("bin/mysqld")
        } else {
            write_mysqld_wrapper_for(release.root_variable(), directory.path(), User::Root)
        };
        let source = Self {
            release,
            port: free_port(),
            options: options.iter().map(|it| (*it).to_owned()).collect(),
            environment: Vec::new(),
            directory,
            program,
            process: None,
        };
        let mut command = source.command();
        command.args(["--initialize-insecure", "--innodb-flush-method=nosync"]);
        assert!(command.status().unwrap().success(), "{}", source.log());
        source
    }

    pub async fn create_copier(&self) {
        let password = syntax::quote::literal(COPIER_PASSWORD);
        self.run(&format!(
            "CREATE USER copier IDENTIFIED BY {password}; \
             GRANT {COPIER_PRIVILEGES} ON *.* TO copier"
        ))
        .await;
    }

    /// The data directory is `data`.
    pub fn path(&self, part: &str) -> PathBuf {
        self.directory.path().join(part)
    }

    fn command(&self) -> Command {
        let mut log = File::options();
        let log = log.create(true).append(true).open(self.path("log"));
        let mut command = Command::new(&self.program);
        command
            .args(OPTIONS)
            .arg(format!("--datadir={}", self.path("data").display()))
            .arg(format!("--socket={}", self.path("mysqld.sock").display()))
            .args(["--port", "--server-id"].map(|it| format!("{it}={}", self.port)))
            .args(&self.options)
            .envs(self.environment.iter().copied())
            .stdin(Stdio::null())
            .stderr(log.unwrap());
        command
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.path("log")).unwrap_or_default()
    }

    /// Starts the stopped server.
    pub async fn resume(&mut self) {
        self.process = Some(self.command().spawn().unwrap());
        wait_until("the source to start", async || {
            let exited = self.process.as_mut().unwrap().try_wait().unwrap();
            assert_eq!(exited, None, "{}", self.log());
            Conn::new(self.root_options()).await.is_ok()
        })
        .await;
    }

    /// Shuts the server down cleanly.
    pub async fn stop(&mut self) {
        self.run("SHUTDOWN").await;
        let mut process = self.process.take().unwrap();
        wait_until("the source to stop", async || {
            process.try_wait().unwrap().is_some()
        })
        .await;
    }

    pub fn root_options(&self) -> OptsBuilder {
        let socket = self.path("mysqld.sock");
        let options = OptsBuilder::default().socket(Some(socket.to_string_lossy()));
        options.user(Some("root"))
    }

    pub async fn root(&self) -> Conn {
        Conn::new(self.root_options()).await.unwrap()
    }

    /// Runs statements as root.
    pub async fn run(&self, statements: &str) {
        let mut root = self.root().await;
        let mut results = root.query_iter(statements).await.unwrap();
        while !results.is_empty() {
            let result = results.for_each(drop).await;
            result.unwrap_or_else(|error| panic!("{statements}: {error}"));
        }
    }

    /// Returns the first column of the first row.
    pub async fn select(&self, query: &str) -> String {
        self.root().await.value(query).await
    }

    /// The `mysql` client, logged in as root.
    pub fn client(&self) -> Command {
        let mut command = client_program("mysql");
        command.args(["--user=root", "--socket"]);
        command.arg(self.path("mysqld.sock"));
        command
    }

    /// How a standby connects as `copier`.
    pub fn config(&self, seed: SeedMethod) -> SourceConfig {
        SourceConfig {
            compress: false,
            host: "127.0.0.1".to_owned(),
            port: self.port,
            user: "copier".to_owned(),
            password: COPIER_PASSWORD.to_owned(),
            tls: SourceTls::Required,
            seed: Some(seed),
            copy_connections: None,
            mebibytes_per_second: None,
        }
    }
}

impl Drop for Source {
    fn drop(&mut self) {
        if let Some(process) = &mut self.process {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
