//! Decides from its text whether a stored object observes its connection.
//!
//! `information_schema` removes the escapes from the strings of a routine or trigger, so that text
//! only selects the programs whose exact definition is judged. Words must be in lower case. Dynamic
//! SQL is left to the proxy, which closes a session that has run any.

use syntax::sql::{skip_separators, words};

use super::row_counts::reads_callers_counts;

const QUOTES: [char; 2] = ['`', '"'];
/// The objects in `information_schema` and `sys` that describe connections, except `ps_*thread*`.
const CONNECTION_VIEWS: [&str; 14] = [
    "diagnostics",
    "innodb_lock_waits",
    "innodb_session_temp_tablespaces",
    "innodb_temp_table_info",
    "innodb_trx",
    "io_by_thread_by_latency",
    "latest_file_io",
    "memory_by_thread_by_current_bytes",
    "optimizer_trace",
    "processlist",
    "profiling",
    "schema_table_lock_waits",
    "session",
    "session_ssl_status",
];
/// Parts of the names of the tables in `performance_schema` that describe only the server.
const SERVER_TABLES: [&str; 6] = [
    "global",
    "by_digest",
    "by_table",
    "by_index",
    "persisted_",
    "replication_",
];
/// Every observation has one of these words.
const KEYWORDS: [&str; 15] = [
    "connection_id",
    "found_rows",
    "information_schema",
    "is_used_lock",
    "kill",
    "performance_schema",
    "ps_current_thread_id",
    "ps_thread_id",
    "pseudo_thread_id",
    "rand_seed1",
    "rand_seed2",
    "row_count",
    "show",
    "statement_id",
    "sys",
];

/// Whether the exact form of a complete text could have an observation or a long variable name.
pub(super) fn is_suspect(text: &str) -> bool {
    (text.contains('@') && !text.is_ascii())
        || words(text).any(|(word, _)| KEYWORDS.contains(&word))
}

/// Removes the header from a `CREATE` statement for a routine or trigger whose body starts with
/// the token `first`.
pub(super) fn without_header<'a>(tokens: &'a [&'a str], first: &str) -> &'a [&'a str] {
    let mut depth = 0;
    let signature = tokens.iter().position(|&token| {
        depth += i32::from(token == "(") - i32::from(token == ")");
        depth == 0 && matches!(token, ")" | "each")
    });
    let rest = &tokens[signature.unwrap_or(0)..];
    &rest[rest.iter().position(|it| *it == first).unwrap_or(0)..]
}

/// What the body uses that a move does not preserve. A program cannot see its caller's warnings.
pub(super) fn find_observation(body: &[&str]) -> Option<&'static str> {
    let found = (0..body.len()).find_map(|at| observation(&body[..at], body[at], &body[at + 1..]));
    found.or_else(|| {
        reads_callers_counts(body).then_some("its caller's ROW_COUNT() or FOUND_ROWS()")
    })
}

fn observation(before: &[&str], token: &str, after: &[&str]) -> Option<&'static str> {
    let name = token.trim_matches(QUOTES);
    let is_keyword = name == token && before.last() != Some(&".");
    match (name, after) {
        ("connection_id", ["(", ")", ..]) => Some("CONNECTION_ID()"),
        ("ps_current_thread_id", ["(", ..]) => Some("PS_CURRENT_THREAD_ID()"),
        ("ps_thread_id", ["(", ..]) => Some("PS_THREAD_ID()"),
        ("is_used_lock", ["(", ..]) => Some("IS_USED_LOCK()"),
        // SHOW VARIABLES takes the name as a string.
        ("pseudo_thread_id" | "'pseudo_thread_id'", _) => Some("pseudo_thread_id"),
        ("rand_seed1" | "rand_seed2", _) => Some("the seed of RAND()"),
        ("statement_id", _) if matches!(before, [.., "@@"] | [.., "@@", _, "."]) => {
            Some("statement_id")
        }
        ("performance_schema", [".", table, ..]) => {
            let is_listed = SERVER_TABLES.iter().any(|it| table.contains(it));
            (!is_listed).then_some("performance_schema")
        }
        ("information_schema" | "sys", [".", object, ..]) => {
            let object = object.trim_matches(QUOTES).trim_start_matches("x$");
            let is_listed = CONNECTION_VIEWS.contains(&object)
                || (object.starts_with("ps_") && object.contains("thread"));
            is_listed.then_some("a system view of connections")
        }
        ("kill", _) if is_keyword => Some("KILL"),
        ("show", ["full" | "session" | "local", subject, ..] | [subject, ..]) if is_keyword => {
            match *subject {
                "processlist" => Some("SHOW PROCESSLIST"),
                "status" => Some("SHOW SESSION STATUS"),
                "profile" | "profiles" => Some("SHOW PROFILE"),
                _ => None,
            }
        }
        _ => None,
    }
}

