//! Parse errors. They omit the input, which can be too long for an Event.

/// A syntax error and its position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("at byte {position}: expected {expected}")]
pub struct ParseError {
    /// Offset in bytes from the start of the text.
    pub position: usize,
    /// The expected token.
    pub expected: Expected,
}

/// What the parser would have accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Expected {
    /// A server uuid in its hyphenated form.
    #[error("a uuid such as 3e11fa47-71ca-11e1-9e33-c80aa9429562")]
    Uuid,
    /// The colon after a uuid or a tag.
    #[error("a colon")]
    Colon,
    /// A tag or the start of an interval.
    #[error("a tag or a transaction number")]
    TagOrNumber,
    /// A tag with a valid length and characters.
    #[error("a tag of at most 32 letters, digits or underscores that does not begin with a digit")]
    Tag,
    /// A transaction number in range.
    #[error("a transaction number between 1 and 9223372036854775806")]
    Number,
    /// A transaction number for the preceding tag.
    #[error("a transaction number after the tag")]
    NumberOfTag,
    /// The end of an interval that is not before its start.
    #[error("an interval that does not end before it starts")]
    OrderedInterval,
    /// A comma or the end of the text.
    #[error("a comma or the end of the text")]
    CommaOrEnd,
    /// The end of the input.
    #[error("the end of the text")]
    End,
}

impl Expected {
    pub(crate) fn at(self, position: usize) -> ParseError {
        ParseError {
            position,
            expected: self,
        }
    }
}
