//! Downloads pieces with parallel requests, and decompresses them.

use std::{
    io::{self, Read},
    pin::pin,
};

use bytes::{Buf, Bytes};
use futures::{Stream, StreamExt, TryStreamExt, future::try_join_all, stream};
use object_store::ObjectStoreExt;
use tokio::sync::mpsc;

use super::{
    Store, compress,
    failure::Operation,
    pieces::{STORED_PIECE_BYTES_MAX, in_own_task, piece_key},
};
use crate::{
    error::BackupError,
    keys::KeyNames,
    util::{blocking, sha256},
};

/// Enough for an object of a few pieces, which is read beside other work.
pub(crate) const FEW_REQUESTS: usize = 3;
/// The parallel requests for each of the first pieces, without which the consumer cannot start.
const RANGES: usize = 4;

/// Downloads and decrypts the pieces with these numbers, in order. Yields a piece only if it matches its checksum.
/// Holds up to `requests` pieces.
pub(crate) fn download(
    store: &Store,
    directory: &str,
    checksums: Vec<(usize, String)>,
    keys: KeyNames,
    requests: usize,
) -> impl Stream<Item = Result<Bytes, BackupError>> + Send + use<> {
    let store = store.clone();
    let directory = directory.to_owned();
    // The last piece may be too short for the ranges.
    let urgent = (requests / 2).min(checksums.len().saturating_sub(1));
    let pieces = stream::iter(checksums).enumerate();
    let pieces = pieces.map(move |(position, (index, checksum))| {
        let (store, key) = (store.clone(), piece_key(&directory, index));
        let piece = read_piece(store, key, checksum, keys.clone(), position < urgent);
        // In its own task, a request cannot time out while the consumer is busy.
        in_own_task(piece)
    });
    pieces.buffered(requests)
}

async fn read_piece(
    store: Store,
    key: String,
    checksum: String,
    keys: KeyNames,
    is_urgent: bool,
) -> Result<Bytes, BackupError> {
    // A plain read waits out an outage, and tells a truncated piece from a failed request.
    let content = if is_urgent && let Ok(parts) = read_ranges(&store.without_waiting(), &key).await
    {
        parts.concat().into()
    } else {
        store.read(&key, STORED_PIECE_BYTES_MAX).await?
    };
    let hashed = content.clone();
    let actual = blocking(move || Ok(sha256(&hashed))).await;
    if actual.map_err(BackupError::io("compute a checksum"))? != checksum {
        return Err(store.damaged(&key, "does not match its checksum"));
    }
    store.decrypt(&key, &keys, content).await
}

async fn read_ranges(store: &Store, key: &str) -> Result<Vec<Bytes>, BackupError> {
    let length = STORED_PIECE_BYTES_MAX.div_ceil(RANGES) as u64;
    let path = &store.path(key);
    let parts = (0..RANGES as u64).map(|part| {
        store.request(Operation::Read, key, move |client| async move {
            let range = part * length..(part + 1) * length;
            client.get_range(path, range).await
        })
    });
    try_join_all(parts).await
}

/// Passes the decompressed pieces to `consume`, on a blocking thread.
pub(crate) async fn decompress<T: Send + 'static>(
    pieces: impl Stream<Item = Result<Bytes, BackupError>>,
    operation: &str,
    consume: impl FnOnce(&mut dyn Read) -> io::Result<T> + Send + 'static,
) -> Result<T, BackupError> {
    feed(pieces, operation, |input| {
        let decoder = zstd::Decoder::new(input)?;
        consume(&mut io::BufReader::with_capacity(128 << 10, decoder))
    })
    .await
}

/// Like [`decompress`], on all cores.
pub(crate) async fn decompress_in_parallel<T: Send + 'static>(
    pieces: impl Stream<Item = Result<Bytes, BackupError>>,
    operation: &str,
    consume: impl FnOnce(&mut dyn Read) -> io::Result<T> + Send + 'static,
) -> Result<T, BackupError> {
    let mut pieces = pin!(pieces.peekable());
    let first = pieces.as_mut().peek().await;
    // The oldest backups are one long frame.
    if !matches!(first, Some(Ok(piece)) if compress::starts_with_block(piece)) {
        return decompress(pieces, operation, consume).await;
    }
    feed(compress::blocks(pieces, operation), operation, consume).await
}

