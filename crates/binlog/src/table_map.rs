//! Parses Table_map events, which give a table's name and the size of its values in row events.

use crate::cursor::Cursor;

pub const TABLE_ID_BYTES: usize = 6;
/// MySQL's limit.
const COLUMNS_MAX: usize = 4096;
const METADATA_BYTES_PER_COLUMN_MAX: usize = 4;

/// Column types, as numbered in MySQL's field_types.h.
mod column {
    pub(super) const TINY: u8 = 1;
    pub(super) const SHORT: u8 = 2;
    pub(super) const LONG: u8 = 3;
    pub(super) const FLOAT: u8 = 4;
    pub(super) const DOUBLE: u8 = 5;
    pub(super) const NULL: u8 = 6;
    pub(super) const TIMESTAMP: u8 = 7;
    pub(super) const LONGLONG: u8 = 8;
    pub(super) const INT24: u8 = 9;
    pub(super) const DATE: u8 = 10;
    pub(super) const TIME: u8 = 11;
    pub(super) const DATETIME: u8 = 12;
    pub(super) const YEAR: u8 = 13;
    pub(super) const NEWDATE: u8 = 14;
    pub(super) const VARCHAR: u8 = 15;
    pub(super) const BIT: u8 = 16;
    pub(super) const TIMESTAMP2: u8 = 17;
    pub(super) const DATETIME2: u8 = 18;
    pub(super) const TIME2: u8 = 19;
    pub(super) const TYPED_ARRAY: u8 = 20;
    pub(super) const VECTOR: u8 = 242;
    pub(super) const JSON: u8 = 245;
    pub(super) const NEWDECIMAL: u8 = 246;
    pub(super) const ENUM: u8 = 247;
    pub(super) const SET: u8 = 248;
    pub(super) const TINY_BLOB: u8 = 249;
    pub(super) const BLOB: u8 = 252;
    pub(super) const STRING: u8 = 254;
    pub(super) const GEOMETRY: u8 = 255;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueSize {
    Fixed(u8),
    /// The value follows its length, which has this many bytes.
    Prefixed(u8),
}

#[derive(Debug)]
pub struct TableMap {
    pub id: usize,
    pub database: String,
    pub table: String,
    /// `None` if a column type is unknown.
    pub columns: Option<Vec<ValueSize>>,
    pub json_columns: usize,
}

impl TableMap {
    /// The parser needs no more of a body than this. The ID, names and lengths take less than 1 KiB.
    pub const PARSED_BYTES_MAX: usize = 1024 + COLUMNS_MAX * (1 + METADATA_BYTES_PER_COLUMN_MAX);

    pub fn parse(body: &[u8]) -> Option<Self> {
        let mut body = Cursor(body);
        let (id, database, table) = identity(&mut body)?;
        let count = body.packed_integer().filter(|it| *it <= COLUMNS_MAX)?;
        let types = body.take(count)?;
        let limit = METADATA_BYTES_PER_COLUMN_MAX * count;
        let metadata_bytes = body.packed_integer().filter(|it| *it <= limit)?;
        let mut metadata = body.take(metadata_bytes)?;
        let mut columns = Vec::with_capacity(count);
        columns.extend(types.iter().map_while(|it| value_size(*it, &mut metadata)));
        Some(Self {
            id,
            database: database.to_owned(),
            table: table.to_owned(),
            columns: (columns.len() == count && metadata.is_empty()).then_some(columns),
            json_columns: types
                .iter()
                .copied()
                .filter(|it| *it == column::JSON)
                .count(),
        })
    }
}

/// The names of the database and the table. The body may end after them.
pub fn mapped_table(body: &[u8]) -> Option<(&str, &str)> {
    identity(&mut Cursor(body)).map(|(_, database, table)| (database, table))
}

fn identity<'a>(body: &mut Cursor<'a>) -> Option<(usize, &'a str, &'a str)> {
    let id = body.length(TABLE_ID_BYTES)?;
    let _flags = body.take(2)?;
    let mut name = || {
        let length = body.byte()?;
        str::from_utf8(body.terminated(length)?).ok()
    };
    Some((id, name()?, name()?))
}

/// Consumes one column's metadata. MySQL's `read_field_metadata` and `calc_field_size` define both
/// formats.
fn value_size(column_type: u8, metadata: &mut &[u8]) -> Option<ValueSize> {
    use ValueSize::{Fixed, Prefixed};
    let mut next = || metadata.split_off_first().copied();
    Some(match column_type {
        column::NULL => Fixed(0),
        column::TINY | column::YEAR => Fixed(1),
        column::SHORT => Fixed(2),
        column::INT24 | column::DATE | column::NEWDATE | column::TIME => Fixed(3),
        column::LONG | column::TIMESTAMP => Fixed(4),
        column::LONGLONG | column::DATETIME => Fixed(8),
        column::FLOAT | column::DOUBLE => Fixed(next()?),
        column::TIME2 => Fixed(3 + next()?.div_ceil(2)),
        column::TIMESTAMP2 => Fixed(4 + next()?.div_ceil(2)),
        column::DATETIME2 => Fixed(5 + next()?.div_ceil(2)),
        column::BIT => {
            let (bits, bytes) = (next()?, next()?);
            Fixed(bytes.checked_add(bits.div_ceil(8))?)
        }
        column::NEWDECIMAL => {
            let (precision, scale) = (next()?, next()?);
            let bytes = |digits: u8| digits / 9 * 4 + (digits % 9).div_ceil(2);
            Fixed(bytes(precision.checked_sub(scale)?) + bytes(scale))
        }
        column::VARCHAR => {
            let bytes_max = u16::from_le_bytes([next()?, next()?]);
            Prefixed(if bytes_max > 255 { 2 } else { 1 })
        }
        column::STRING | column::ENUM | column::SET => match (next()?, next()?) {
            (column::ENUM | column::SET, bytes) => Fixed(bytes),
            (column::STRING, _) => Prefixed(1),
            // A CHAR of more than 255 bytes has the high bits of its length in the type.
            (real_type, _) if real_type | 0x30 == column::STRING => Prefixed(2),
            _ => return None,
        },
        column::TINY_BLOB..=column::BLOB | column::GEOMETRY | column::JSON | column::VECTOR => {
            Prefixed(next().filter(|it| (1..=4).contains(it))?)
        }
        // The hidden column of a multi-valued index holds JSON. Its metadata describes an element.
        column::TYPED_ARRAY => {
            let element_bytes = match next()? {
                column::VARCHAR => 3,
                column::NEWDECIMAL => 2,
                column::TIME2 | column::DATETIME2 => 1,
                _ => 0,
            };
            metadata.split_off(..element_bytes)?;
            Prefixed(4)
        }
        _ => return None,
    })
}
