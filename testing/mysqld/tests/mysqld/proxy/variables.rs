//! User variables move with their exact types and values, and state that has ended pins no session.

use super::{
    administer, assert_no_mismatches,
    cases::{Case, check, closed, moves},
    client::Eof,
    start_cluster,
};
use crate::tier::proxy::Proxy;

/// Expressions of every type that a user variable can have.
pub(super) const VALUES: &[&str] = &[
    "-9223372036854775808",
    "5",
    "CAST(5 AS UNSIGNED)",
    "18446744073709551615",
    "5.",
    "-1.500",
    "1 / 3 / 3 / 3 / 3 / 3",
    "-99999999999999999999999999999999999.999999999999999999999999999999",
    "1e0",
    "-0e0",
    "0.1e0 + 0.2e0",
    "-2.2250738585072014e-308",
    "-1.2345678901234567e-14",
    "1.7976931348623157e308",
    "5e-324",
    "''",
    "'[null]'",
    "X'00fbff275c'",
    "_latin1 X'e920' COLLATE latin1_german2_ci",
    "_utf8mb4 X'f09f9880' COLLATE utf8mb4_0900_as_cs",
    "_utf16 X'0061'",
    "_sjis X'955c'",
    "JSON_OBJECT('a', 1)",
    "TIMESTAMP '2020-01-02 03:04:05.678'",
    "POINT(1, 2)",
    "NULL",
    "CAST(NULL AS UNSIGNED)",
    "CAST(NULL AS DOUBLE)",
    "CONVERT(NULL USING latin2)",
];
const READ: &str = "SELECT @v, JSON_ARRAY(@v), COLLATION(@v), COERCIBILITY(@v) LIMIT 1";
const EXECUTE: &str = "COM_STMT_EXECUTE 0";

fn types() -> Vec<Case> {
    let after = [
        READ,
        "SELECT @null, COLLATION(@null)",
        "CREATE TEMPORARY TABLE types SELECT @v, @null LIMIT 0",
        "SHOW CREATE TABLE types",
        "SET @v = @unset",
        READ,
    ];
    let set = |value| format!("SET @v = {value}, @null = {value}");
    let case = |value| moves(&[&set(value), "SET @null = NULL"], &after);
    VALUES.iter().map(case).collect()
}

fn origins() -> Vec<Case> {
    let read = ["SELECT @v, @selected, @remembered, @audited"];
    [
        "INSERT INTO audited VALUES (1)",
        "SET @v = 1; SET @v = NULL",
        "SELECT @v := 1",
        "SELECT 1 INTO @v",
        "CALL select_into()",
        "CALL double_it(1, @v)",
        "DO remember()",
    ]
    .map(|before| moves(&[before], &read))
    .into()
}

fn names_and_settings() -> Vec<Case> {
    let set = "SET @`a``'\"\\ b` = 1.50, @`größe表` = 'é', @A.b = 2e0, @` x` = 3, @x = 4";
    let read = "SELECT @`a``'\"\\ b`, @`größe表`, @a.B, @` x`, @x";
    let own = "SELECT @@character_set_client, @@collation_connection, @@sql_mode LIMIT 1";
    let neutral = "SET NAMES utf8mb4, sql_select_limit = DEFAULT";
    [
        "SET NAMES latin1",
        "SET NAMES sjis",
        "SET NAMES binary",
        "SET character_set_results = utf16, character_set_connection = utf32",
        "SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES,TRADITIONAL'",
        "SET sql_select_limit = 0, autocommit = 0",
    ]
    .map(|setting| moves(&[set, setting], &[own, neutral, read]))
    .into()
}

fn set_many(count: usize, value: &str) -> String {
    let list: Vec<_> = (0..count).map(|n| format!("@v{n} = {value}")).collect();
    format!("SET {}", list.join(", "))
}

fn limits() -> Vec<Case> {
    let refused = |before: &[&str]| closed("user_variables", before, "DO 1");
    let longest = "n".repeat(64);
    vec![
        moves(&["SET @v = REPEAT('x', 61440)"], &[READ]),
        refused(&["SET @v = REPEAT('x', 61440), @w = 'x'"]),
        moves(
            &[&set_many(200, "REPEAT('x', 307)")],
            &["SELECT @v0, @v199"],
        ),
        refused(&[&set_many(201, "1")]),
        moves(
            &[&format!("SET @{longest} = 1")],
            &[&format!("SELECT @{longest}")],
        ),
        // mysqld would crash if the agent listed this name.
        refused(&[&format!("SET @{} = 1", "é".repeat(40))]),
        refused(&["SET @v = 1", "COM_STMT_PREPARE SELECT @v", "SET @v = 1.5"]),
        moves(&["COM_STMT_PREPARE SELECT @v"], &["SET @v = 1.5", EXECUTE]),
        moves(
            &[
                "COM_STMT_PREPARE SET @v = ?",
                EXECUTE,
                "SET @v = _latin2 'a'",
            ],
            &[READ, EXECUTE, READ],
        ),
    ]
}

