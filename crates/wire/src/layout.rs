//! Fixed paths, ports and names shared by the Pod spec and the agent.

/// Mount point of the data volume.
pub const VOLUME: &str = "/var/lib/mysql";
/// mysqld's datadir, inside the data volume.
pub const DATADIR: &str = "/var/lib/mysql/data";
/// The agent's files on the data volume: lock, persisted state, rollback marker and archives.
pub const AGENT_DIR: &str = "/var/lib/mysql/katazuke";
/// Rolled-back transactions, one subdirectory per rollback.
pub const ARCHIVE_DIR: &str = "/var/lib/mysql/katazuke/archive";
/// Memory-backed directory for the socket, incarnation token and init file. Cleared by Pod deletion
/// or a node reboot.
pub const RUN_DIR: &str = "/run/katazuke";
/// The agent's socket for `katazuke log-level`.
pub const LOG_SOCKET: &str = "/run/katazuke/log.sock";
/// Where the init container copies the agent to.
pub const BIN_DIR: &str = "/katazuke/bin";
/// The agent binary inside the mysqld container.
pub const AGENT_BIN: &str = "/katazuke/bin/katazuke";
/// The resolver's hosts file.
pub const ETC_HOSTS: &str = "/etc/hosts";
/// A writable copy of [`ETC_HOSTS`] in [`BIN_DIR`], which an instance mounts in its place.
pub const HOSTS_COPY: &str = "hosts";
/// Mounted ConfigMap; holds [`MY_CNF_FILE`].
pub const CONFIG_DIR: &str = "/etc/katazuke/mysql";
/// Name of the my.cnf key in the ConfigMap.
pub const MY_CNF_FILE: &str = "my.cnf";
/// Key in the ConfigMap with the whole CPUs of the limit, or else of the request. Absent below one.
pub const CPUS_FILE: &str = "cpus";
/// Mounted TLS Secret of the instance: [`TLS_CA`], [`TLS_CERT`], [`TLS_KEY`].
pub const TLS_DIR: &str = "/etc/katazuke/tls";
/// The CAs that verify mysqld's server certificate.
pub const TLS_CA: &str = "ca.crt";
/// The instance's leaf certificate.
pub const TLS_CERT: &str = "tls.crt";
/// The instance's private key.
pub const TLS_KEY: &str = "tls.key";
/// The cluster's own CA, the only one that may identify clients and agents. Present only while
/// [`TLS_CA`] also contains other CAs.
pub const TLS_CLUSTER_CA: &str = "cluster-ca.crt";
/// A user-supplied certificate chain that mysqld presents instead of [`TLS_CERT`].
pub const TLS_SERVER_CERT: &str = "server.crt";
/// The private key of [`TLS_SERVER_CERT`].
pub const TLS_SERVER_KEY: &str = "server.key";
/// The client certificate allowed to inject faults. Absent unless game days are enabled.
pub const TLS_GAMEDAY: &str = "gameday.crt";
/// Mounted application Secret: files `user`, `password`, `database`.
pub const APP_DIR: &str = "/etc/katazuke/app";
/// Writable temporary directory.
pub const TMP_DIR: &str = "/tmp";

/// MySQL clients and replication.
pub const MYSQL_PORT: u16 = 3306;
/// The agent's HTTP/2 server, mutual TLS, operator and peer agents only.
pub const AGENT_PORT: u16 = 8443;
/// Plain HTTP for the kubelet and Prometheus: `/startupz`, `/livez`, `/readyz`, `/metrics`.
pub const PROBE_PORT: u16 = 8080;

/// Base name of the binary logs. Fixed, because changing it would orphan existing files.
pub const BINLOG_BASENAME: &str = "binlog";
/// Base name of the relay logs.
pub const RELAY_LOG_BASENAME: &str = "relay";

/// Common name of the operator's client certificate, which agents require for commands.
pub const OPERATOR_COMMON_NAME: &str = "katazuke-operator";
/// Common name of the game day client certificate. The name alone does not authorize a client.
pub const GAMEDAY_COMMON_NAME: &str = "katazuke-gameday";
/// Organization of an instance certificate, whose common name is `<cluster>-<ordinal>`. The
/// instance's replication account requires this subject.
pub const INSTANCE_ORGANIZATION: &str = "katazuke-instance";

/// Arguments of `katazuke agent run`, without the leading dashes.
pub mod args {
    /// Pod name `<cluster>-<ordinal>`.
    pub const INSTANCE: &str = "instance";
    /// UID of the MySQLCluster resource.
    pub const CLUSTER_UID: &str = "cluster-uid";
    /// mysqld's server_id.
    pub const SERVER_ID: &str = "server-id";
    /// Volume generation: 0 until the PVC is replaced.
    pub const GENERATION: &str = "generation";
    /// Name by which other instances reach this one (a DNS name in Kubernetes).
    pub const ADVERTISE: &str = "advertise";
    /// The hosts file that the agent maintains.
    pub const HOSTS_FILE: &str = "hosts-file";
    /// Time allowed for a clean shutdown of mysqld.
    pub const SHUTDOWN_TIMEOUT_SECONDS: &str = "shutdown-timeout-seconds";
}
