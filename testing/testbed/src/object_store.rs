//! An S3-compatible store for backup tests: SeaweedFS on the client host, where Pods reach it.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::json;
use tempfile::TempDir;

use crate::cluster::{CLIENT_ADDRESS, Cluster};
use crate::host::{HostError, Progress, read, run_with_stdin, start, write};
use crate::tools;

/// The only bucket.
pub const BUCKET: &str = "backups";
/// The access key ID of the only account.
pub const ACCESS_KEY_ID: &str = "katazuke-test";
pub const SECRET_ACCESS_KEY: &str = "katazuke-test-secret";

const S3_PORT: u16 = 8333;
const READY_TIMEOUT_SECONDS: u64 = 90;
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The store could not be started.
#[derive(Debug, thiserror::Error)]
pub enum ObjectStoreError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("failed to create the files of SeaweedFS")]
    Io(#[from] std::io::Error),
    #[error("SeaweedFS was not ready after {READY_TIMEOUT_SECONDS} s: {0}")]
    NotReady(String),
}

/// Installs SeaweedFS if necessary, and returns its executable.
pub fn seaweedfs_program() -> Result<PathBuf, HostError> {
    let prefix = tools::SEAWEEDFS.install(&Progress::stderr())?;
    Ok(prefix.join("bin/weed"))
}

/// A running store with temporary data. It stops when dropped or when the starting thread exits.
/// Its ports are fixed, so only one can run at a time.
#[derive(Debug)]
pub struct ObjectStore {
    child: Child,
    folder: TempDir,
    program: PathBuf,
}

impl ObjectStore {
    /// Starts the store and creates [`BUCKET`].
    pub fn start(cluster: &Cluster) -> Result<Self, ObjectStoreError> {
        let program = seaweedfs_program()?;
        let folder = tempfile::tempdir()?;
        let accounts = json!({"identities": [{
            "name": "test",
            "actions": ["Admin", "Read", "Write", "List"],
            "credentials": [{"accessKey": ACCESS_KEY_ID, "secretKey": SECRET_ACCESS_KEY}],
        }]});
        write(&folder.path().join("s3.json"), accounts.to_string())?;
        let mut command = on_client_host(cluster, folder.path());
        command
            .args(["setpriv", "--pdeathsig", "KILL"])
            .arg(&program)
            .args(["server", "-dir=.", "-master.telemetry=false"])
            // With the default, the master redirects its clients to itself, and can then spin on
            // a closed stream (https://github.com/seaweedfs/seaweedfs/issues/9045).
            .arg("-master.port.grpc=19333")
            .args(["-master.volumeSizeLimitMB=256", "-volume.max=50"])
            .args(["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0"])
            .arg(format!("-ip={CLIENT_ADDRESS}"))
            .arg(format!("-ip.bind={CLIENT_ADDRESS}"))
            .arg(format!("-s3.port={S3_PORT}"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(folder.path().join("log"))?);
        let store = Self {
            child: start(&mut command)?,
            folder,
            program,
        };
        store.create_bucket(cluster)?;
        Ok(store)
    }

    /// The URL of the S3 API.
    pub fn endpoint() -> String {
        format!("http://{CLIENT_ADDRESS}:{S3_PORT}")
    }

    fn create_bucket(&self, cluster: &Cluster) -> Result<(), ObjectStoreError> {
        let deadline = Instant::now() + Duration::from_secs(READY_TIMEOUT_SECONDS);
        // The shell succeeds even if its command fails.
        while !self.shell(cluster, "s3.bucket.list").contains(BUCKET) {
            if Instant::now() > deadline {
                return Err(ObjectStoreError::NotReady(read(
                    &self.folder.path().join("log"),
                )?));
            }
            std::thread::sleep(POLL_INTERVAL);
            self.shell(cluster, &format!("s3.bucket.create -name {BUCKET}"));
        }
        Ok(())
    }

    /// Returns the output of a `weed shell` command, or nothing if the server is not ready.
    fn shell(&self, cluster: &Cluster, line: &str) -> String {
        let mut command = on_client_host(cluster, self.folder.path());
        command.args(["timeout", "20"]).arg(&self.program);
        command.args(["shell", &format!("-master={CLIENT_ADDRESS}:9333")]);
        run_with_stdin(&mut command, &format!("{line}\n")).unwrap_or_default()
    }
}

impl Drop for ObjectStore {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn on_client_host(cluster: &Cluster, folder: &Path) -> Command {
    let mut command = cluster.on_client_host();
    command.current_dir(folder).env("HOME", folder);
    command
}
