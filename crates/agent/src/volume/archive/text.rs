//! Prints the transactions of a rollback archive as statements and rows. It runs beside mysqld, so
//! it holds one event of limited size at a time.

use std::{
    collections::BTreeMap,
    io::{self, Read, Write},
};

use binlog::{EventHeader, GtidEvent, HEADER_BYTES, MAGIC, kind};
use gtid::{Gtid, GtidSet};
use jiff::Timestamp;
use mysql_async::binlog::{
    BinlogChecksumAlg, BinlogVersion,
    events::{BinlogEventFooter, Event, EventData, FormatDescriptionEvent, TableMapEvent},
};
use syntax::quote;

use super::rows::{printable, write_rows};

const EVENT_BYTES_MAX: u64 = 16 << 20;

type Format = FormatDescriptionEvent<'static>;

pub(crate) struct Printer<W> {
    output: W,
    /// The transactions that have not been printed completely. Several files can have the same one.
    wanted: GtidSet,
    /// The transactions with an event that could not be decoded.
    undecoded: GtidSet,
    /// The transaction that is being printed, and its unread bytes.
    open: Option<(Gtid, u64)>,
    tables: BTreeMap<u64, TableMapEvent<'static>>,
}

impl<W: Write> Printer<W> {
    pub(crate) fn new(output: W, wanted: GtidSet) -> Self {
        Self {
            output,
            wanted,
            undecoded: GtidSet::default(),
            open: None,
            tables: BTreeMap::new(),
        }
    }

    /// Prints the wanted transactions of a binary log or relay log.
    pub(crate) fn print_log(&mut self, mut input: impl Read) -> io::Result<()> {
        match read_array(&mut input)? {
            Some(MAGIC) => {}
            Some(_) => return Err(io::Error::other("the file is not a binary log")),
            None => return Ok(()),
        }
        let mut format = Format::new(BinlogVersion::Version4);
        while let Some((bytes, event)) = read_event(&mut input, &format)? {
            match event.as_ref().map(|it| (it.header().event_type_raw(), it)) {
                Some((kind::FORMAT_DESCRIPTION, event)) => {
                    self.abandon_transaction()?;
                    let description = event.read_event::<FormatDescriptionEvent<'_>>()?;
                    format = description.into_owned().with_footer(event.footer());
                }
                Some((kind @ (kind::GTID | kind::GTID_TAGGED), event)) => {
                    self.abandon_transaction()?;
                    self.begin_transaction(GtidEvent::parse(kind, event.data()))?;
                }
                Some((kind::ROTATE | kind::STOP, _)) => self.abandon_transaction()?,
                _ if self.open.is_some() => self.print_event(event.as_ref())?,
                _ => {}
            }
            if let Some((_, unread)) = &mut self.open {
                *unread = unread.saturating_sub(bytes);
            }
            if let Some((gtid, _)) = self.open.take_if(|(_, unread)| *unread == 0) {
                self.wanted = self.wanted.subtract(&[gtid].into_iter().collect());
            }
        }
        self.abandon_transaction()
    }

    /// Returns the transactions that were not printed, or only in part.
    pub(crate) fn finish(mut self) -> io::Result<GtidSet> {
        self.output.flush()?;
        Ok(self.wanted.union(&self.undecoded))
    }

    /// A transaction with a corrupt GTID event is skipped, so `finish` returns it.
    fn begin_transaction(&mut self, event: Option<GtidEvent>) -> io::Result<()> {
        let wanted = event.filter(|it| self.wanted.contains_gtid(&it.gtid));
        let Some((gtid, Some(commit))) = wanted.map(|it| (it.gtid, it.commit)) else {
            return Ok(());
        };
        let time = Timestamp::from_microsecond(commit.original_microseconds.cast_signed());
        writeln!(self.output, "-- {gtid} at {}", time.unwrap_or_default())?;
        self.open = Some((gtid, commit.transaction_bytes));
        self.tables.clear();
        Ok(())
    }

