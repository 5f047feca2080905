//! Seeded statement sequences get the same responses through the proxy, with switchovers in between,
//! as directly without any, unless the proxy closes the connection.

use std::fmt::Write;

use differential::seeds_from_environment;
use fastrand::Rng;
use futures::future::join_all;

use super::{
    administer, assert_no_mismatches,
    cases::run_steps,
    client::{CLOSED, Client, Eof},
    start_cluster,
    variables::VALUES,
};
use crate::tier::{Cluster, proxy::Proxy};

const SESSIONS: usize = 36;
/// A switchover separates consecutive rounds.
const ROUNDS: usize = 5;
const STEPS_PER_ROUND: usize = 25;

// In these templates, `$` is the number of the session, `#` a random digit and `%` a value of a
// random type.

const DATA: &[&str] = &[
    "INSERT INTO main.t$ VALUES (#, #)",
    "INSERT IGNORE INTO main.t$ VALUES (#, 1000), (1#, #)",
    "INSERT INTO main.t$ VALUES (#, #) ON DUPLICATE KEY UPDATE v = LAST_INSERT_ID(v + 1)",
    "UPDATE t$ SET v = v + # WHERE id > #",
    "UPDATE main.t$ SET v = 1000 WHERE id = #",
    "DELETE FROM main.t$ WHERE id = #",
    // A replica does not learn of the AUTO_INCREMENT values that a rollback discards.
    "COMMIT; INSERT INTO main.serial$ VALUES (); COMMIT",
    "SELECT * FROM t$ ORDER BY id",
    "SELECT SQL_CALC_FOUND_ROWS * FROM main.t$ ORDER BY id LIMIT 1",
    "SELECT # / 0, CAST('#x' AS SIGNED), 1 / 3",
    "SELECT * FROM missing",
    "SELEC #",
    "SELECT \"v\", 'a' = 'A', 'a\\\\b', 1 || 0 FROM main.t$ ORDER BY id",
    "CALL main.two_results()",
    "CALL main.fail_late()",
    "CALL main.use_cursor()",
    "CALL main.use_temporary()",
    "DELETE FROM main.mine$ WHERE id > #",
    "DO LAST_INSERT_ID(#)",
    "COM_PING",
    "BEGIN",
    "START TRANSACTION READ ONLY",
    "COMMIT",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT s",
    "ROLLBACK TO s",
];
const OBSERVATIONS: &[&str] = &[
    "SELECT ROW_COUNT()",
    "SELECT FOUND_ROWS()",
    "SELECT LAST_INSERT_ID()",
    "SHOW WARNINGS",
    "SELECT @@warning_count, @@error_count",
    "SELECT @a, @b, @selected, @tenant, @item, @updates",
    "SELECT JSON_ARRAY(@a, @b), IFNULL(@a, 1) / 3, @b - 6",
    // A NULL string that replaces a number gets the connection's collation from when the number was
    // assigned. mysqld does not show that beforehand, so it cannot move.
    "SELECT IF(@a IS NULL, NULL, COLLATION(@a)), IF(@b IS NULL, NULL, COLLATION(@b))",
    "SELECT * FROM main.mine$ ORDER BY id",
    "SELECT * FROM main.settings",
    "SELECT IS_FREE_LOCK('lock$')",
    "SELECT DATABASE(), CURRENT_ROLE(), FROM_UNIXTIME(86400), IF(NOW() < '2002-01-01', NOW(), 0)",
    "SELECT @@sql_mode, @@collation_connection, @@character_set_results, @@autocommit LIMIT 1",
    "SELECT @@transaction_isolation, @@group_concat_max_len, @@foreign_key_checks LIMIT 1",
];
const VARIABLES: &[&str] = &[
    "SET time_zone = '+0#:00'",
    "SET autocommit = 0",
    "SET autocommit = 1",
    "SET sql_select_limit = 1 + #",
    "SET sql_select_limit = DEFAULT",
    "SET group_concat_max_len = #, foreign_key_checks = 0",
    "SET timestamp = 100000000#",
    "SET timestamp = DEFAULT",
    "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
    "SET ROLE reader",
    "SET ROLE NONE",
    "CALL main.set_variables()",
];
const USER_VARIABLES: &[&str] = &[
    "SET @a = %",
    "SET @a = %, @b = %",
    "SELECT @b := %",
    "SELECT % INTO @a",
    "SET @a = NULL",
    "SET @b = @a",
    "CALL main.select_into()",
    "CALL main.double_it(#, @b)",
    "CALL main.enter(#)",
];
/// The views and routines that all sessions share.
const PROGRAMS: &str = "USE main;
CREATE PROCEDURE enter(tenant INT) SET @tenant = tenant;
CREATE FUNCTION tenant() RETURNS INT NO SQL RETURN @tenant;
CREATE VIEW settings AS SELECT tenant(), LAST_INSERT_ID(), FROM_UNIXTIME(86400);
";
/// These change the meaning of a statement's text.
const CONTEXT: &[&str] = &[
    "USE main",
    "COM_INIT_DB main",
    "USE other",
    "SET NAMES latin1",
    "SET NAMES utf8mb4 COLLATE utf8mb4_bin",
    "SET sql_mode = 'ANSI'",
    "SET sql_mode = 'NO_BACKSLASH_ESCAPES'",
    "SET sql_mode = DEFAULT",
];
const PREPARED: &[&str] = &[
    "SELECT id, \"v\" FROM main.t$ WHERE id > ? ORDER BY id",
    "INSERT INTO t$ VALUES (?, ?)",
    "UPDATE main.t$ SET v = v + 1 WHERE id < ?",
    "CALL main.double_it(?, ?)",
    "SELECT LAST_INSERT_ID(), DATABASE()",
];
/// State that cannot move, and the statements that use or end it. No table is locked for writing,
/// because that blocks a switchover.
const PINS: &[&str] = &[
    "CALL main.set_read_only()",
    "DO GET_LOCK('lock$', 30)",
    "SELECT RELEASE_ALL_LOCKS()",
    "LOCK TABLES main.t$ READ",
    "UNLOCK TABLES",
    "CREATE TEMPORARY TABLE main.t$ (id INT PRIMARY KEY, v TINYINT)",
    "DROP TEMPORARY TABLE main.t$",
    "PREPARE s FROM 'SELECT #'",
    "EXECUTE s",
    "DEALLOCATE PREPARE s",
    "SET TRANSACTION READ ONLY",
    "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    /// Movable: changes its context, but prepares nothing.
    Text,
    /// Movable: prepares statements in a fixed context.
    Prepared,
    /// Does everything, and is reset at the end of each round like a connection in a pool.
    Pooled,
    /// Does everything, and meets the switchover in any state.
    Careless,
}

