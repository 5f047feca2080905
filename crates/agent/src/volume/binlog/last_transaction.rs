//! Finds the GTID event of the last transaction that came from certain servers.

use std::io::{Read, Seek, SeekFrom};

use gtid::Uuid;

use super::{BinlogError, BinlogScan, QUERY_PREFIX, kind, read_event_body};

/// Returns the file's format description, which determines the checksum, followed by the event.
pub(crate) fn read_last_gtid_event(
    mut file: impl Read + Seek,
    origins: &[Uuid],
) -> Result<Option<Vec<u8>>, BinlogError> {
    let mut format = None;
    let mut last = None;
    BinlogScan::default().resume_with_callback(&mut file, |event, gtid| {
        if event.kind == kind::FORMAT_DESCRIPTION {
            format = Some((event.kind, event.at, event.size));
        } else if matches!(event.kind, kind::GTID | kind::GTID_TAGGED)
            && gtid.is_some_and(|gtid| origins.contains(&gtid.uuid()))
        {
            last = Some((event.kind, event.at, event.size));
        }
    })?;
    let Some(events) = format.zip(last) else {
        return Ok(None);
    };
    let mut bytes = Vec::new();
    for (kind, at, size) in <[_; 2]>::from(events) {
        file.seek(SeekFrom::Start(at))?;
        let event = read_event_body(&mut file, size, QUERY_PREFIX)?;
        if event.len() as u64 != size {
            return Err(BinlogError::Damaged { kind, at });
        }
        bytes.extend(event);
    }
    Ok(Some(bytes))
}