    /// A crash or a lost connection leaves part of a transaction in a log.
    fn abandon_transaction(&mut self) -> io::Result<()> {
        match self.open.take() {
            Some((gtid, _)) => writeln!(self.output, "-- This copy of {gtid} is incomplete."),
            None => Ok(()),
        }
    }

    /// `None` is an event that is too large.
    fn print_event(&mut self, event: Option<&Event>) -> io::Result<()> {
        let too_large = || io::Error::other("it exceeds 16 MiB");
        let result = event.ok_or_else(too_large).and_then(|it| self.decode(it));
        if let Err(error) = result {
            // If the output has failed, this fails too.
            writeln!(self.output, "-- An event was not decoded: {error}")?;
            if let Some((gtid, _)) = &self.open {
                self.undecoded.insert(gtid.clone());
            }
        }
        Ok(())
    }

    fn decode(&mut self, event: &Event) -> io::Result<()> {
        match event.read_data()? {
            Some(EventData::QueryEvent(query)) => {
                let text = printable(&query.query());
                if !query.schema_raw().is_empty() && !["BEGIN", "COMMIT"].contains(&text.as_str()) {
                    let schema = printable(&quote::identifier(&query.schema()));
                    writeln!(self.output, "USE {schema};")?;
                }
                writeln!(self.output, "{text};")
            }
            Some(EventData::TableMapEvent(table)) => {
                self.tables.insert(table.table_id(), table.into_owned());
                Ok(())
            }
            Some(EventData::RowsEvent(rows)) => {
                let table = self.tables.get(&rows.table_id());
                let table = table.ok_or_else(|| io::Error::other("its table is unknown"))?;
                write_rows(&mut self.output, &rows, table)
            }
            Some(EventData::TransactionPayloadEvent(payload)) => {
                let footer = BinlogEventFooter::new(BinlogChecksumAlg::BINLOG_CHECKSUM_ALG_OFF);
                let format = event.fde().clone().with_footer(footer);
                let mut input = payload.decompressed()?;
                while let Some((_, event)) = read_event(&mut input, &format)? {
                    self.print_event(event.as_ref())?;
                }
                Ok(())
            }
            Some(EventData::XidEvent(_)) => writeln!(self.output, "COMMIT;"),
            Some(EventData::XaPrepareLogEvent(body)) => match body.first() {
                Some(0) => writeln!(self.output, "-- XA PREPARE"),
                _ => writeln!(self.output, "-- XA COMMIT ONE PHASE"),
            },
            Some(EventData::RowsQueryEvent(_)) => Ok(()),
            _ => {
                let kind = event.header().event_type_raw();
                Err(io::Error::other(format!(
                    "its type {kind} is not supported"
                )))
            }
        }
    }
}

/// Returns an event's size, and the event unless it is too large. A partial event ends the log.
fn read_event(input: &mut impl Read, format: &Format) -> io::Result<Option<(u64, Option<Event>)>> {
    let Some(header) = read_array::<HEADER_BYTES>(input)? else {
        return Ok(None);
    };
    let Some(body_bytes) = EventHeader(header).body_bytes() else {
        return Ok(None);
    };
    let bytes = (HEADER_BYTES + body_bytes) as u64;
    let mut body = input.take(body_bytes as u64);
    let mut event = header.to_vec();
    if bytes > EVENT_BYTES_MAX {
        io::copy(&mut body, &mut io::sink())?;
    } else {
        body.read_to_end(&mut event)?;
    }
    // The library panics on a partial event.
    if body.limit() > 0 {
        return Ok(None);
    }
    let event = (bytes <= EVENT_BYTES_MAX).then(|| Event::read(format, event.as_slice()));
    Ok(Some((bytes, event.transpose()?)))
}

fn read_array<const N: usize>(input: &mut impl Read) -> io::Result<Option<[u8; N]>> {
    let mut bytes = [0; N];
    match input.read_exact(&mut bytes) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
        result => result.map(|()| Some(bytes)),
    }
}