struct Generator {
    rng: Rng,
    session: usize,
    style: Style,
    prepared: usize,
    open_statements: Vec<usize>,
}

impl Generator {
    fn script(seed: u64, session: usize) -> Vec<Vec<String>> {
        let style = match session % 6 {
            0 => Style::Text,
            1 => Style::Prepared,
            2 => Style::Pooled,
            _ => Style::Careless,
        };
        let mut generator = Self {
            rng: Rng::with_seed(seed),
            session,
            style,
            prepared: 0,
            open_statements: Vec::new(),
        };
        (0..ROUNDS).map(|_| generator.round()).collect()
    }

    fn round(&mut self) -> Vec<String> {
        let mut steps = Vec::new();
        if self.style != Style::Careless {
            // Replaces the diagnostics, which do not move.
            steps.push("SELECT n FROM main.numbers LIMIT 2".to_owned());
        }
        steps.extend((0..STEPS_PER_ROUND).map(|_| self.step()));
        match self.style {
            Style::Text | Style::Prepared => steps.push("COMMIT".to_owned()),
            Style::Pooled => {
                self.open_statements.clear();
                steps.push("COM_RESET_CONNECTION".to_owned());
            }
            Style::Careless => {
                // Otherwise most sessions would be closed for their transaction alone.
                if self.rng.u8(..4) > 0 {
                    steps.push("COMMIT; SET autocommit = 1".to_owned());
                }
                steps.push(self.step());
            }
        }
        steps
    }

    fn step(&mut self) -> String {
        let is_fixed = self.style == Style::Prepared && self.prepared > 0;
        match (self.rng.u8(..100), self.style) {
            (0..15, Style::Pooled) | (0..3, Style::Careless) => self.expand(PINS),
            (15..21, _) if !is_fixed => self.expand(CONTEXT),
            (21..41, Style::Prepared | Style::Pooled) => self.statement_step(),
            (21..31, Style::Careless) if self.session % 6 == 3 => self.statement_step(),
            (41..51, _) => self.expand(VARIABLES),
            (51..76, _) => self.expand(OBSERVATIONS),
            (3..15, _) => self.expand(USER_VARIABLES),
            _ => self.expand(DATA),
        }
    }

    fn statement_step(&mut self) -> String {
        if self.open_statements.is_empty() || self.rng.u8(..5) == 0 {
            self.open_statements.push(self.prepared);
            self.prepared += 1;
            return format!("COM_STMT_PREPARE {}", self.expand(PREPARED));
        }
        let index = self.rng.usize(..self.open_statements.len());
        if self.rng.u8(..8) == 0 {
            return format!("COM_STMT_CLOSE {}", self.open_statements.remove(index));
        }
        let statement = self.open_statements[index];
        format!("COM_STMT_EXECUTE {statement} {}", self.rng.u8(..20))
    }

    fn expand(&mut self, templates: &[&str]) -> String {
        let template = templates[self.rng.usize(..templates.len())];
        let step = template.replace('$', &self.session.to_string());
        let step = step.replace('%', VALUES[self.rng.usize(..VALUES.len())]);
        step.chars()
            .map(|it| if it == '#' { self.rng.digit(10) } else { it })
            .collect()
    }
}

