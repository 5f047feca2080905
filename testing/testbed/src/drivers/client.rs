//! A driver's program, running on the client host.

use std::ffi::OsString;
use std::fs::File;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use tempfile::TempDir;
use wire::layout::MYSQL_PORT;

use super::{Driver, Tally};
use crate::harness::{HarnessError, MysqlClusterName, TestHarness, WaitOptions};
use crate::host::{HostError, Progress, read, run, start, write};
use crate::terminal::Terminal;
use crate::workload::AppCredentials;

/// Must run before a client starts. `number` is not unique, so that a duplicate stays visible.
pub const CREATE_TABLE: &str = "CREATE TABLE driver_writes (id BIGINT AUTO_INCREMENT PRIMARY KEY, \
     client VARCHAR(16) NOT NULL, number BIGINT NOT NULL, complete BOOL NOT NULL)";

/// The pause of each connection between writes. On two cores, replicas lag under more load from
/// five clients, and lag blocks switchovers.
const PAUSE_MILLISECONDS: &str = "200";
/// Longer than a proxy lets a session wait for a primary.
const STOP_SECONDS_MAX: u64 = 60;

/// A running client, which is killed on drop.
#[derive(Debug)]
pub struct DriverClient {
    /// The driver and the Service, such as `go-proxy`. It identifies the client's rows.
    pub name: String,
    cluster: MysqlClusterName,
    child: Child,
    folder: TempDir,
    tally: Tally,
}

impl DriverClient {
    /// Starts writing through the Service `<cluster>-<service>`, which must accept connections.
    pub fn start(
        harness: &TestHarness,
        cluster: &MysqlClusterName,
        driver: Driver,
        service: &str,
    ) -> Result<Self, HarnessError> {
        let name = format!("{}-{service}", driver.name());
        let host =
            harness.cluster_ip(&cluster.namespace, &format!("{}-{service}", cluster.name))?;
        let login = harness.app_credentials(cluster)?;
        let program = driver.install(&Progress::stderr())?;
        let folder = tempfile::tempdir().map_err(create_error(std::env::temp_dir()))?;
        let new_command = || {
            let mut command = harness.cluster.on_client_host();
            command
                .args(["setpriv", "--pdeathsig", "KILL"])
                .args(&program)
                .env("DB_HOST", host.to_string())
                .env("DB_PORT", MYSQL_PORT.to_string())
                .env("DB_USER", &login.user)
                .env("DB_PASSWORD", &login.password)
                .env("DB_NAME", &login.database)
                .env("CLIENT_NAME", &name)
                .env("PAUSE_MS", PAUSE_MILLISECONDS);
            command
        };
        let mut command = new_command();
        if driver == Driver::Sysbench {
            let config = prepare_sysbench(new_command(), folder.path(), host, &login)?;
            command.arg(config).arg("run");
        }
        let create = |name: &str| {
            let path = folder.path().join(name);
            File::create(&path).map_err(create_error(path))
        };
        command
            .stdin(Stdio::piped())
            .stdout(create("stdout")?)
            .stderr(create("stderr")?);
        Ok(Self {
            child: start(&mut command)?,
            name,
            cluster: cluster.clone(),
            folder,
            tally: Tally::default(),
        })
    }

    /// The writes so far. Fails if the program has exited.
    pub fn tally(&mut self) -> Result<&Tally, HarnessError> {
        if let Some(status) = self.exit_status()? {
            return Err(self.exit_error(status));
        }
        self.tally.update(&self.output("stdout")?);
        Ok(&self.tally)
    }

    /// Stops the program and checks its rows on the primary.
    pub fn stop_and_verify(
        mut self,
        harness: &TestHarness,
        terminal: &mut Terminal,
    ) -> Result<Tally, HarnessError> {
        drop(self.child.stdin.take());
        let cluster = self.cluster.clone();
        let wait = WaitOptions {
            what: &format!("client {} to exit", self.name),
            seconds_max: STOP_SECONDS_MAX,
        };
        let status = harness.wait(&wait, terminal, &cluster, |_| self.exit_status())?;
        if !status.success() {
            return Err(self.exit_error(status));
        }
        let mut tally = std::mem::take(&mut self.tally);
        tally.update(&self.output("stdout")?);
        let snapshot = harness.snapshot(&cluster)?;
        let primary = snapshot.as_ref().and_then(|it| it.primary());
        let mut session = harness.app_session(&cluster, primary.unwrap_or_default())?;
        session.run("SET group_concat_max_len = 16000000")?;
        let rows = session.query_value(&format!(
            "SELECT IFNULL(GROUP_CONCAT(number, ':', complete SEPARATOR ' '), '') \
             FROM driver_writes WHERE client = '{}'",
            self.name
        ))?;
        match tally.find_difference(&rows) {
            Some(difference) => Err(self.error(difference)),
            None => Ok(tally),
        }
    }

    fn exit_status(&mut self) -> Result<Option<ExitStatus>, HarnessError> {
        let status = self.child.try_wait();
        status.map_err(|error| self.error(format!("failed to read its exit status: {error}")))
    }

    fn output(&self, stream: &str) -> Result<String, HostError> {
        read(&self.folder.path().join(stream))
    }

    fn exit_error(&self, status: ExitStatus) -> HarnessError {
        let outputs = ["stdout", "stderr"].map(|it| self.output(it).unwrap_or_default());
        let lines = outputs.iter().flat_map(|output| output.lines());
        let lines: Vec<&str> = lines.filter(|line| !line.starts_with("ok ")).collect();
        self.error(format!("exited ({status}):\n{}", lines.join("\n")))
    }

    fn error(&self, problem: String) -> HarnessError {
        HarnessError::Client {
            client: self.name.clone(),
            problem,
        }
    }
}

impl Drop for DriverClient {
    fn drop(&mut self) {
        // Fails only if the program has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Creates sysbench's own table. Returns the option that selects its configuration.
fn prepare_sysbench(
    mut sysbench: Command,
    folder: &Path,
    host: IpAddr,
    login: &AppCredentials,
) -> Result<OsString, HostError> {
    let AppCredentials {
        user,
        password,
        database,
    } = login;
    let path = folder.join("sysbench.cnf");
    write(
        &path,
        format!(
            "mysql-host={host}\nmysql-user={user}\nmysql-password={password}\n\
             mysql-db={database}\nmysql-ignore-errors=1213\nthreads=3\ntime=0\nrand-type=uniform\n"
        ),
    )?;
    let mut option = OsString::from("--config-file=");
    option.push(path);
    run(sysbench.arg(&option).arg("prepare"))?;
    Ok(option)
}

fn create_error(path: PathBuf) -> impl FnOnce(std::io::Error) -> HostError {
    |source| HostError::File {
        operation: "create",
        path,
        source,
    }
}
