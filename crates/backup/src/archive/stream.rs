//! Reads transactions from a server's binary log. The stream includes transactions that still await
//! their acknowledgement, so the caller decides how far to read.

use std::{future::Future, io, path::Path, time::Duration};

use binlog::{CHECKSUM_BYTES, EventHeader, HEADER_BYTES, has_checksums, kind};
use gtid::GtidSet;
use tokio::time::timeout;

use super::connection::DumpConnection;
use crate::{
    error::invalid,
    instance::Address,
    origin::Origin,
    transactions::{CRC_RESIDUE, Transaction, body_bytes, file_preamble, small_event_buffer},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Three heartbeats.
const READ_TIMEOUT: Duration = Duration::from_secs(30);
const CHUNK_BYTES: usize = 64 << 10;

pub(super) struct BinlogStream {
    connection: DumpConnection,
    pub(super) server_uuid: String,
    pub(super) origin: Origin,
    file_name: String,
    format_description: Vec<u8>,
    /// A transaction of which only the GTID event has been read.
    pending: Option<Transaction>,
    /// The unread bytes of the transaction that is being copied, and of its current event.
    transaction_bytes: u64,
    event_bytes: usize,
    checksum: crc32fast::Hasher,
    chunk: Vec<u8>,
}

impl BinlogStream {
    pub(super) async fn open(
        address: &Address,
        tls_dir: &Path,
        server_uuid: &str,
        reader_uuid: &str,
        skipped: &GtidSet,
        origin: Origin,
    ) -> io::Result<Self> {
        let opening = DumpConnection::open(address, tls_dir, reader_uuid, skipped);
        let mut stream = Self {
            connection: timeout(CONNECT_TIMEOUT, opening).await??,
            server_uuid: server_uuid.to_owned(),
            origin,
            file_name: String::new(),
            format_description: Vec::new(),
            pending: None,
            transaction_bytes: 0,
            event_bytes: 0,
            checksum: crc32fast::Hasher::new(),
            chunk: vec![0; CHUNK_BYTES],
        };
        // The server answers with a Rotate event, or with the reason for refusing the dump.
        stream.read_event_between_transactions().await?;
        Ok(stream)
    }

    /// Identifies the file that holds the pending transaction.
    pub(super) fn source(&self) -> String {
        format!("{}/{}", self.server_uuid, self.file_name)
    }

    pub(super) fn preamble(&self) -> Vec<u8> {
        file_preamble(&self.format_description)
    }

    /// Waits for the next transaction. Returns the same one until [`Self::accept`] is called.
    pub(super) async fn peek(&mut self) -> io::Result<Transaction> {
        loop {
            if let Some(transaction) = &self.pending {
                return Ok(transaction.clone());
            }
            self.read_event_between_transactions().await?;
        }
    }

    /// Reads what has arrived before the next transaction. Unread heartbeats would eventually fill
    /// the connection, and the server would close it after `net_write_timeout`.
    pub(super) async fn skip_heartbeats(&mut self) -> io::Result<()> {
        while self.pending.is_none() && self.connection.is_readable() {
            self.read_event_between_transactions().await?;
        }
        Ok(())
    }

    async fn read_event_between_transactions(&mut self) -> io::Result<()> {
        let header = self.read_header().await?;
        match header.kind() {
            kind::GTID | kind::GTID_TAGGED => {
                let event = self.read_small_event(&header).await?;
                self.require_checksum(crc32fast::hash(&event))?;
                self.pending = Some(Transaction::parse(event)?);
            }
            kind::FORMAT_DESCRIPTION => {
                self.format_description = self.read_small_event(&header).await?;
                self.require_checksum(crc32fast::hash(&self.format_description))?;
            }
            kind::ROTATE => {
                let event = self.read_small_event(&header).await?;
                let has_checksum = crc32fast::hash(&event) == CRC_RESIDUE;
                let end = event.len() - if has_checksum { CHECKSUM_BYTES } else { 0 };
                let name = event.get(HEADER_BYTES + 8..end).unwrap_or_default();
                self.file_name = String::from_utf8_lossy(name).into_owned();
            }
            kind::PREVIOUS_GTIDS | kind::STOP | kind::HEARTBEAT | kind::HEARTBEAT_V2 => {
                self.event_bytes = body_bytes(&header)?;
                while self.event_bytes > 0 {
                    self.read_event_chunk().await?;
                }
            }
            other => {
                let problem = format!("an event of type {other} is outside any transaction");
                return Err(invalid(problem));
            }
        }
        Ok(())
    }

    pub(super) async fn skip_transaction(&mut self) -> io::Result<()> {
        self.accept();
        while self.next_chunk().await?.is_some() {}
        Ok(())
    }

    /// Accepts the pending transaction. Its events must be read with [`Self::next_chunk`].
    pub(super) fn accept(&mut self) {
        self.transaction_bytes = self.pending.take().map_or(0, |it| it.remaining_bytes);
    }

    /// Returns the next bytes after the accepted transaction's GTID event, or `None` at its end.
    pub(super) async fn next_chunk(&mut self) -> io::Result<Option<&[u8]>> {
        if self.transaction_bytes == 0 {
            return Ok(None);
        }
        let length = if self.event_bytes == 0 {
            let header = self.read_header().await?;
            self.event_bytes = body_bytes(&header)?;
            if (HEADER_BYTES + self.event_bytes) as u64 > self.transaction_bytes {
                return Err(invalid("an event extends beyond its transaction"));
            }
            self.checksum.reset();
            self.chunk[..HEADER_BYTES].copy_from_slice(&header.0);
            HEADER_BYTES
        } else {
            self.read_event_chunk().await?
        };
        self.transaction_bytes -= length as u64;
        self.checksum.update(&self.chunk[..length]);
        if self.event_bytes == 0 {
            self.require_checksum(self.checksum.clone().finalize())?;
        }
        Ok(Some(&self.chunk[..length]))
    }

    fn require_checksum(&self, checksum: u32) -> io::Result<()> {
        if has_checksums(&self.format_description) && checksum != CRC_RESIDUE {
            let file = &self.file_name;
            return Err(invalid(format!("an event in {file} has a wrong checksum")));
        }
        Ok(())
    }

    async fn read_header(&mut self) -> io::Result<EventHeader> {
        let mut header = EventHeader::default();
        with_timeout(async {
            self.connection.begin_event().await?;
            self.connection.read_exact(&mut header.0).await
        })
        .await?;
        Ok(header)
    }

    async fn read_small_event(&mut self, header: &EventHeader) -> io::Result<Vec<u8>> {
        let mut event = small_event_buffer(header)?;
        with_timeout(self.connection.read_exact(&mut event[HEADER_BYTES..])).await?;
        Ok(event)
    }

    async fn read_event_chunk(&mut self) -> io::Result<usize> {
        let length = self.event_bytes.min(CHUNK_BYTES);
        with_timeout(self.connection.read_exact(&mut self.chunk[..length])).await?;
        self.event_bytes -= length;
        Ok(length)
    }
}

async fn with_timeout(read: impl Future<Output = io::Result<()>>) -> io::Result<()> {
    timeout(READ_TIMEOUT, read).await?
}
