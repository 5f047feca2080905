//! The `compare` crate tells which replicas differ from their primary, and continues after any
//! interruption. These tests call it directly, on servers without agents.

use std::fmt::Write;
use std::sync::atomic::{AtomicBool, Ordering};

use compare::{Checkpoint, Comparer, Scope, Servers, TableName};
use gtid::Uuid;

use crate::tier::source::{Release, Source};
use crate::tier::{sql::Sql, wait::wait_until};

const OPTIONS: [&str; 2] = ["--sync-binlog=0", "--innodb-flush-log-at-trx-commit=0"];
const DIGITS: &str = "CREATE DATABASE d; USE d; CREATE TABLE digits (n INT PRIMARY KEY); \
     INSERT INTO digits WITH RECURSIVE r (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM r \
     WHERE n < 999) SELECT n FROM r";
const READS: &str = "SELECT SUM(variable_value) FROM performance_schema.global_status \
     WHERE variable_name LIKE 'Handler_read%'";

/// The first server is the primary of the others.
struct Instances {
    servers: Vec<Source>,
    uuids: Vec<Uuid>,
}

impl Instances {
    async fn start(releases: &[Release]) -> Self {
        let mut servers: Vec<Source> = Vec::new();
        let mut uuids = Vec::new();
        for release in releases {
            let mut server = Source::initialize(*release, &OPTIONS);
            server.resume().await;
            let setup = match servers.first() {
                None => "CREATE USER replica; GRANT REPLICATION SLAVE ON *.* TO replica".to_owned(),
                Some(Source { port, .. }) => format!(
                    "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={port}, \
                     SOURCE_USER='replica', SOURCE_AUTO_POSITION=1; START REPLICA"
                ),
            };
            server.run(&setup).await;
            uuids.push(server.select("SELECT @@server_uuid").await.parse().unwrap());
            servers.push(server);
        }
        Self { servers, uuids }
    }

    /// Runs statements on the primary, and waits for the replicas.
    async fn write(&self, statements: &str) {
        self.servers[0].run(statements).await;
        let executed = self.servers[0].select("SELECT @@gtid_executed").await;
        let wait = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET('{executed}', 90)");
        for server in &self.servers[1..] {
            assert_eq!(server.select(&wait).await, "0", "{}", server.log());
        }
    }

    async fn corrupt(&self, index: usize, statements: &str) {
        let statements = format!("SET sql_log_bin=0; USE d; {statements}");
        self.servers[index].run(&statements).await;
    }

    async fn connect(&self, primary: usize, replicas: &[usize]) -> Servers {
        let options = |index: usize| self.servers[index].root_options().into();
        let replicas = replicas.iter().map(|it| (self.uuids[*it], options(*it)));
        let servers = Servers::connect_instances(options(primary), replicas.collect(), 100);
        servers.await.unwrap()
    }

    fn indexes(&self, uuids: &[Uuid]) -> Vec<usize> {
        let indexes = 0..self.uuids.len();
        indexes
            .filter(|it| uuids.contains(&self.uuids[*it]))
            .collect()
    }

    /// Returns each differing object, with the replicas that differ and those that agree.
    async fn finish(
        &self,
        comparer: &mut Comparer,
        primary: usize,
        replicas: &[usize],
    ) -> Vec<String> {
        let mut servers = self.connect(primary, replicas).await;
        while !comparer.is_finished() {
            comparer.step(&mut servers).await.unwrap();
        }
        servers.close().await;
        let differences = comparer.take_differences().into_iter().map(|it| {
            let [differing, agreeing] = [it.differing, it.agreeing].map(|it| self.indexes(&it));
            format!("{} {differing:?} {agreeing:?}", it.object)
        });
        let mut differences: Vec<_> = differences.collect();
        differences.sort();
        differences.dedup();
        differences
    }
}

fn everything(checkpoint: Checkpoint) -> Comparer {
    let account_selection = "host='%'".to_owned();
    Comparer::resume(Scope::Everything { account_selection }, checkpoint)
}

