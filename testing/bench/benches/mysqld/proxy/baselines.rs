//! Runs HAProxy and MySQL Router from unpacked Debian packages, with their default thread counts.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use testbed::host::{
    HostError, Progress, build_if_missing, cache_folder, command_killed_with_parent,
    ensure_packages, remove_folder, rename, run,
};
use testbed::image::extract_debian_packages;
use tokio::net::TcpStream;
use wire::layout;

use crate::mysqld::process::Running;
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
    process: Running,
}

impl Baseline {
    /// Relays TCP without reading the MySQL protocol.
    pub(crate) async fn haproxy(instance: &Instance) -> Self {
        let (port, backend) = (free_port(), instance.mysql_port);
        let config = format!(
            "global\n maxconn 1000\n\
             defaults\n mode tcp\n timeout connect 10s\n timeout client 1h\n timeout server 1h\n\
             listen mysql\n bind 127.0.0.1:{port}\n server primary 127.0.0.1:{backend}\n"
        );
        let mut command = program(HAPROXY);
        command.args(["-db", "-f"]);
        Self::start(command, &instance.path("haproxy.cfg"), &config, port).await
    }

    /// Ends TLS from the client and opens another TLS connection to mysqld, as the proxy does.
    pub(crate) async fn router(instance: &Instance) -> Self {
        let (port, backend) = (free_port(), instance.mysql_port);
        let config = format!(
            "[DEFAULT]\nplugin_folder={plugins}\nlogging_folder=\n\
             runtime_folder={directory}\ndata_folder={directory}\n\
             [routing]\nbind_address=127.0.0.1\nbind_port={port}\n\
             destinations=127.0.0.1:{backend}\nrouting_strategy=first-available\n\
             client_ssl_mode=REQUIRED\nserver_ssl_mode=AS_CLIENT\n\
             client_ssl_cert={directory}/tls/{certificate}\nclient_ssl_key={directory}/tls/{key}\n",
            plugins = root().join(ROUTER_PLUGINS).display(),
            directory = instance.directory.display(),
            certificate = layout::TLS_CERT,
            key = layout::TLS_KEY,
        );
        let mut command = program(ROUTER);
        command.arg("--config");
        Self::start(command, &instance.path("router.conf"), &config, port).await
    }

    /// Appends `file` to the command, and waits until the process listens.
    async fn start(mut command: Command, file: &Path, config: &str, port: u16) -> Self {
        fs::write(file, config).unwrap();
        let log_path = file.with_extension("log");
        let log = fs::File::create(&log_path).unwrap();
        command.arg(file).stderr(log.try_clone().unwrap());
        let process = Running(command.stdout(log).spawn().unwrap());
        let mut baseline = Self { port, process };
        let deadline = Instant::now() + WAIT_TIMEOUT;
        while TcpStream::connect(("127.0.0.1", port)).await.is_err() {
            assert!(
                baseline.process.0.try_wait().unwrap().is_none() && Instant::now() < deadline,
                "{command:?} does not listen on port {port}: {}",
                fs::read_to_string(&log_path).unwrap()
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        baseline
    }
}

fn root() -> PathBuf {
    cache_folder().join("proxy-baselines")
}

/// Unpacks the programs and their libraries into the cache. Only Debian sid has MySQL Router, and
/// installing the packages would start services.
pub(crate) fn unpack(progress: &Progress) -> Result<(), HostError> {
    let root = root();
    build_if_missing(&root, || {
        ensure_packages(progress)?;
        progress.step("unpacking the Debian packages haproxy and mysql-router");
        let unfinished = root.with_extension("unfinished");
        remove_folder(&unfinished)?;
        extract_debian_packages("sid", "haproxy,mysql-router", &unfinished)?;
        rename(&unfinished, &root)
    })
}

pub(crate) fn print_versions() {
    for (name, flag) in [(HAPROXY, "-v"), (ROUTER, "--version")] {
        let output = run(program(name).arg(flag)).unwrap();
        println!("{}", output.lines().next().unwrap());
    }
}

/// Runs a program with the loader and libraries of [`root`], which are newer than the host's.
fn program(name: &str) -> Command {
    let libraries = [
        "usr/lib/x86_64-linux-gnu",
        "usr/lib/mysql-router",
        ROUTER_PLUGINS,
    ]
    .map(|directory| root().join(directory));
    let loader = libraries[0].join("ld-linux-x86-64.so.2");
    let mut command = command_killed_with_parent(loader.to_str().unwrap());
    command.arg("--library-path");
    command.arg(std::env::join_paths(libraries).unwrap());
    command.arg(root().join(name));
    command
}
