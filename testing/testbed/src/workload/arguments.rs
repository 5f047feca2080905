//! How the writer and the reader are told, on the command line of `cargo xtask
//! workload`, what the demo and the tests want of them.

use std::net::SocketAddr;
use std::path::PathBuf;

use verify::{Account, Address, Endpoint, Tables, Tls};

/// The variable through which the password reaches the process.
pub const PASSWORD_VARIABLE: &str = "KATAZUKE_WORKLOAD_PASSWORD";

/// Who logs in.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct Login {
    /// The account.
    #[arg(long)]
    pub user: String,
    /// Its password; given by the environment, so that no process list shows it.
    #[arg(long, env = PASSWORD_VARIABLE, hide_env_values = true)]
    pub password: String,
    /// The schema.
    #[arg(long)]
    pub database: String,
}

/// Which table of which server.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct Target {
    /// Address and port; a Service's, or an instance's own.
    #[arg(long)]
    pub address: SocketAddr,
    /// The account.
    #[command(flatten)]
    pub login: Login,
    /// The table; letters, digits and underscores.
    #[arg(long, default_value = "katazuke_writes", value_parser = table_name)]
    pub table: String,
}

/// How to write.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct RunArguments {
    /// Where.
    #[command(flatten)]
    pub target: Target,
    /// The record.
    #[arg(long)]
    pub record: PathBuf,
    /// Writing clients, beside the probe.
    #[arg(long, default_value_t = 4)]
    pub clients: u32,
    /// Pause of a client between two writes.
    #[arg(long, default_value_t = 8)]
    pub pause_milliseconds: u64,
    /// Stops by itself after this long, whatever happens to whoever started it.
    #[arg(long, default_value_t = 3600)]
    pub seconds_max: u64,
}

/// Where to read from.
#[derive(Debug, Clone, PartialEq, Eq, clap::Args)]
pub struct ReadArguments {
    /// Where.
    #[command(flatten)]
    pub target: Target,
}

fn table_name(text: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if !text.is_empty() && text.chars().all(is_plain) {
        Ok(text.to_owned())
    } else {
        Err("letters, digits and underscores only".to_owned())
    }
}

impl Target {
    /// It is checked what becomes of data, not who the server is.
    pub(super) fn endpoint(&self) -> Endpoint {
        let Login {
            user,
            password,
            database,
        } = &self.login;
        let address = Address {
            host: self.address.ip().to_string(),
            port: self.address.port(),
        };
        let account = Account {
            user: user.clone(),
            password: password.clone(),
        };
        Endpoint::new(address, &account, &Tls::Encrypted, Some(database))
    }

    /// One table of a schema that is there, and nothing to append to.
    pub(super) fn tables(&self) -> Tables {
        Tables {
            set: format!("`{}`", self.table),
            logs: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_name_is_never_more_than_a_name() {
        assert!(table_name("katazuke_writes").is_ok());
        for bad in ["", "a b", "a`", "a;b", "a.b"] {
            assert!(table_name(bad).is_err(), "{bad:?}");
        }
    }
}
