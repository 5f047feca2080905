//! Tokenizes SQL text, and replaces single tokens while leaving all other bytes unchanged.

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
    /// Double quotes enclose a name (`ANSI_QUOTES`).
    EscapesInSingleQuotes,
    Literal,
}

impl Backslash {
    /// How the mysql client finds the end of a statement. It ignores `ANSI_QUOTES`.
    pub fn in_client(sql_mode: &str) -> Self {
        if sql_mode.contains("NO_BACKSLASH_ESCAPES") {
            Self::Literal
        } else {
            Self::Escapes
        }
    }

    fn in_server(sql_mode: &str) -> Self {
        let backslash = Self::in_client(sql_mode);
        if backslash == Self::Escapes && sql_mode.contains("ANSI_QUOTES") {
            Self::EscapesInSingleQuotes
        } else {
            backslash
        }
    }

    /// Returns the offset after the quote that closes a string or identifier.
    pub fn find_end(self, text: &[u8], quote: u8) -> Option<usize> {
        let escapes = match self {
            Self::Escapes => quote != b'`',
            Self::EscapesInSingleQuotes => quote == b'\'',
            Self::Literal => false,
        };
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
    let tokens = split(text, Backslash::in_server(sql_mode), token_length);
    tokens.map(|range| &text[range]).collect()
}

/// Like [`tokenize`], but for UTF-8. A user variable is one token, and so is `@@`.
pub fn tokens<'a>(text: &'a str, sql_mode: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let length = |rest: &[u8], backslash| match rest {
        [b'@', b'@', ..] => 2,
        [b'@', b'\'' | b'"' | b'`', ..] => 1 + token_length(&rest[1..], backslash),
        [b'@', ..] => count_leading(rest, |byte| is_word(byte) || matches!(byte, b'@' | b'.')),
        _ => token_length(rest, backslash),
    };
    // Every token starts and ends next to an ASCII character, or at an end of the text.
    split(text.as_bytes(), Backslash::in_server(sql_mode), length).map(|range| &text[range])
}

/// Each word, even in a string or comment, with the text that follows it.
pub fn words(mut text: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::from_fn(move || {
        let word;
        text = &text[count_leading(text.as_bytes(), |byte| !is_word(byte))..];
        (word, text) = text.split_at(count_leading(text.as_bytes(), is_word));
        (!word.is_empty()).then_some((word, text))
    })
}

/// Skips white space, comments and version comment markers.
pub fn skip_separators(mut text: &str) -> &str {
    while let Some(length) = separator_length(text.as_bytes()) {
        text = &text[length..];
    }
    text
}

/// Returns the name that a token stands for. `None` for a string in single quotes, and if the
/// closing quote is missing.
pub fn unquote_name(token: &str) -> Option<String> {
    match token.split_at_checked(1) {
        Some((quote @ ("`" | "\""), rest)) => {
            Some(rest.strip_suffix(quote)?.replace(&quote.repeat(2), quote))
        }
        Some(("'", _)) => None,
        Some(_) | None => Some(token.to_owned()),
    }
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
        for token in split(text, backslash, token_length) {
            sql.tokens.push(token);
            let has_reached_rows = sql.len() == INSERT_TOKENS_MAX && sql.is(0, "INSERT|REPLACE");
            if has_reached_rows && rows == InsertRows::Skip {
                break;
            }
        }
        sql
    }

    #[expect(clippy::len_without_is_empty, reason = "no caller needs it")]
    pub fn len(&self) -> usize {
        self.tokens.len()
    }

    /// Whether white space or a comment separates the token from the previous one.
    pub fn follows_separator(&self, index: usize) -> bool {
        (1..self.len()).contains(&index) && self.tokens[index - 1].end < self.tokens[index].start
    }

    /// Returns an empty slice past the end.
    pub fn token(&self, index: usize) -> &'a [u8] {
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

    /// See [`unquote_name`]. `None` past the end.
    pub fn name(&self, index: usize) -> Option<String> {
        self.tokens.get(index)?;
        unquote_name(&String::from_utf8_lossy(self.token(index)))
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

/// Returns the positions of the tokens. `measure` returns the length of the one that starts a text.
fn split(
    text: &[u8],
    backslash: Backslash,
    measure: impl Fn(&[u8], Backslash) -> usize,
) -> impl Iterator<Item = Range<usize>> {
    let mut offset = 0;
    let mut is_in_version_comment = false;
    std::iter::from_fn(move || {
        while offset < text.len() {
            let (start, rest) = (offset, &text[offset..]);
            if is_in_version_comment && rest.starts_with(b"*/") {
                is_in_version_comment = false;
                offset += 2;
            } else if let Some(length) = separator_length(rest) {
                is_in_version_comment |= rest.starts_with(b"/*!");
                offset += length;
            } else {
                offset += measure(rest, backslash);
                return Some(start..offset);
            }
        }
        None
    })
}

fn token_length(text: &[u8], backslash: Backslash) -> usize {
    match text {
        [quote @ (b'\'' | b'"' | b'`'), content @ ..] => {
            1 + backslash.find_end(content, *quote).unwrap_or(content.len())
        }
        _ => count_leading(text, is_word).max(1),
    }
}

/// Returns the length of the white space, comment or version comment marker that starts `text`.
fn separator_length(text: &[u8]) -> Option<usize> {
    match text {
        [b'/', b'*', b'!', rest @ ..] => Some(3 + count_leading(rest, |it| it.is_ascii_digit())),
        [b'/', b'*', rest @ ..] => {
            let end = rest.windows(2).position(|pair| pair == b"*/");
            Some(end.map_or(text.len(), |end| end + 4))
        }
        // Outside a version comment, `*/*` is an asterisk and the start of a comment.
        [b'*', b'/', rest @ ..] if !rest.starts_with(b"*") => Some(2),
        // mysqld also accepts a NUL as the last byte.
        [b' ' | b'\t'..=b'\r', ..] | [0] => Some(1),
        _ => starts_line_comment(text).then(|| count_leading(text, |byte| byte != b'\n')),
    }
}

fn is_word(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..)
}

fn count_leading(text: &[u8], accepts: impl Fn(u8) -> bool) -> usize {
    text.iter().take_while(|byte| accepts(**byte)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_text_as_mysqld_does() {
        for (text, sql_mode, expected) in [
            ("2*/* it's */é", "", "2|*|é"),
            ("/*!50000 2 */* 3", "", "2|*|3"),
            ("DROP\x0bTABLE t\0", "", "DROP|TABLE|t"),
            ("DO 1--1 --", "", "DO|1|-|-|1"),
            (r#"'\'' "\" a""#, "", r#"'\''|"\" a""#),
            (r#"'\'' "\" a"#, "ANSI_QUOTES", r#"'\''|"\"|a"#),
            (r"'\' a", "ANSI_QUOTES,NO_BACKSLASH_ESCAPES", r"'\'|a"),
        ] {
            let bytes = tokenize(text.as_bytes(), sql_mode).join(&b'|');
            assert_eq!(bytes, expected.as_bytes(), "{text}");
            assert!(tokens(text, sql_mode).eq(expected.split('|')), "{text}");
        }
    }

    #[test]
    fn a_user_variable_is_one_token() {
        let found: Vec<_> = tokens("@a.é+@'b c',@@d.e", "").collect();
        assert_eq!(found, ["@a.é", "+", "@'b c'", ",", "@@", "d", ".", "e"]);
    }
}
