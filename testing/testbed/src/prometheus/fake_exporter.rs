//! Serves test-defined metrics on loopback, for conditions that a test cannot cause, such as an
//! expiring certificate. `NOW` in the text is replaced with the Unix time in seconds.

use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;

use super::PrometheusError;
use crate::workload::wall_micros;

/// The current response body. `None` stops the server.
type SharedMetrics = Arc<Mutex<Option<String>>>;

/// A metrics endpoint that runs until dropped.
#[derive(Debug)]
pub struct FakeExporter {
    address: SocketAddr,
    text: SharedMetrics,
    thread: Option<JoinHandle<()>>,
}

impl FakeExporter {
    /// Starts serving `text`, which is OpenMetrics without the `# EOF` line.
    pub fn new(text: &str) -> Result<Self, PrometheusError> {
        let failed = |source| PrometheusError::Io {
            operation: "listen on loopback",
            source,
        };
        let listener = TcpListener::bind(("127.0.0.1", 0)).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let text: SharedMetrics = Arc::new(Mutex::new(Some(text.to_owned())));
        let told = text.clone();
        let thread = std::thread::spawn(move || serve(&listener, &told));
        Ok(Self {
            address,
            text,
            thread: Some(thread),
        })
    }

    /// Replaces the served metrics.
    pub fn set_metrics(&self, text: &str) {
        self.set(Some(text.to_owned()));
    }

    /// The listen address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    fn set(&self, text: Option<String>) {
        *self.text.lock().unwrap_or_else(PoisonError::into_inner) = text;
    }
}

impl Drop for FakeExporter {
    fn drop(&mut self) {
        self.set(None);
        // The thread checks its stop flag on each connection.
        let came = TcpStream::connect(self.address);
        if let (Ok(_), Some(thread)) = (came, self.thread.take()) {
            // It has nothing to say.
            let _ = thread.join();
        }
    }
}

fn serve(listener: &TcpListener, told: &SharedMetrics) {
    for stream in listener.incoming().flatten() {
        let text = told.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let Some(text) = text else { return };
        // Whoever hangs up in the middle comes again.
        let now = wall_micros() / 1_000_000;
        let text = text.replace("NOW", &now.to_string());
        let _ = respond(stream, &format!("{text}# EOF\n"));
    }
}

fn respond(stream: TcpStream, text: &str) -> std::io::Result<()> {
    let mut request = BufReader::new(stream);
    let mut line = String::new();
    // Up to the empty line after its headers.
    while request.read_line(&mut line)? > "\r\n".len() {
        line.clear();
    }
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    let length = text.len();
    write!(
        request.into_inner(),
        "HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{text}"
    )
}
