//! A container registry on the client host, from which the nodes pull over plain HTTP.

use std::fs::File;
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::json;

use crate::host::{HostError, Progress, read, start, write};
use crate::tools;

use super::node::REGISTRIES;
use super::{CLIENT_ADDRESS, Cluster};

/// A running registry. It stops when dropped or when the starting thread exits.
#[derive(Debug)]
pub struct Registry {
    child: Child,
    cluster: Cluster,
    folder: PathBuf,
}

impl Registry {
    pub const ADDRESS: SocketAddrV4 = SocketAddrV4::new(CLIENT_ADDRESS, 5000);

    /// Starts a registry that keeps its files in `folder`. Does not wait until it listens.
    pub fn start(cluster: &Cluster, folder: &Path) -> Result<Self, HostError> {
        let package = tools::REGISTRY.install(&Progress::stderr())?;
        let address = Self::ADDRESS;
        for node in &cluster.numbers {
            let hosts = format!("{REGISTRIES}/{address}/hosts.toml");
            let text = format!("server = 'http://{address}'\n[host.'http://{address}']\n");
            write(&cluster.layout.node(*node).join(hosts), text)?;
        }
        let config = json!({
            "version": "0.1",
            "http": {"addr": address},
            "storage": {"filesystem": {"rootdirectory": folder.join("data")}},
        });
        write(&folder.join("config.json"), config.to_string())?;
        let path = folder.join("log");
        let log = File::create(&path).map_err(|source| HostError::File {
            operation: "create",
            path,
            source,
        })?;
        let mut command = cluster.on_client_host();
        command
            .args(["setpriv", "--pdeathsig", "KILL"])
            .arg(package.join("usr/bin/docker-registry"))
            .arg("serve")
            .arg(folder.join("config.json"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        Ok(Self {
            child: start(&mut command)?,
            cluster: cluster.clone(),
            folder: folder.to_owned(),
        })
    }

    /// The registry's log, which has a line for each request.
    pub fn log(&self) -> Result<String, HostError> {
        read(&self.folder.join("log"))
    }

    /// A command that runs skopeo on the client host, with a home directory of its own. All of its
    /// settings are arguments, so that a shell can repeat it.
    pub fn skopeo(&self) -> Result<Command, HostError> {
        let prefix = tools::SKOPEO.install(&Progress::stderr())?;
        let config = self.folder.join(".config/containers");
        let policy = json!({"default": [{"type": "insecureAcceptAnything"}]});
        write(&config.join("policy.json"), policy.to_string())?;
        let registries = format!(
            "[[registry]]\nlocation = '{}'\ninsecure = true\n",
            Self::ADDRESS
        );
        write(&config.join("registries.conf"), registries)?;
        let mut command = self.cluster.on_client_host();
        command
            .args(["env", "--ignore-environment"])
            .arg(format!("HOME={}", self.folder.display()))
            .arg(format!("XDG_RUNTIME_DIR={}", self.folder.display()))
            // For root, skopeo would keep its cache in the host's /var/lib/containers.
            .arg("_CONTAINERS_ROOTLESS_UID=65534")
            .arg(prefix.join("bin/skopeo"));
        Ok(command)
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
