//! Parses the events that hold SQL text.

use crate::cursor::Cursor;

const FIXED_FIELDS_BYTES: usize = 13;
/// An Execute_load_query event is a Query event with this many more bytes of fixed fields.
const LOAD_FIELDS_BYTES: usize = 13;

// Codes of `Query_event_status_vars` in MySQL's statement_events.h.
const SQL_MODE: u8 = 1;
const CHARSET: u8 = 4;
const DDL_LOGGED_WITH_XID: u8 = 17;

#[derive(Debug, Clone, Copy, Default)]
pub struct Query<'a> {
    status_variables: &'a [u8],
    /// The session's default database, or empty.
    pub database: &'a [u8],
    /// The rest of the body. It ends with the checksum, unless the caller has removed that.
    pub text: &'a [u8],
}

impl<'a> Query<'a> {
    /// The text begins within this many bytes of the body.
    pub const TEXT_OFFSET_MAX: usize =
        FIXED_FIELDS_BYTES + LOAD_FIELDS_BYTES + u16::MAX as usize + u8::MAX as usize + 1;

    /// The body may end anywhere in the text.
    pub fn parse(body: &'a [u8]) -> Option<Self> {
        Self::parse_with_extra_fields(body, 0)
    }

    /// Parses an Execute_load_query event.
    pub fn parse_load(body: &'a [u8]) -> Option<Self> {
        Self::parse_with_extra_fields(body, LOAD_FIELDS_BYTES)
    }

    fn parse_with_extra_fields(body: &'a [u8], extra_bytes: usize) -> Option<Self> {
        let mut body = Cursor(body);
        let _thread_and_duration = body.take(8)?;
        let database_bytes = body.byte()?;
        let _error_code = body.take(2)?;
        let status_bytes = body.length(2)?;
        body.take(extra_bytes)?;
        Some(Self {
            status_variables: body.take(status_bytes)?,
            database: body.terminated(database_bytes)?,
            text: body.0,
        })
    }

    pub fn sql_mode(&self) -> Option<u64> {
        Cursor(self.skip_to(SQL_MODE)?.get(1..)?).integer(8)
    }

    /// The ID of a collation of `character_set_client`.
    pub fn client_collation(&self) -> Option<u16> {
        let value = self.skip_to(CHARSET)?.get(1..)?;
        Some(u16::from_le_bytes(*value.first_chunk()?))
    }

    /// Whether the statement is atomic DDL, such as that of an InnoDB table. `None` if a status
    /// variable is unknown or incomplete.
    pub fn is_logged_with_xid(&self) -> Option<bool> {
        Some(!self.skip_to(DDL_LOGGED_WITH_XID)?.is_empty())
    }

    /// Returns the status variables from the code `wanted` on, which are empty if it is absent.
    fn skip_to(&self, wanted: u8) -> Option<&'a [u8]> {
        let mut status = Cursor(self.status_variables);
        while status.0.first().is_some_and(|code| *code != wanted) {
            skip_variable(&mut status)?;
        }
        Some(status.0)
    }
}

/// A variable does not state its size, so nothing after an unknown one can be read.
fn skip_variable(status: &mut Cursor<'_>) -> Option<()> {
    const OVER_MAX_DBS_IN_EVENT_MTS: u8 = 254;
    let size = match status.byte()? {
        16 | 19 | 20 => 1,
        7 | 8 | 18 => 2,
        13 => 3,
        0 | 3 | 10 => 4,
        CHARSET => 6,
        SQL_MODE | 9 | DDL_LOGGED_WITH_XID => 8,
        5 | 6 => status.length(1)?,
        // The invoker's user and host.
        11 => {
            let _user = status.counted()?;
            status.length(1)?
        }
        // Zero-terminated database names.
        12 => match status.byte()? {
            OVER_MAX_DBS_IN_EVENT_MTS => 0,
            count => {
                let names = status.0.split(|byte| *byte == 0).take(count.into());
                names.map(|name| name.len() + 1).sum()
            }
        },
        _ => return None,
    };
    status.take(size).map(drop)
}
