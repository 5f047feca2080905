//! A real TLS handshake in memory. Certificates are verified at the machine's time of day.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

pub(crate) async fn handshake(
    client: Arc<ClientConfig>,
    name: ServerName<'static>,
    server: Arc<ServerConfig>,
) -> std::io::Result<()> {
    let (client_io, server_io) = tokio::io::duplex(1 << 16);
    let connecting = TlsConnector::from(client).connect(name, client_io);
    let accepting = TlsAcceptor::from(server).accept(server_io);
    Box::pin(futures::future::try_join(connecting, accepting)).await?;
    Ok(())
}