/// A failed download takes precedence over the truncated input that it causes.
pub(crate) async fn feed<T: Send + 'static>(
    parts: impl Stream<Item = Result<Bytes, BackupError>>,
    operation: &str,
    consume: impl FnOnce(&mut dyn Read) -> io::Result<T> + Send + 'static,
) -> Result<T, BackupError> {
    let (sender, receiver) = mpsc::channel(1);
    let current = Bytes::new();
    let consumer = blocking(move || consume(&mut PartReader { current, receiver }));
    let feeder = async move {
        let mut parts = pin!(parts);
        while let Some(part) = parts.try_next().await? {
            if sender.send(part).await.is_err() {
                break;
            }
        }
        Ok::<(), BackupError>(())
    };
    let (fed, consumed) = tokio::join!(feeder, consumer);
    fed?;
    consumed.map_err(BackupError::io(operation))
}

struct PartReader {
    current: Bytes,
    receiver: mpsc::Receiver<Bytes>,
}

impl Read for PartReader {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty() {
            match self.receiver.blocking_recv() {
                Some(part) => self.current = part,
                None => return Ok(0),
            }
        }
        let count = target.len().min(self.current.len());
        self.current.copy_to_slice(&mut target[..count]);
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use crate::store::{pieces::PIECE_BYTES, tests::local_store};

    async fn read(stored: &[u8], piece_bytes: usize) -> Result<Vec<u8>, BackupError> {
        let pieces = stored
            .chunks(piece_bytes)
            .map(|it| Ok(Bytes::copy_from_slice(it)));
        decompress_in_parallel(stream::iter(pieces), "read", |input| {
            let mut content = Vec::new();
            input.read_to_end(&mut content).map(|_| content)
        })
        .await
    }

    #[tokio::test]
    async fn an_urgent_piece_is_read_whole_or_reported_as_damaged() {
        let directory = tempfile::tempdir().unwrap();
        let store = local_store(directory.path());
        let piece = Bytes::from_iter((0..PIECE_BYTES).map(|it| (it % 251).to_le_bytes()[0]));
        let (key, checksum) = (piece_key("data", 0), sha256(&piece));
        for length in [0, 1 << 20, PIECE_BYTES - 1, PIECE_BYTES] {
            store.put(&key, piece.slice(..length)).await.unwrap();
            let (key, checksum) = (key.clone(), checksum.clone());
            match read_piece(store.clone(), key, checksum, KeyNames::default(), true).await {
                Ok(content) => assert!(length == PIECE_BYTES && content == piece),
                Err(error) => assert!(matches!(error, BackupError::Damaged { .. }), "{error}"),
            }
        }
        assert!(read_ranges(&store, &key).await.unwrap().concat() == piece);
    }

    #[tokio::test]
    async fn frames_are_read_wherever_the_pieces_end() {
        let content: Vec<u8> = (0..5000_u32)
            .flat_map(|it| (it * it).to_le_bytes())
            .collect();
        let frame = |block| zstd::bulk::compress(block, 1).unwrap();
        let blocks: Vec<u8> = content.chunks(3000).flat_map(frame).collect();
        let mut encoder = zstd::Encoder::new(Vec::new(), 1).unwrap();
        encoder.write_all(&content).unwrap();
        // The header is written before the size is known.
        encoder.flush().unwrap();
        let one_frame = encoder.finish().unwrap();
        assert_eq!(
            [&blocks, &one_frame].map(|it| compress::starts_with_block(it)),
            [true, false]
        );
        for stored in [blocks, one_frame] {
            for piece_bytes in [20, 999, frame(&content[..3000]).len(), 1 << 20] {
                assert!(read(&stored, piece_bytes).await.unwrap() == content);
                read(&stored[..stored.len() - 1], piece_bytes)
                    .await
                    .unwrap_err();
            }
        }
    }
}
