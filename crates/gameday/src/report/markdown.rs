//! Embeds arbitrary text in Markdown.

/// Returns `text` as one line that renders literally in a paragraph, heading, list or table cell.
pub(super) fn escape(text: &str) -> String {
    let mut escaped = String::new();
    let mut only_digits = true;
    for character in single_line(text).chars() {
        let starts_list = if escaped.is_empty() {
            matches!(character, '-' | '+')
        } else {
            only_digits && matches!(character, '.' | ')')
        };
        if starts_list || "\\`*_[]<>|&#~$".contains(character) {
            escaped.push('\\');
        }
        only_digits &= character.is_ascii_digit();
        escaped.push(character);
    }
    escaped
}

/// Returns `text` as a code span. Backslashes do not escape there, so the delimiter is longer than
/// any run of backticks in the text.
pub(super) fn code_span(text: &str) -> String {
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let delimiter = "`".repeat(longest + 1);
    let padding = if longest == 0 { "" } else { " " };
    format!(
        "{delimiter}{padding}{}{padding}{delimiter}",
        single_line(text)
    )
}

fn single_line(text: &str) -> String {
    text.replace(char::is_control, " ").trim().to_owned()
}
