//! Parser tests using output from MySQL 9.7.4.

use super::*;

const OPENED: &str = "/usr/sbin/mysqld, Version: 9.7.4-2 ((Debian)). started with:\n\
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
        kept: Vec::new(),
        text: text.to_owned(),
        cut: false,
    }
}

/// Parses `text` in small chunks.
fn entries(text: &str) -> (Vec<Entry>, u64) {
    let mut parser = Parser::default();
    let mut entries: Vec<Entry> = text
        .as_bytes()
        .chunks(7)
        .flat_map(|piece| parser.take(piece))
        .collect();
    entries.extend(parser.whole());
    (entries, parser.take_strange())
}

fn sleep() -> Entry {
    Entry {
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
fn an_entry_is_taken_apart() {
    assert_eq!(entries(&format!("{OPENED}{SLEEP}")), (vec![sleep()], 0));
}

#[test]
fn a_schema_holds_until_another_is_named_or_the_file_is_opened_again() {
    let again = SLEEP.replace("use shop;\n", "");
    let (all, strange) = entries(&format!("{SLEEP}{again}{OPENED}{again}"));
    let schemas: Vec<_> = all.iter().map(|entry| entry.schema.as_deref()).collect();
    assert_eq!(schemas, [Some("shop"), Some("shop"), None]);
    assert_eq!(strange, 0);
}

#[test]
fn a_statement_of_several_lines_is_one() {
    let text = "select 'two\nlines; \n# Time: 2026-01-01T00:00:00.000000Z'";
    let (all, strange) = entries(&SLEEP.replace("select sleep(0.2)", text));
    let statements: Vec<_> = all.iter().map(|entry| entry.statement.text()).collect();
    assert_eq!((statements, strange), (vec![text], 0));
    let body = "create procedure p() begin\nselect 1;\nselect 2;\nend";
    let (all, _) = entries(&format!(
        "{}{SLEEP}",
        SLEEP.replace("select sleep(0.2)", body)
    ));
    assert_eq!(all[0].statement, statement(body));
    assert_eq!(all[1], sleep());
}

#[test]
fn what_log_slow_extra_adds_is_kept_and_so_is_a_command() {
    let text = SLEEP
        .replace(
            "Rows_examined: 2",
            "Rows_examined: 2 Thread_id: 10 Errno: 0 Killed: 0  Start: a End: b",
        )
        .replace("select sleep(0.2)", "# administrator command: Quit")
        .replace("SET timestamp", "SET last_insert_id=3,timestamp");
    let expected = Entry {
        details: Some("Errno: 0 Killed: 0 Start: a End: b".to_owned()),
        statement: statement("# administrator command: Quit"),
        statement_bytes: 29,
        ..sleep()
    };
    assert_eq!(entries(&text), (vec![expected], 0));
}

#[test]
fn a_long_statement_is_cut_and_said_to_be() {
    let long = format!("select '{}é'", "x".repeat(100_000));
    let (all, _) = entries(&format!(
        "{}{SLEEP}",
        SLEEP.replace("select sleep(0.2)", &long)
    ));
    assert!(all[0].statement.is_cut());
    assert_eq!(all[0].statement.text(), &long[..STATEMENT_BYTES_MAX]);
    assert_eq!(all[0].statement_bytes, 100_011);
    assert_eq!(all[1], sleep());
    let fits = "x".repeat(STATEMENT_BYTES_MAX);
    let (all, _) = entries(&SLEEP.replace("select sleep(0.2)", &fits));
    assert_eq!(all[0].statement, statement(&fits));
}

#[test]
fn what_is_of_no_entry_is_counted() {
    let (all, strange) = entries(&format!("half a line;\nmore\n{SLEEP}"));
    assert_eq!((all, strange), (vec![sleep()], 2));
}

#[test]
fn an_entry_whose_writer_died_is_told_as_far_as_it_came() {
    let mut parser = Parser::default();
    let half = SLEEP.strip_suffix("(0.2);\n").unwrap();
    assert_eq!(parser.take(half.as_bytes()), []);
    assert_eq!(parser.whole(), None);
    let entry = parser.rest().unwrap();
    assert_eq!(entry.statement.text(), "select sleep");
    assert_eq!(parser.rest(), None);
    assert_eq!(parser.take(SLEEP.as_bytes()), []);
    assert_eq!(parser.whole(), Some(sleep()));
}

#[test]
fn who_it_was_is_read_also_without_a_host_name() {
    for (who, user, host) in [
        ("root[root] @ localhost []", "root", "localhost"),
        ("app[app] @  [10.0.0.7]", "app", "10.0.0.7"),
        ("[someone] @ h [1.2.3.4]", "someone", "h"),
    ] {
        let text = SLEEP.replace("app[app] @ shop-1.db.svc [10.0.0.7]", who);
        let (all, _) = entries(&text);
        assert_eq!((all[0].user.as_str(), all[0].host.as_str()), (user, host));
    }
}