pub(super) fn has_nul(text: &str) -> bool {
    text.contains("\\0") || text.contains('\0')
}

/// `information_schema` ends a program's body at the first `\0` in a string.
pub(super) fn may_be_truncated(body: &str) -> bool {
    let counts = ['\'', '"'].map(|quote| body.matches(quote).count());
    let last = body.split_whitespace().next_back().unwrap_or_default();
    let is_closed = last.eq_ignore_ascii_case("end") && counts.iter().all(|it| it % 2 == 0);
    counts != [0, 0] && !is_closed
}

/// mysqld accepts names of 64 characters, which 8.4 counts only up to a NUL. It crashes when it lists
/// one of more than 64 bytes in `performance_schema.user_variables_by_thread`.
pub(super) fn has_long_variable_name(body: &[&str]) -> bool {
    const LIMIT: usize = 64;
    body.iter()
        .filter_map(|it| it.strip_prefix('@'))
        .any(|name| {
            let quotes = 2 * usize::from(name.starts_with(['\'', '"', '`']));
            name.len() > LIMIT + quotes && (!name.is_ascii() || has_nul(name))
        })
}

/// Everything that precedes a dot, and so may be the [`qualifier_of`] a schema.
pub(super) fn qualifiers(body: &str) -> impl Iterator<Item = &str> {
    let quotes = body.match_indices(QUOTES);
    let quoted = quotes.map(|(at, _)| (qualifier_of(&body[..at]), &body[at + 1..]));
    let names = words(body).chain(quoted);
    names.filter_map(|(name, rest)| skip_separators(rest).starts_with('.').then_some(name))
}

/// The part of a name after its last quote, which is the same in every way of quoting it.
pub(super) fn qualifier_of(schema: &str) -> &str {
    schema.rsplit(QUOTES).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use syntax::sql::tokens;

    use super::*;

    #[test]
    fn finds_observations_in_any_spelling_but_not_in_names() {
        for (body, expected) in [
            ("return `connection_id` /* é */ -- a\n # b\n ()", true),
            ("return concat('it''s # ', connection_id())", true),
            ("return /*!50000 \"connection_id\" */ ()", true),
            ("return @@session.pseudo_thread_id", true),
            ("select 1 from `information_schema` . `processlist`", true),
            ("select 1 from sys.x$session", true),
            ("show /**/ session status", true),
            ("show global status", false),
            ("do 2*/* it's */connection_id()", true),
            (r#"select '\'' "\", connection_id()"#, true),
            ("kill query id", true),
            ("return @@local.statement_id", true),
            ("table performance_schema.threads", true),
            ("table performance_schema.global_variables", false),
            ("do 'show profile' -- show status of the order", false),
            ("select sys.gps_lat, sys.session_id from t sys", false),
            ("select statement_id, t.kill, `kill`, @kill from t", false),
            ("insert into t (connection_id) values (1)", false),
            ("select t.connection_id, my_connection_id() from t", false),
            ("select sys.format_bytes(1), user()", false),
            ("select 1 from information_schema.tables", false),
        ] {
            let tokens: Vec<&str> = tokens(body, "ANSI_QUOTES").collect();
            assert_eq!(find_observation(&tokens).is_some(), expected, "{body}");
            assert!(is_suspect(body) || !expected, "{body}");
        }
    }

    #[test]
    fn a_variable_name_is_measured_in_bytes() {
        let name = "é".repeat(32);
        for (body, expected) in [
            (format!("do @{name}, @'{name}'"), false),
            (format!("do '@a{name}' -- @description：{name}"), false),
            (format!("do @a.{name}"), true),
            (format!("do @`a``{name}`"), true),
            (format!(r"do @'a\0{}'", "a".repeat(200)), true),
        ] {
            let tokens: Vec<&str> = tokens(&body, "").collect();
            assert_eq!(has_long_variable_name(&tokens), expected, "{body}");
        }
    }

    #[test]
    fn finds_qualifiers_in_any_quotes() {
        let found: Vec<&str> = qualifiers("do é /**/ .f(), `a-b`.g(), \"c`d\" . h(), e").collect();
        assert_eq!(found, ["é", "a-b", qualifier_of("c`d")]);
    }
}
