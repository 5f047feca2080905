//! The proxy's control protocol: JSON lines on standard input and output. The proxy exits at EOF.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::StaleApiError;
use super::cache::{StaleCache, StalenessReport};
use super::proxy::{Proxy, anonymous_client, serve, tls_acceptor};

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
pub(super) enum ControlCommand {
    /// This client sees the past from now on.
    Hold(IpAddr),
    /// Everybody sees the present.
    Release,
    /// What was kept from this client.
    Report(IpAddr),
}

/// The reply to a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ControlReply {
    /// It listens, or it is done.
    Done,
    /// What was asked for.
    Report(StalenessReport),
}

/// Runs the proxy and handles control commands.
pub async fn run(arguments: &Arguments) -> Result<(), StaleApiError> {
    let Arguments {
        listen,
        api_server,
        certificate,
        key,
        authority,
    } = arguments;
    let desk = Arc::new(StaleCache::new());
    let proxy = Proxy {
        cache: desk.clone(),
        api_server: anonymous_client(api_server, authority)?,
    };
    let tls = tls_acceptor(certificate, key)?;
    let listener = TcpListener::bind(listen)
        .await
        .map_err(|source| StaleApiError::Listen {
            address: *listen,
            source,
        })?;
    tokio::spawn(serve(listener, tls, Arc::new(proxy)));
    write_reply(&ControlReply::Done).await?;
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let broken = |source| StaleApiError::Pipe { source };
    while let Some(line) = lines.next_line().await.map_err(broken)? {
        let reply = match serde_json::from_str(&line)? {
            ControlCommand::Hold(client) => {
                desk.freeze(client);
                ControlReply::Done
            }
            ControlCommand::Release => {
                desk.unfreeze_all();
                ControlReply::Done
            }
            ControlCommand::Report(client) => ControlReply::Report(desk.report(client)),
        };
        write_reply(&reply).await?;
    }
    Ok(())
}

async fn write_reply(reply: &ControlReply) -> Result<(), StaleApiError> {
    let mut text = serde_json::to_string(reply)?;
    text.push('\n');
    let broken = |source| StaleApiError::Pipe { source };
    let mut out = tokio::io::stdout();
    out.write_all(text.as_bytes()).await.map_err(broken)?;
    out.flush().await.map_err(broken)
}
