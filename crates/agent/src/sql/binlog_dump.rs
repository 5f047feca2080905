//! Reads GTID events from another server's binary log.

use std::io;

use futures::TryStreamExt;
use gtid::{Gtid, GtidSet, Uuid};
use katazuke_core::replication::source_history::Witness;
use mysql_async::binlog::{
    EventType,
    events::{Event, GtidEvent},
};
use mysql_async::{BinlogStreamRequest, Conn, GnoInterval, OptsBuilder, Sid};

/// Visits the transactions outside `skipped` in log order, and returns the first that `is_last`
/// accepts. Its other events, which can be large, are not read.
pub(crate) async fn read_until(
    login: OptsBuilder,
    skipped: &GtidSet,
    mut is_last: impl FnMut(&GtidSet) -> bool,
) -> Result<Option<Witness>, mysql_async::Error> {
    // The source ends another dump with the same UUID, and lists replicas by their server ID.
    // Other operators read that as a signed integer.
    let reader = uuid::Uuid::new_v4();
    let server_id = reader.as_fields().0 >> 2 | 1 << 30;
    let request = BinlogStreamRequest::new(server_id)
        .with_non_blocking()
        .with_gtid()
        .with_gtid_set(to_sids(skipped));
    let identify = format!("SET @replica_uuid='{reader}', @slave_uuid='{reader}'");
    let conn = Conn::new(login.init(vec![identify])).await?;
    let mut stream = conn.get_binlog_stream(request).await?;
    while let Some(event) = stream.try_next().await? {
        let kind = event.header().event_type();
        if let Ok(EventType::GTID_EVENT | EventType::GTID_TAGGED_LOG_EVENT) = kind {
            let witness = parse_witness(&event)?;
            if is_last(&witness.gtid) {
                // The server may already have closed the connection.
                drop(stream.close().await);
                return Ok(Some(witness));
            }
        }
    }
    Ok(None)
}

fn parse_witness(event: &Event) -> io::Result<Witness> {
    let event: GtidEvent = event.read_event()?;
    let tag = event
        .tag()
        .map(|tag| tag.as_str().parse())
        .transpose()
        .map_err(io::Error::other)?;
    let gtid = Gtid::new(Uuid::from_bytes(event.sid()), tag, event.gno())
        .ok_or_else(|| io::Error::other("a GTID event has an invalid number"))?;
    Ok(Witness::new(gtid, event.original_commit_timestamp()))
}

fn to_sids(gtids: &GtidSet) -> Vec<Sid<'static>> {
    let intervals: Vec<_> = gtids.intervals().collect();
    let to_sid = |group: &[(Uuid, Option<&gtid::Tag>, gtid::Interval)]| {
        let (uuid, tag, _) = group.first()?;
        let ranges = group
            .iter()
            .map(|(.., it)| GnoInterval::new(it.first(), it.last() + 1));
        let sid = Sid::new(*uuid.as_bytes()).with_intervals(ranges.collect());
        Some(match tag {
            Some(tag) => sid.with_tag(tag.as_str().to_owned().try_into().ok()?),
            None => sid,
        })
    };
    let groups = intervals.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1));
    groups.filter_map(to_sid).collect()
}
