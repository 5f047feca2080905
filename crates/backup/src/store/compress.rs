//! Compresses and decompresses a byte stream on all cores. Each block becomes a zstd frame of its own, and zstd
//! decodes concatenated frames as one stream.

use std::{io, num::NonZero};

use bytes::Bytes;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use zstd::zstd_safe::{compress_bound, find_frame_compressed_size, get_frame_content_size};

use crate::{
    error::{BackupError, invalid},
    util::blocking,
};

/// Four times zstd's window at this level, so that independent frames cost little space.
pub(crate) const BLOCK_BYTES: usize = 2 << 20;
const LEVEL: i32 = 1;
/// Bounds memory. The one thread that reads the files cannot feed more.
const CORES_MAX: usize = 16;

/// The number of usable cores, which respects the container's CPU limit.
pub(super) fn cores() -> usize {
    let available = std::thread::available_parallelism();
    available.map_or(1, NonZero::get).min(CORES_MAX)
}

/// Yields the frame of each block, in order.
pub(super) fn frames(
    blocks: impl Stream<Item = Vec<u8>>,
) -> impl Stream<Item = io::Result<Vec<u8>>> {
    let frames = blocks.map(|block| blocking(move || compress(&block)));
    // The spare blocks keep all cores busy while the oldest is unfinished.
    frames.buffered(cores() + 2)
}

/// Whether the stream that begins with these bytes is one of [`frames`].
pub(super) fn starts_with_block(stored: &[u8]) -> bool {
    matches!(get_frame_content_size(stored), Ok(Some(size)) if size <= BLOCK_BYTES as u64)
}

/// The reverse of [`frames`]. The pieces may end anywhere in a frame.
pub(crate) fn blocks(
    pieces: impl Stream<Item = Result<Bytes, BackupError>> + Unpin,
    operation: &str,
) -> impl Stream<Item = Result<Bytes, BackupError>> {
    let start = (pieces, Bytes::new());
    let frames = stream::try_unfold(start, move |(mut pieces, mut rest)| async move {
        loop {
            if let Ok(length) = find_frame_compressed_size(&rest) {
                return Ok(Some((rest.split_to(length), (pieces, rest))));
            }
            let room = compress_bound(BLOCK_BYTES).saturating_sub(rest.len());
            let piece = match pieces.try_next().await? {
                None if rest.is_empty() => return Ok(None),
                Some(piece) if room > 0 => piece,
                None | Some(_) => {
                    return Err(BackupError::io(operation)(invalid("incomplete zstd frame")));
                }
            };
            // Only the frame that spans both pieces is copied.
            let joined = Bytes::from([&rest, &piece[..piece.len().min(room)]].concat());
            if let Ok(length) = find_frame_compressed_size(&joined) {
                let after = piece.slice(length - rest.len()..);
                return Ok(Some((joined.slice(..length), (pieces, after))));
            }
            rest = joined;
        }
    });
    let blocks = frames.map_ok(move |frame| async move {
        let block = blocking(move || zstd::bulk::decompress(&frame, BLOCK_BYTES)).await;
        block.map(Bytes::from).map_err(BackupError::io(operation))
    });
    blocks.try_buffered(cores() + 2)
}

pub(crate) fn compressed_size(content: &[u8]) -> io::Result<usize> {
    compress(content).map(|frame| frame.len())
}

fn compress(content: &[u8]) -> io::Result<Vec<u8>> {
    zstd::bulk::compress(content, LEVEL)
}