fn ended_state() -> Vec<Case> {
    let drop_table = "DROP TABLE scratch";
    let ended = |before: &[&str]| moves(before, &["SELECT * FROM scratch", "DELETE FROM loaded"]);
    let unknown_text = |before| {
        closed(
            "sql_prepared",
            &[before, "EXECUTE s; DROP PREPARE s"],
            "DO 1",
        )
    };
    vec![
        ended(&[
            "PREPARE s FROM 'SELECT ''a'''",
            "EXECUTE s",
            "DEALLOCATE PREPARE s",
        ]),
        ended(&["PREPARE s FROM 'TABLE missing'"]),
        unknown_text("PREPARE s FROM 'SELECT CONNECTION_ID() > 0'"),
        unknown_text("SET @text = 'DO 1'; PREPARE s FROM @text"),
        closed(
            "sql_prepared",
            &["CALL prepare_sql()", "DROP PREPARE inner_statement"],
            "DO 1",
        ),
        ended(&["CREATE TEMPORARY TABLE scratch (n INT)", drop_table]),
        ended(&["CALL create_temporary()", drop_table]),
        ended(&["CALL use_temporary()"]),
        ended(&["CREATE TABLE numbers (n INT PRIMARY KEY)"]),
        closed(
            "temporary_table",
            &[
                "CALL create_temporary()",
                "DROP TEMPORARY TABLE IF EXISTS missing",
            ],
            "DO 1",
        ),
        ended(&["CALL take_lock()", "DO RELEASE_ALL_LOCKS()"]),
        ended(&["HANDLER numbers OPEN", "HANDLER numbers CLOSE"]),
        ended(&["LOCK TABLES numbers READ", "BEGIN", "COMMIT"]),
        ended(&["LOCK TABLES numbers READ", "LOCK TABLES missing READ"]),
        ended(&["SET sql_auto_is_null = 1", "SET sql_auto_is_null = 0"]),
        ended(&["SET insert_id = 77", "INSERT INTO serials VALUES ()"]),
        ended(&["SET RESOURCE GROUP USR_default"]).with_user("tuner"),
        ended(&["SET TRANSACTION READ ONLY", "TABLE numbers"]),
        // The restore of a dump.
        ended(&[
            "/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */",
            "DROP TABLE IF EXISTS dumped; CREATE TABLE dumped (id INT PRIMARY KEY)",
            "LOCK TABLES dumped WRITE",
            "UNLOCK TABLES",
            "CREATE PROCEDURE dumped() BEGIN DO 1; SET TRANSACTION READ ONLY; PREPARE s FROM @s; END",
            "/*!40101 SET SQL_MODE=@OLD_SQL_MODE */",
        ]),
    ]
}

fn contexts() -> Vec<Case> {
    let prepare = "COM_STMT_PREPARE SELECT \"n\", COLLATION('a') FROM numbers";
    let (names, mode) = ("SET NAMES utf8mb4", "SET sql_mode = 'ANSI'");
    let (collation, saved) = ("SET collation_connection = latin1_bin", "SET sql_mode = @m");
    let changed = |before: &[&str]| closed("statement_context", before, EXECUTE);
    vec![
        moves(&[prepare, "COM_INIT_DB other", "USE `main`"], &[EXECUTE]),
        moves(
            &[
                names,
                mode,
                prepare,
                "SET NAMES latin1",
                "SET sql_mode = ''",
                mode,
                names,
            ],
            &[EXECUTE],
        ),
        changed(&[names, collation, prepare, names]),
        changed(&[prepare, "SET div_precision_increment = 9"]),
        changed(&["SET @m = 'ANSI'", saved, prepare, "SET @m = ''", saved]),
    ]
}

fn next_transactions() -> Vec<Case> {
    let show = "BEGIN; SELECT isolation_level, access_mode \
        FROM performance_schema.events_transactions_current \
        WHERE thread_id = PS_CURRENT_THREAD_ID(); COMMIT";
    let read_committed = "SET transaction_isolation = 'READ-COMMITTED'";
    [
        [read_committed, "CALL two_results()"],
        [read_committed, "CALL set_serializable()"],
        ["SET @v = 1, NAMES latin1", "CALL set_read_only()"],
        ["SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED", "DO 1"],
    ]
    .map(|before| moves(&before, &[show, show]))
    .into()
}

#[tokio::test(flavor = "multi_thread")]
async fn user_variables_move_and_ended_state_pins_no_session() {
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    let grant = "GRANT SELECT ON performance_schema.* TO tester";
    administer(&cluster, 0, grant).await;
    let cases = [
        types(),
        origins(),
        names_and_settings(),
        limits(),
        ended_state(),
        contexts(),
        next_transactions(),
    ];
    let cases: Vec<Case> = cases.into_iter().flatten().collect();
    assert_no_mismatches(&check(&cluster, &proxy, 0, Eof::Deprecated, &cases).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn max_allowed_packet_limits_user_variables() {
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    for ordinal in 0..2 {
        administer(&cluster, ordinal, "SET GLOBAL max_allowed_packet = 16384").await;
    }
    let cases = [
        moves(&["SET @v = REPEAT('x', 8000)"], &["SELECT @v"]),
        closed("user_variables", &["SET @v = REPEAT('x', 9000)"], "DO 1"),
        closed("user_variables", &[&set_many(200, "1")], "DO 1"),
    ];
    assert_no_mismatches(&check(&cluster, &proxy, 0, Eof::Classic, &cases).await);
}
