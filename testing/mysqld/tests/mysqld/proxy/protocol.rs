//! The less common parts of the MySQL protocol work through the proxy, before and after a move.

use super::{
    assert_no_mismatches,
    cases::{Case, check, closed, moves},
    client::{Eof, MAX_PAYLOAD},
    reset_schema, start_cluster,
};
use crate::tier::proxy::Proxy;

/// Runs the same steps before and after the switchover.
fn repeats(steps: &[&str]) -> Case {
    moves(steps, steps)
}

/// Returns a query whose `COM_QUERY` payload has `size` bytes.
fn query_of_size(size: usize) -> String {
    let padding = size - 1 - "SELECT CRC32('')".len();
    format!("SELECT CRC32('{}')", "x".repeat(padding))
}

fn large_packets() -> Vec<Case> {
    // A value below 16 MB has a length prefix of four bytes.
    let row = |byte: &str, size: usize| format!("SELECT REPEAT(x'{byte}', {})", size - 4);
    let long_data = format!("COM_STMT_SEND_LONG_DATA 0 {}", "x".repeat(MAX_PAYLOAD + 9));
    let send_long_data = [long_data.as_str(), "COM_STMT_EXECUTE 0"];
    vec![
        repeats(&[&query_of_size(MAX_PAYLOAD), "DO 1"]),
        repeats(&[&query_of_size(MAX_PAYLOAD + 100), "DO 1"]),
        repeats(&[&row("61", MAX_PAYLOAD), "DO 1"]),
        // The continuation packets look like EOF and ERR packets.
        repeats(&[&row("FE", MAX_PAYLOAD + 3), &row("FF", MAX_PAYLOAD + 3)]),
        // The row begins with 0xFE, like an EOF packet.
        repeats(&[&row("61", 2 * MAX_PAYLOAD + 100), "DO 1"]),
        moves(
            &[&["COM_STMT_PREPARE SELECT CRC32(?)"][..], &send_long_data].concat(),
            &send_long_data,
        ),
    ]
}

fn results() -> Vec<Case> {
    // The sequence ID wraps around in the file and in the result.
    let load = "LOAD DATA LOCAL INFILE '600' INTO TABLE loaded";
    vec![
        repeats(&[load, "SELECT * FROM loaded", "DELETE FROM loaded"]),
        repeats(&["LOAD DATA LOCAL INFILE '0' INTO TABLE loaded; SELECT 1"]),
        repeats(&["LOAD DATA LOCAL INFILE '1' INTO TABLE missing", "DO 1"]),
        repeats(&["SELECT ''", "SELECT NULL", "SELECT 1 FROM DUAL WHERE 0"]),
        repeats(&[&format!("SELECT 1{}", ", 1".repeat(300))]),
        repeats(&["SELECT 1; DO 2; SELECT n FROM numbers"]),
        repeats(&["SELECT 1; SELECT * FROM missing; SELECT 3", "DO 1"]),
        repeats(&["CALL two_results()", "CALL fail_late()", "DO 1"]),
        repeats(&["CALL use_cursor()", "DO 1"]),
        // The error follows the first rows.
        repeats(&["SELECT 9223372036854775805 + n FROM numbers", "DO 1"]),
        repeats(&["", "COM_INIT_DB missing", "SELECT DATABASE()"]),
    ]
}

fn prepared_statements() -> Vec<Case> {
    let select = "COM_STMT_PREPARE SELECT n FROM numbers WHERE n > ?";
    let echo = "COM_STMT_PREPARE SELECT CONCAT(?)";
    let nine = format!("COM_STMT_PREPARE SELECT ?{}", " + ?".repeat(8));
    let (execute, cursor, fetch) = (
        "COM_STMT_EXECUTE 0 2",
        "COM_STMT_CURSOR 0",
        "COM_STMT_FETCH 0",
    );
    let long_data = "COM_STMT_SEND_LONG_DATA 0 part";
    vec![
        // Only the first execution sends the parameter types.
        moves(&[select, execute], &["COM_STMT_EXECUTE 0 3", execute]),
        moves(&[&nine, execute], &["COM_STMT_EXECUTE 0 -3"]),
        moves(&[echo, execute, long_data, execute], &[long_data, execute]),
        moves(&[echo, long_data, long_data, execute], &[execute]),
        moves(&[echo, long_data, "COM_STMT_RESET 0"], &[execute]),
        moves(&[select, execute], &["COM_STMT_RESET 0", execute]),
        moves(&[select], &["COM_STMT_CLOSE 0", execute, "DO 1"]),
        moves(
            &["COM_STMT_PREPARE SELECT * FROM missing", select],
            &["COM_STMT_EXECUTE 1"],
        ),
        moves(
            &["COM_STMT_PREPARE CALL double_it(?, ?)", execute],
            &["COM_STMT_EXECUTE 0 21", "DO 1"],
        ),
        // A cursor ends with its last row, a reset or its statement.
        moves(
            &[select, cursor, fetch, fetch, fetch],
            &[cursor, fetch, "DO 1", fetch, fetch, fetch],
        ),
        moves(
            &[select, cursor, fetch, "COM_STMT_RESET 0"],
            &[cursor, fetch],
        ),
        moves(&[select, cursor, "COM_STMT_CLOSE 0", "DO 1"], &["DO 1"]),
        closed("busy", &[select, cursor, fetch], fetch),
    ]
}

fn resets() -> Vec<Case> {
    let pins = [
        "SET @a = 1, time_zone = '+02:00'",
        "CREATE TEMPORARY TABLE scratch (n INT)",
        "PREPARE s FROM 'DO 1'",
        "COM_STMT_PREPARE SELECT 1",
        "SET NAMES latin1",
        "BEGIN",
    ];
    let state = "SELECT CURRENT_USER(), CURRENT_ROLE(), DATABASE(), @a, @@time_zone, \
                 @@collation_connection";
    let after = [state, "COM_STMT_EXECUTE 0", "SELECT * FROM scratch"];
    let mut cases = Vec::new();
    for reset in ["COM_RESET_CONNECTION", "COM_CHANGE_USER stranger"] {
        cases.push(moves(&[&pins[..], &[reset]].concat(), &after));
        cases.push(moves(
            &[
                "USE other",
                "SET time_zone = '+02:00'",
                "SET ROLE reader",
                "COM_STMT_PREPARE SELECT 1",
            ],
            &[&[reset][..], &after].concat(),
        ));
    }
    cases
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_equal_those_of_mysqld_with_and_without_eof_packets() {
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    let cases = [large_packets(), results(), prepared_statements(), resets()];
    let cases: Vec<Case> = cases.into_iter().flatten().collect();
    let mut mismatches = check(&cluster, &proxy, 0, Eof::Deprecated, &cases).await;
    reset_schema(&cluster, 1).await;
    mismatches.extend(check(&cluster, &proxy, 1, Eof::Classic, &cases).await);
    assert_no_mismatches(&mismatches);
}
