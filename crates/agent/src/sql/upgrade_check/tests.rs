//! The rules for definitions. The mysqld tier checks them against real servers.

use super::breakage::Breakage::{self, *};
use super::breakage::Findings;
use super::definition::{Definition, Hashing, ObjectKind, Schema};

fn breakages(kind: ObjectKind, sql_mode: &str, hashing: Hashing, text: &str) -> Vec<Breakage> {
    let definition = Definition {
        kind,
        text: format!("CREATE {} `x` {text}", kind.keyword()).into_bytes(),
        sql_mode: sql_mode.to_owned(),
    };
    let functions = vec!["etag".to_owned(), "validate".to_owned()];
    let found = definition.breakages(&Schema { functions, hashing });
    found.into_keys().collect()
}

fn in_procedure(body: &str) -> Vec<Breakage> {
    breakages(ObjectKind::Procedure, "", Hashing::Missing, body)
}

#[test]
fn finds_what_breaks_a_program() {
    for (body, expected) in [
        ("(Library INT) SELECT 1", NewKeyword),
        (r"SELECT 'a\'', external FROM t", NewKeyword),
        ("binlog: BEGIN END", NewKeyword),
        ("SELECT validate (1)", NewKeyword),
        ("SELECT `ETag`(1)", ShadowedFunction),
        ("SELECT MD5 /* c */ (a)", HashWithoutComponent),
        ("SELECT `sha1`(a)", HashWithoutComponent),
        ("SELECT @@GLOBAL.innodb_log_file_size", RemovedVariable),
        ("SET GLOBAL temptable_use_mmap = 1", RemovedVariable),
    ] {
        assert_eq!(in_procedure(body), [expected], "{body}");
    }
}

#[test]
fn ignores_quoted_and_qualified_names_strings_and_comments() {
    for body in [
        "SELECT `library`, t.external, library.id, @library, external_id FROM db.library",
        "SELECT 'md5(a)', \"library\" /* external */ -- sha(a)\n# library",
        "SELECT md5, sha2(a, 256), db.md5(a), binlog, innodb_log_file_size FROM t",
        "SELECT db.etag(1), `validate`(1), validate, to_vector",
        "INSERT INTO sha1(a) VALUES (1); CALL validate(); INSERT files(a) VALUES (1)",
        "SET binlog := 1",
    ] {
        assert_eq!(in_procedure(body), [], "{body}");
    }
}

#[test]
fn reads_strings_in_the_sql_mode_of_the_program() {
    let mode = "NO_BACKSLASH_ESCAPES";
    let body = r"SELECT '\', library, ''";
    let found = breakages(ObjectKind::Event, mode, Hashing::Missing, body);
    assert_eq!((found, in_procedure(body)), (vec![NewKeyword], vec![]));
}

#[test]
fn hashing_component_helps_neither_tables_nor_numbers() {
    for (kind, text, expected) in [
        (
            ObjectKind::Table,
            "(`h` text AS (md5(`a`)))",
            Some(HashInTable),
        ),
        (ObjectKind::Table, "(KEY `k` (`md5`(8)))", None),
        (
            ObjectKind::View,
            "AS select md5(`db`.`t`.`id`)",
            Some(HashOfNumber),
        ),
        (
            ObjectKind::Trigger,
            "SET @a = MD5(NEW.id)",
            Some(HashOfNumber),
        ),
        (ObjectKind::Event, "DO SHA(RAND())", Some(HashOfNumber)),
        (ObjectKind::Event, "DO SHA(1)", Some(HashOfNumber)),
        (
            ObjectKind::Event,
            "DO MD5(t.name), MD5(id), MD5(CONCAT(t.id))",
            None,
        ),
    ] {
        let numeric_columns = vec!["id".to_owned()];
        let found = breakages(kind, "", Hashing::Component { numeric_columns }, text);
        assert_eq!(found, Vec::from_iter(expected), "{text}");
    }
}

#[test]
fn response_counts_the_objects_that_it_does_not_name() {
    let mut findings = Findings::default();
    for number in 0..25 {
        findings.add(NativePassword, format!("user{number}"));
    }
    findings.add(HashInTable, "table".to_owned());
    let problems = findings.into_response().problems.into_iter();
    let sizes: Vec<_> = problems.map(|it| (it.names.len(), it.count)).collect();
    assert_eq!(sizes, [(1, 1), (10, 25)]);
}
