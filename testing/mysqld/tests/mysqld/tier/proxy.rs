//! A `katazuke proxy` process in front of a cluster, and the steps of a switchover.

use std::{
    fs,
    io::{self, Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command as Process, ExitStatus, Stdio},
    time::{Duration, Instant},
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use wire::Command;

use super::{Cluster, WAIT_TIMEOUT, instance::free_port, pki::PRIMARY_SERVICE};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Dropping it kills the process.
pub struct Proxy {
    pub port: u16,
    pub probe_port: u16,
    directory: PathBuf,
    process: Child,
}

impl Proxy {
    /// Starts a proxy and waits until it is ready.
    pub async fn start(cluster: &Cluster) -> Self {
        Self::start_with(cluster, None, &[]).await
    }

    /// `binary` defaults to that of the agents, or to the `katazuke` that was built with the tests.
    /// An `--agents=` argument replaces the addresses of the cluster's agents.
    pub async fn start_with(
        cluster: &Cluster,
        binary: Option<&str>,
        extra_arguments: &[&str],
    ) -> Self {
        let (port, probe_port) = (free_port(), free_port());
        let directory = cluster.directory.path().join(format!("proxy-{port}"));
        cluster.ca().write_tls_files_in_organization(
            &directory,
            &wire::proxy::common_name("shop"),
            wire::proxy::ORGANIZATION,
        );
        let program = binary.map_or_else(|| cluster.instances[0].program(), Path::new);
        let mut command = Process::new(program);
        command
            .args(["proxy", "--bind=127.0.0.1"])
            .arg(format!("--server-name={PRIMARY_SERVICE}"))
            .arg(format!("--tls-dir={}", directory.display()))
            .arg(format!("--port={port}"))
            .arg(format!("--probe-port={probe_port}"))
            .args(extra_arguments);
        if !extra_arguments.iter().any(|it| it.starts_with("--agents=")) {
            for instance in &cluster.instances {
                command.arg(format!("--agents=127.0.0.1:{}", instance.agent_port));
            }
        }
        let log = fs::File::create(directory.join("log")).unwrap();
        command
            .stdin(Stdio::null())
            .stderr(log.try_clone().unwrap())
            .stdout(log);
        let process = command.spawn().unwrap();
        let mut proxy = Self {
            port,
            probe_port,
            directory,
            process,
        };
        let deadline = Instant::now() + WAIT_TIMEOUT;
        while !proxy.is_ready() {
            assert_eq!(proxy.process.try_wait().unwrap(), None, "the proxy exited");
            assert!(Instant::now() < deadline, "the proxy is not ready");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        proxy
    }

    pub fn pid(&self) -> Pid {
        Pid::from_raw(self.process.id().try_into().unwrap())
    }

    pub fn signal(&self, signal: Signal) {
        kill(self.pid(), signal).unwrap();
    }

    pub async fn wait_for_exit(&mut self) -> ExitStatus {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            if let Some(status) = self.process.try_wait().unwrap() {
                return status;
            }
            assert!(Instant::now() < deadline, "the proxy does not exit");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Requests `path` on the probe port and returns the whole response.
    fn probe(&self, path: &str) -> io::Result<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.probe_port))?;
        stream.set_read_timeout(Some(WAIT_TIMEOUT))?;
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Ok(response)
    }

    pub fn is_ready(&self) -> bool {
        self.probe("/readyz")
            .is_ok_and(|response| response.split(' ').nth(1) == Some("200"))
    }

    /// Returns the value of a series such as `name{label="value"}`, or 0 if it does not exist.
    pub fn metric(&self, name_with_labels: &str) -> f64 {
        let metrics = self.probe("/metrics").unwrap();
        metrics
            .lines()
            .find_map(|line| line.strip_prefix(name_with_labels)?.strip_prefix(' '))
            .map_or(0.0, |value| value.parse().unwrap())
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.directory.join("log")).unwrap_or_default()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        let _exited = self.process.kill();
        let _reaped = self.process.wait();
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            let tail = lines[lines.len().saturating_sub(200)..].join("\n");
            eprintln!("--- proxy on port {}\n{tail}", self.port);
        }
    }
}

impl Cluster {
    /// Makes `to` the writable primary and `from` its semi-sync replica.
    pub async fn switch_over(&self, from: usize, to: usize) {
        self.freeze(from).await;
        self.complete_switchover(from, to).await;
    }

    /// Starts a switchover, and returns how long the agent took. `enable_writes` aborts it.
    pub async fn freeze(&self, primary: usize) -> Duration {
        self.freeze_for(primary, None).await
    }

    /// With a target, the switchover is not urgent: the agent looks ahead, and gives the proxies
    /// more time.
    pub async fn freeze_for(&self, primary: usize, target: Option<usize>) -> Duration {
        self.increment_epoch();
        let freeze = Command::Freeze {
            id: format!("s{}", self.record_version().epoch),
            wait_milliseconds: 3000,
            target: target.map(|it| self.instances[it].name.clone()),
        };
        let begun = Instant::now();
        self.execute(primary, freeze).await;
        begun.elapsed()
    }

    /// Performs the steps of a switchover that follow `freeze`.
    pub async fn complete_switchover(&self, from: usize, to: usize) {
        let executed = self.query_server(from).await.executed;
        self.wait_for_received(to, &executed).await;
        self.increment_epoch();
        self.promote(to, 1).await;
        self.attach(from, to).await;
        self.enable_writes(to, 1).await;
    }
}
