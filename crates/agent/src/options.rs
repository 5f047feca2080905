//! The agent's command-line options. Its identity is not read from the volume, which may come from
//! another cluster.

use std::{net::IpAddr, path::PathBuf, time::Duration};

use clap::Args;
use mysql_async::{ClientIdentity, SslOpts};
use wire::layout;

use crate::util::cgroup;

/// mysqld's socket, in the run directory.
pub(crate) const SOCKET_FILE: &str = "mysqld.sock";
/// Holds the administrator password generated at the last start of mysqld.
pub(crate) const ADMIN_PASSWORD_FILE: &str = "administrator";
/// The same for the read-only account.
pub(crate) const READER_PASSWORD_FILE: &str = "reader";

/// The part of the grace period that `--shutdown-timeout-seconds` leaves out.
const SHUTDOWN_PREPARATION: Duration = Duration::from_secs(30);

/// Arguments of `agent run`. Default paths and ports match the Pod spec.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Instance name `<cluster>-<ordinal>`.
    #[arg(long)]
    pub instance: String,
    /// UID of the MySQLCluster.
    #[arg(long)]
    pub cluster_uid: String,
    /// mysqld's server_id, unique per instance and volume generation.
    #[arg(long)]
    pub server_id: u32,
    /// Volume generation. Increases each time the instance's PVC is replaced.
    #[arg(long, default_value_t = 0)]
    pub generation: u32,
    /// Host name that other instances use to reach this one.
    #[arg(long)]
    pub advertise: String,
    /// mysqld's data directory. Must not be a mount point: it is renamed.
    #[arg(long, default_value = layout::DATADIR)]
    pub datadir: PathBuf,
    /// Directory for the agent's state, on the same file system as the data directory.
    #[arg(long, default_value = layout::AGENT_DIR)]
    pub agent_dir: PathBuf,
    /// Memory-backed directory for sockets and other runtime files.
    #[arg(long, default_value = layout::RUN_DIR)]
    pub run_dir: PathBuf,
    /// Directory that contains my.cnf.
    #[arg(long, default_value = layout::CONFIG_DIR)]
    pub config_dir: PathBuf,
    /// Directory that contains the TLS certificates.
    #[arg(long, default_value = layout::TLS_DIR)]
    pub tls_dir: PathBuf,
    /// Directory that contains the application credentials.
    #[arg(long, default_value = layout::APP_DIR)]
    pub app_dir: PathBuf,
    /// mysqld's temporary directory.
    #[arg(long, default_value = layout::TMP_DIR)]
    pub tmp_dir: PathBuf,
    /// Port for MySQL connections.
    #[arg(long, default_value_t = layout::MYSQL_PORT)]
    pub mysql_port: u16,
    /// Port for operator commands and the watch stream.
    #[arg(long, default_value_t = layout::AGENT_PORT)]
    pub agent_port: u16,
    /// Port for probes and metrics.
    #[arg(long, default_value_t = layout::PROBE_PORT)]
    pub probe_port: u16,
    /// Address to listen on. Defaults to all interfaces.
    #[arg(long)]
    pub bind: Option<IpAddr>,
    /// The mysqld executable.
    #[arg(long, default_value = "mysqld")]
    pub mysqld: PathBuf,
    /// The container's memory limit, or else its request. Sizes mysqld's buffers.
    #[arg(long)]
    pub memory_bytes: Option<u64>,
    /// The Pod's termination grace period minus 30 s. All limits of a shutdown derive from it.
    #[arg(long, default_value_t = 30)]
    pub shutdown_timeout_seconds: u64,
    /// A writable hosts file, in which the agent lists the other instances' addresses.
    #[arg(long)]
    pub hosts_file: Option<PathBuf>,
    /// Mount point of the cgroup file system.
    #[arg(long, default_value = "/sys/fs/cgroup")]
    pub cgroup_dir: PathBuf,
    /// Logging options.
    #[command(flatten)]
    pub log: logs::LogOptions,
}

