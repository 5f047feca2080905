//! Quotes names and values for SQL. The session must use utf8mb4, and its `sql_mode` must not
//! include `NO_BACKSLASH_ESCAPES`.

/// Quotes the name of a schema, table, event or variable.
pub fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Quotes a string. The result has no line breaks, so it is also valid in an init file.
pub fn literal(text: &str) -> String {
    let escaped = text
        .replace('\\', "\\\\")
        .replace('\'', "''")
        .replace('\0', "\\0")
        .replace('\n', "\\n")
        .replace('\r', "\\r");
    format!("'{escaped}'")
}

/// Quotes strings for an `IN` list.
pub fn literals(texts: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let quoted: Vec<String> = texts
        .into_iter()
        .map(|text| literal(text.as_ref()))
        .collect();
    quoted.join(",")
}

/// Quotes an account name.
pub fn account(user: &str, host: &str) -> String {
    format!("{}@{}", literal(user), literal(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_delimiters() {
        assert_eq!(identifier("a`b\\'é"), "`a``b\\'é`");
        assert_eq!(literal("a\\'\n\0é`"), r"'a\\''\n\0é`'");
        assert_eq!(account("o'neil", "10.%"), "'o''neil'@'10.%'");
    }
}