/// What one session saw, and its tables at the end.
#[derive(Default)]
struct Transcript {
    responses: Vec<String>,
    tables: String,
}

impl Transcript {
    fn is_closed(&self) -> bool {
        self.responses.last().is_some_and(|last| last == CLOSED)
    }
}

/// Runs the scripts on new tables, and calls `between_rounds` with the number of the finished round.
async fn run(
    cluster: &Cluster,
    port: u16,
    scripts: &[Vec<Vec<String>>],
    between_rounds: impl AsyncFn(usize),
) -> Vec<Transcript> {
    let mut tables = "USE main;\n".to_owned();
    let mut sessions = Vec::new();
    for n in 0..scripts.len() {
        writeln!(
            tables,
            "DROP TABLE IF EXISTS t{n}, serial{n};\n\
             CREATE TABLE t{n} (id INT PRIMARY KEY, v TINYINT);\n\
             CREATE TABLE serial{n} (id INT PRIMARY KEY AUTO_INCREMENT);\n\
             CREATE OR REPLACE VIEW mine{n} AS SELECT * FROM t{n} WHERE v >= tenant();\n\
             CREATE TRIGGER inserted{n} AFTER INSERT ON t{n} FOR EACH ROW SET @item = NEW.id * 0.25;\n\
             CREATE TRIGGER updated{n} AFTER UPDATE ON t{n} FOR EACH ROW \
             SET @updates = CAST(IFNULL(@updates, 0) + 1 AS SIGNED);"
        )
        .unwrap();
        let eof = [Eof::Classic, Eof::Deprecated][n / 6 % 2];
        let client = Client::log_in(port, "tester", eof).await.unwrap();
        sessions.push((client, Transcript::default()));
    }
    administer(cluster, 0, &tables).await;
    for round in 0..ROUNDS {
        if round > 0 {
            between_rounds(round - 1).await;
        }
        let sessions = sessions.iter_mut().zip(scripts);
        join_all(sessions.map(async |((client, transcript), script)| {
            if !transcript.is_closed() {
                let responses = run_steps(client, &script[round]).await;
                transcript.responses.extend(responses);
            }
        }))
        .await;
    }
    let mut transcripts: Vec<_> = sessions.into_iter().map(|(_, it)| it).collect();
    let mut reader = Client::connect(port).await;
    for (n, transcript) in transcripts.iter_mut().enumerate() {
        let query = format!("TABLE t{n} ORDER BY id; TABLE serial{n} ORDER BY id");
        transcript.tables = reader.execute(&query).await;
    }
    transcripts
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_are_equal_or_the_connection_is_closed() {
    let cluster = start_cluster(2).await;
    administer(&cluster, 0, PROGRAMS).await;
    let proxy = Proxy::start(&cluster).await;
    for seed in seeds_from_environment(1..=2).unwrap() {
        eprintln!("KATAZUKE_SEEDS={seed}");
        compare(&cluster, &proxy, seed).await;
    }
}

/// Begins and ends with instance 0 as the primary.
async fn compare(cluster: &Cluster, proxy: &Proxy, seed: u64) {
    let mut rng = Rng::with_seed(seed);
    let scripts: Vec<_> = (0..SESSIONS)
        .map(|session| Generator::script(rng.u64(..), session))
        .collect();
    let port = cluster.instances[0].mysql_port;
    let direct = run(cluster, port, &scripts, async |_| {}).await;
    assert!(!direct.iter().any(Transcript::is_closed));
    let switch_over = async |round| cluster.switch_over(round % 2, 1 - round % 2).await;
    let proxied = run(cluster, proxy.port, &scripts, switch_over).await;

    let mut mismatches = Vec::new();
    for (session, (expected, actual)) in direct.iter().zip(&proxied).enumerate() {
        let script = &scripts[session];
        let mut pairs = expected.responses.iter().zip(&actual.responses);
        match pairs.position(|(expected, actual)| expected != actual) {
            Some(step) if actual.responses[step] == CLOSED && step >= script[0].len() => {}
            Some(step) => {
                let steps = script.join(&"SWITCHOVER".to_owned());
                let numbered = steps.iter().enumerate();
                let (end, _) = numbered
                    .filter(|it| it.1 != "SWITCHOVER")
                    .nth(step)
                    .unwrap();
                mismatches.push(format!(
                    "session {session}: {:?}\n  expected {}\n  actual   {}",
                    &steps[..=end],
                    expected.responses[step],
                    actual.responses[step]
                ));
            }
            None if expected.tables == actual.tables => {}
            None => mismatches.push(format!(
                "tables of session {session}\n  expected {}\n  actual   {}",
                expected.tables, actual.tables
            )),
        }
    }
    assert_no_mismatches(&mismatches);
    let survivors = proxied.iter().filter(|it| !it.is_closed()).count();
    eprintln!("{survivors} of {SESSIONS} sessions survived all switchovers");
    // Half of the sessions are movable by construction.
    assert!((SESSIONS * 2 / 5..SESSIONS).contains(&survivors));
}
