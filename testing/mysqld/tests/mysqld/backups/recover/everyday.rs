//! Common mistakes on a database that has moved on since.

use std::cell::RefCell;

use super::{Incident, assert_like_twin, causes, mistake, numbers, on_both, rows, summary};
use crate::backups::{assert_contains, search::search};
use crate::tier::{recover::AdminClient, sql::Sql};

#[tokio::test(flavor = "multi_thread")]
async fn the_first_command_undoes_only_the_outlier() {
    let schema = format!(
        "CREATE TABLE prices (id INT PRIMARY KEY, v INT, stock INT);
         INSERT INTO prices SELECT i, i, 0 FROM {}",
        numbers(900)
    );
    let mut it = Incident::start(&[], &schema).await;
    let mut expected = Vec::new();
    for id in 501..=530 {
        let routine = format!("UPDATE prices SET v=v+1 WHERE id={id}");
        on_both(&mut it.client, &routine).await;
        if id == 510 {
            expected.push(mistake(&mut it.client, "UPDATE prices SET v=0 WHERE id<=300").await);
        }
    }
    // The last batch has one row, like the routine writes.
    let batch = "UPDATE prices SET stock=9 WHERE id>699 AND stock=0 LIMIT 100;".repeat(3);
    expected.push(mistake(&mut it.client, batch.trim_end_matches(';')).await);
    it.archiver.wait_for_round().await;
    let found = search(&it.backups, &["--table=shop.prices", "--kind=update"]).await;
    let mut found: recovery::search::Report = serde_json::from_value(found).unwrap();
    for group in &mut found.groups {
        group.recover_command = group.gtids.as_ref().map(|it| format!("--gtid {it}"));
    }
    let text = found.to_text();
    let offered = text.lines().filter_map(|it| it.strip_prefix("  --gtid "));
    let offered: Vec<gtid::GtidSet> = offered.map(|it| it.parse().unwrap()).collect();
    assert_eq!(offered.get(..2), Some(&expected[..]), "{text}");
    assert_contains(&text, &["may be routine"]);

    it.save(&offered[0].union(&offered[1]), "r").await;
    assert_eq!(summary(&it.apply("r", &[]).await), ["prices 0/501/501"]);
    assert_like_twin(&mut it.client, "*", &["prices"]).await;

    // The saved rows of a recovery are not saved again.
    let saved =
        "CREATE DATABASE katazuke_recovery_0; RENAME TABLE r.prices TO katazuke_recovery_0.t";
    it.client.run(saved).await;
    let gtids = mistake(&mut it.client, "DELETE FROM katazuke_recovery_0.t").await;
    it.save(&gtids, "again").await;
    assert_contains(
        &it.apply("again", &[]).await.omissions.concat(),
        &["to a recovery"],
    );
}

const TEAMS: &str = "CREATE TABLE teams (id INT PRIMARY KEY, name TEXT);
    CREATE TABLE users (id INT PRIMARY KEY, team INT, mail CHAR(9) UNIQUE,
      FOREIGN KEY (team) REFERENCES teams (id));
    CREATE TABLE orders (id INT PRIMARY KEY, user INT, FOREIGN KEY (user) REFERENCES users (id))";

