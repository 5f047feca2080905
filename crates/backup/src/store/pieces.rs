//! Stores a byte stream as numbered objects with checksums. Unlike a multipart upload, this has no
//! part limit and leaves nothing hidden behind. Memory use is a few pieces, whatever the length.

use std::{
    future::Future,
    io::{self, Read, Write},
};

use bytes::{Buf, Bytes};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use tokio::sync::mpsc;

use super::Store;
use crate::{BackupError, error::blocking, format::sha256};

/// The size of every piece but the last.
pub(crate) const PIECE_BYTES: usize = 8 << 20;
const CONCURRENT_REQUESTS: usize = 3;

/// Uploads one piece to a directory that only the caller writes to, and returns its checksum.
pub(crate) async fn upload_piece(
    store: &Store,
    directory: &str,
    index: usize,
    content: Bytes,
) -> Result<String, BackupError> {
    let checksum = sha256(&content);
    store.put(&piece_key(directory, index), content).await?;
    Ok(checksum)
}

fn piece_key(directory: &str, index: usize) -> String {
    format!("{directory}/{index:06}")
}

/// Uploads what `produce` writes. Returns the pieces' checksums and their total size.
pub(crate) async fn upload(
    store: &Store,
    directory: &str,
    produce: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static,
) -> Result<(Vec<String>, u64), BackupError> {
    let (sender, mut receiver) = mpsc::channel(1);
    let producer = blocking(move || {
        let mut writer = PieceWriter {
            buffer: Vec::with_capacity(PIECE_BYTES),
            sender,
        };
        produce(&mut writer)?;
        writer.send()
    });
    let mut size = 0;
    let uploads = stream::poll_fn(move |context| receiver.poll_recv(context))
        .inspect(|piece: &Bytes| size += piece.len() as u64)
        .enumerate()
        .map(|(index, piece)| upload_piece(store, directory, index, piece))
        .buffered(CONCURRENT_REQUESTS);
    // The stream must be dropped when an upload fails, or the producer would wait forever.
    let uploads = async move { uploads.try_collect::<Vec<String>>().await };
    let (checksums, produced) = tokio::join!(uploads, producer);
    let checksums = checksums?;
    produced.map_err(BackupError::io("read the files to upload"))?;
    Ok((checksums, size))
}

/// Downloads the pieces in order. Yields a piece only if it matches its checksum.
pub(crate) fn download(
    store: &Store,
    directory: &str,
    checksums: Vec<String>,
) -> impl Stream<Item = Result<Bytes, BackupError>> + Send + use<> {
    let (store, directory) = (store.clone(), directory.to_owned());
    stream::iter(checksums.into_iter().enumerate())
        .map(move |(index, checksum)| {
            let (store, key) = (store.clone(), piece_key(&directory, index));
            prefetch(async move {
                let content = store.read(&key, PIECE_BYTES).await?;
                if sha256(&content) != checksum {
                    return Err(store.damaged(&key, "does not match its checksum"));
                }
                Ok(content)
            })
        })
        .buffered(CONCURRENT_REQUESTS)
}

/// Runs a download in its own task, so that it cannot time out while the consumer is busy.
pub(crate) async fn prefetch<T: Send + 'static>(
    download: impl Future<Output = Result<T, BackupError>> + Send + 'static,
) -> Result<T, BackupError> {
    let joined = tokio::spawn(download).await;
    joined.map_err(|error| BackupError::io("download an object")(error.into()))?
}

/// Passes the decompressed pieces to `consume`, on a blocking thread. A failed download takes
/// precedence over the truncated input that it causes.
pub(crate) async fn decompress<T: Send + 'static>(
    pieces: impl Stream<Item = Result<Bytes, BackupError>>,
    operation: &str,
    consume: impl FnOnce(&mut dyn Read) -> io::Result<T> + Send + 'static,
) -> Result<T, BackupError> {
    let (sender, receiver) = mpsc::channel(1);
    let consumer = blocking(move || {
        let current = Bytes::new();
        let decoder = zstd::Decoder::new(PieceReader { current, receiver })?;
        consume(&mut io::BufReader::with_capacity(128 << 10, decoder))
    });
    let feeder = async move {
        let mut pieces = std::pin::pin!(pieces);
        while let Some(piece) = pieces.try_next().await? {
            if sender.send(piece).await.is_err() {
                break;
            }
        }
        Ok::<(), BackupError>(())
    };
    let (fed, consumed) = tokio::join!(feeder, consumer);
    fed?;
    consumed.map_err(BackupError::io(operation))
}

struct PieceWriter {
    buffer: Vec<u8>,
    sender: mpsc::Sender<Bytes>,
}

impl PieceWriter {
    fn send(&mut self) -> io::Result<()> {
        let piece = std::mem::replace(&mut self.buffer, Vec::with_capacity(PIECE_BYTES));
        let sent = self.sender.blocking_send(piece.into());
        sent.map_err(|_| io::ErrorKind::BrokenPipe.into())
    }
}

impl Write for PieceWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() == PIECE_BYTES {
            self.send()?;
        }
        let count = bytes.len().min(PIECE_BYTES - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct PieceReader {
    current: Bytes,
    receiver: mpsc::Receiver<Bytes>,
}

impl Read for PieceReader {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            match self.receiver.blocking_recv() {
                Some(piece) => self.current = piece,
                None => return Ok(0),
            }
        }
        let count = target.len().min(self.current.len());
        self.current.copy_to_slice(&mut target[..count]);
        Ok(count)
    }
}
