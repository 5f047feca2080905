//! What clients see in switchovers, crashes and drains, and how the proxy counts it.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use futures::future::join_all;
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;

use super::{
    MOVED, Transport, WAITING, administer, assert_no_mismatches, backend_transport,
    cases::{Case, check, closed, equal_or_closed, moves},
    client::{CLOSED, Client, Eof},
    closed_total, connect_driver, count, logins_total, reset_schema, start_cluster, wait_for_count,
};
use crate::tier::commands::{assert_refused, freeze_command};
use crate::tier::wait::{eventually, wait_until};
use crate::tier::{Cluster, WAIT_TIMEOUT, proxy::Proxy, sql::Sql};

#[tokio::test(flavor = "multi_thread")]
async fn switchover_is_only_a_pause_for_sessions_and_logins() {
    const APP: (&str, &str) = ("app", "app's own\\");
    let cluster = start_cluster(2).await;
    let table = "CREATE TABLE shop.w (id INT PRIMARY KEY);\nGRANT INSERT ON shop.w TO tester";
    administer(&cluster, 0, table).await;
    let proxy = Proxy::start(&cluster).await;
    let mut impatient = Client::connect(proxy.port).await;
    let mut sessions = Vec::new();
    for (id, transport) in [(1, Transport::Plaintext), (2, Transport::Tls)] {
        let session = connect_driver(&cluster, &proxy, APP, transport);
        let mut session = session.await.unwrap();
        let setup = "USE shop; SET time_zone = '+02:00'";
        session.run_verbatim(setup).await;
        let insert = session.prep("INSERT INTO w VALUES (?)").await.unwrap();
        sessions.push((session, insert, id, transport));
    }

    cluster.freeze(0).await;
    impatient
        .execute("SEND INSERT INTO shop.w VALUES (3)")
        .await;
    drop(impatient);
    let writes = sessions.into_iter().map(async |session| {
        let (mut session, insert, id, transport) = session;
        session.exec_drop(insert, (id,)).await.unwrap();
        let state: (u32, String) = session.value("SELECT @@server_id, @@time_zone").await;
        assert_eq!(state, (101, "+02:00".to_owned()));
        assert_eq!(backend_transport(&mut session).await, transport);
    });
    let login = connect_driver(&cluster, &proxy, APP, Transport::Tls);
    let switchover = async {
        wait_for_count(&proxy, WAITING, 4).await;
        cluster.complete_switchover(0, 1).await;
    };
    let (_, login, ()) = tokio::join!(join_all(writes), login, switchover);

    let mut login = login.unwrap();
    let rows: Vec<u32> = login.rows("SELECT id FROM shop.w").await;
    assert_eq!(rows, [1, 2]);
    assert_eq!((count(&proxy, MOVED), count(&proxy, WAITING)), (2, 0));
    assert!(count(&proxy, "katazuke_proxy_pause_seconds_count") > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_session_moves_if_a_program_reads_its_callers_row_count() {
    let cluster = start_cluster(2).await;
    administer(
        &cluster,
        0,
        "CREATE PROCEDURE main.total() SELECT FOUND_ROWS()",
    )
    .await;
    let proxy = Proxy::start(&cluster).await;
    let mut client = Client::connect(proxy.port).await;
    client.execute("SELECT 1 UNION SELECT 2").await;
    cluster.freeze(0).await;
    cluster.complete_switchover(0, 1).await;
    assert_eq!(client.run("CALL main.total()").await, CLOSED);
    wait_for_count(&proxy, &closed_total("stored_program"), 1).await;
}

fn movable_sessions() -> Vec<Case> {
    let charsets = "SELECT @@character_set_client, @@character_set_connection, \
                    @@character_set_results, @@collation_connection, @@collation_database, 'é'";
    let select_mode = "SELECT @@sql_mode";
    let roles = ["SELECT CURRENT_ROLE()", "SELECT 1 FROM mysql.db LIMIT 1"];
    vec![
        moves(&[], &["SELECT DATABASE(), CURRENT_USER()", charsets]),
        moves(&["USE other"], &["SELECT DATABASE()", charsets]),
        moves(&["COM_INIT_DB other"], &["SELECT DATABASE()"]),
        moves(&["SET NAMES latin1 COLLATE latin1_german2_ci"], &[charsets]),
        moves(&["SET NAMES utf8mb4 COLLATE utf8mb4_bin"], &[charsets]),
        moves(&["SET NAMES binary"], &[charsets]),
        moves(&["SET character_set_results = NULL"], &[charsets]),
        moves(
            &["SET character_set_results = utf16"],
            &["SELECT @@character_set_results"],
        ),
        moves(
            &["SET collation_connection = utf16_bin"],
            &["SELECT @@collation_connection"],
        ),
        moves(&["SET sql_mode = ''"], &[select_mode]),
        moves(
            &["SET sql_mode = 'ANSI_QUOTES'", "USE other"],
            &[select_mode, r#"SELECT "n" FROM main.numbers"#],
        ),
        moves(
            &["SET sql_mode = 'NO_BACKSLASH_ESCAPES'"],
            &["COM_PING", select_mode, r"SELECT 'a\'"],
        ),
        moves(
            &["SET time_zone = '-08:00'"],
            &["SELECT FROM_UNIXTIME(86400)"],
        ),
        moves(
            &["SET autocommit = 0"],
            &["COM_PING", "INSERT INTO writes (id) VALUES (2)", "ROLLBACK"],
        ),
        moves(
            &["SET sql_select_limit = 1", "USE other"],
            &["SELECT 1", "SELECT DATABASE(), @@sql_select_limit LIMIT 1"],
        ),
        moves(
            &["SET max_join_size = 1000000, sql_safe_updates = 1, long_query_time = 0.25"],
            &["SELECT @@max_join_size, @@sql_big_selects, @@sql_safe_updates, @@long_query_time"],
        ),
        moves(
            &["SET optimizer_switch = 'index_merge=off', lc_time_names = 'de_DE'"],
            &["SELECT @@optimizer_switch, MONTHNAME('2020-03-01')"],
        ),
        moves(
            &["SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY"],
            &["SELECT @@transaction_isolation", "DELETE FROM loaded"],
        ),
        moves(&["SET timestamp = 1000000000.25"], &["SELECT NOW(6)"]),
        // The clock of a session without `SET timestamp` keeps running.
        moves(
            &[],
            &[
                "DO SLEEP(0.6)",
                "SELECT SYSDATE(6) < NOW(6) + INTERVAL 500000 MICROSECOND",
            ],
        ),
        moves(&["SET ROLE reader"], &roles),
        moves(&["SET ROLE ALL", "SET sql_mode = 'ANSI_QUOTES'"], &roles),
        moves(&["SET ROLE NONE"], &roles).with_user("stranger"),
        moves(
            &["INSERT INTO serials VALUES ()"],
            &["SELECT LAST_INSERT_ID()"],
        ),
        moves(
            &["DO LAST_INSERT_ID(18446744073709551615)"],
            &["SELECT LAST_INSERT_ID()"],
        ),
        moves(
            &["CALL set_variables()"],
            &["SELECT @@time_zone, @@div_precision_increment"],
        ),
        moves(
            &[
                "COM_STMT_PREPARE SELECT 'first'",
                "COM_STMT_PREPARE SELECT 'second', ? + 1",
                "COM_STMT_CLOSE 0",
            ],
            &[
                "COM_STMT_PREPARE SELECT 'third'",
                "COM_STMT_EXECUTE 1 5",
                "COM_STMT_EXECUTE 2",
                "COM_STMT_EXECUTE 0",
            ],
        ),
        moves(
            &[
                "SET sql_mode = 'ANSI_QUOTES'",
                r#"COM_STMT_PREPARE SELECT "n" FROM numbers"#,
            ],
            &["COM_STMT_EXECUTE 0"],
        ),
        moves(&["COM_SET_OPTION 1"], &["DO 1; DO 2"]),
        moves(&["COM_SET_OPTION 1", "COM_SET_OPTION 0"], &["DO 1; DO 2"]),
        moves(
            &["CREATE TABLE plain (id INT PRIMARY KEY)"],
            &["SELECT * FROM plain"],
        ),
        moves(
            &["SELECT connection_id FROM writes WHERE id = 1"],
            &["DO 1"],
        ),
        moves(
            &["SELECT 'CONNECTION_ID()' /* CONNECTION_ID() */"],
            &["SELECT 'ROW_COUNT()'"],
        ),
        moves(&["SELECT 'SET TRANSACTION READ ONLY'"], &["DO 1"]),
        // State that has ended does not pin a session.
        moves(
            &["DO GET_LOCK('brief', 30)", "DO RELEASE_LOCK('brief')"],
            &["DO 1"],
        ),
        closed(
            "unknown_state",
            &["CALL two_results()", "SET sql_select_limit = 0"],
            "DO 1",
        ),
        moves(&["SET TRANSACTION READ ONLY", "BEGIN", "COMMIT"], &["DO 1"]),
        moves(
            &["SET TRANSACTION READ ONLY", "COMMIT"],
            &["INSERT INTO writes (id) VALUES (77)"],
        ),
        moves(&["INSERT INTO writes (id) VALUES (1)"], &["DO 1"]),
        // A statement after the move replaces the diagnostics.
        moves(
            &["SELECT 1 / 0"],
            &[
                "SELECT n / 0 FROM numbers",
                "SHOW WARNINGS",
                "SELECT ROW_COUNT()",
            ],
        ),
    ]
}

fn unmovable_sessions() -> Vec<Case> {
    let insert = "INSERT INTO writes (id) VALUES (9)";
    let prepare = "COM_STMT_PREPARE SELECT n, ? FROM numbers";
    let execute = "COM_STMT_EXECUTE 0";
    let long_text = format!("COM_STMT_PREPARE SELECT LENGTH('{}')", "x".repeat(1 << 20));
    let gtid_next = "SET gtid_next = '3e11fa47-71ca-11e1-9e33-c80aa9429562:1'";
    let temporary = |before| closed("temporary_table", &[before], "SELECT * FROM scratch");
    let context = |change| closed("statement_context", &[prepare, change], execute);
    vec![
        // The two commands without a response come first, so that they arrive before the hold.
        closed("busy", &["SEND SELECT SLEEP(600)"], "RECEIVE"),
        closed("busy", &[prepare, "COM_STMT_SEND_LONG_DATA 0 x"], execute),
        closed("busy", &[prepare, "COM_STMT_CURSOR 0"], "COM_STMT_FETCH 0"),
        closed(
            "busy",
            &["BEGIN", "INSERT INTO writes (id) VALUES (3)"],
            "COMMIT",
        ),
        closed(
            "busy",
            &["SET autocommit = 0", "SELECT * FROM numbers"],
            "COMMIT",
        ),
        // The error packet does not say that the statement has opened a transaction.
        closed(
            "busy",
            &["SET autocommit = 0", "INSERT INTO writes (id) VALUES (1)"],
            "COMMIT",
        ),
        closed("busy", &["CALL begin_transaction()"], insert),
        closed("busy", &["XA START 'x'"], insert),
        closed("busy", &["LOCK TABLES numbers READ"], insert),
        closed("busy", &["SET TRANSACTION READ ONLY"], insert),
        closed(
            "busy",
            &["/* a */ set -- b\n transaction read only"],
            insert,
        ),
        closed("busy", &["DO 1; SET TRANSACTION READ ONLY"], insert),
        closed("busy", &["/*!80000 SET TRANSACTION READ ONLY */"], insert),
        closed("locks", &["DO GET_LOCK('direct', 30)"], "DO 1"),
        closed("locks", &["CALL take_lock()"], "DO 1"),
        closed("locks", &["HANDLER numbers OPEN"], "DO 1"),
        closed("sql_prepared", &["PREPARE s FROM 'DO 1'"], "EXECUTE s"),
        closed("sql_prepared", &["CALL prepare_sql()"], "DO 1"),
        temporary("CREATE TEMPORARY TABLE scratch (n INT)"),
        temporary("CREATE TEMPORARY TABLE scratch (n INT) ENGINE = MEMORY"),
        temporary("CALL create_temporary()"),
        closed("connection_id", &["SELECT CONNECTION_ID() > 0"], "DO 1"),
        closed(
            "connection_id",
            &["COM_STMT_PREPARE SELECT connection_id () > 0", execute],
            "DO 1",
        ),
        context("USE other"),
        context("SET NAMES latin1"),
        context("SET sql_mode = 'ANSI_QUOTES'"),
        closed("statement_limit", &[&long_text], execute),
        closed("other_state", &["SET insert_id = 77"], "DO 1"),
        closed(
            "other_state",
            &["SET rand_seed1 = 1, rand_seed2 = 2"],
            "SELECT RAND()",
        )
        .with_user("tuner"),
        closed("other_state", &["SET RESOURCE GROUP batch"], "DO 1").with_user("tuner"),
        closed("other_state", &[gtid_next], "DO 1").with_user("tuner"),
        closed(
            "diagnostics",
            &["INSERT INTO writes (id) VALUES (4), (5)"],
            "SELECT ROW_COUNT()",
        ),
        closed(
            "diagnostics",
            &["SELECT * FROM numbers"],
            "SELECT FOUND_ROWS()",
        ),
        closed(
            "diagnostics",
            &["SELECT SQL_CALC_FOUND_ROWS * FROM numbers LIMIT 1"],
            "SELECT FOUND_ROWS()",
        ),
        closed("diagnostics", &["SELECT 1 / 0"], "SHOW WARNINGS"),
        closed("diagnostics", &["SELECT 1 / 0"], "SELECT @@warning_count"),
        closed("stale_kill", &[], "KILL 999999"),
        closed("restore_failed", &["SET PASSWORD = 'changed'"], "DO 1").with_user("rotated"),
        closed(
            "restore_failed",
            &[
                "CREATE TABLE dropped (id INT PRIMARY KEY)",
                "COM_STMT_PREPARE SELECT * FROM dropped",
                "DROP TABLE dropped",
            ],
            execute,
        ),
    ]
}

/// State that is easy to overlook. The proxy may move it or close the session.
fn obscure_sessions() -> Vec<Case> {
    let write = ["DELETE FROM loaded"];
    let read_only = "SET TRANSACTION READ ONLY";
    vec![
        equal_or_closed(&["SET @@transaction_read_only = 1"], &write),
        equal_or_closed(&["CALL set_read_only()"], &write),
        equal_or_closed(&[read_only, "DO 1"], &write),
        equal_or_closed(&[read_only, "COM_PING"], &write),
        equal_or_closed(&[read_only, "SELECT * FROM missing"], &write),
        equal_or_closed(&["SET completion_type = CHAIN", "COMMIT"], &["COM_PING"]),
        equal_or_closed(&["SELECT * FROM missing"], &["SHOW ERRORS"]),
        equal_or_closed(&["SELECT 1 / 0"], &["COM_PING", "SHOW COUNT(*) WARNINGS"]),
        equal_or_closed(
            &["SELECT 1 / 0"],
            &["GET DIAGNOSTICS @n = NUMBER", "SELECT @n"],
        ),
        equal_or_closed(&["SELECT * FROM numbers"], &["DO 1", "SELECT FOUND_ROWS()"]),
        equal_or_closed(
            &["SELECT * FROM numbers"],
            &["DELETE FROM loaded", "SELECT FOUND_ROWS()"],
        ),
        equal_or_closed(
            &[
                "COM_STMT_PREPARE SELECT ROW_COUNT()",
                "INSERT INTO writes (id) VALUES (6), (7)",
            ],
            &["COM_STMT_EXECUTE 0"],
        ),
        equal_or_closed(
            &["COM_STMT_PREPARE SELECT @a := 5", "COM_STMT_EXECUTE 0"],
            &["SELECT @a"],
        ),
        equal_or_closed(
            &["CREATE TEMPORARY TABLE numbers (n INT)"],
            &["SELECT * FROM numbers"],
        ),
        equal_or_closed(
            &["SET sql_auto_is_null = 1", "INSERT INTO serials VALUES ()"],
            &["SELECT * FROM serials WHERE id IS NULL"],
        ),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_move_with_their_state_or_are_closed_and_counted() {
    let cluster = start_cluster(2).await;
    administer(&cluster, 0, "CREATE RESOURCE GROUP batch TYPE = USER").await;
    let proxy = Proxy::start(&cluster).await;
    let mut cases = unmovable_sessions();
    cases.extend(movable_sessions());
    let mut mismatches = check(&cluster, &proxy, 0, Eof::Deprecated, &cases).await;

    reset_schema(&cluster, 1).await;
    let mut cases = obscure_sessions();
    cases.extend(movable_sessions());
    mismatches.extend(check(&cluster, &proxy, 1, Eof::Classic, &cases).await);
    assert_no_mismatches(&mismatches);
}

#[tokio::test(flavor = "multi_thread")]
async fn busy_writers_see_no_error_and_no_write_is_lost_or_repeated() {
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    let is_finished = AtomicBool::new(false);
    let commits = AtomicUsize::new(0);
    let writers = (10..16).map(async |id| {
        let mut client = Client::connect(proxy.port).await;
        let insert = format!("INSERT INTO writes (id) VALUES ({id})");
        client.execute(&insert).await;
        let increment = "UPDATE writes SET connection_id = connection_id + 1 WHERE id = ?";
        let prepare = format!("COM_STMT_PREPARE {increment}");
        client.execute(&prepare).await;
        let execute = format!("COM_STMT_EXECUTE 0 {id}");
        let steps = match id % 3 {
            0 => vec![execute.as_str()],
            1 => vec!["BEGIN", &execute, "COMMIT"],
            _ => vec!["SET autocommit = 0", &execute, "COMMIT"],
        };
        while !is_finished.load(Ordering::SeqCst) {
            for step in &steps {
                client.execute(step).await;
            }
            commits.fetch_add(1, Ordering::SeqCst);
        }
    });
    let switchovers = async {
        for primary in [0, 1, 0, 1] {
            cluster.switch_over(primary, 1 - primary).await;
            let target = commits.load(Ordering::SeqCst) + 50;
            let has_progressed = async || commits.load(Ordering::SeqCst) >= target;
            wait_until("writes", has_progressed).await;
        }
        is_finished.store(true, Ordering::SeqCst);
    };
    tokio::join!(join_all(writers), switchovers);
    let mut client = Client::connect(proxy.port).await;
    let sum = client.row("SELECT SUM(connection_id) FROM writes").await;
    assert_eq!(sum, commits.into_inner().to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_resume_on_the_old_primary_after_an_aborted_switchover() {
    let cluster = start_cluster(2).await;
    let grant = "GRANT SELECT ON performance_schema.* TO tester";
    administer(&cluster, 0, grant).await;
    let proxy = Proxy::start(&cluster).await;
    let mut sessions = Vec::new();
    for (setup, query, expected) in [
        ("SET time_zone = '+02:00'", "SELECT @@time_zone", "+02:00"),
        ("SET @a = 5", "SELECT @a", "5"),
        (
            "SET NAMES latin1, @a = 5",
            "SELECT @@character_set_client",
            "latin1",
        ),
        (
            "SET transaction_isolation = 'READ-COMMITTED'; CALL set_serializable()",
            "BEGIN; SELECT isolation_level FROM performance_schema.events_transactions_current \
             WHERE thread_id = PS_CURRENT_THREAD_ID(); COMMIT",
            "SERIALIZABLE",
        ),
        ("DO GET_LOCK('a', 0)", "SELECT RELEASE_LOCK('a')", "1"),
        (
            "CALL create_temporary()",
            "SELECT COUNT(*) FROM scratch",
            "0",
        ),
        (
            "BEGIN; INSERT INTO writes (id) VALUES (2)",
            "COMMIT; SELECT MAX(id) FROM writes",
            "2",
        ),
    ] {
        let mut client = Client::connect(proxy.port).await;
        client.execute(setup).await;
        sessions.push((client, query, expected));
    }

    // A table lock makes the agent refuse the freeze before it disconnects any client.
    let mut blocker = Client::connect(cluster.instances[0].mysql_port).await;
    blocker.execute("LOCK TABLES loaded WRITE").await;
    cluster.increment_version();
    let reply = cluster.send(0, freeze_command("blocked", 1000)).await;
    assert_refused(&reply.outcome);
    blocker.execute("UNLOCK TABLES").await;
    for (client, query, expected) in &mut sessions {
        assert_eq!(client.row(query).await, *expected, "{query}");
    }

    // A completed freeze disconnects all clients, so the movable session has to log in again.
    cluster.freeze(0).await;
    cluster.enable_writes(0, 1).await;
    let state = sessions[0].0.row("SELECT @@server_id, @@time_zone").await;
    assert_eq!(state, "100,+02:00");
    assert_eq!(sessions[1].0.row("SELECT @a").await, "5");

    // Sessions and logins do not wait forever for a switchover that never ends.
    let impatient = Proxy::start_with(&cluster, None, &["--wait-seconds=2"]).await;
    let mut held = Client::connect(impatient.port).await;
    cluster.freeze(0).await;
    let login = Client::log_in(impatient.port, "tester", Eof::Deprecated);
    let (response, login) = tokio::join!(held.run("DO 1"), login);
    assert_eq!(response, CLOSED);
    let refusal = login.err().unwrap();
    assert!(refusal.starts_with("error "), "{refusal}");
    wait_for_count(&impatient, &closed_total("no_primary"), 1).await;
    wait_for_count(&impatient, &logins_total("no_primary"), 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn crash_closes_sessions_and_logins_wait_for_the_new_primary() {
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    let mut idle = Client::connect(proxy.port).await;
    let mut writing = Client::connect(proxy.port).await;
    writing.execute("BEGIN; DELETE FROM numbers").await;

    cluster.kill_mysqld(0).await;
    wait_for_count(&proxy, "katazuke_proxy_primary_known", 0).await;
    assert!(proxy.is_ready(), "logins must reach the proxy to wait");
    let failover = async {
        wait_for_count(&proxy, WAITING, 1).await;
        cluster.increment_epoch();
        cluster.promote(1, 0).await;
        cluster.enable_writes(1, 0).await;
    };
    let (mut login, ()) = tokio::join!(Client::connect(proxy.port), failover);

    let state = login.row("SELECT @@server_id, COUNT(*) FROM numbers").await;
    assert_eq!(state, "101,5");
    assert_eq!(idle.run("DO 1").await, CLOSED);
    assert_eq!(writing.run("COMMIT").await, CLOSED);
    wait_for_count(&proxy, &closed_total("primary_lost"), 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kill_with_the_handshake_id_reaches_only_its_session_through_any_proxy() {
    let cluster = start_cluster(2).await;
    let (first, second) = tokio::join!(Proxy::start(&cluster), Proxy::start(&cluster));
    let mut victim = Client::connect(first.port).await;
    let mut bystander = Client::connect(second.port).await;
    let mut killer = Client::connect(second.port).await;
    let ids = [victim.id, bystander.id, killer.id];
    assert!(ids.iter().all(|id| id >> 30 == 1), "{ids:?}");
    let unknown = (1 << 30..1 << 31).find(|id| !ids.contains(id)).unwrap();

    for primary in [0, 1] {
        if primary == 1 {
            cluster.switch_over(0, 1).await;
        }
        victim.execute("SEND SELECT SLEEP(600)").await;
        bystander.execute("SEND SELECT SLEEP(601)").await;
        wait_for_sleepers(&cluster, primary, "SELECT SLEEP(600),SELECT SLEEP(601)").await;
        let kill = format!("KILL QUERY {}", victim.id);
        let stranger = Client::log_in(second.port, "stranger", Eof::Deprecated).await;
        assert_eq!(stranger.unwrap().run(&kill).await, "error 1095");
        assert_eq!(killer.run(&format!("KILL {unknown}")).await, "error 1094");

        killer.execute(&kill).await;
        assert_eq!(victim.row("RECEIVE").await, "1");
        wait_for_sleepers(&cluster, primary, "SELECT SLEEP(601)").await;
        let kill = format!("/* same proxy */ kill query {};", bystander.id);
        killer.execute(&kill).await;
        assert_eq!(bystander.row("RECEIVE").await, "1");
    }
    let kill = format!("KILL CONNECTION {}", victim.id);
    killer.execute(&kill).await;
    victim.wait_for_close().await;
    bystander.execute("DO 1").await;
}

/// Waits until exactly these statements are in `SLEEP()`.
async fn wait_for_sleepers(cluster: &Cluster, primary: usize, expected: &str) {
    let mut admin = cluster.admin(primary).await;
    let query = "SELECT IFNULL(GROUP_CONCAT(info ORDER BY info), '') \
                 FROM performance_schema.processlist WHERE state = 'User sleep' AND db = 'main'";
    let mut actual = String::new();
    eventually(WAIT_TIMEOUT, async || {
        actual = admin.value(query).await;
        actual == expected
    })
    .await;
    assert_eq!(actual, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_closes_sessions_between_transactions() {
    let cluster = start_cluster(1).await;
    let limits = ["--drain-delay-seconds=3", "--drain-seconds=600"];
    let mut proxy = Proxy::start_with(&cluster, None, &limits).await;
    let mut idle = Client::connect(proxy.port).await;
    let mut writing = Client::connect(proxy.port).await;
    writing.execute("BEGIN; DELETE FROM numbers").await;

    proxy.signal(Signal::SIGTERM);
    assert!(eventually(WAIT_TIMEOUT, async || !proxy.is_ready()).await);
    let mut late = Client::connect(proxy.port).await;
    idle.wait_for_close().await;
    late.wait_for_close().await;
    wait_for_count(&proxy, &closed_total("drain"), 2).await;
    let login = Client::log_in(proxy.port, "tester", Eof::Deprecated).await;
    assert!(login.is_err(), "a draining proxy accepted a login");
    writing.execute("INSERT INTO numbers VALUES (9)").await;
    writing.execute("COMMIT").await;
    writing.wait_for_close().await;
    assert!(proxy.wait_for_exit().await.success());

    // A transaction that outlasts the limit is rolled back.
    let limits = ["--drain-delay-seconds=0", "--drain-seconds=1"];
    let mut proxy = Proxy::start_with(&cluster, None, &limits).await;
    let mut writing = Client::connect(proxy.port).await;
    writing.execute("BEGIN; DELETE FROM numbers").await;
    proxy.signal(Signal::SIGTERM);
    assert!(proxy.wait_for_exit().await.success());
    assert_eq!(writing.run("COMMIT").await, CLOSED);
    let mut direct = Client::connect(cluster.instances[0].mysql_port).await;
    assert_eq!(direct.row("SELECT SUM(n) FROM numbers").await, "9");
}
