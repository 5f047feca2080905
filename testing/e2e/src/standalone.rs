//! A MySQL server outside Kubernetes, on the client host, where Pods reach it.

use std::fs::File;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;
use testbed::cluster::CLIENT_ADDRESS;
use testbed::host::{HostError, Progress, run, run_with_stdin, start};
use testbed::tools::Tool;

use crate::{ClusterFixture, profile, test_bed};

const PORT: u16 = 3306;

/// Stops when dropped. Its port is fixed, so only one can run at a time.
#[derive(Debug)]
pub struct StandaloneServer {
    child: Child,
    folder: TempDir,
    prefix: PathBuf,
}

impl StandaloneServer {
    /// Installs `mysql` and starts it with GTIDs enabled. It has the
    /// profile's settings, as a standby must have those of its source, but does not require TLS.
    pub fn start(mysql: Tool, fixture: &ClusterFixture) -> Self {
        let prefix = mysql.install(&Progress::stderr()).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let mysqld = || {
            let mut command = test_bed().cluster.on_client_host();
            command
                .args(["setpriv", "--pdeathsig", "KILL"])
                .arg(prefix.join("bin/mysqld"))
                .args([
                    "--no-defaults",
                    "--user=root",
                    "--innodb-redo-log-capacity=32M",
                ])
                .arg(format!(
                    "--datadir={}",
                    folder.path().join("data").display()
                ))
                .envs(profile().time_zone().map(|zone| ("TZ", zone)));
            for (name, value) in profile().config() {
                if *name != "require_secure_transport" {
                    command.arg(format!("--{name}={value}"));
                }
            }
            command
        };
        run(mysqld().arg("--initialize-insecure")).unwrap();
        let child = start(
            mysqld()
                .args([
                    "--gtid-mode=ON",
                    "--enforce-gtid-consistency=ON",
                    "--loose-mysqlx=OFF",
                ])
                .args(["--skip-name-resolve", "--socket=mysqld.sock"])
                .args([
                    format!("--bind-address={CLIENT_ADDRESS}"),
                    format!("--port={PORT}"),
                ])
                .stdin(Stdio::null())
                .stderr(File::create(folder.path().join("log")).unwrap()),
        );
        let server = Self {
            child: child.unwrap(),
            folder,
            prefix,
        };
        fixture.poll_until("the standalone server", || server.try_sql("DO 1").is_ok());
        server
    }

    /// The address that Pods and clients connect to.
    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((CLIENT_ADDRESS, PORT))
    }

    /// Runs statements as root.
    pub fn sql(&self, statements: &str) -> String {
        self.try_sql(statements).unwrap().trim().to_owned()
    }

    fn try_sql(&self, statements: &str) -> Result<String, HostError> {
        let socket = self.folder.path().join("data/mysqld.sock");
        let mut client = Command::new(self.prefix.join("bin/mysql"));
        client
            .args(["--no-defaults", "--user=root", "--skip-column-names"])
            .arg("--default-character-set=utf8mb4")
            .arg(format!("--socket={}", socket.display()));
        run_with_stdin(&mut client, statements)
    }
}

impl Drop for StandaloneServer {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
