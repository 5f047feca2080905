//! Runs HAProxy and MySQL Router from unpacked Debian packages, with their default thread counts.

use std::{
    fs,
    path::Path,
    process::{Child, Command},
    time::{Duration, Instant},
};

use testbed::host::{command_killed_with_parent, run};
use tokio::net::TcpStream;
use wire::layout;

use crate::tier::{
    WAIT_TIMEOUT,
    instance::{Instance, free_port},
};

const HAPROXY: &str = "usr/sbin/haproxy";
const ROUTER: &str = "usr/bin/mysqlrouter";
const ROUTER_PLUGINS: &str = "usr/lib/mysqlrouter/plugin";

/// A third-party proxy in front of one instance. Dropping it kills the process.
pub(crate) struct Baseline {
    pub(crate) port: u16,
    process: Child,
}

impl Baseline {
    /// Relays TCP without reading the MySQL protocol.
    pub(crate) async fn haproxy(root: &Path, instance: &Instance) -> Self {
        let (port, backend) = (free_port(), instance.mysql_port);
        let config = format!(
            "global\n maxconn 1000\n\
             defaults\n mode tcp\n timeout connect 10s\n timeout client 1h\n timeout server 1h\n\
             listen mysql\n bind 127.0.0.1:{port}\n server primary 127.0.0.1:{backend}\n"
        );
        let mut command = program(root, HAPROXY);
        command.args(["-db", "-f"]);
        Self::start(command, &instance.path("haproxy.cfg"), &config, port).await
    }

    /// Ends TLS from the client and opens another TLS connection to mysqld, as the proxy does.
    pub(crate) async fn router(root: &Path, instance: &Instance) -> Self {
        let (port, backend) = (free_port(), instance.mysql_port);
        let config = format!(
            "[DEFAULT]\nplugin_folder={plugins}\nlogging_folder=\n\
             runtime_folder={directory}\ndata_folder={directory}\n\
             [routing]\nbind_address=127.0.0.1\nbind_port={port}\n\
             destinations=127.0.0.1:{backend}\nrouting_strategy=first-available\n\
             client_ssl_mode=REQUIRED\nserver_ssl_mode=AS_CLIENT\n\
             client_ssl_cert={directory}/tls/{certificate}\nclient_ssl_key={directory}/tls/{key}\n",
            plugins = root.join(ROUTER_PLUGINS).display(),
            directory = instance.directory.display(),
            certificate = layout::TLS_CERT,
            key = layout::TLS_KEY,
        );
        let mut command = program(root, ROUTER);
        command.arg("--config");
        Self::start(command, &instance.path("router.conf"), &config, port).await
    }

    /// Appends `file` to the command, and waits until the process listens.
    async fn start(mut command: Command, file: &Path, config: &str, port: u16) -> Self {
        fs::write(file, config).unwrap();
        let log_path = file.with_extension("log");
        let log = fs::File::create(&log_path).unwrap();
        command.arg(file).stderr(log.try_clone().unwrap());
        let process = command.stdout(log).spawn().unwrap();
        let mut baseline = Self { port, process };
        let deadline = Instant::now() + WAIT_TIMEOUT;
        while TcpStream::connect(("127.0.0.1", port)).await.is_err() {
            assert!(
                baseline.process.try_wait().unwrap().is_none() && Instant::now() < deadline,
                "{command:?} does not listen on port {port}: {}",
                fs::read_to_string(&log_path).unwrap()
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        baseline
    }
}

impl Drop for Baseline {
    fn drop(&mut self) {
        let _exited = self.process.kill();
        let _reaped = self.process.wait();
    }
}

pub(crate) fn print_versions(root: &Path) {
    for (name, flag) in [(HAPROXY, "-v"), (ROUTER, "--version")] {
        let output = run(program(root, name).arg(flag)).unwrap();
        println!("{}", output.lines().next().unwrap());
    }
}

/// Runs a program with the loader and libraries of `root`, which are newer than the host's.
fn program(root: &Path, name: &str) -> Command {
    let libraries = [
        "usr/lib/x86_64-linux-gnu",
        "usr/lib/mysql-router",
        ROUTER_PLUGINS,
    ]
    .map(|directory| root.join(directory));
    let loader = libraries[0].join("ld-linux-x86-64.so.2");
    let mut command = command_killed_with_parent(loader.to_str().unwrap());
    command.arg("--library-path");
    command.arg(std::env::join_paths(libraries).unwrap());
    command.arg(root.join(name));
    command
}
