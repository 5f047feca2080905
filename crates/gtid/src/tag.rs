//! GTID tags (MySQL 8.3 and later).

use crate::error::{Expected, ParseError};
use std::fmt;
use std::str::FromStr;

/// MySQL's limit on the length of a tag.
const LENGTH_MAX: usize = 32;

/// A tag: at most 32 of `a-z 0-9 _`, not beginning with a digit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag(String);

impl Tag {
    /// The tag's text, lower case.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn is_start_byte(byte: u8) -> bool {
        byte.is_ascii_alphabetic() || byte == b'_'
    }

    pub(crate) fn is_continuation_byte(byte: u8) -> bool {
        Self::is_start_byte(byte) || byte.is_ascii_digit()
    }
}

/// Converts to lowercase, as MySQL does.
impl FromStr for Tag {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        match text.bytes().next() {
            Some(byte) if Self::is_start_byte(byte) => {}
            Some(_) | None => return Err(Expected::Tag.at(0)),
        }
        if let Some(position) = text
            .bytes()
            .position(|byte| !Self::is_continuation_byte(byte))
        {
            return Err(Expected::Tag.at(position));
        }
        if text.len() > LENGTH_MAX {
            return Err(Expected::Tag.at(LENGTH_MAX));
        }
        Ok(Self(text.to_ascii_lowercase()))
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
