//! Tokenizes one statement and replaces single tokens, leaving all other bytes unchanged.

use std::collections::BTreeMap;
use std::ops::Range;

/// Enough tokens to reach the table name of an `INSERT`.
const INSERT_TOKENS_MAX: usize = 8;

/// Whether to tokenize the rows of an `INSERT` or `REPLACE`, which make up most of a dump.
#[derive(Clone, Copy, PartialEq)]
pub enum InsertRows {
    Tokenize,
    /// Stop after [`INSERT_TOKENS_MAX`] tokens.
    Skip,
}

/// The meaning of a backslash in a string, which depends on `sql_mode`.
#[derive(Clone, Copy, PartialEq)]
pub enum Backslash {
    Escapes,
    Literal,
}

impl Backslash {
    pub fn in_mode(sql_mode: &str) -> Self {
        if sql_mode.contains("NO_BACKSLASH_ESCAPES") {
            Self::Literal
        } else {
            Self::Escapes
        }
    }

    /// Returns the offset after the quote that closes a string or identifier.
    pub fn find_end(self, text: &[u8], quote: u8) -> Option<usize> {
        let escapes = self == Self::Escapes && quote != b'`';
        let mut offset = 0;
        while let Some(&byte) = text.get(offset) {
            if byte == quote && text.get(offset + 1) != Some(&quote) {
                return Some(offset + 1);
            }
            offset += 1 + usize::from(byte == quote || (escapes && byte == b'\\'));
        }
        None
    }
}

pub fn starts_line_comment(text: &[u8]) -> bool {
    matches!(text, [b'#', ..] | [b'-', b'-'] | [b'-', b'-', 0..=b' ', ..])
}

/// Splits SQL text that was written under `sql_mode` into words, quoted texts and single
/// characters, without comments.
pub fn tokenize<'a>(text: &'a [u8], sql_mode: &str) -> Vec<&'a [u8]> {
    Sql::parse(text, Backslash::in_mode(sql_mode), InsertRows::Tokenize).token_texts()
}

/// Like [`tokenize`], but returns only the first few tokens of an `INSERT` or `REPLACE`. They
/// include the table name, and can include the start of the first row.
pub fn tokenize_without_rows<'a>(statement: &'a [u8], sql_mode: &str) -> Vec<&'a [u8]> {
    Sql::parse(statement, Backslash::in_mode(sql_mode), InsertRows::Skip).token_texts()
}

/// A statement, addressed by token index. Comments and version comment markers are not tokens.
#[derive(Clone)]
pub struct Sql<'a> {
    text: &'a [u8],
    tokens: Vec<Range<usize>>,
    replacements: BTreeMap<usize, String>,
}

impl<'a> Sql<'a> {
    pub fn parse(text: &'a [u8], backslash: Backslash, rows: InsertRows) -> Self {
        let mut sql = Self {
            text,
            tokens: Vec::new(),
            replacements: BTreeMap::new(),
        };
        let mut offset = 0;
        while offset < text.len() {
            let has_reached_rows = sql.len() == INSERT_TOKENS_MAX && sql.is(0, "INSERT|REPLACE");
            if has_reached_rows && rows == InsertRows::Skip {
                break;
            }
            let rest = &text[offset..];
            if let Some(length) = separator_length(rest) {
                offset += length;
                continue;
            }
            let is_word =
                |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..);
            let length = match rest {
                [quote @ (b'\'' | b'"' | b'`'), content @ ..] => {
                    1 + backslash.find_end(content, *quote).unwrap_or(content.len())
                }
                _ => rest.iter().take_while(is_word).count().max(1),
            };
            sql.tokens.push(offset..offset + length);
            offset += length;
        }
        sql
    }

    #[expect(clippy::len_without_is_empty, reason = "no caller needs it")]
    pub fn len(&self) -> usize {
        self.tokens.len()
    }

    fn token_texts(&self) -> Vec<&'a [u8]> {
        (0..self.len()).map(|index| self.token(index)).collect()
    }

    /// Returns an empty slice past the end.
    fn token(&self, index: usize) -> &'a [u8] {
        self.tokens
            .get(index)
            .map_or(&[], |range| &self.text[range.clone()])
    }

    /// Whether the token is one of the unquoted `keywords`, which are separated by `|`.
    pub fn is(&self, index: usize, keywords: &str) -> bool {
        let token = self.token(index);
        keywords
            .split('|')
            .any(|keyword| token.eq_ignore_ascii_case(keyword.as_bytes()))
    }

    pub fn find(&self, keywords: &str) -> Option<usize> {
        (0..self.len()).find(|index| self.is(*index, keywords))
    }

    /// Returns the index of the first token at or after `start` that is not one of `keywords`.
    pub fn skip(&self, start: usize, keywords: &str) -> usize {
        (start..self.len())
            .find(|index| !self.is(*index, keywords))
            .unwrap_or(self.len())
    }

    /// Returns a token without its quotes.
    pub fn value(&self, index: usize) -> String {
        match self.token(index) {
            [quote @ (b'\'' | b'"' | b'`'), content @ .., _] => {
                let quote = char::from(*quote).to_string();
                String::from_utf8_lossy(content).replace(&quote.repeat(2), &quote)
            }
            token => String::from_utf8_lossy(token).into_owned(),
        }
    }

    /// Replaces the first of the tokens with `text` and removes the others.
    pub fn replace(&mut self, tokens: Range<usize>, mut text: &str) {
        for index in tokens.start..tokens.end.min(self.len()) {
            self.replacements
                .insert(index, std::mem::take(&mut text).to_owned());
        }
    }

    pub fn render(&self) -> Vec<u8> {
        let mut rendered = Vec::new();
        let mut offset = 0;
        for (index, replacement) in &self.replacements {
            let token = &self.tokens[*index];
            rendered.extend_from_slice(&self.text[offset..token.start]);
            rendered.extend_from_slice(replacement.as_bytes());
            offset = token.end;
        }
        rendered.extend_from_slice(&self.text[offset..]);
        rendered
    }
}

/// Returns the length of the white space, comment or version comment marker that starts `text`.
fn separator_length(text: &[u8]) -> Option<usize> {
    match text {
        [b'/', b'*', b'!', rest @ ..] => {
            Some(3 + rest.iter().take_while(|byte| byte.is_ascii_digit()).count())
        }
        [b'/', b'*', rest @ ..] => {
            let end = rest.windows(2).position(|pair| pair == b"*/");
            Some(end.map_or(text.len(), |end| end + 4))
        }
        [b'*', b'/', ..] => Some(2),
        [byte, ..] if byte.is_ascii_whitespace() => Some(1),
        _ => starts_line_comment(text)
            .then(|| text.iter().take_while(|byte| **byte != b'\n').count()),
    }
}
