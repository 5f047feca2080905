//! Parser tests using output from MySQL 9.7.4.

use super::*;

const FILE_HEADER: &str = "/usr/sbin/mysqld, Version: 9.7.4-2 ((Debian)). started with:\n\
    Tcp port: 3306  Unix socket: /run/katazuke/mysqld.sock\n\
    Time                 Id Command    Argument\n";
const SLEEP: &str = "# Time: 2026-12-09T20:54:05.934785Z\n\
    # User@Host: app[app] @ shop-1.db.svc [10.0.0.7]  Id:    10\n\
    # Query_time: 0.200296  Lock_time: 0.000013 Rows_sent: 1  Rows_examined: 2\n\
    use shop;\n\
    SET timestamp=1796849645;\n\
    select sleep(0.2);\n";

fn statement(text: &str) -> Statement {
    Statement {
        buffer: Vec::new(),
        text: text.to_owned(),
        truncated: false,
    }
}

/// Parses `text` in small chunks.
fn parse_entries(text: &str) -> (Vec<SlowLogEntry>, u64) {
    let mut parser = SlowLogParser::default();
    let mut entries: Vec<SlowLogEntry> = text
        .as_bytes()
        .chunks(7)
        .flat_map(|piece| parser.feed(piece))
        .collect();
    entries.extend(parser.take_complete_entry());
    (entries, parser.take_unparsed_count())
}

fn sleep_entry() -> SlowLogEntry {
    SlowLogEntry {
        mysqld_time: "2026-12-09T20:54:05.934785Z".to_owned(),
        user: "app".to_owned(),
        host: "shop-1.db.svc".to_owned(),
        mysqld_thread: Some(10),
        query_time_seconds: Some(0.200_296),
        lock_time_seconds: Some(0.000_013),
        rows_sent: Some(1),
        rows_examined: Some(2),
        details: None,
        schema: Some("shop".to_owned()),
        statement: statement("select sleep(0.2)"),
        statement_bytes: 17,
    }
}

#[test]
fn parses_entry() {
    assert_eq!(
        parse_entries(&format!("{FILE_HEADER}{SLEEP}")),
        (vec![sleep_entry()], 0)
    );
}

#[test]
fn schema_carries_over_until_reopen() {
    let again = SLEEP.replace("use shop;\n", "");
    let (all, unparsed) = parse_entries(&format!("{SLEEP}{again}{FILE_HEADER}{again}"));
    let schemas: Vec<_> = all.iter().map(|entry| entry.schema.as_deref()).collect();
    assert_eq!(schemas, [Some("shop"), Some("shop"), None]);
    assert_eq!(unparsed, 0);
}

#[test]
fn parses_multiline_statement() {
    let text = "select 'two\nlines; \n# Time: 2026-01-01T00:00:00.000000Z'";
    let (all, unparsed) = parse_entries(&SLEEP.replace("select sleep(0.2)", text));
    let statements: Vec<_> = all.iter().map(|entry| entry.statement.text()).collect();
    assert_eq!((statements, unparsed), (vec![text], 0));
    let body = "create procedure p() begin\nselect 1;\nselect 2;\nend";
    let (all, _) = parse_entries(&format!(
        "{}{SLEEP}",
        SLEEP.replace("select sleep(0.2)", body)
    ));
    assert_eq!(all[0].statement, statement(body));
    assert_eq!(all[1], sleep_entry());
}

#[test]
fn parses_extra_fields_and_admin_commands() {
    let text = SLEEP
        .replace(
            "Rows_examined: 2",
            "Rows_examined: 2 Thread_id: 10 Errno: 0 Killed: 0  Start: a End: b",
        )
        .replace("select sleep(0.2)", "# administrator command: Quit")
        .replace("SET timestamp", "SET last_insert_id=3,timestamp");
    let expected = SlowLogEntry {
        details: Some("Errno: 0 Killed: 0 Start: a End: b".to_owned()),
        statement: statement("# administrator command: Quit"),
        statement_bytes: 29,
        ..sleep_entry()
    };
    assert_eq!(parse_entries(&text), (vec![expected], 0));
}

#[test]
fn truncates_long_statement() {
    let long = format!("select '{}é'", "x".repeat(100_000));
    let (all, _) = parse_entries(&format!(
        "{}{SLEEP}",
        SLEEP.replace("select sleep(0.2)", &long)
    ));
    assert!(all[0].statement.is_truncated());
    assert_eq!(all[0].statement.text(), &long[..STATEMENT_BYTES_MAX]);
    assert_eq!(all[0].statement_bytes, 100_011);
    assert_eq!(all[1], sleep_entry());
    let fits = "x".repeat(STATEMENT_BYTES_MAX);
    let (all, _) = parse_entries(&SLEEP.replace("select sleep(0.2)", &fits));
    assert_eq!(all[0].statement, statement(&fits));
}

#[test]
fn counts_unparsable_lines() {
    let (all, unparsed) = parse_entries(&format!("half a line;\nmore\n{SLEEP}"));
    assert_eq!((all, unparsed), (vec![sleep_entry()], 2));
}

#[test]
fn flushes_incomplete_entry() {
    let mut parser = SlowLogParser::default();
    let half = SLEEP.strip_suffix("(0.2);\n").unwrap();
    assert_eq!(parser.feed(half.as_bytes()), []);
    assert_eq!(parser.take_complete_entry(), None);
    let entry = parser.flush().unwrap();
    assert_eq!(entry.statement.text(), "select sleep");
    assert_eq!(parser.flush(), None);
    assert_eq!(parser.feed(SLEEP.as_bytes()), []);
    assert_eq!(parser.take_complete_entry(), Some(sleep_entry()));
}

#[test]
fn parses_user_with_or_without_host_name() {
    for (user_host, user, host) in [
        ("root[root] @ localhost []", "root", "localhost"),
        ("app[app] @  [10.0.0.7]", "app", "10.0.0.7"),
        ("[someone] @ h [1.2.3.4]", "someone", "h"),
    ] {
        let text = SLEEP.replace("app[app] @ shop-1.db.svc [10.0.0.7]", user_host);
        let (all, _) = parse_entries(&text);
        assert_eq!((all[0].user.as_str(), all[0].host.as_str()), (user, host));
    }
}
