//! The syntax of option files (MySQL Reference Manual, "Using Option Files").

/// A line of an option file.
pub(super) enum Line<'t> {
    /// An empty line or a comment.
    Blank,
    /// A group header, in lower case.
    Group(String),
    /// A group header without the closing bracket.
    UnclosedGroup,
    /// `!include` or `!includedir`.
    Include,
    /// An option. The value of a bare flag is empty.
    Option { key: &'t str, value: String },
}

/// Parses each line. Unlike mysqld, accepts byte order marks and CR line endings.
pub(super) fn parse(text: &str) -> impl Iterator<Item = Line<'_>> {
    let separator = if text.contains('\n') { '\n' } else { '\r' };
    text.split(separator)
        .map(|line| parse_line(line.trim_start_matches('\u{feff}').trim()))
}

fn parse_line(line: &str) -> Line<'_> {
    if line.is_empty() || line.starts_with(['#', ';']) {
        return Line::Blank;
    }
    if line.starts_with("!include") {
        return Line::Include;
    }
    if let Some(header) = line.strip_prefix('[') {
        return match header.split_once(']') {
            Some((name, _)) => Line::Group(name.trim().to_ascii_lowercase()),
            None => Line::UnclosedGroup,
        };
    }
    let line = strip_comment(line);
    let (key, value) = line.split_once('=').unwrap_or((line, ""));
    Line::Option {
        key: key.trim(),
        value: unescape(strip_quotes(value.trim())),
    }
}

fn strip_comment(line: &str) -> &str {
    let (mut quote, mut escaped) = (None, false);
    for (index, character) in line.char_indices() {
        match (character, quote) {
            ('#', None) => return &line[..index],
            ('\'' | '"', None) => quote = Some(character),
            (_, Some(open)) if open == character && !escaped => quote = None,
            _ => {}
        }
        escaped = quote.is_some() && character == '\\' && !escaped;
    }
    line
}

fn strip_quotes(value: &str) -> &str {
    ['\'', '"']
        .into_iter()
        .find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote))
        .unwrap_or(value)
}

fn unescape(value: &str) -> String {
    let mut text = String::new();
    let mut characters = value.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            text.push(character);
            continue;
        }
        match characters.next() {
            Some('b') => text.push('\u{8}'),
            Some('n') => text.push('\n'),
            Some('r') => text.push('\r'),
            Some('s') => text.push(' '),
            Some('t') => text.push('\t'),
            Some(literal @ ('\\' | '\'' | '"')) => text.push(literal),
            Some(other) => text.extend(['\\', other]),
            None => text.push('\\'),
        }
    }
    text
}