#[tokio::test(flavor = "multi_thread")]
async fn the_orders_of_a_user_who_has_registered_again_are_conflicts() {
    let schema = format!(
        "{TEAMS}; INSERT INTO teams VALUES (1, 't'); INSERT INTO users VALUES (1, 1, 'a'), (2, 1, 'b');
         INSERT INTO orders VALUES (1, 1), (2, 1), (3, 2);
         SET foreign_key_checks=0; INSERT INTO orders VALUES (4, 77); SET foreign_key_checks=1"
    );
    let mut it = Incident::start(&[], &schema).await;
    let gtids = mistake(&mut it.client, "DROP TABLE orders, users, teams").await;
    let later = format!("{TEAMS}; INSERT INTO users VALUES (9, NULL, 'a')");
    it.client.run(later).await;
    it.save(&gtids, "r").await;
    // The order 4 had no parent before either.
    let expected = ["orders 4/0/2 1 2", "teams 1/0/1", "users 2/0/1 1"];
    for flags in [&[][..], &["--by-value"]] {
        let report = it.apply("r", flags).await;
        assert_eq!(summary(&report), expected);
        assert_eq!(
            causes(&report),
            ["orders ParentMissing 2", "users Constraint 1"]
        );
    }
    it.client.run("UPDATE users SET mail='c' WHERE id=9").await;
    it.apply("r", &[]).await;
    assert_like_twin(&mut it.client, "*", &["orders"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_keeps_the_later_changes_of_other_columns() {
    let schema = format!(
        "CREATE TABLE users (id INT PRIMARY KEY, virt INT AS (id), `plän\"` TEXT, seen INT, f FLOAT,
           at TIMESTAMP DEFAULT '2020-01-01' ON UPDATE CURRENT_TIMESTAMP);
         INSERT INTO users (id, `plän\"`, seen, f) SELECT i, i, 0, 12345.67 FROM {}",
        numbers(53)
    );
    let mut it = Incident::start(&[], &schema).await;
    let bad = "SET timestamp=1700000000; UPDATE users SET `plän\"`='free'";
    let gtids = mistake(&mut it.client, bad).await;
    let later = "SET timestamp=1700000100; UPDATE users SET seen=1 WHERE id<=10;
        ALTER TABLE users ADD extra INT AFTER id;
        SET binlog_row_image=MINIMAL; UPDATE users SET seen=2, extra=1 WHERE id BETWEEN 11 AND 20;
        SET binlog_row_image=FULL; UPDATE users SET `plän\"`='gold' WHERE id IN (51, 52);
        UPDATE users SET `plän\"`='free' WHERE id=52; DELETE FROM users WHERE id=53";
    on_both(&mut it.client, later).await;
    it.save(&gtids, "r").await;
    let plain = it.apply("r", &[]).await;
    let merged = it.apply("r", &["--merge"]).await;
    assert_eq!(plain.tables[0].restored, 30);
    assert_eq!(merged.tables[0].restored, 50);
    assert_eq!(causes(&plain), ["users Mergeable 20", "users Written 3"]);
    assert_eq!(summary(&merged), ["users 0/53/50 51 52 53"]);
    assert_eq!(merged.tables[0].merged, 20);
    assert_like_twin(&mut it.client, "*", &["users"]).await;
    let marked = "SELECT MAX(id), COUNT(*) FROM r.users WHERE katazuke_merged";
    assert_eq!(rows(&mut it.client, marked).await, [["20", "20"]]);
    assert_eq!(it.apply("r", &["--merge"]).await, merged);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_can_keep_a_timestamp_that_the_application_sets() {
    let schema = format!(
        "CREATE TABLE users (id INT PRIMARY KEY, plan TEXT, ends DATETIME, seen INT, `up``dated\"At` DATETIME(3));
         INSERT INTO users SELECT i, i, '2030-01-01', 0, '2020-01-01' FROM {};
         UPDATE users SET plan='free', ends=NULL WHERE id=11",
        numbers(14)
    );
    let mut it = Incident::start(&[], &schema).await;
    let update =
        |values, day| format!("UPDATE users SET {values}, `up``dated\"At`='2026-01-0{day}'");
    // In the row 11, it changes only the timestamp.
    let gtids = mistake(&mut it.client, &update("plan='free', ends=NULL", 1)).await;
    let later = [
        update("seen=1", 2) + " WHERE id<=13",
        // Its value is again that of the mistake, so only the binary log shows the write.
        update("plan='gold'", 3) + " WHERE id=13",
        update("plan='free'", 4) + " WHERE id=13",
    ];
    on_both(&mut it.client, &later.join(";")).await;
    it.save(&gtids, "r").await;
    let merged = it.apply("r", &["--merge"]).await;
    assert_eq!(causes(&merged), ["users Written 13"]);
    let column = merged.tables[0].later_timestamp.as_ref().unwrap();
    assert_eq!(column, "up`dated\"At");
    let kept = it
        .apply("r", &["--merge", &format!("--keep-column={column}")])
        .await;
    assert_eq!(summary(&kept), ["users 0/14/13 13"]);
    assert_eq!(
        (kept.tables[0].merged, &kept.tables[0].later_timestamp),
        (12, &None)
    );
    let query =
        "SELECT id, plan, ends IS NULL, seen, DATE(`up``dated\"At`) FROM shop.users WHERE id>=11";
    let actual = rows(&mut it.client, query).await;
    let expected = [
        ["11", "'free'", "1", "1", "'2026-01-02'"],
        ["12", "'12'", "0", "1", "'2026-01-02'"],
        ["13", "'free'", "1", "1", "'2026-01-04'"],
        ["14", "'14'", "0", "0", "'2020-01-01'"],
    ];
    assert_eq!(actual, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kept_column_goes_back_where_it_has_no_later_value() {
    let schema = format!(
        "CREATE TABLE users (id INT PRIMARY KEY, ends DATE, seen INT);
         INSERT INTO users SELECT i, '2030-01-01', 0 FROM {}",
        numbers(3)
    );
    let mut it = Incident::start(&[], &schema).await;
    let gtids = mistake(&mut it.client, "UPDATE users SET ends=NULL").await;
    let later = "UPDATE users SET seen=1 WHERE id=1; UPDATE users SET ends='2031-01-01' WHERE id=2";
    on_both(&mut it.client, later).await;
    it.save(&gtids, "r").await;
    let kept = it.apply("r", &["--merge", "--keep-column=ends"]).await;
    assert_eq!((kept.tables[0].restored, kept.tables[0].merged), (3, 2));
    assert_like_twin(&mut it.client, "*", &["users"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_refer_to_each_other_go_back_together_despite_interruptions() {
    let schema = format!(
        "CREATE TABLE users (id INT PRIMARY KEY, address INT, mail INT UNIQUE);
         CREATE TABLE addresses (id INT PRIMARY KEY, user INT NOT NULL,
           FOREIGN KEY (user) REFERENCES users (id) ON DELETE CASCADE);
         INSERT INTO users SELECT i, i, i FROM {}; INSERT INTO addresses SELECT i, 1 + (i-1) % 10 FROM {};
         ALTER TABLE users ADD FOREIGN KEY (address) REFERENCES addresses (id) ON DELETE SET NULL",
        numbers(10),
        numbers(20)
    );
    let mut it = Incident::start(&[], &schema).await;
    let gtids = mistake(&mut it.client, "DELETE FROM users").await;
    // This keeps the user 10 out, and with it two addresses.
    it.client
        .run("INSERT INTO users VALUES (99, NULL, 10)")
        .await;
    it.save(&gtids, "r").await;
    let orphans =
        "SELECT id FROM shop.users WHERE id<99 AND address NOT IN (SELECT id FROM shop.addresses)
        UNION SELECT id FROM shop.addresses WHERE user NOT IN (SELECT id FROM shop.users)";
    let (seen, mut interruptions) = (RefCell::default(), 0);
    let primary = AdminClient {
        instance: &it.cluster.instances[0],
        interrupted: Some(&seen),
    };
    let report = loop {
        let result = it.backups.apply(&primary, "r").await;
        assert_eq!(rows(&mut it.client, orphans).await.len(), 0);
        interruptions += 1;
        match result {
            Ok(report) => break report,
            Err(error) => assert_eq!(seen.borrow().len(), interruptions, "{error}"),
        }
    };
    assert_eq!(
        summary(&report),
        ["addresses 20/0/18 10 20", "users 10/0/9 10"]
    );
    it.client.run("DELETE FROM users WHERE id=99").await;
    it.apply("r", &[]).await;
    assert_like_twin(&mut it.client, "*", &["users", "addresses"]).await;
}

/// A table's name, the mistake, what happens later, and the result. `$` stands for the name.
const ALTERED: [[&str; 4]; 19] = [
    ["insert_trigger", "UPDATE $ SET v=NULL", "CREATE TRIGGER $ BEFORE INSERT ON $ FOR EACH ROW SET NEW.v='x'", "0/2/2"],
    ["update_trigger", "DELETE FROM $", "CREATE TRIGGER $ BEFORE UPDATE ON $ FOR EACH ROW SET NEW.v='x'", "3/0/3"],
    ["appended", "DELETE FROM $", "ALTER TABLE $ ADD COLUMN note TEXT", "3/0/3"],
    [
        "defaults",
        "DELETE FROM $",
        "ALTER TABLE $ ADD a INT NOT NULL, ADD b ENUM('x', 'y') NOT NULL FIRST, ADD j JSON NOT NULL,
           ADD (c DECIMAL(5,2) DEFAULT -1.5, d TEXT DEFAULT ('é')), ADD g INT AS (id + 1) STORED,
           ADD t TIMESTAMP NULL DEFAULT '2020-01-01', ADD INDEX (a)",
        "3/0/3",
    ],
    [
        "default_dropped",
        "DELETE FROM $",
        "ALTER TABLE $ ADD c CHAR(9) DEFAULT 'it''s' NOT NULL; ALTER TABLE $ ALTER COLUMN c DROP DEFAULT",
        "3/0/3",
    ],
    ["widened", "UPDATE $ SET v='x'", "ALTER TABLE $ MODIFY v VARCHAR(300), MODIFY id BIGINT", "0/3/3"],
    ["column_dropped", "DELETE FROM $", "ALTER TABLE $ DROP v", "3/0/3"],
    ["referring", "DELETE FROM $", "ALTER TABLE $ ADD p INT, ADD FOREIGN KEY (p) REFERENCES appended (id)", "3/0/3"],
    ["mixed", "DELETE FROM $ WHERE id=1; UPDATE $ SET v='x'", "CREATE TRIGGER $ AFTER INSERT ON $ FOR EACH ROW DO 0", "1/2/2 it has an INSERT trigger"],
    ["stamped", "DELETE FROM $", "ALTER TABLE $ ADD t TIMESTAMP DEFAULT '2030-01-01'; ALTER TABLE $ ALTER t DROP DEFAULT", "3/0/0 a column was added"],
    ["reordered", "DROP TABLE $", "CREATE TABLE $ (v VARCHAR(9), id INT PRIMARY KEY)", "3/0/0 it was created again with its columns in another order"],
    ["extended", "DROP TABLE $", "CREATE TABLE $ (id INT PRIMARY KEY, v VARCHAR(9), c INT NOT NULL)", "3/0/0 a column was added"],
    ["now", "DELETE FROM $", "ALTER TABLE $ ADD t DATETIME DEFAULT NOW()", "3/0/0 a column was added"],
    ["backfilled", "DELETE FROM $", "ALTER TABLE $ ADD c INT; ALTER TABLE $ MODIFY c INT NOT NULL", "3/0/0 a column was added"],
    ["required", "DELETE FROM $", "ALTER TABLE $ MODIFY v VARCHAR(9) NOT NULL", "3/0/2 3"],
    ["shortened", "DELETE FROM $", "ALTER TABLE $ MODIFY v VARCHAR(8)", "3/0/0 its engine"],
    ["renamed", "DELETE FROM $", "ALTER TABLE $ RENAME COLUMN v TO w", "3/0/0 its engine"],
    ["replaced", "DELETE FROM $", "ALTER TABLE $ DROP v; ALTER TABLE $ ADD v VARCHAR(9)", "3/0/0 1 2 3"],
    ["key_moved", "DELETE FROM $", "ALTER TABLE $ ADD c INT FIRST; INSERT INTO $ VALUES (7, 8, '')", "3/0/0 1 2 3"],
];
/// The leading cases, whose rows all go back.
const EXACT: usize = 8;

#[tokio::test(flavor = "multi_thread")]
async fn a_later_definition_holds_back_only_the_rows_that_it_can_harm() {
    let schema = "CREATE TABLE $ (id INT PRIMARY KEY, v VARCHAR(9));
        INSERT INTO $ VALUES (1, 'a'), (2, '123456789'), (3, NULL)";
    let script = |text: &dyn Fn([&'static str; 4]) -> &'static str, count: usize| {
        let all = ALTERED.iter().take(count);
        let all: Vec<String> = all.map(|it| text(*it).replace('$', it[0])).collect();
        all.join(";")
    };
    let mut it = Incident::start(&[], &script(&|_| schema, ALTERED.len())).await;
    let gtids = mistake(&mut it.client, &script(&|it| it[1], ALTERED.len())).await;
    it.client.run(script(&|it| it[2], ALTERED.len())).await;
    let twin = format!("USE twin; {}", script(&|it| it[2], EXACT));
    it.client.run(twin).await;
    it.save(&gtids, "r").await;
    let mut expected = ALTERED.map(|[name, .., result]| format!("{name} {result}"));
    expected.sort();
    assert_eq!(summary(&it.apply("r", &[]).await), expected);
    assert_like_twin(&mut it.client, "*", &ALTERED.map(|it| it[0])[..EXACT]).await;

    it.client.run("DROP TRIGGER shop.mixed").await;
    let overridden = summary(&it.apply("r", &["--by-value"]).await).join(";");
    let results = [
        "mixed 1/2/3",
        "now 3/0/3",
        "renamed 3/0/0",
        "required 3/0/2",
    ];
    assert_contains(&overridden, &results);
}

/// A table's name, its key, the mistake, and how the added column `currency` is filled.
const FILLED: [[&str; 4]; 6] = [
    [
        "updated",
        "PRIMARY KEY",
        "DELETE FROM $ WHERE id=1",
        "UPDATE $ SET currency='JPY' WHERE country='JP'",
    ],
    [
        "renumbered",
        "PRIMARY KEY",
        "DELETE FROM $ WHERE id=1",
        "UPDATE $ SET currency='JPY', id=7",
    ],
    [
        "keyless",
        "",
        "DELETE FROM $ WHERE id=1",
        "UPDATE $ SET currency='JPY'",
    ],
    [
        "replaced",
        "PRIMARY KEY",
        "DELETE FROM $ WHERE id=1",
        "BEGIN; DELETE FROM $; INSERT INTO $ VALUES (2, 'JPY', 'JP'); COMMIT",
    ],
    [
        "dropped",
        "PRIMARY KEY",
        "DROP TABLE $",
        "INSERT INTO $ (id) VALUES (7); UPDATE $ SET currency='JPY'",
    ],
    [
        "unfilled",
        "PRIMARY KEY",
        "DELETE FROM $ WHERE id=1",
        "UPDATE $ SET country='PT'; INSERT INTO $ VALUES (7, 'EUR', 'PT')",
    ],
];

#[tokio::test(flavor = "multi_thread")]
async fn a_row_stays_behind_if_an_added_column_was_filled() {
    let script = |text: &dyn Fn([&str; 4]) -> String| {
        FILLED.map(|it| text(it).replace('$', it[0])).join(";")
    };
    let create =
        |key: &str| format!("CREATE TABLE IF NOT EXISTS $ (id INT {key}, country CHAR(2))");
    let rows = "INSERT INTO $ VALUES (1, 'JP'), (2, 'JP')";
    let schema = script(&|it| format!("{}; {rows}", create(it[1])));
    let mut it = Incident::start(&[], &schema).await;
    let gtids = mistake(&mut it.client, &script(&|it| it[2].to_owned())).await;
    let add = "ALTER TABLE $ ADD Currency CHAR(3) DEFAULT 'USD' AFTER id";
    let later = script(&|it| format!("{}; {add}; {}", create(it[1]), it[3]));
    it.client.run(later).await;
    it.save(&gtids, "r").await;
    let report = it.apply("r", &[]).await;
    let expected = [
        "dropped 2/0/0 a column was added",
        "keyless 1/0/0 a column was added",
        "renumbered 1/0/0 a column was added",
        "replaced 1/0/0 a column was added",
        "unfilled 1/0/1",
        "updated 1/0/0 a column was added",
    ];
    assert_eq!(summary(&report), expected);
    for refusal in report.tables.iter().filter_map(|it| it.refusal.as_ref()) {
        assert_contains(refusal, &["`Currency`"]);
    }
    // No row shows that a statement which matched none would have filled the column.
    let restored = report.tables.iter().find(|it| it.restored > 0).unwrap();
    assert_eq!(restored.added_columns, ["`Currency`"]);
    let overridden = summary(&it.apply("r", &["--by-value"]).await).join(";");
    assert_contains(&overridden, &["updated 1/0/1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_rows_without_a_key_go_back_once() {
    let mut schema = String::new();
    for table in ["quiet", "busy", "updated"] {
        let rows = numbers(20);
        schema.extend([format!(
            "CREATE TABLE {table} (a INT, b INT, note TEXT);
             INSERT INTO {table} SELECT i DIV 2, NULLIF(i DIV 2, 3), '' FROM {rows};"
        )]);
    }
    schema.push_str("CREATE TABLE codes (code CHAR UNIQUE); INSERT INTO codes VALUES ('a'), ('b')");
    let mut it = Incident::start(&[], &schema).await;
    let bad = "DELETE FROM quiet; DELETE FROM busy; UPDATE updated SET a=0; DELETE FROM codes";
    let gtids = mistake(&mut it.client, bad).await;
    let later =
        "INSERT INTO busy VALUES (3, NULL, 'again'), (3, 4, ''); INSERT INTO codes VALUES ('z')";
    it.client.run(later).await;
    it.save(&gtids, "r").await;
    let expected = [
        "busy 20/0/18 3/ 3/",
        "codes 2/0/0 a b",
        "quiet 20/0/20",
        "updated 19/0/0 it has no primary key",
    ];
    for flags in [&[][..], &[], &["--by-value"]] {
        assert_eq!(summary(&it.apply("r", flags).await), expected);
        assert_like_twin(&mut it.client, "*", &["quiet"]).await;
    }
}

const MIGRATIONS: &str = "CREATE TABLE migrations (id INT PRIMARY KEY);
    CREATE TABLE roles (id INT PRIMARY KEY); INSERT INTO roles VALUES (1), (2);
    CREATE TABLE people (id INT PRIMARY KEY, role INT); RENAME TABLE people TO users;
    DROP TABLE IF EXISTS posts; CREATE TABLE posts (id INT PRIMARY KEY, user BIGINT, old INT);
    INSERT INTO migrations VALUES (1);
    ALTER TABLE posts DROP old, MODIFY user INT, ADD title TEXT AFTER id;
    ALTER TABLE users ADD FOREIGN KEY (role) REFERENCES roles (id);
    ALTER TABLE posts ADD FOREIGN KEY (user) REFERENCES users (id);
    INSERT INTO migrations VALUES (2)";

#[tokio::test(flavor = "multi_thread")]
async fn a_framework_drops_all_tables_and_runs_its_migrations_again() {
    let schema = format!(
        "{MIGRATIONS}; INSERT INTO users SELECT i, 1 + i % 2 FROM {};
         INSERT INTO posts SELECT i, 't', 1 + i % 5 FROM {}",
        numbers(5),
        numbers(10)
    );
    let mut it = Incident::start(&[], &schema).await;
    let drop = "SET foreign_key_checks=0; DROP TABLE migrations, roles, users, posts;
        SET foreign_key_checks=1";
    let gtids = mistake(&mut it.client, drop).await;
    it.client.run(MIGRATIONS).await;
    on_both(&mut it.client, "ALTER TABLE users ADD age INT NOT NULL DEFAULT 7; ALTER TABLE users ALTER age DROP DEFAULT").await;
    it.save(&gtids, "r").await;
    let expected = [
        "migrations 2/0/2",
        "posts 10/0/10",
        "roles 2/0/2",
        "users 5/0/5",
    ];
    assert_eq!(summary(&it.apply("r", &[]).await), expected);
    assert_like_twin(
        &mut it.client,
        "*",
        &["migrations", "roles", "users", "posts"],
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeat_does_not_attach_rows_to_the_successor_of_a_restored_parent() {
    let schema =
        format!("{TEAMS}; INSERT INTO users (id) VALUES (1); INSERT INTO orders VALUES (1, 1)");
    let mut it = Incident::start(&[], &schema).await;
    let drop = "SET foreign_key_checks=0; DROP TABLE users; DROP TABLE orders, teams";
    let gtids = mistake(&mut it.client, drop).await;
    let later = format!("{TEAMS}; CREATE TRIGGER t AFTER INSERT ON orders FOR EACH ROW DO 0");
    it.client.run(later).await;
    it.save(&gtids, "r").await;
    assert_contains(
        &summary(&it.apply("r", &[]).await).join(";"),
        &["users 1/0/1"],
    );
    let again = "DROP TRIGGER t; TRUNCATE users; INSERT INTO users VALUES (1, NULL, 'other')";
    it.client.run(again).await;
    assert_eq!(causes(&it.apply("r", &[]).await), ["orders TableChanged 1"]);
}
