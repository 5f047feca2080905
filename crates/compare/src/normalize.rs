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
/// The operators whose parentheses are kept. They determine the scope of `and` too.
const GROUPING_OPERATORS: [&str; 11] = ["or", "xor", "+", "-", "*", "/", "%", "DIV", "|", "&", "^"];

/// Splits SQL text into tokens, without comments.
fn tokenize(text: &[u8], sql_mode: &str) -> Vec<String> {
    syntax::sql::tokenize(text, sql_mode)
        .into_iter()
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

/// A view's query, with one spelling for the predicates that each version prints in its own way.
pub(crate) fn view(query: &[u8]) -> String {
    let mut tokens = tokenize(query, "");
    for start in (0..tokens.len()).rev() {
        respell_subquery_predicate(&mut tokens, start);
    }
    simplify_expressions(tokens)
}

/// Like [`simplify`], but keeps the order of operations.
fn simplify_expressions(mut tokens: Vec<String>) -> String {
    mark_grouping(&mut tokens);
    // Some servers print the condition `a` as `0 <> a`.
    simplify(&tokens).replace(" 0 < > ", " ")
}

/// Rewrites a predicate at `start` as `[not] exists (…)` or `[not] in (…)`. For example, `NOT EXISTS`
/// is `exists(…) is false` in 8.4, and `not exists(…)` in 9.7.
fn respell_subquery_predicate(tokens: &mut Vec<String>, start: usize) {
    let has = |tokens: &[String], index: usize, words: &str| {
        let mut rest = tokens.iter().skip(index);
        words
            .split(' ')
            .all(|word| rest.next().is_some_and(|it| it == word))
    };
    let is_after_inequality = start > 0 && matches!(tokens[start - 1].as_str(), "<" | ">");
    if has(tokens, start, "< > all (") {
        tokens.splice(start..start + 3, ["not", "in"].map(str::to_owned));
    } else if has(tokens, start, "= any (") && !is_after_inequality {
        tokens.splice(start..start + 2, ["in".to_owned()]);
    }
    if !has(tokens, start + 1, "(") {
        return;
    }
    let truth_tests: &[&str] = match tokens[start].as_str() {
        "exists" => &["is true", "is not false", "is false", "is not true"],
        "in" => &["is false"],
        "not" => &[],
        _ => return,
    };
    let Some(end) = group_end(tokens, start + 1) else {
        return;
    };
    if let Some(test) = truth_tests.iter().find(|it| has(tokens, end, it)) {
        tokens.drain(end..end + test.split(' ').count());
        if matches!(*test, "is false" | "is not true") {
            tokens.insert(start, "not".to_owned());
        }
    } else if tokens[start] == "not" {
        // A view that was created before MySQL 8.0.17 has `not(a in (…))`.
        let is_last_in = |it: &usize| {
            has(tokens, *it, "in ( select") && group_end(tokens, it + 1) == Some(end - 1)
        };
        if let Some(keyword) = (start..end).find(is_last_in) {
            tokens[start..keyword].rotate_left(1);
        }
    }
}

/// Returns the index after the parenthesis that closes the one at `open`.
fn group_end(tokens: &[String], open: usize) -> Option<usize> {
    let mut depth = 0;
    let length = tokens.get(open..)?.iter().position(|token| {
        depth += i32::from(token == "(") - i32::from(token == ")");
        depth == 0
    })?;
    Some(open + length + 1)
}

/// Turns the parentheses around an operation into brackets, which [`simplify`] keeps.
fn mark_grouping(tokens: &mut [String]) {
    let mut groups = Vec::new();
    for index in 0..tokens.len() {
        if tokens[index] == "(" {
            groups.push((index, None));
        } else if tokens[index] == ")" {
            let Some((open, Some(operator))) = groups.pop() else {
                continue;
            };
            // Parsing merges an `or` into one that contains it.
            let is_or = |it: Option<&String>| it.is_some_and(|it| it == "or");
            let has_or_beside = is_or(tokens[..open].last()) || is_or(tokens.get(index + 1));
            if operator != "or" || !has_or_beside {
                [tokens[open], tokens[index]] = ["[", "]"].map(str::to_owned);
            }
        } else if let Some((_, operator)) = groups.last_mut() {
            let found = GROUPING_OPERATORS.iter().find(|it| tokens[index] == **it);
            *operator = found.copied().or(*operator);
        }
    }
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
        let text = simplify_expressions(rest[..end].to_vec());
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
    elements.push(("partitions", simplify_expressions(partitions.to_vec())));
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
    fn the_order_of_operations_belongs_to_a_table() {
        for definition in [
            "(`a` int, CONSTRAINT `c` CHECK ((? > 0)))",
            "(`g` int GENERATED ALWAYS AS (?) VIRTUAL)",
            "(`g` int DEFAULT (?))",
            "(`a` int, KEY `k` ((?)))",
            "(`a` int) PARTITION BY HASH (?)",
        ] {
            let with = |expression| table(definition.replace('?', expression).as_bytes());
            assert_ne!(with("((a + b) * c)"), with("(a + (b * c))"));
            assert_ne!(with("((a | b) & c)"), with("(a | (b & c))"));
            assert_eq!(with("((a + b) * c)"), with("(((a + b) * c))"));
        }
    }

    #[test]
    fn views_are_equal_only_if_they_differ_in_spelling() {
        // Each list has the ways in which servers print one condition.
        let conditions: [&[&str]; 15] = [
            &["exists(S)", "exists(S) is true", "exists(S) is not false"],
            &[
                "(not exists(S))",
                "(not(exists(S)))",
                "exists(S) is false",
                "exists(S) is not true",
            ],
            &["a in (S)", "a = any (S)"],
            &[
                "a not in (S)",
                "a in (S) is false",
                "a <> all (S)",
                "(not(a in (S)))",
            ],
            &["(a is null)"],
            &["(a is not null)"],
            &["(a is true)", "((0 <> a) is true)"],
            &["(a is false)"],
            &["(a like 'x')"],
            &["(not((a like 'x')))"],
            &["((a or b) and c)", "(((0 <> a) or (0 <> b)) and (0 <> c))"],
            &["(a or (b and c))"],
            &["(a or b or c)", "((a or b) or c)", "(a or (b or c))"],
            &["((a + b) * c)"],
            &["(a + (b * c))"],
        ];
        let normalize = |condition: &str| {
            let condition = condition.replace('S', "select b from u");
            view(format!("select 1 from t where {condition}").as_bytes())
        };
        let mut seen = std::collections::BTreeSet::new();
        for spellings in conditions {
            let first = normalize(spellings[0]);
            for spelling in spellings {
                assert_eq!(normalize(spelling), first);
            }
            assert!(seen.insert(first), "{spellings:?}");
        }
    }

    #[test]
    fn the_end_of_an_insert_belongs_to_a_program() {
        let body = |value| format!("INSERT INTO t (a, b) VALUES (1, {value})");
        let [one, two] = [1, 2].map(|it| program(body(it).as_bytes(), ""));
        assert_ne!(one, two);
    }
}
