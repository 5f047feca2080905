//! Follows the binlogs and passes on the logged statements. Row events are skipped unparsed, and
//! mysqld never compresses a transaction that has DDL.

use std::{
    fs::File,
    io::{self, BufReader, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

use gtid::{Gtid, GtidSet};
use wire::layout;

use super::{
    BinlogError, ByteReader, HEADER_BYTES, MAGIC, kind, matches_keyword, next_event,
    parse_tagged_gtid, parse_untagged_gtid, query_text, read_event_body, read_previous_gtids,
};
use crate::volume::live_binlog::file_number;
use crate::volume::on_disk::read_log_index;

/// The rest of a longer statement is not passed on.
const STATEMENT_BYTES_MAX: u64 = 1024 * 1024;
const CHECKSUM_BYTES: usize = 4;

#[derive(Debug)]
pub(crate) struct Statement<'a> {
    pub(crate) gtid: &'a Gtid,
    /// Unix time, not later than the commit on the server that first ran it.
    pub(crate) at_seconds: u64,
    /// Unix time at which it began there, unless its session had set `timestamp`.
    pub(crate) started_at_seconds: u64,
    /// The session's default database.
    pub(crate) database: &'a [u8],
    pub(crate) text: &'a [u8],
    pub(crate) sql_mode: u64,
    /// The ID of a collation of `character_set_client`.
    pub(crate) client_collation: u16,
}

#[derive(Debug, Default)]
pub(crate) struct StatementReader {
    path: PathBuf,
    offset: u64,
    has_checksums: bool,
    /// The current transaction and its time, unless it was read before.
    transaction: Option<(Gtid, u64)>,
}

impl StatementReader {
    /// Starts at the newest file that no unread transaction precedes, or else at the oldest.
    /// Also returns the transactions before that file.
    pub(crate) fn open(
        datadir: &Path,
        read: Option<&GtidSet>,
    ) -> Result<(Self, GtidSet), BinlogError> {
        let files = read_log_index(datadir, layout::BINLOG_BASENAME).map_err(io::Error::other)?;
        let (mut reader, mut previous) = (Self::default(), GtidSet::default());
        for path in files.into_iter().rev() {
            previous = read_previous_gtids(File::open(&path)?)?;
            reader.path = path;
            if read.is_none_or(|read| read.contains(&previous)) {
                break;
            }
        }
        Ok((reader, previous))
    }

    /// Reads the rest of one file, except the transactions in `read`, to which it adds the others.
    /// Returns whether that file is the last.
    pub(crate) fn read_file(
        &mut self,
        read: &mut GtidSet,
        visit: impl FnMut(&Statement<'_>),
    ) -> Result<bool, BinlogError> {
        let number = file_number(&self.path) + 1;
        let next = self.path.with_extension(format!("{number:06}"));
        // Checked first: a file that has a successor is complete.
        let is_last = !next.try_exists()?;
        self.read_events(File::open(&self.path)?, read, visit)?;
        if !is_last {
            (self.path, self.offset) = (next, 0);
        }
        Ok(is_last)
    }

    fn read_events(
        &mut self,
        mut file: impl Read + Seek,
        read: &mut GtidSet,
        mut visit: impl FnMut(&Statement<'_>),
    ) -> Result<(), BinlogError> {
        let length = file.seek(SeekFrom::End(0))?;
        self.offset = file.seek(SeekFrom::Start(self.offset.max(MAGIC.len() as u64)))?;
        let mut file = BufReader::with_capacity(64 * 1024, file);
        while let Some(event) = next_event(&mut file, self.offset, length)? {
            let body_bytes = event.size - HEADER_BYTES as u64;
            let is_parsed = matches!(
                event.kind,
                kind::FORMAT_DESCRIPTION | kind::GTID | kind::GTID_TAGGED | kind::QUERY
            );
            let limit = if is_parsed { STATEMENT_BYTES_MAX } else { 0 };
            let body = read_event_body(&mut file, body_bytes, limit)?;
            let is_new = |gtid: &Gtid| !read.contains_gtid(gtid);
            if event.kind == kind::FORMAT_DESCRIPTION {
                self.has_checksums = body.iter().nth_back(CHECKSUM_BYTES) == Some(&1);
            } else if event.kind == kind::GTID {
                let seconds = commit_seconds(&body).unwrap_or(event.seconds);
                self.transaction = parse_untagged_gtid(&body).filter(is_new).zip(Some(seconds));
            } else if event.kind == kind::GTID_TAGGED {
                let gtid = parse_tagged_gtid(&body);
                self.transaction = gtid.filter(is_new).zip(Some(event.seconds));
            } else if !query_text(&body).is_some_and(|text| matches_keyword(text, b"BEGIN"))
                && let Some((gtid, seconds)) = self.transaction.take()
            {
                // DDL is always the first event of its transaction, apart from BEGIN and from
                // the values that the statement uses.
                if matches!(
                    event.kind,
                    kind::INTVAR | kind::RAND | kind::USER_VAR | kind::ROWS_QUERY
                ) {
                    self.transaction = Some((gtid, seconds));
                } else {
                    let checksum = CHECKSUM_BYTES * usize::from(self.has_checksums);
                    let query = &body[..body.len().saturating_sub(checksum)];
                    parse_query(query, &gtid, event.seconds.min(seconds), seconds)
                        .iter()
                        .for_each(&mut visit);
                    read.insert(gtid);
                }
            }
            file.seek_relative(i64::try_from(body_bytes - body.len() as u64).unwrap_or(i64::MAX))?;
            self.offset += event.size;
        }
        Ok(())
    }
}

/// The `original_commit_timestamp` of a GTID event, which `SET timestamp` does not affect. It
/// follows the immediate one if that has its highest bit set.
fn commit_seconds(body: &[u8]) -> Option<u64> {
    let read = |at: usize| Some(ByteReader(body.get(at..)?).u64()? & (u64::MAX >> 8));
    let immediate = read(42)?;
    let original = if immediate >> 55 == 0 {
        immediate
    } else {
        read(49)?
    };
    (original > 0).then_some(original / 1_000_000)
}

fn parse_query<'a>(
    body: &'a [u8],
    gtid: &'a Gtid,
    started_at_seconds: u64,
    at_seconds: u64,
) -> Option<Statement<'a>> {
    let text = query_text(body)?;
    let head = body.get(13..body.len() - text.len() - 1)?;
    let (status, database) = head.split_at(head.len().checked_sub(usize::from(*body.get(8)?))?);
    let (sql_mode, client_collation) = session_settings(ByteReader(status)).unwrap_or_default();
    Some(Statement {
        gtid,
        at_seconds,
        started_at_seconds,
        database,
        text,
        sql_mode,
        client_collation,
    })
}

/// Reads the first `Query_event_status_vars` of MySQL's statement_events.h.
fn session_settings(mut status: ByteReader<'_>) -> Option<(u64, u16)> {
    let mut sql_mode = 0;
    loop {
        let unused = match status.take(1)? {
            [0 | 3] => 4,
            [6] => usize::from(*status.take(1)?.first()?),
            [1] => {
                sql_mode = status.u64()?;
                0
            }
            [4] => return Some((sql_mode, u16::from_le_bytes(*status.0.first_chunk()?))),
            _ => return None,
        };
        status.take(unused)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::volume::binlog::tests::{event, file, gtid, query};

    #[test]
    fn passes_on_each_statement_once_wherever_the_file_ends() {
        let events = [
            event(kind::FORMAT_DESCRIPTION, 0, &[1; 80]),
            [gtid(1), query("BEGIN"), event(kind::XID, 0, &[0; 12])].concat(),
            [gtid(2), query("ALTER")].concat(),
            [gtid(3), query("BEGIN"), query("CREATE")].concat(),
        ];
        let log = file(true, &events);
        for end in 0..log.len() {
            let (mut read, mut found) = (GtidSet::default(), Vec::new());
            for part in [&log[..end], &log] {
                let visit = |it: &Statement<'_>| found.push([it.database, it.text].concat());
                StatementReader::default()
                    .read_events(io::Cursor::new(part), &mut read, visit)
                    .unwrap();
            }
            assert_eq!(found, [b"shopALTER".to_vec(), b"shopCREATE".to_vec()]);
            assert_eq!(read.count(), 3);
        }
    }
}
