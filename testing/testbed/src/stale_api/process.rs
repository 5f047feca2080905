//! Starts and controls the proxy process in the control plane's network namespace. It exits with
//! its parent, because its standard input closes.

use std::ffi::OsString;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use super::StaleApiError;
use super::cache::StalenessReport;
use super::control::{ControlCommand, ControlReply};
use crate::cluster::{ApiProxyConfig, Cluster};
use crate::host::{HostError, create_folder, start};
use crate::workload::xtask_binary;

const REPLY_TIMEOUT_SECONDS: u64 = 10;

/// A handle to the running proxy.
#[derive(Debug)]
pub struct StaleApi {
    /// Where it listens.
    pub address: SocketAddr,
    log: PathBuf,
    control: Mutex<ControlChannel>,
}

#[derive(Debug)]
struct ControlChannel {
    child: Child,
    replies: Receiver<String>,
}

impl StaleApi {
    /// Starts the proxy with its standard error in `log`.
    pub fn start(cluster: &Cluster, log: &Path) -> Result<Self, StaleApiError> {
        let ApiProxyConfig {
            namespace,
            listen,
            api_server,
            certificate,
            key,
            authority,
        } = cluster.api_proxy_config();
        if let Some(folder) = log.parent() {
            create_folder(folder)?;
        }
        let messages = File::create(log).map_err(|source| HostError::File {
            operation: "create",
            path: log.to_path_buf(),
            source,
        })?;
        let mut net = OsString::from("--net=");
        net.push(namespace);
        let mut command = Command::new("nsenter");
        command
            .arg(net)
            .arg("--")
            .arg(xtask_binary()?)
            .arg("stale-api");
        command.args(["--listen", &listen.to_string()]);
        command.args(["--api-server", &api_server]);
        let files = [
            ("--certificate", certificate),
            ("--key", key),
            ("--authority", authority),
        ];
        for (flag, path) in files {
            command.arg(flag).arg(path);
        }
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = start(command.stderr(messages))?;
        let replies = spawn_reply_reader(child.stdout.take());
        let talk = ControlChannel { child, replies };
        let proxy = Self {
            address: listen,
            log: log.to_path_buf(),
            control: Mutex::new(talk),
        };
        // It says so when it listens.
        proxy.read_reply()?;
        Ok(proxy)
    }

    /// Freezes the client's watches and cached reads.
    pub fn freeze(&self, client: IpAddr) -> Result<(), StaleApiError> {
        self.send_command(&ControlCommand::Hold(client)).map(drop)
    }

    /// Unfreezes all clients and delivers withheld events.
    pub fn unfreeze_all(&self) -> Result<(), StaleApiError> {
        self.send_command(&ControlCommand::Release).map(drop)
    }

    /// The client's requests and withheld events while it was frozen.
    pub fn report(&self, client: IpAddr) -> Result<StalenessReport, StaleApiError> {
        match self.send_command(&ControlCommand::Report(client))? {
            ControlReply::Report(report) => Ok(report),
            ControlReply::Done => Ok(StalenessReport::default()),
        }
    }

    fn send_command(&self, order: &ControlCommand) -> Result<ControlReply, StaleApiError> {
        let mut text = serde_json::to_string(order)?;
        text.push('\n');
        {
            let mut talk = self.control.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(stdin) = talk.child.stdin.as_mut() {
                let broken = |source| StaleApiError::Pipe { source };
                stdin.write_all(text.as_bytes()).map_err(broken)?;
            }
        }
        self.read_reply()
    }

    fn read_reply(&self) -> Result<ControlReply, StaleApiError> {
        let talk = self.control.lock().unwrap_or_else(PoisonError::into_inner);
        let patience = Duration::from_secs(REPLY_TIMEOUT_SECONDS);
        let line = talk
            .replies
            .recv_timeout(patience)
            .map_err(|_| StaleApiError::Timeout {
                seconds: REPLY_TIMEOUT_SECONDS,
                log: self.log.clone(),
            })?;
        Ok(serde_json::from_str(&line)?)
    }
}

/// Sends lines to a channel, so that they can be read with a timeout.
fn spawn_reply_reader(from: Option<ChildStdout>) -> Receiver<String> {
    let (sender, receiver) = channel();
    let lines = from.map(|from| BufReader::new(from).lines());
    std::thread::spawn(move || {
        for line in lines.into_iter().flatten().map_while(Result::ok) {
            if sender.send(line).is_err() {
                break;
            }
        }
    });
    receiver
}

impl Drop for StaleApi {
    fn drop(&mut self) {
        let mut talk = self.control.lock().unwrap_or_else(PoisonError::into_inner);
        // Nothing to be done about an error: it has ended, or ends by itself.
        let _ = talk.child.kill();
        let _ = talk.child.wait();
    }
}
