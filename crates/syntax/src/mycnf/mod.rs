//! The syntax of option files (MySQL Reference Manual, "Using Option Files"), and the [`rules`] for
//! their settings.

pub mod rules;

/// The groups of other programs that nearly every option file has.
pub const TOOL_GROUPS: [&str; 5] = ["client", "mysql", "mysqladmin", "mysqldump", "mysqld_safe"];

/// A line of an option file.
pub enum Line<'t> {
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
pub fn parse(text: &str) -> impl Iterator<Item = Line<'_>> {
    let separator = if text.contains('\n') { '\n' } else { '\r' };
    text.split(separator)
        .map(|line| parse_line(line.trim_start_matches('\u{feff}').trim()))
}

/// The keys and values of all groups, in file order.
pub fn options(text: &str) -> impl Iterator<Item = (&str, String)> {
    parse(text).filter_map(|line| match line {
        Line::Option { key, value } => Some((key, value)),
        Line::Blank | Line::Group(_) | Line::UnclosedGroup | Line::Include => None,
    })
}

/// Returns a key in lower case, with underscores and without the prefix `loose_`.
pub fn option_name(key: &str) -> String {
    let name = key.trim().to_ascii_lowercase().replace('-', "_");
    name.trim_start_matches("loose_").to_owned()
}

/// Quotes a value. Otherwise `#` would start a comment, and surrounding whitespace would be trimmed.
pub fn quote(value: &str) -> String {
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""))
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
    let mut quote = None;
    let mut escaped = false;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quoted_value_is_read_back() {
        for value in [
            "",
            " a ",
            "a#b",
            "a\"#b",
            "a'#b",
            "C:\\new\\",
            "\\\"#",
            "a = b",
        ] {
            let text = format!("[mysqld]\nkey = {} # comment\n", quote(value));
            assert_eq!(
                options(&text).collect::<Vec<_>>(),
                [("key", value.to_owned())]
            );
        }
    }

    #[test]
    fn spellings_of_an_option_have_one_name() {
        for key in ["back_log", " Back-Log ", "loose-loose_back-log"] {
            assert_eq!(option_name(key), "back_log");
        }
    }
}
