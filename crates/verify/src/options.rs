//! The command line of `katazuke verify`. The password is only accepted in a file, to keep it out
//! of process lists and shell history.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::connect::{
    ClientTimeouts, MYSQL_PORT, MysqlCredentials, MysqlEndpoint, ServerAddress, TlsMode,
};

/// Limits the size of the in-memory history.
const WRITES_MAX: u64 = 5_000_000;

/// Options of `katazuke verify`.
#[derive(Debug, Clone, Args)]
pub struct VerifyOptions {
    /// Host name or IP address of the endpoint that applications write to.
    #[arg(long)]
    pub host: String,
    /// Port of the endpoint.
    #[arg(long, default_value_t = MYSQL_PORT)]
    pub port: u16,
    /// MySQL user; needs privileges to create, write and drop tables in the schema.
    #[arg(long)]
    pub user: String,
    /// File containing the password, such as a mounted Secret (default: no password).
    #[arg(long)]
    pub password_file: Option<PathBuf>,
    /// CA file for verifying server certificates and host names (default: TLS without
    /// verification).
    #[arg(long)]
    pub tls_ca: Option<PathBuf>,
    /// Disable TLS.
    #[arg(long, conflicts_with = "tls_ca")]
    pub no_tls: bool,
    /// Instance to check at the end, as HOST or HOST:PORT; can be repeated.
    #[arg(long = "instance")]
    pub instances: Vec<ServerAddress>,
    /// Schema for the test tables; if it does not exist, it is created and dropped afterwards.
    #[arg(long, default_value = "katazuke_verify", value_parser = parse_schema_name)]
    pub schema: String,
    /// How long to write; Ctrl-C stops early and still prints a report.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub seconds: u64,
    /// Maximum writes per second across all clients; the downtime probe adds 20.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub rate: u32,
    /// Number of concurrent clients.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub clients: u32,
    /// Connection and statement timeout; a commit that times out has an unknown outcome.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    pub patience_milliseconds: u64,
    /// How long to wait for the endpoint to return all writes, and then for the instances to catch
    /// up with it.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub settle_seconds: u64,
    /// Save the write history to this file, for a later --check.
    #[arg(long)]
    pub history: Option<PathBuf>,
    /// Keep the test tables, for a later --check or for inspection.
    #[arg(long)]
    pub keep: bool,
    /// Recheck an earlier run that used --history and --keep, without new writes.
    #[arg(long, value_name = "HISTORY", conflicts_with_all = ["history", "schema", "seconds"])]
    pub check: Option<PathBuf>,
    /// Also write in a new session at every probe, for the demo's measurement of downtime.
    #[arg(long, hide = true)]
    pub logins: bool,
    /// Output format of the report.
    #[arg(long, short, value_enum, default_value_t = ReportFormat::Text)]
    pub output: ReportFormat,
}

/// Output format of the report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ReportFormat {
    /// Human-readable text.
    Text,
    /// Machine-readable JSON.
    Json,
}

fn parse_schema_name(text: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    if !text.is_empty() && text.len() <= 64 && text.chars().all(is_plain) {
        Ok(text.to_owned())
    } else {
        Err("must be 1 to 64 letters, digits, hyphens or underscores".to_owned())
    }
}

#[derive(Debug, thiserror::Error)]
pub enum OptionsError {
    #[error("failed to read {path}")]
    File {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("{0} writes exceed the limit of {WRITES_MAX} per run; lower --seconds or --rate")]
    TooManyWrites(u64),
}

impl VerifyOptions {
    /// Returns the write endpoint and the instances to check.
    pub(crate) fn endpoints(&self) -> Result<(MysqlEndpoint, Vec<MysqlEndpoint>), OptionsError> {
        let writes = self.seconds * u64::from(self.rate);
        if writes > WRITES_MAX {
            return Err(OptionsError::TooManyWrites(writes));
        }
        let account = MysqlCredentials {
            user: self.user.clone(),
            password: self.read_password()?,
        };
        let tls = match (&self.tls_ca, self.no_tls) {
            (Some(file), _) => {
                // Fail early, instead of on every connection attempt.
                read_file(file)?;
                TlsMode::VerifyWithCaFile(file.clone())
            }
            (None, true) => TlsMode::Off,
            (None, false) => TlsMode::Encrypted,
        };
        let timeout = Duration::from_millis(self.patience_milliseconds);
        let endpoint = |address: &ServerAddress| {
            let mut endpoint = MysqlEndpoint::new(address.clone(), &account, &tls, None);
            endpoint.timeouts = ClientTimeouts {
                connect: timeout,
                statement: timeout,
            };
            endpoint
        };
        let address = ServerAddress {
            host: self.host.clone(),
            port: self.port,
        };
        let instances = self.instances.iter().map(endpoint).collect();
        Ok((endpoint(&address), instances))
    }

    /// Reads the password and strips trailing newlines, which editors add.
    fn read_password(&self) -> Result<String, OptionsError> {
        let text = match &self.password_file {
            Some(path) => read_file(path)?,
            None => String::new(),
        };
        Ok(text.trim_end_matches(['\r', '\n']).to_owned())
    }
}

fn read_file(path: &PathBuf) -> Result<String, OptionsError> {
    std::fs::read_to_string(path).map_err(|source| OptionsError::File {
        path: path.clone(),
        source,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_unsafe_schema_names() {
        assert!(parse_schema_name("katazuke_verify").is_ok());
        for bad in ["", "a b", "a`", "a;b", "a.b"] {
            assert!(parse_schema_name(bad).is_err(), "{bad:?}");
        }
    }
}
