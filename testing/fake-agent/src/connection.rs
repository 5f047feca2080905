//! A TLS connection that one task reads and any thread writes without blocking.

use std::io::{self, ErrorKind, Read, Write};
use std::sync::{Arc, Mutex};

use rustls::{ServerConfig, ServerConnection};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use crate::lock;

pub(crate) struct Connection {
    socket: TcpStream,
    tls: Mutex<ServerConnection>,
}

impl Connection {
    pub(crate) async fn accept(socket: TcpStream, config: Arc<ServerConfig>) -> io::Result<Self> {
        socket.set_nodelay(true)?;
        let (socket, tls) = TlsAcceptor::from(config).accept(socket).await?.into_inner();
        let tls = Mutex::new(tls);
        Ok(Self { socket, tls })
    }

    /// Waits for data. Fails when the client has closed the connection.
    pub(crate) async fn read(&self) -> io::Result<Vec<u8>> {
        loop {
            let mut plaintext = Vec::new();
            let result = lock(&self.tls).reader().read_to_end(&mut plaintext);
            match result {
                _ if !plaintext.is_empty() => return Ok(plaintext),
                Ok(_) => return Err(ErrorKind::UnexpectedEof.into()),
                Err(error) => ignore_would_block(error)?,
            }
            self.socket.readable().await?;
            let mut tls = lock(&self.tls);
            if let Err(error) = tls.read_tls(&mut NonBlocking(&self.socket)) {
                ignore_would_block(error)?;
            }
            tls.process_new_packets().map_err(io::Error::other)?;
        }
    }

    /// Sends data. What the socket does not accept is sent with the next write.
    pub(crate) fn write(&self, bytes: &[u8]) -> io::Result<()> {
        let mut tls = lock(&self.tls);
        tls.writer().write_all(bytes)?;
        while tls.wants_write() {
            if let Err(error) = tls.write_tls(&mut NonBlocking(&self.socket)) {
                return ignore_would_block(error);
            }
        }
        Ok(())
    }
}

fn ignore_would_block(error: io::Error) -> io::Result<()> {
    if error.kind() == ErrorKind::WouldBlock {
        Ok(())
    } else {
        Err(error)
    }
}

struct NonBlocking<'a>(&'a TcpStream);

impl Read for NonBlocking<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(buffer)
    }
}

impl Write for NonBlocking<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
