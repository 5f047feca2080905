//! Extracts GTIDs from a binlog or relay log. Lengths are validated, and at most one event is
//! buffered.
//!
//! A transaction counts only once its last event is present. mysqld truncates a partial transaction
//! at the end of a file, and no replica can have received it in full.

use std::io::{self, BufReader, Read, Seek, SeekFrom};

use gtid::{Gtid, GtidSet, Interval, Uuid};
use serde::{Deserialize, Serialize};

use no_op::NoOpGtids;

const MAGIC: [u8; 4] = [0xfe, b'b', b'i', b'n'];
const MAGIC_ENCRYPTED: [u8; 4] = [0xfd, b'b', b'i', b'n'];
const HEADER_BYTES: usize = 19;
const FLAGS_OFFSET: usize = 17;
/// Enough of a Query event to see whether it is BEGIN, for every database name.
const QUERY_PREFIX: u64 = 4 * 1024;
const GTID_EVENT_BYTES_MAX: u64 = 256 * 1024 * 1024;
const IN_USE: u8 = 1;
/// The order is not reported for files with more GTID intervals than this.
const MAX_INTERVALS: usize = 64;

/// Event types, as numbered in the file format.
mod kind {
    pub(super) const QUERY: u8 = 2;
    pub(super) const STOP: u8 = 3;
    pub(super) const ROTATE: u8 = 4;
    pub(super) const INTVAR: u8 = 5;
    pub(super) const RAND: u8 = 13;
    pub(super) const USER_VAR: u8 = 14;
    pub(super) const FORMAT_DESCRIPTION: u8 = 15;
    pub(super) const XID: u8 = 16;
    pub(super) const TABLE_MAP: u8 = 19;
    pub(super) const ROWS_QUERY: u8 = 29;
    pub(super) const WRITE_ROWS: u8 = 30;
    pub(super) const UPDATE_ROWS: u8 = 31;
    pub(super) const DELETE_ROWS: u8 = 32;
    pub(super) const GTID: u8 = 33;
    pub(super) const ANONYMOUS_GTID: u8 = 34;
    pub(super) const PREVIOUS_GTIDS: u8 = 35;
    pub(super) const XA_PREPARE: u8 = 38;
    pub(super) const TRANSACTION_PAYLOAD: u8 = 40;
    pub(super) const GTID_TAGGED: u8 = 42;
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum BinlogError {
    #[error("the file is encrypted")]
    Encrypted,
    #[error("the file is not a binlog")]
    NotABinlog,
    #[error("corrupt event of type {kind} at offset {at}")]
    Damaged { kind: u8, at: u64 },
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// The resumable state of a scan of one file. Changing it changes the format of `scan_checkpoint`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BinlogScan {
    /// The Previous_gtids event: transactions in earlier files.
    pub(crate) previous: GtidSet,
    /// Transactions that are complete in this file.
    pub(crate) gtids: GtidSet,
    /// The same transactions in file order.
    pub(crate) order: GtidSequence,
    /// The newest of them that change no data.
    pub(crate) no_ops: NoOpGtids,
    /// The in-use flag of the format description event, which stays set after a crash (fact 4).
    pub(crate) in_use: bool,
    /// There is a Stop event: a clean shutdown.
    pub(crate) stopped: bool,
    /// End of the last complete transaction, or of the last event outside one.
    pub(crate) complete: u64,
    /// There is a transaction without a GTID. Not saved, because every start begins a new file.
    #[serde(skip)]
    pub(crate) has_anonymous: bool,
    next: u64,
    #[serde(skip)]
    open: Option<OpenTransaction>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct OpenTransaction {
    gtid: Option<Gtid>,
    began: bool,
    /// Every event so far is a statement that changes no data.
    is_no_op: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GtidSequence {
    intervals: Vec<GtidSet>,
    last: Option<Gtid>,
}

impl GtidSequence {
    /// Returns one set per interval, or nothing if there are too many.
    pub(crate) fn intervals(self) -> Vec<GtidSet> {
        if self.intervals.len() > MAX_INTERVALS {
            Vec::new()
        } else {
            self.intervals
        }
    }

    fn push(&mut self, gtid: &Gtid) {
        let is_consecutive = self.last.as_ref().is_some_and(|last| {
            last.uuid() == gtid.uuid()
                && last.tag() == gtid.tag()
                && last.number() + 1 == gtid.number()
        });
        self.last = Some(gtid.clone());
        let has_capacity = self.intervals.len() <= MAX_INTERVALS;
        match self.intervals.last_mut().filter(|_| is_consecutive) {
            Some(interval) => interval.insert(gtid.clone()),
            None if has_capacity => self.intervals.push([gtid.clone()].into_iter().collect()),
            None => {}
        }
    }
}

struct EventHeader {
    /// Unix time at which the statement began, unless the session has set another.
    seconds: u64,
    kind: u8,
    at: u64,
    size: u64,
    flags: u8,
}

impl BinlogScan {
    #[cfg(test)]
    pub(crate) fn from_file(file: impl Read + Seek) -> Result<Self, BinlogError> {
        let mut scan = Self::default();
        scan.resume(file)?;
        Ok(scan)
    }

    /// Scans newly appended events. A partial event at the end is left for the next call.
    pub(crate) fn resume(&mut self, file: impl Read + Seek) -> Result<(), BinlogError> {
        self.resume_with_callback(file, |_, _| {})
    }

    pub(crate) const fn is_in_transaction(&self) -> bool {
        self.open.is_some()
    }

    /// Adds this file's no-op transactions to `earlier` ones. This file takes precedence, because
    /// GTIDs are reused after `RESET BINARY LOGS AND GTIDS`.
    pub(crate) fn extend_no_ops(&self, earlier: &GtidSet) -> GtidSet {
        earlier.subtract(&self.gtids).union(&self.no_ops.to_set())
    }

    /// Resumes the scan, passing each event and the open transaction's GTID to the callback.
    fn resume_with_callback(
        &mut self,
        mut file: impl Read + Seek,
        mut on_event: impl FnMut(&EventHeader, Option<&Gtid>),
    ) -> Result<(), BinlogError> {
        let length = file.seek(SeekFrom::End(0))?;
        if length < self.next {
            *self = Self::default();
        }
        if self.next > MAGIC.len() as u64 {
            // Reread the in-use flag, which mysqld clears when it closes the file.
            let mut header = [0; HEADER_BYTES];
            file.seek(SeekFrom::Start(MAGIC.len() as u64))?;
            file.read_exact(&mut header)?;
            self.in_use = header[FLAGS_OFFSET] & IN_USE != 0;
        }
        file.seek(SeekFrom::Start(self.next))?;
        let mut file = BufReader::with_capacity(64 * 1024, file);
        if self.next == 0 {
            if length < 4 {
                return Ok(());
            }
            let mut magic = [0; 4];
            file.read_exact(&mut magic)?;
            match magic {
                MAGIC => {}
                MAGIC_ENCRYPTED => return Err(BinlogError::Encrypted),
                _ => return Err(BinlogError::NotABinlog),
            }
            self.next = 4;
            self.complete = 4;
        }
        while let Some(event) = next_event(&mut file, self.next, length)? {
            let left = self.process_event(&event, &mut file)?;
            on_event(
                &event,
                self.open.as_ref().and_then(|open| open.gtid.as_ref()),
            );
            file.seek_relative(i64::try_from(left).unwrap_or(i64::MAX))?;
            self.next = event.at + event.size;
            if self.open.is_none() {
                self.complete = self.next;
            }
        }
        Ok(())
    }

    /// Processes an event and returns the number of its bytes left unread.
    fn process_event(
        &mut self,
        event: &EventHeader,
        file: &mut impl Read,
    ) -> Result<u64, BinlogError> {
        let body_bytes = event.size - HEADER_BYTES as u64;
        let damaged = || BinlogError::Damaged {
            kind: event.kind,
            at: event.at,
        };
        if let Some(open) = &mut self.open {
            open.is_no_op &= event.kind == kind::QUERY;
        }
        match event.kind {
            kind::FORMAT_DESCRIPTION => {
                if event.at == 4 {
                    self.in_use = event.flags & IN_USE != 0;
                }
                // In a relay log this restarts the stream and rolls back a partial transaction.
                self.open = None;
            }
            kind::PREVIOUS_GTIDS => {
                let body = read_event_body(file, body_bytes, GTID_EVENT_BYTES_MAX)?;
                self.previous = parse_previous_gtids(&body).ok_or_else(damaged)?;
                return Ok(body_bytes - body.len() as u64);
            }
            kind::GTID | kind::GTID_TAGGED | kind::ANONYMOUS_GTID => {
                self.finish_transaction();
                let body = read_event_body(file, body_bytes, QUERY_PREFIX)?;
                let gtid = match event.kind {
                    kind::GTID => Some(parse_untagged_gtid(&body).ok_or_else(damaged)?),
                    kind::GTID_TAGGED => Some(parse_tagged_gtid(&body).ok_or_else(damaged)?),
                    _ => None,
                };
                self.has_anonymous |= gtid.is_none();
                self.open = Some(OpenTransaction {
                    gtid,
                    began: false,
                    is_no_op: true,
                });
                return Ok(body_bytes - body.len() as u64);
            }
            kind::QUERY => {
                let body = read_event_body(file, body_bytes, QUERY_PREFIX)?;
                self.process_query_event(&body);
                return Ok(body_bytes - body.len() as u64);
            }
            kind::XID | kind::XA_PREPARE | kind::TRANSACTION_PAYLOAD => self.finish_transaction(),
            kind::STOP => {
                self.finish_transaction();
                self.stopped = true;
            }
            kind::ROTATE => {
                // In a relay log, a rotation can interrupt a transaction. It is rolled back and
                // does not count as received.
                self.open = None;
            }
            _ => {}
        }
        Ok(body_bytes)
    }

    fn process_query_event(&mut self, body: &[u8]) {
        let text = query_text(body).unwrap_or_default();
        let Some(open) = &mut self.open else { return };
        open.is_no_op = open.is_no_op && no_op::changes_no_data(body);
        if matches_keyword(text, b"BEGIN") || text.starts_with(b"XA START") {
            open.began = true;
        } else if !open.began
            || matches_keyword(text, b"COMMIT")
            || matches_keyword(text, b"ROLLBACK")
            || text.starts_with(b"XA ROLLBACK")
        {
            // A single-statement transaction, or the end of a transaction.
            self.finish_transaction();
        }
    }

    fn finish_transaction(&mut self) {
        if let Some(open) = self.open.take()
            && let Some(gtid) = open.gtid
        {
            if open.is_no_op {
                self.no_ops.push(&gtid);
            }
            self.order.push(&gtid);
            self.gtids.insert(gtid);
        }
    }
}

/// Reads only the Previous_gtids event, which follows the format description.
pub(crate) fn read_previous_gtids(mut file: impl Read + Seek) -> Result<GtidSet, BinlogError> {
    let length = file.seek(SeekFrom::End(0))?;
    let mut at = file.seek(SeekFrom::Start(MAGIC.len() as u64))?;
    let mut body = Vec::new();
    for kind in [kind::FORMAT_DESCRIPTION, kind::PREVIOUS_GTIDS] {
        let event = next_event(&mut file, at, length)?.filter(|event| event.kind == kind);
        let size = event.ok_or(BinlogError::Damaged { kind, at })?.size;
        body = read_event_body(&mut file, size - HEADER_BYTES as u64, GTID_EVENT_BYTES_MAX)?;
        at += size;
    }
    parse_previous_gtids(&body).ok_or(BinlogError::NotABinlog)
}

/// Returns `None` at end of file or at a partial event.
fn next_event(
    file: &mut impl Read,
    at: u64,
    length: u64,
) -> Result<Option<EventHeader>, BinlogError> {
    if at + HEADER_BYTES as u64 > length {
        return Ok(None);
    }
    let mut header = [0; HEADER_BYTES];
    file.read_exact(&mut header)?;
    let size = u64::from(u32::from_le_bytes([
        header[9], header[10], header[11], header[12],
    ]));
    if size < HEADER_BYTES as u64 || at + size > length {
        return Ok(None);
    }
    Ok(Some(EventHeader {
        seconds: u32::from_le_bytes([header[0], header[1], header[2], header[3]]).into(),
        kind: header[4],
        at,
        size,
        flags: header[FLAGS_OFFSET],
    }))
}

fn read_event_body(file: &mut impl Read, bytes: u64, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut body = Vec::new();
    file.take(bytes.min(bytes_max)).read_to_end(&mut body)?;
    Ok(body)
}

/// Compares query text, allowing for a trailing four-byte checksum.
fn matches_keyword(text: &[u8], word: &[u8]) -> bool {
    text.starts_with(word) && text.len() <= word.len() + 4
}

fn query_text(body: &[u8]) -> Option<&[u8]> {
    let database = usize::from(*body.get(8)?);
    let status = usize::from(u16::from_le_bytes([*body.get(11)?, *body.get(12)?]));
    body.get(13 + status + database + 1..)
}

fn parse_untagged_gtid(body: &[u8]) -> Option<Gtid> {
    let uuid: [u8; 16] = body.get(1..17)?.try_into().ok()?;
    let number: [u8; 8] = body.get(17..25)?.try_into().ok()?;
    Gtid::new(Uuid::from_bytes(uuid), None, u64::from_le_bytes(number))
}

/// MySQL's serialization library: version, size, last required field, then
/// pairs of field id and value. The fields that matter come first.
fn parse_tagged_gtid(body: &[u8]) -> Option<Gtid> {
    let mut bytes = ByteReader(body);
    for _envelope in 0..3 {
        bytes.varlen()?;
    }
    let mut uuid = [0; 16];
    let mut number = 0;
    for expected in 0..4 {
        if bytes.varlen()? != expected {
            return None;
        }
        match expected {
            0 => drop(bytes.varlen()?),
            1 => {
                for byte in &mut uuid {
                    *byte = u8::try_from(bytes.varlen()?).ok()?;
                }
            }
            // Signed numbers carry the sign in the lowest bit.
            2 => number = bytes.varlen()? >> 1,
            _ => break,
        }
    }
    let tag = bytes.tag()?;
    Gtid::new(Uuid::from_bytes(uuid), tag, number)
}

fn parse_previous_gtids(body: &[u8]) -> Option<GtidSet> {
    let mut bytes = ByteReader(body);
    let head = bytes.u64()?;
    let tagged = head >> 56 != 0;
    let sources = if tagged {
        head >> 8 & 0xffff_ffff_ffff
    } else {
        head & 0x00ff_ffff_ffff_ffff
    };
    let mut set = GtidSet::default();
    for _ in 0..sources {
        let uuid = Uuid::from_bytes(bytes.take(16)?.try_into().ok()?);
        let tag = if tagged { bytes.tag()? } else { None };
        for _ in 0..bytes.u64()? {
            let first = bytes.u64()?;
            let last = bytes.u64()?.checked_sub(1)?;
            set.insert_interval(uuid, tag.clone(), Interval::new(first, last)?);
        }
    }
    Some(set)
}

struct ByteReader<'a>(&'a [u8]);

impl<'a> ByteReader<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    fn u64(&mut self) -> Option<u64> {
        Some(u64::from_le_bytes(self.take(8)?.try_into().ok()?))
    }

    /// The number of trailing ones of the first byte is the number of further bytes.
    fn varlen(&mut self) -> Option<u64> {
        let more = self.0.first()?.trailing_ones() as usize;
        if more == 8 {
            self.take(1)?;
            return self.u64();
        }
        let mut raw = [0; 8];
        raw[..=more].copy_from_slice(self.take(more + 1)?);
        Some(u64::from_le_bytes(raw) >> (more + 1))
    }

    #[expect(
        clippy::option_option,
        reason = "distinguishes corrupt, untagged and tagged"
    )]
    fn tag(&mut self) -> Option<Option<gtid::Tag>> {
        let length = usize::try_from(self.varlen()?).ok()?;
        if length == 0 {
            return Some(None);
        }
        let text = std::str::from_utf8(self.take(length)?).ok()?;
        Some(Some(text.parse().ok()?))
    }
}

pub(crate) mod last_transaction;
pub(crate) mod memory_changes;
pub(crate) mod no_op;
pub(crate) mod statements;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod truncation_range;
