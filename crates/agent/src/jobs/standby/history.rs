//! Collects the evidence that the source's history contains the standby's, and stores the result
//! (sb-4).

use std::{fs, io, path::Path, time::Duration};

use futures::TryStreamExt;
use gtid::{Gtid, GtidSet, Uuid};
use katazuke_core::replication::source_history::{SourceGtids, SourceHistory, Witness};
use mysql_async::{
    BinlogStreamRequest, Conn, GnoInterval, Sid,
    binlog::{
        BinlogVersion, EventType,
        events::{Event, FormatDescriptionEvent, GtidEvent},
    },
};
use tokio::time::timeout;
use wire::layout::BINLOG_BASENAME;

use super::source::{Source, SourceSession};
use super::source_state::query_gtids;
use crate::error::{CommandError, failed_to, run_blocking};
use crate::options::Options;
use crate::volume::binlog::last_transaction::read_last_gtid_event;
use crate::volume::durable;
use crate::volume::on_disk::read_log_index;

const FILE: &str = "source-history.json";
/// The source reads one binary log file up to the transaction.
const LOOKUP_TIMEOUT: Duration = Duration::from_mins(2);

pub(super) fn load(options: &Options) -> Result<SourceHistory, CommandError> {
    let history = match fs::read(options.agent_dir.join(FILE)) {
        Ok(json) => serde_json::from_slice(&json).map_err(io::Error::from),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(SourceHistory::default()),
        Err(error) => Err(error),
    };
    history.map_err(failed_to("read source-history.json"))
}

pub(super) async fn save(options: &Options, history: &SourceHistory) -> Result<(), CommandError> {
    let path = options.agent_dir.join(FILE);
    let history = history.clone();
    let write = move || durable::write(&path, &serde_json::to_vec(&history)?);
    run_blocking("write source-history.json", write).await
}

/// Updates `history` from the source's binary log. The receiver must be stopped. `last_queued` is
/// the last transaction that it received. Returns whether the evidence was complete.
pub(super) async fn verify(
    options: &Options,
    source: &Source,
    session: &mut SourceSession,
    history: &mut SourceHistory,
    received: &GtidSet,
    last_queued: Option<Witness>,
) -> Result<bool, CommandError> {
    let gtids = query_gtids(session).await?;
    let purged = session.query_gtids("gtid_purged").await?;
    let available = gtids.logged().subtract(&purged);
    let last = if last_queued.is_some() {
        last_queued
    } else {
        let datadir = options.datadir.clone();
        let origins: Vec<_> = gtids.executed.uuids().chain([gtids.uuid]).collect();
        run_blocking("read the binary log", move || {
            last_logged(&datadir, &origins)
        })
        .await?
    };
    let witnesses = history.witnesses(received, last);
    let mut found = Vec::new();
    for witness in witnesses.iter().filter(|it| available.contains(&it.gtid)) {
        let theirs = look_up(source, &gtids, &witness.gtid).await?;
        tracing::info!(
            gtid = %witness.gtid,
            standby_microseconds = witness.committed_at_microseconds,
            source_microseconds = theirs.as_ref().map(|it| it.committed_at_microseconds),
            "compared the commit timestamp of a transaction with the source's"
        );
        found.extend(theirs);
    }
    let is_complete = history.verify(received, witnesses, &gtids, &found);
    if history.newest.is_none() && history.rolled_back.is_empty() {
        // A new copy has no binary log. The source's version serves as the witness from now on.
        let copied = received.intersect(&available);
        if let Some(gtid) = highest(&copied.only(gtids.uuid)).or_else(|| highest(&copied)) {
            history.newest = look_up(source, &gtids, &GtidSet::from_iter([gtid])).await?;
        }
    }
    Ok(is_complete)
}

fn highest(gtids: &GtidSet) -> Option<Gtid> {
    let (uuid, tag, interval) = gtids.intervals().last()?;
    Gtid::new(uuid, tag.cloned(), interval.last())
}

/// The last transaction from one of these servers in the standby's own binary log.
fn last_logged(datadir: &Path, origins: &[Uuid]) -> io::Result<Option<Witness>> {
    let files = read_log_index(datadir, BINLOG_BASENAME).map_err(io::Error::other)?;
    for path in files.iter().rev() {
        let event = read_last_gtid_event(fs::File::open(path)?, origins);
        if let Some(bytes) = event.map_err(io::Error::other)? {
            let mut input = bytes.as_slice();
            let initial = FormatDescriptionEvent::new(BinlogVersion::Version4);
            let format = Event::read(&initial, &mut input)?;
            let format = initial.with_footer(format.footer());
            return parse_witness(&Event::read(&format, input)?).map(Some);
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

/// Reads one transaction's GTID event from the source. Its other events, which can be large, are
/// not read.
async fn look_up(
    source: &Source,
    gtids: &SourceGtids,
    wanted: &GtidSet,
) -> Result<Option<Witness>, CommandError> {
    // The source ends another dump with the same UUID, and lists replicas by their server ID.
    // Other operators read that as a signed integer.
    let reader = uuid::Uuid::new_v4();
    let server_id = reader.as_fields().0 >> 2 | 1 << 30;
    let request = BinlogStreamRequest::new(server_id)
        .with_non_blocking()
        .with_gtid()
        .with_gtid_set(to_sids(&gtids.logged().subtract(wanted)));
    let read = async {
        let identify = format!("SET @replica_uuid='{reader}', @slave_uuid='{reader}'");
        let conn = Conn::new(source.client_options().init(vec![identify])).await?;
        let mut stream = conn.get_binlog_stream(request).await?;
        while let Some(event) = stream.try_next().await? {
            let kind = event.header().event_type();
            if let Ok(EventType::GTID_EVENT | EventType::GTID_TAGGED_LOG_EVENT) = kind {
                // The server may already have closed the connection.
                drop(stream.close().await);
                return Ok(Some(parse_witness(&event)?).filter(|it| it.gtid == *wanted));
            }
        }
        Ok::<_, mysql_async::Error>(None)
    };
    let cause = match timeout(LOOKUP_TIMEOUT, read).await {
        Ok(Ok(witness)) => return Ok(witness),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("no response within {} s", LOOKUP_TIMEOUT.as_secs()),
    };
    Err(CommandError::Failed(format!(
        "failed to read transaction {wanted} from the source's binary log: {cause}"
    )))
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
