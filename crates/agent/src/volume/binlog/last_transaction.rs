//! Finds the last transaction that came from certain servers.

use std::io::{Read, Seek, SeekFrom};

use binlog::{Commit, GtidEvent, HEADER_BYTES, kind};
use gtid::{Gtid, Uuid};

use super::{BinlogError, BinlogScan, QUERY_PREFIX};

pub(crate) fn read_last_commit(
    mut file: impl Read + Seek,
    origins: &[Uuid],
) -> Result<Option<(Gtid, Commit)>, BinlogError> {
    let mut last = None;
    BinlogScan::default().resume_with_callback(&mut file, |event, gtid| {
        if matches!(event.kind(), kind::GTID | kind::GTID_TAGGED)
            && gtid.is_some_and(|gtid| origins.contains(&gtid.uuid()))
        {
            last = Some(*event);
        }
    })?;
    let Some(event) = last else {
        return Ok(None);
    };
    file.seek(SeekFrom::Start(event.at + HEADER_BYTES as u64))?;
    let body = event.read_body(&mut file, QUERY_PREFIX)?;
    let found = GtidEvent::parse(event.kind(), &body).and_then(|it| Some((it.gtid, it.commit?)));
    found.ok_or(event.damaged()).map(Some)
}
