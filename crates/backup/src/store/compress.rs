//! Compresses a byte stream on all cores. Each block becomes a zstd frame of its own, and zstd
//! decodes concatenated frames as one stream.

use std::{io, num::NonZero};

use futures::{Stream, StreamExt};

use crate::util::blocking;

/// Four times zstd's window at this level, so that independent frames cost little space.
pub(super) const BLOCK_BYTES: usize = 2 << 20;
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

pub(crate) fn compressed_size(content: &[u8]) -> io::Result<usize> {
    compress(content).map(|frame| frame.len())
}

fn compress(content: &[u8]) -> io::Result<Vec<u8>> {
    zstd::bulk::compress(content, LEVEL)
}
