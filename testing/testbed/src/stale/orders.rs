//! The proxy's control protocol: JSON lines on standard input and output. The proxy exits at EOF.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::StaleError;
use super::desk::{Desk, Report};
use super::proxy::{Proxy, acceptor, nobody, serve};

/// The addresses and TLS files of the proxy.
#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The listen address.
    #[arg(long)]
    pub listen: SocketAddr,
    /// The API server.
    #[arg(long)]
    pub api_server: String,
    /// The server certificate.
    #[arg(long)]
    pub certificate: PathBuf,
    /// Its key.
    #[arg(long)]
    pub key: PathBuf,
    /// The CA certificate that verifies the API server.
    #[arg(long)]
    pub authority: PathBuf,
}

/// A command to the proxy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Order {
    /// This client sees the past from now on.
    Hold(IpAddr),
    /// Everybody sees the present.
    Release,
    /// What was kept from this client.
    Report(IpAddr),
}

/// The reply to a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Reply {
    /// It listens, or it is done.
    Done,
    /// What was asked for.
    Report(Report),
}

/// Runs the proxy and handles control commands.
pub async fn run(arguments: &Arguments) -> Result<(), StaleError> {
    let Arguments {
        listen,
        api_server,
        certificate,
        key,
        authority,
    } = arguments;
    let desk = Arc::new(Desk::new());
    let proxy = Proxy {
        desk: desk.clone(),
        api_server: nobody(api_server, authority)?,
    };
    let tls = acceptor(certificate, key)?;
    let listener = TcpListener::bind(listen).await;
    let listener = listener.map_err(|source| StaleError::Listen {
        address: *listen,
        source,
    })?;
    tokio::spawn(serve(listener, tls, Arc::new(proxy)));
    say(&Reply::Done).await?;
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let broken = |source| StaleError::Pipe { source };
    while let Some(line) = lines.next_line().await.map_err(broken)? {
        let reply = match serde_json::from_str(&line)? {
            Order::Hold(client) => {
                desk.hold(client);
                Reply::Done
            }
            Order::Release => {
                desk.release();
                Reply::Done
            }
            Order::Report(client) => Reply::Report(desk.report(client)),
        };
        say(&reply).await?;
    }
    Ok(())
}

async fn say(reply: &Reply) -> Result<(), StaleError> {
    let mut text = serde_json::to_string(reply)?;
    text.push('\n');
    let broken = |source| StaleError::Pipe { source };
    let mut out = tokio::io::stdout();
    out.write_all(text.as_bytes()).await.map_err(broken)?;
    out.flush().await.map_err(broken)
}
