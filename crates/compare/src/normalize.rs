//! Removes from a definition what depends on the MySQL version, or on how an object was created.

/// Their display width is printed only for columns that were created before MySQL 8.0.19.
const INTEGER_TYPES: [&str; 6] = ["tinyint", "smallint", "mediumint", "int", "bigint", "year"];
/// Clauses that are removed with their value. A column's character set is printed only if it was
/// spelled out, so collations are compared separately. The others describe the storage, or a
/// counter that failed inserts advance without a trace in the binary log.
const IGNORED_CLAUSES: [&[&str]; 9] = [
    &["AUTO_INCREMENT", "="],
    &["CHARACTER", "SET"],
    &["DEFAULT", "CHARSET", "="],
    &["COLLATE", "="],
    &["COLLATE"],
    &["TABLESPACE", "="],
    &["TABLESPACE"],
    &["DATA", "DIRECTORY", "="],
    &["ENCRYPTION", "="],
];

/// Splits SQL text into tokens, without comments.
fn tokenize(text: &[u8], sql_mode: &str) -> Vec<String> {
    // The tokenizer would skip the rows of a text that starts with INSERT.
    let text = [b"DO ", text].concat();
    dump::tokenize(&text, sql_mode)
        .into_iter()
        .skip(1)
        .map(|it| it.escape_ascii().to_string())
        .collect()
}

pub(crate) fn program(body: &[u8], sql_mode: &str) -> String {
    let text = tokenize(body, sql_mode).join(" ");
    text.trim_end_matches([';', ' ']).to_owned()
}

pub(crate) fn collation(name: &str) -> String {
    name.replace("utf8mb3", "utf8")
}

/// Text that the server printed from a parse tree, such as a data type.
/// Parsing and printing it again can change its parentheses and character set introducers.
pub(crate) fn printed(text: &[u8]) -> String {
    simplify(&tokenize(text, ""))
}

/// A view's query, without negations and truth tests, which each version prints in its own way:
/// `NOT EXISTS (…)` is `exists(…) is false` in 8.4, and `not exists(…)` in 9.7.
pub(crate) fn view(query: &[u8]) -> String {
    let mut tokens = tokenize(query, "");
    tokens.retain(|it| !matches!(it.as_str(), "not" | "is" | "false" | "true"));
    simplify(&tokens).replace(" 0 < > ", " ")
}

fn simplify(tokens: &[String]) -> String {
    let tokens: Vec<_> = tokens.iter().map(String::as_str).collect();
    let mut rest = tokens.as_slice();
    let mut kept = Vec::new();
    while let [token, following @ ..] = rest {
        if let Some(clause) = IGNORED_CLAUSES.iter().find(|it| rest.starts_with(it)) {
            rest = rest.get(clause.len() + 1..).unwrap_or_default();
            continue;
        }
        rest = match following {
            ["(", _, ")", after @ ..] if INTEGER_TYPES.contains(token) => after,
            _ => following,
        };
        if !matches!(*token, "(" | ")") && !token.starts_with('_') {
            kept.push(if *token == "utf8mb3" { "utf8" } else { token });
        }
    }
    kept.join(" ")
}

/// Splits the result of `SHOW CREATE TABLE` into elements, each with the name of its kind. The
/// order of the elements does not matter, so columns include their position.
pub(crate) fn table(definition: &[u8]) -> Vec<(&'static str, String)> {
    let tokens = tokenize(definition, "");
    let start = tokens
        .iter()
        .position(|it| it == "(")
        .map_or(0, |it| it + 1);
    let mut elements = Vec::new();
    let mut depth = 1;
    let mut rest = &tokens[start..];
    while depth > 0 {
        let end = rest.iter().position(|token| {
            depth += i32::from(token == "(") - i32::from(token == ")");
            depth == 0 || (depth == 1 && token == ",")
        });
        let Some(end) = end else { break };
        let text = simplify(&rest[..end]);
        elements.push(match &text {
            _ if text.starts_with('`') => ("columns", format!("{} {text}", elements.len())),
            _ if text.starts_with("CONSTRAINT") => ("constraints", text),
            _ => ("indexes", text),
        });
        rest = &rest[end + 1..];
    }
    let partitions = rest.iter().position(|it| it == "PARTITION");
    let (options, partitions) = rest.split_at(partitions.unwrap_or(rest.len()));
    elements.push(("options", simplify(options)));
    elements.push(("partitions", simplify(partitions)));
    elements
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_from_an_old_version_equals_its_copy() {
        let old = "CREATE TABLE `t(` (`id` int(11) NOT NULL AUTO_INCREMENT, \
             `a` char(2) CHARACTER SET utf8 DEFAULT (concat(_utf8'a',_utf8',')), KEY `k` (`a`,`id`)) \
             /*!50100 TABLESPACE `innodb_system` */ ENGINE=InnoDB AUTO_INCREMENT=7 \
             DEFAULT CHARSET=utf8 /*!50100 PARTITION BY HASH (`id`) */";
        let new = "CREATE TABLE `t(` (`id` int NOT NULL AUTO_INCREMENT, \
             `a` char(2) DEFAULT (concat(_utf8mb3'a',_utf8mb3',')), KEY `k` (`a`,`id`)) \
             ENGINE=InnoDB DEFAULT CHARSET=utf8mb3 /*!50100 PARTITION BY HASH (`id`) */";
        let elements = table(old.as_bytes());
        assert_eq!(elements, table(new.as_bytes()));
        let kinds: Vec<_> = elements.iter().map(|it| it.0).collect();
        let expected = ["columns", "columns", "indexes", "options", "partitions"];
        assert_eq!(kinds, expected);
        assert_ne!(
            elements,
            table(new.replace("char(2)", "char(3)").as_bytes())
        );
    }

    #[test]
    fn a_view_equals_its_copy_in_a_later_version() {
        let [old, new, other] = [
            "select 1 where (`a` or exists(select 1 from `t`) is false)",
            "select 1 where ((0 <> `a`) or (not exists(select 1 from `t`)))",
            "select 1 where ((0 <> `a`) and (not exists(select 1 from `t`)))",
        ]
        .map(|it| view(it.as_bytes()));
        assert_eq!(old, new);
        assert_ne!(old, other);
    }

    #[test]
    fn the_end_of_an_insert_belongs_to_a_program() {
        let body = |value| format!("INSERT INTO t (a, b) VALUES (1, {value})");
        let [one, two] = [1, 2].map(|it| program(body(it).as_bytes(), ""));
        assert_ne!(one, two);
    }
}
