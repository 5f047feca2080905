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

use super::StaleError;
use super::desk::Report;
use super::orders::{Order, Reply};
use crate::cluster::{Cluster, StandIn};
use crate::host::{HostError, create_folder, start};
use crate::workload::program;

const ANSWER_SECONDS_MAX: u64 = 10;

/// A handle to the running proxy.
#[derive(Debug)]
pub struct StaleApi {
    /// Where it listens.
    pub address: SocketAddr,
    log: PathBuf,
    talk: Mutex<Talk>,
}

#[derive(Debug)]
struct Talk {
    child: Child,
    replies: Receiver<String>,
}

impl StaleApi {
    /// Starts the proxy with its standard error in `log`.
    pub fn start(cluster: &Cluster, log: &Path) -> Result<Self, StaleError> {
        let StandIn {
            namespace,
            listen,
            api_server,
            certificate,
            key,
            authority,
        } = cluster.stand_in();
        if let Some(folder) = log.parent() {
            create_folder(folder)?;
        }
        let messages = File::create(log).map_err(|source| HostError::File {
            doing: "create",
            path: log.to_path_buf(),
            source,
        })?;
        let mut net = OsString::from("--net=");
        net.push(namespace);
        let mut command = Command::new("nsenter");
        command.arg(net).arg("--").arg(program()?).arg("stale-api");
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
        let replies = replies(child.stdout.take());
        let talk = Talk { child, replies };
        let proxy = Self {
            address: listen,
            log: log.to_path_buf(),
            talk: Mutex::new(talk),
        };
        // It says so when it listens.
        proxy.reply()?;
        Ok(proxy)
    }

    /// Freezes the client's watches and cached reads.
    pub fn hold(&self, client: IpAddr) -> Result<(), StaleError> {
        self.order(&Order::Hold(client)).map(drop)
    }

    /// Unfreezes all clients and delivers withheld events.
    pub fn release(&self) -> Result<(), StaleError> {
        self.order(&Order::Release).map(drop)
    }

    /// The client's requests and withheld events while it was frozen.
    pub fn report(&self, client: IpAddr) -> Result<Report, StaleError> {
        match self.order(&Order::Report(client))? {
            Reply::Report(report) => Ok(report),
            Reply::Done => Ok(Report::default()),
        }
    }

    fn order(&self, order: &Order) -> Result<Reply, StaleError> {
        let mut text = serde_json::to_string(order)?;
        text.push('\n');
        {
            let mut talk = self.talk.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(stdin) = talk.child.stdin.as_mut() {
                let broken = |source| StaleError::Pipe { source };
                stdin.write_all(text.as_bytes()).map_err(broken)?;
            }
        }
        self.reply()
    }

    fn reply(&self) -> Result<Reply, StaleError> {
        let talk = self.talk.lock().unwrap_or_else(PoisonError::into_inner);
        let patience = Duration::from_secs(ANSWER_SECONDS_MAX);
        let line = talk.replies.recv_timeout(patience);
        let line = line.map_err(|_| StaleError::Silent {
            seconds: ANSWER_SECONDS_MAX,
            log: self.log.clone(),
        })?;
        Ok(serde_json::from_str(&line)?)
    }
}

/// Sends lines to a channel, so that they can be read with a timeout.
fn replies(from: Option<ChildStdout>) -> Receiver<String> {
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
        let mut talk = self.talk.lock().unwrap_or_else(PoisonError::into_inner);
        // Nothing to be done about an error: it has ended, or ends by itself.
        let _ = talk.child.kill();
        let _ = talk.child.wait();
    }
}
