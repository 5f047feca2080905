//! The archive: a numbered sequence of segments. Each is a header line followed by a compressed
//! binary log of whole transactions. A header describes the archive up to its own end, so a restore
//! is planned from a single header.

use bytes::Bytes;
use futures::{StreamExt, stream, stream::BoxStream};
use gtid::{Gtid, GtidSet};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{decode, sha256};
use crate::{
    BackupError,
    origin::Origin,
    store::{
        Store,
        pieces::{self, PIECE_BYTES},
    },
};

pub(crate) const LOG_DIR: &str = "log";
pub(crate) const LARGE_DIR: &str = "large";
pub(crate) const HEADER_BYTES_MAX: usize = 1 << 20;

/// The first line of a segment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SegmentHeader {
    pub(crate) sequence: u64,
    /// The cluster's transactions before this segment.
    pub(crate) before: GtidSet,
    pub(crate) gtids: GtidSet,
    /// The part of `before` that the archive may lack. A backup must supply it.
    pub(crate) base: GtidSet,
    /// Archived transactions that the cluster lost in a forced failover.
    pub(crate) abandoned: GtidSet,
    pub(crate) last_break: Break,
    /// This segment serves restores to times after this one, up to `complete_until`.
    pub(crate) starts_after: Timestamp,
    /// Never decreases from one segment to the next.
    pub(crate) complete_until: Timestamp,
    /// The newest transaction and its commit time, if it was read from the server it originated on.
    pub(crate) last_transaction: Option<(Gtid, Timestamp)>,
    /// `None` if the segment has no transactions.
    pub(crate) body: Option<Body>,
}

/// A segment whose `before` is not the end of its predecessor.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Break {
    pub(crate) sequence: u64,
    pub(crate) kind: BreakKind,
    /// When the archiver noticed it.
    pub(crate) time: Timestamp,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BreakKind {
    /// Archiving began.
    #[default]
    Start,
    /// Transactions were purged before they were archived.
    Gap,
    /// The cluster lost archived transactions and continued without them.
    Fork,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Body {
    /// The server UUID and binary log file that the transactions came from.
    pub(crate) source: String,
    /// The SHA-256 of each piece.
    pub(crate) pieces: Vec<String>,
    /// Holds the pieces. Without it, the only piece follows the header.
    pub(crate) directory: Option<String>,
    /// The settings of that server. Absent in segments of older archivers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) origin: Option<Box<Origin>>,
}

impl SegmentHeader {
    /// The cluster's transactions at the end of this segment.
    pub(crate) fn after(&self) -> GtidSet {
        self.before.union(&self.gtids)
    }

    /// An empty segment that follows this one.
    pub(crate) fn successor(&self) -> Self {
        Self {
            sequence: self.sequence + 1,
            before: self.after(),
            gtids: GtidSet::default(),
            starts_after: self.complete_until,
            body: None,
            ..self.clone()
        }
    }
}

pub(crate) fn segment_name(sequence: u64) -> String {
    format!("{sequence:012}")
}

pub(crate) fn segment_key(sequence: u64) -> String {
    format!("{LOG_DIR}/{}", segment_name(sequence))
}

/// Parses the number at the start of a name in [`LOG_DIR`] or [`LARGE_DIR`].
pub(crate) fn parse_sequence(name: &str) -> Option<u64> {
    name.get(..12)?.parse().ok()
}

pub(crate) struct Segment {
    pub(crate) header: SegmentHeader,
    inline: Bytes,
}

impl Segment {
    pub(crate) async fn read(store: &Store, sequence: u64) -> Result<Self, BackupError> {
        let key = segment_key(sequence);
        let object = store.read(&key, HEADER_BYTES_MAX + PIECE_BYTES).await?;
        Self::parse(sequence, &object).map_err(|problem| store.damaged(&key, problem))
    }

    fn parse(sequence: u64, object: &Bytes) -> Result<Self, String> {
        let (header, inline) = split_header(sequence, object)?;
        let is_intact = match &header.body {
            Some(body) if body.directory.is_none() => body.pieces == [sha256(&inline)],
            Some(_) | None => inline.is_empty(),
        };
        if !is_intact {
            return Err("does not match its checksum".to_owned());
        }
        Ok(Self { header, inline })
    }

    /// Returns the compressed binary log.
    pub(crate) fn into_pieces(
        self,
        store: &Store,
    ) -> BoxStream<'static, Result<Bytes, BackupError>> {
        match self.header.body {
            Some(Body {
                directory: Some(directory),
                pieces,
                ..
            }) => pieces::download(store, &directory, pieces).boxed(),
            Some(_) | None => stream::iter([Ok(self.inline)]).boxed(),
        }
    }
}

pub(crate) async fn read_header(
    store: &Store,
    sequence: u64,
) -> Result<SegmentHeader, BackupError> {
    let key = segment_key(sequence);
    let limit = HEADER_BYTES_MAX + PIECE_BYTES;
    let has_line_end = |chunk: &[u8]| chunk.contains(&b'\n');
    let start = store.read_until(&key, limit, has_line_end).await?;
    let parsed = split_header(sequence, &start);
    Ok(parsed.map_err(|problem| store.damaged(&key, problem))?.0)
}

fn split_header(sequence: u64, object: &Bytes) -> Result<(SegmentHeader, Bytes), String> {
    let mut start = object.iter().take(HEADER_BYTES_MAX);
    let end = start
        .position(|byte| *byte == b'\n')
        .ok_or("has no complete header")?;
    let header: SegmentHeader = decode(&object[..end])?;
    if header.sequence != sequence {
        return Err(format!("contains segment {}", header.sequence));
    }
    Ok((header, object.slice(end + 1..)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::format::{encode, tests::seeded};

    proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn a_changed_truncated_or_renamed_segment_is_refused(
            inline: Vec<u8>, position: prop::sample::Index, flip in 1_u8..,
        ) {
            let body = Body { source: "s".into(), pieces: vec![sha256(&inline)], directory: None, origin: None };
            let header = SegmentHeader { sequence: 7, body: Some(body), ..Default::default() };
            let mut object = [encode(&header).unwrap(), inline].concat();
            let parse = |sequence, object: &[u8]| {
                Segment::parse(sequence, &Bytes::copy_from_slice(object)).map(|it| it.header)
            };
            prop_assert_eq!(parse(7, &object), Ok(header));
            prop_assert!(parse(8, &object).is_err());
            let position = position.index(object.len());
            prop_assert!(parse(7, &object[..position]).is_err());
            object[position] ^= flip;
            prop_assert!(parse(7, &object).is_err());
        }
    }
}