#[tokio::test(flavor = "multi_thread")]
async fn each_replica_gets_its_own_result_despite_interruptions() {
    let instances = Instances::start(&[Release::Default; 3]).await;
    let tables = "CREATE TABLE big (n INT PRIMARY KEY, v INT); \
         INSERT INTO big SELECT a.n * 40 + b.n, 0 FROM digits a, digits b WHERE b.n < 40; \
         CREATE TABLE keyless SELECT * FROM big; CREATE TABLE gone SELECT 1 AS n; \
         CREATE TABLE small (a VARCHAR(9) NOT NULL, b VARCHAR(9) NOT NULL); \
         INSERT INTO small VALUES ('a,1', 'b'); CREATE VIEW v AS SELECT 1 AS n";
    instances.write(&format!("{DIGITS}; {tables}")).await;
    let totals = |it: &Comparer| {
        (
            it.report().tables_done,
            it.report().rows,
            instances.indexes(&it.equal()),
        )
    };

    // A checkpoint inside a table continues under another primary.
    let mut comparer = everything(Checkpoint::default());
    let mut servers = instances.connect(0, &[1, 2]).await;
    while comparer.report().rows < 1000 {
        comparer.step(&mut servers).await.unwrap();
    }
    let stored = serde_json::to_string(&comparer.checkpoint()).unwrap();
    let mut resumed = everything(serde_json::from_str(&stored).unwrap());
    instances
        .corrupt(2, "UPDATE big SET v = 1 WHERE n = 0")
        .await;
    assert_eq!(instances.finish(&mut resumed, 1, &[0, 2]).await, [""; 0]);
    assert_eq!(totals(&resumed), (5, 81_002, vec![0, 1, 2]));

    // A replica whose statement is killed is named, and the others continue without it.
    let replica = &instances.servers[2];
    let mut locker = replica.root().await;
    locker.run("LOCK TABLES d.big WRITE").await;
    let (uuid, id) = servers.connection_ids()[2];
    let kill = async {
        let state =
            format!("SELECT IFNULL(state, '') FROM performance_schema.processlist WHERE id={id}");
        wait_until("a lock wait", async || {
            replica.select(&state).await.contains("metadata lock")
        })
        .await;
        replica.run(&format!("KILL QUERY {id}")).await;
    };
    let error = tokio::join!(comparer.step(&mut servers), kill)
        .0
        .unwrap_err();
    assert_eq!(
        (error.replica(), error.is_interruption()),
        (Some(uuid), true)
    );
    locker.run("UNLOCK TABLES").await;
    assert_eq!(instances.finish(&mut comparer, 0, &[1]).await, [""; 0]);
    assert_eq!(totals(&comparer), (5, 81_002, vec![0, 1]));

    // Under a primary that was left out, the comparison starts over.
    let mut resumed = everything(comparer.checkpoint());
    let found = instances.finish(&mut resumed, 2, &[0, 1]).await;
    assert_eq!(found, ["table `d`.`big` [0, 1] []"]);

    // A badly damaged replica hides no difference of another.
    let mut damage = "UPDATE big SET v = 1 WHERE n < 39000; DROP TABLE gone; \
         ALTER VIEW v AS SELECT 2 AS n; CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1"
        .to_owned();
    let mut expected = Vec::new();
    for user in 10..35 {
        write!(damage, "; CREATE USER u{user}").unwrap();
        expected.push(format!("account 'u{user}'@'%' [2] [1]"));
    }
    instances.corrupt(2, &damage).await;
    let damage = "UPDATE big SET v = 1 WHERE n = 39999; DELETE FROM gone; \
         DELETE FROM keyless LIMIT 1";
    instances.corrupt(1, damage).await;
    instances
        .corrupt(0, "UPDATE small SET a = 'a', b = '1,b'")
        .await;
    let objects = [
        "event `d`.`e` [2] [1]",
        "table `d`.`big` [1] [2]",
        "table `d`.`big` [2] [1]",
        "table `d`.`gone` [1] []",
        "table `d`.`gone` [2] [1]",
        "table `d`.`keyless` [1] [2]",
        "table `d`.`small` [1, 2] []",
        "view `d`.`v` [2] [1]",
    ];
    expected.extend(objects.map(str::to_owned));
    let mut comparer = everything(Checkpoint::default());
    assert_eq!(instances.finish(&mut comparer, 0, &[1, 2]).await, expected);
    assert_eq!(totals(&comparer), (5, 81_002, vec![0]));

    // An unreadable table is skipped, and the others in its batch are not.
    instances
        .corrupt(1, "ALTER TABLE keyless DISCARD TABLESPACE")
        .await;
    let names = ["digits", "dropped", "keyless"].map(|it| TableName {
        database: "d".to_owned(),
        table: it.to_owned(),
    });
    let mut comparer = Comparer::resume(Scope::Tables(names.into()), Checkpoint::default());
    assert_eq!(instances.finish(&mut comparer, 0, &[1, 2]).await, [""; 0]);
    assert_eq!(totals(&comparer), (2, 1000, vec![0, 1, 2]));
    let skipped = format!(
        "table `d`.`keyless` (reading it fails on the replica {} with MySQL error 1814)",
        instances.uuids[1]
    );
    assert_eq!(comparer.report().skipped, [skipped]);
}

