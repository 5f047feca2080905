//! Streams the events inside a Transaction_payload event (`binlog_transaction_compression`).

use std::{io::Read, mem};

use zstd::{
    stream::read::Decoder,
    zstd_safe::{DCtx, DParameter, ResetDirective},
};

use super::{EventParser, Summary, input::Input};

/// 32 MiB. Only a larger transaction at compression level 21 or 22 needs more.
const WINDOW_LOG_MAX: u32 = 25;
const END_OF_FIELDS: usize = 0;
const UNCOMPRESSED_SIZE_FIELD: usize = 3;

/// Keeps its memory between transactions, because allocating it takes longer than reading most.
#[derive(Default)]
pub(super) struct PayloadReader {
    context: DCtx<'static>,
    buffer: Vec<u8>,
}

impl PayloadReader {
    pub(super) fn read(
        &mut self,
        input: &mut Input<impl Read>,
        parser: &mut EventParser,
        summary: &mut Summary,
    ) -> Option<()> {
        let size = uncompressed_size(input)?;
        let window = DParameter::WindowLogMax(WINDOW_LOG_MAX);
        self.context.reset(ResetDirective::SessionOnly).ok()?;
        self.context.set_parameter(window).ok()?;
        let mut output = Decoder::with_context(input, &mut self.context).take(size as u64);
        let mut events = Input::new(&mut output, mem::take(&mut self.buffer));
        let result = read_events(&mut events, parser, summary);
        self.buffer = events.buffer;
        result.filter(|()| output.limit() == 0)
    }
}

/// Reads the fields before the compressed data. The decoder rejects any algorithm but zstd.
fn uncompressed_size(input: &mut Input<impl Read>) -> Option<usize> {
    let mut size = None;
    loop {
        let field = input.packed_integer()?;
        if field == END_OF_FIELDS {
            return size;
        }
        let length = input.packed_integer()?;
        if field == UNCOMPRESSED_SIZE_FIELD {
            size = Some(input.packed_integer()?);
        } else {
            input.skip(length)?;
        }
    }
}

/// These events have no checksums.
fn read_events(
    events: &mut Input<impl Read>,
    parser: &mut EventParser,
    summary: &mut Summary,
) -> Option<()> {
    while !events.has_ended() {
        let header = events.header()?;
        events.remaining = header.body_bytes()?;
        summary.is_incomplete |= parser.read(header.kind(), events, summary).is_none();
        events.skip(events.remaining)?;
    }
    Some(())
}