impl Options {
    /// The time from SIGTERM until the kubelet kills the container.
    pub(crate) fn grace_period(&self) -> Duration {
        // The cap keeps deadlines representable.
        let seconds = self.shutdown_timeout_seconds.min(u32::MAX.into());
        Duration::from_secs(seconds) + SHUTDOWN_PREPARATION
    }

    /// The container's memory limit, if a LimitRange, an autoscaler or a resize has made it differ
    /// from the spec. The kernel rounds a limit down to whole pages, which is no difference.
    pub(crate) fn changed_memory_limit_bytes(&self) -> Option<u64> {
        cgroup::memory_limit_bytes(&self.cgroup_dir).filter(|limit| {
            self.memory_bytes
                .is_none_or(|spec| spec.abs_diff(*limit) >= 1 << 20)
        })
    }

    /// The memory that sizes mysqld's buffers: the lower of the spec and the container's limit.
    pub(crate) fn usable_memory_bytes(&self) -> Option<u64> {
        let amounts = [self.memory_bytes, self.changed_memory_limit_bytes()];
        amounts.into_iter().flatten().min()
    }

    /// TLS options for connecting to MySQL with this instance's certificate.
    pub(crate) fn client_tls(&self) -> SslOpts {
        let path = |file| self.tls_path(file).into();
        let identity = ClientIdentity::new(path(layout::TLS_CERT), path(layout::TLS_KEY));
        SslOpts::default()
            .with_client_identity(Some(identity))
            .with_root_certs(vec![path(layout::TLS_CA)])
            .with_disable_built_in_roots(true)
    }

    pub(crate) fn socket(&self) -> PathBuf {
        self.run_dir.join(SOCKET_FILE)
    }

    /// The option file of the main server.
    pub(crate) fn server_cnf_path(&self) -> PathBuf {
        self.run_dir.join("my.cnf")
    }

    /// The option file for initialization and for the clone recipient.
    pub(crate) fn temporary_cnf_path(&self) -> PathBuf {
        self.run_dir.join("temporary.cnf")
    }

    /// Socket for changing the log level.
    pub(crate) fn log_socket(&self) -> PathBuf {
        self.run_dir.join("log.sock")
    }

    /// Where mysqld writes its slow log, for the agent to read.
    pub(crate) fn slow_log_path(&self) -> PathBuf {
        self.run_dir.join("slow.log")
    }

    pub(crate) fn tls_path(&self, file: &str) -> PathBuf {
        self.tls_dir.join(file)
    }

    /// The CAs that may identify clients and agents. A user's CA is trusted only for mysqld's server
    /// certificate.
    pub(crate) fn cluster_ca_file(&self) -> &'static str {
        if self.tls_path(layout::TLS_CLUSTER_CA).exists() {
            layout::TLS_CLUSTER_CA
        } else {
            layout::TLS_CA
        }
    }

    /// The files for mysqld's `ssl_ca`, `ssl_cert` and `ssl_key`.
    pub(crate) fn server_tls_files(&self) -> [&'static str; 3] {
        let ca = self.cluster_ca_file();
        if self.tls_path(layout::TLS_SERVER_CERT).exists() {
            [ca, layout::TLS_SERVER_CERT, layout::TLS_SERVER_KEY]
        } else {
            [ca, layout::TLS_CERT, layout::TLS_KEY]
        }
    }

    /// A data directory that is initialized in advance and holds no user data.
    pub(crate) fn preinitialized_dir(&self) -> PathBuf {
        self.agent_dir.join("pristine")
    }

    /// Staging directory for a clone in progress.
    pub(crate) fn clone_staging_dir(&self) -> PathBuf {
        self.agent_dir.join("incoming")
    }

    /// The data that a restore Job has prepared for initialization.
    pub(crate) fn restored_dir(&self) -> PathBuf {
        self.agent_dir.join(wire::backup::RESTORED_DIR_NAME)
    }

    /// The file that fills the volume during a disk-full fault.
    pub(crate) fn ballast_path(&self) -> PathBuf {
        self.agent_dir.join("ballast")
    }

    pub(crate) fn archive_dir(&self) -> PathBuf {
        self.agent_dir.join("archive")
    }
}
