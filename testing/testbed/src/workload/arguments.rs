//! Command-line arguments of `cargo xtask workload`.

use std::net::SocketAddr;
use std::path::PathBuf;

use verify::{MysqlCredentials, MysqlEndpoint, ServerAddress, TlsMode, WorkloadTables};

/// The variable through which the password reaches the process.
pub const PASSWORD_VARIABLE: &str = "KATAZUKE_WORKLOAD_PASSWORD";

/// The MySQL account and database of the workload.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct AppCredentials {
    /// The account.
    #[arg(long)]
    pub user: String,
    /// The password. Set it in the environment to keep it out of process listings.
    #[arg(long, env = PASSWORD_VARIABLE, hide_env_values = true)]
    pub password: String,
    /// The schema.
    #[arg(long)]
    pub database: String,
}

/// The server and table to use.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct WorkloadTarget {
    /// The address and port of a Service or instance.
    #[arg(long)]
    pub address: SocketAddr,
    /// The account.
    #[command(flatten)]
    pub login: AppCredentials,
    /// The table; letters, digits and underscores.
    #[arg(long, default_value = "katazuke_writes", value_parser = parse_table_name)]
    pub table: String,
}

/// Options of the write workload.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct RunArguments {
    /// Where.
    #[command(flatten)]
    pub target: WorkloadTarget,
    /// The history file.
    #[arg(long)]
    pub record: PathBuf,
    /// The number of writing clients, in addition to the probe.
    #[arg(long, default_value_t = 4)]
    pub clients: u32,
    /// Pause of a client between two writes.
    #[arg(long, default_value_t = 8)]
    pub pause_milliseconds: u64,
    /// Stop after this many seconds.
    #[arg(long, default_value_t = 3600)]
    pub seconds_max: u64,
    #[arg(long, value_enum, default_value_t = Probes::Concurrent)]
    pub probes: Probes,
}

/// How the workload measures downtime.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Probes {
    /// Open another session whenever all are blocked.
    Concurrent,
    /// Also log in for each of 20 writes a second, to measure the application's downtime.
    WithLogins,
    /// Like `with-logins`, but probe and log in no more often than a client writes.
    Sparse,
    /// Use one session that pauses like the clients and waits for its response, as a client of the proxy should.
    Patient,
}

/// Options for reading the table back.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct ReadArguments {
    /// Where.
    #[command(flatten)]
    pub target: WorkloadTarget,
}

fn parse_table_name(text: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if !text.is_empty() && text.chars().all(is_plain) {
        Ok(text.to_owned())
    } else {
        Err("letters, digits and underscores only".to_owned())
    }
}

impl WorkloadTarget {
    /// The connection settings. Uses TLS without verifying the server certificate.
    pub(super) fn endpoint(&self) -> MysqlEndpoint {
        let AppCredentials {
            user,
            password,
            database,
        } = &self.login;
        let address = ServerAddress {
            host: self.address.ip().to_string(),
            port: self.address.port(),
        };
        let account = MysqlCredentials {
            user: user.clone(),
            password: password.clone(),
        };
        MysqlEndpoint::new(address, &account, &TlsMode::Encrypted, Some(database))
    }

    /// One table in an existing database, without append logs.
    pub(super) fn tables(&self) -> WorkloadTables {
        WorkloadTables {
            set: format!("`{}`", self.table),
            logs: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_unsafe_table_names() {
        assert!(parse_table_name("katazuke_writes").is_ok());
        for bad in ["", "a b", "a`", "a;b", "a.b"] {
            assert!(parse_table_name(bad).is_err(), "{bad:?}");
        }
    }
}
