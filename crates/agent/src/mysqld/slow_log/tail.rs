//! Tails the slow log file and frees consumed data by punching holes. Unlike truncation, this
//! cannot lose lines that mysqld appends concurrently.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt},
    path::Path,
};

use nix::{
    errno::Errno,
    unistd::{Whence, lseek},
};

const CHUNK_BYTES: usize = 64 * 1024;
/// Without hole punching, the file is truncated once it has this size and is fully read.
const TRUNCATE_AT_BYTES: u64 = 4 * 1024 * 1024;

#[derive(Debug)]
pub(super) struct FileTailer {
    file: File,
    read: u64,
    freed: u64,
    /// Skip leading zeros: holes are page-aligned, so a partly consumed page starts with them.
    in_hole: bool,
    can_punch_holes: bool,
}

impl FileTailer {
    /// Opens the file and resumes after the hole left by a previous agent.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = OpenOptions::new()
            .read(true)
            .append(true)
            .create(true)
            .mode(0o600)
            .open(path)?;
        if !file.metadata()?.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        let read = match lseek(&file, 0, Whence::SeekData) {
            Ok(first) => u64::try_from(first).unwrap_or_default(),
            Err(Errno::ENXIO) => file.metadata()?.size(),
            Err(error) => return Err(error.into()),
        };
        Ok(Self {
            file,
            read,
            freed: read,
            in_hole: true,
            can_punch_holes: true,
        })
    }

    /// Returns the next chunk, which is empty at end of file.
    pub(super) fn read(&mut self) -> io::Result<Vec<u8>> {
        loop {
            let mut bytes = self.read_chunk()?;
            if !self.in_hole || bytes.is_empty() {
                return Ok(bytes);
            }
            if let Some(end) = bytes.iter().position(|byte| *byte != 0) {
                self.in_hole = false;
                return Ok(bytes.split_off(end));
            }
        }
    }

    fn read_chunk(&mut self) -> io::Result<Vec<u8>> {
        let size = self.file.metadata()?.size();
        if size == self.read {
            return Ok(Vec::new());
        }
        if size < self.read {
            // The file was truncated externally.
            (self.read, self.freed) = (0, 0);
        }
        let mut bytes = vec![0; CHUNK_BYTES];
        let length = self.file.read_at(&mut bytes, self.read)?;
        bytes.truncate(length);
        self.read += u64::try_from(length).unwrap_or_default();
        if self.read - self.freed >= u64::try_from(CHUNK_BYTES).unwrap_or_default() {
            self.free_consumed_bytes();
        }
        Ok(bytes)
    }

    pub(super) fn free_consumed_bytes(&mut self) {
        if self.freed == self.read {
            return;
        }
        if self.can_punch_holes {
            match punch_hole(&self.file, self.freed, self.read - self.freed) {
                Ok(()) => {
                    self.freed = self.read;
                    return;
                }
                Err(error) => {
                    tracing::warn!(%error, "failed to punch a hole in the slow log; falling back to truncation");
                    self.can_punch_holes = false;
                }
            }
        }
        // A write between the size check and the truncation is lost, but that is unlikely.
        let all = self
            .file
            .metadata()
            .map(|metadata| metadata.size() == self.read);
        if self.read >= TRUNCATE_AT_BYTES && matches!(all, Ok(true)) && self.file.set_len(0).is_ok()
        {
            (self.read, self.freed) = (0, 0);
        }
    }
}

#[cfg(target_os = "linux")]
fn punch_hole(file: &File, offset: u64, length: u64) -> io::Result<()> {
    use rustix::fs::{FallocateFlags, fallocate};
    let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    Ok(fallocate(file, flags, offset, length)?)
}

#[cfg(not(target_os = "linux"))]
fn punch_hole(_file: &File, _offset: u64, _length: u64) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::io::Write;

    use super::*;

    fn append(path: &Path, text: &[u8]) {
        let mut file = OpenOptions::new().append(true).open(path).unwrap();
        file.write_all(text).unwrap();
    }

    fn read_all(tail: &mut FileTailer) -> Vec<u8> {
        let mut all = Vec::new();
        loop {
            let bytes = tail.read().unwrap();
            if bytes.is_empty() {
                return all;
            }
            all.extend(bytes);
        }
    }

    #[test]
    fn frees_consumed_data_and_resumes_after_reopen() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("slow.log");
        let mut tail = FileTailer::open(&path).unwrap();
        assert_eq!(std::fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        let mut text = b"line of a log\n".repeat(100_000);
        append(&path, &text);
        assert!(read_all(&mut tail) == text);
        tail.free_consumed_bytes();
        let allocated = std::fs::metadata(&path).unwrap().blocks() * 512;
        assert!(allocated <= 64 * 1024, "{allocated} bytes are held");
        append(&path, b"unread\n");
        drop(tail);
        let mut tail = FileTailer::open(&path).unwrap();
        assert_eq!(read_all(&mut tail), b"unread\n");
        // Truncate the file externally.
        std::fs::File::create(&path).unwrap();
        text.truncate(14);
        append(&path, &text);
        assert!(read_all(&mut tail) == text);
    }
}