#[tokio::test(flavor = "multi_thread")]
async fn versions_writes_and_local_state_are_no_difference() {
    let instances = Instances::start(&[Release::Mysql84, Release::Default]).await;
    let objects = "CREATE TABLE hot (n INT PRIMARY KEY, v INT); \
         INSERT INTO hot SELECT n, 0 FROM digits; CREATE TABLE log (v DOUBLE); \
         CREATE TABLE cache (n INT) ENGINE=MEMORY; CREATE TABLE counted (n SERIAL); \
         CREATE TABLE typed (a INT, j JSON, f FLOAT, t TIMESTAMP(3) NOT NULL, p POINT, \
         g INT AS ((a + -1) * 2) STORED, CHECK (a OR NOT (a | 1) OR a NOT IN (-1, 2))); \
         INSERT INTO typed VALUES (1, '{\"a\": [1e30, 0.10]}', 0.1, NOW(3), POINT(1, 2), DEFAULT); \
         CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1; CREATE USER owner, admin; \
         GRANT ALL ON *.* TO admin; GRANT admin TO owner; \
         CREATE DEFINER=owner PROCEDURE p() DO 1; \
         XA START 'open'; INSERT INTO hot VALUES (-1, 0); XA END 'open'; XA PREPARE 'open'";
    instances.write(&format!("{DIGITS}; {objects}")).await;
    let owner = instances.servers[0].root_options().user(Some("owner"));
    let mut owner = mysql_async::Conn::new(owner).await.unwrap();
    // Only the replica grants the privileges on this procedure, because it lacks the active role.
    owner.run("SET ROLE admin").await;
    owner.run("CREATE PROCEDURE d.own() DO 1").await;
    let local = "INSERT INTO cache VALUES (1); ALTER TABLE counted AUTO_INCREMENT=9; \
         CREATE EVENT expiring ON SCHEDULE AT NOW() + INTERVAL 10 MINUTE DO DO 1";
    instances.corrupt(0, local).await;
    let is_done = AtomicBool::new(false);
    let writers = [
        "UPDATE d.hot SET v = 1 - v WHERE n = 500; INSERT INTO d.log VALUES (1); DELETE FROM d.log",
        "XA START 'x'; UPDATE d.hot SET v = v + 1 WHERE n = 7; XA END 'x'; XA PREPARE 'x'; \
         XA COMMIT 'x'",
        "CREATE TABLE d.new SELECT 1 AS n; RENAME TABLE d.new TO d.old; DROP TABLE d.old",
    ];
    let writers = writers.map(async |statements| {
        while !is_done.load(Ordering::Relaxed) {
            instances.write(statements).await;
        }
    });
    let check = async {
        for _ in 0..5 {
            let mut comparer = everything(Checkpoint::default());
            assert_eq!(instances.finish(&mut comparer, 0, &[1]).await, [""; 0]);
            assert_eq!(comparer.report().skipped, [""; 0]);
            let notes = &comparer.report().notes;
            assert!(notes[0].contains("account 'owner'@'%'"), "{notes:?}");
        }
        is_done.store(true, Ordering::Relaxed);
    };
    tokio::join!(futures::future::join_all(writers), check);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_work_grows_linearly_with_databases_tables_and_accounts() {
    let instances = Instances::start(&[Release::Default]).await;
    let server = &instances.servers[0];
    server
        .run("SET GLOBAL innodb_file_per_table=OFF; CREATE DATABASE d")
        .await;
    let mut work = Vec::new();
    for tenants in [0..30, 30..300] {
        for n in tenants {
            let tenant = format!(
                "CREATE DATABASE t{n}; USE t{n}; CREATE TABLE t (n SERIAL); \
                 CREATE TABLE d.a{n} LIKE t; CREATE TABLE d.b{n} LIKE t; CREATE TABLE d.c{n} LIKE t; \
                 CREATE VIEW v AS SELECT n FROM t; CREATE PROCEDURE p(n INT) DO 1; \
                 CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW DO 1; \
                 CREATE EVENT e ON SCHEDULE AT '2037-01-01' DO DO 1; CREATE USER u{n}; \
                 GRANT SELECT (n), INSERT ON t TO u{n}; GRANT EXECUTE ON PROCEDURE p TO u{n}"
            );
            server.run(&tenant).await;
        }
        let before: u64 = server.select(READS).await.parse().unwrap();
        instances
            .finish(&mut everything(Checkpoint::default()), 0, &[0])
            .await;
        work.push(server.select(READS).await.parse::<u64>().unwrap() - before);
    }
    assert!(work[1] <= 12 * work[0], "rows read: {work:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn enum_set_prefix_and_nullable_keys_are_read_in_bounded_ranges() {
    const ROWS: u64 = 8000;
    const ENUM: &str = "ENUM('z', 'it''s', ',', 'a')";
    const TEXT: &str = "CONCAT(LPAD(n DIV 3, 5, 'é'), n)";
    const KEY: &str = "PRIMARY KEY (k, n))";
    const PARTITIONS: &str = "v INT, PRIMARY KEY (k, n)) PARTITION BY HASH (n) PARTITIONS 3";
    let instances = Instances::start(&[Release::Mysql84, Release::Default]).await;
    instances
        .write(&format!("{DIGITS}; ANALYZE TABLE digits"))
        .await;
    let mut first = everything(Checkpoint::default());
    instances.finish(&mut first, 0, &[0]).await;
    assert_eq!(first.report().estimated_rows, 1000);
    for server in &instances.servers {
        // A pushed condition would hide the rows that it rejects from the counters.
        let settings = "SET GLOBAL optimizer_switch='index_condition_pushdown=off', \
             GLOBAL range_optimizer_max_mem_size=1, GLOBAL eq_range_index_dive_limit=1";
        server.run(settings).await;
    }
    let reads = async || {
        let mut sum = 0;
        for server in &instances.servers {
            sum += server.select(READS).await.parse::<u64>().unwrap();
        }
        sum
    };
    for (table, kind, value, rest) in [
        ("members", ENUM, "n % 5", KEY),
        ("last_member", ENUM, "4", KEY),
        ("descending", ENUM, "n % 5", "PRIMARY KEY (k DESC, n))"),
        ("partitioned", ENUM, "n % 5", PARTITIONS),
        ("flags", "SET('c', 'b', 'a')", "n % 8", KEY),
        (
            "prefixes",
            "TEXT COLLATE utf8mb4_bin",
            TEXT,
            "PRIMARY KEY (k(5), n))",
        ),
        ("nulls_first", "INT", "NULLIF(n % 5, 0)", "UNIQUE (k, n))"),
        ("nulls_last", "INT", "NULLIF(n % 2, 0)", "KEY (k DESC, n))"),
    ] {
        let create = format!(
            "USE d; SET sql_mode=''; CREATE TABLE {table} (k {kind}, n INT, {rest}; \
             INSERT INTO {table} (k, n) SELECT {value}, n FROM \
             (SELECT a.n * 8 + b.n AS n FROM digits a, digits b WHERE b.n < 8) numbers; \
             ANALYZE TABLE {table}"
        );
        instances.write(&create).await;
        let name = TableName {
            database: "d".to_owned(),
            table: table.to_owned(),
        };
        let scope = Scope::Tables([name].into());
        let mut comparer = Comparer::resume(scope.clone(), Checkpoint::default());
        let mut servers = instances.connect(0, &[1]).await;
        while !comparer.is_finished() {
            let before = (comparer.report().rows, reads().await);
            comparer.step(&mut servers).await.unwrap();
            let (rows, read) = (comparer.report().rows - before.0, reads().await - before.1);
            // The search for the bound reads a range, and so does each server. The margin is for
            // the data dictionary and for reading the counters.
            assert!(
                rows == 0 || rows < ROWS * 3 / 4 && read < 3 * rows + ROWS / 2,
                "{table}: {read} reads for a range of {rows} rows"
            );
        }
        servers.close().await;
        assert_eq!(
            (comparer.report().rows, comparer.equal().len()),
            (ROWS, 2),
            "{table}"
        );
        if matches!(table, "members" | "nulls_first") {
            let delete = format!("DELETE FROM {table} WHERE n = 5000");
            instances.corrupt(1, &delete).await;
            let mut comparer = Comparer::resume(scope, Checkpoint::default());
            let found = instances.finish(&mut comparer, 0, &[1]).await;
            assert_eq!(found, [format!("table `d`.`{table}` [1] []")]);
        }
    }
}
