//! `cargo xtask bench search`: compares the speed and the counts of `katazuke backup search` with
//! `mysqlbinlog -v | grep`, and measures its memory with large transactions. Both read local files.
//! With `TMPDIR=/dev/shm`, the transactions are generated faster.

use std::{
    fs::{self, File},
    io::{self, Write},
    net::TcpStream,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use bench::resources::peak_kibibytes;
use futures::future::join_all;
use jiff::Timestamp;
use mysql_async::prelude::Queryable;
use serde_json::Value;
use testbed::image::MysqlImage::V9_7;
use tokio::time::sleep;
use wire::backup::{ArchiverStatus, PATH_STATUS};

use super::{binary, run_on, steps::NUMBERS};
use crate::tier::{Cluster, backup::Backups, instance::free_port, wrappers::client_program};
use crate::{Outcome, program::Program};

/// Concurrent commits share their disk syncs.
const SESSIONS: u64 = 25;
const SETTINGS: [&str; 3] = [
    "innodb_buffer_pool_size=1G",
    "innodb_redo_log_capacity=1G",
    "max_allowed_packet=1G",
];
/// Each transaction inserts, updates or deletes one row like sysbench's.
const SCHEMA: &str = "CREATE TABLE t (id BIGINT PRIMARY KEY, k INT, c CHAR(120), pad CHAR(60));
    CREATE TABLE large (id INT AUTO_INCREMENT PRIMARY KEY, content LONGBLOB);
    CREATE PROCEDURE write_rows(i BIGINT, last BIGINT) WHILE i < last DO
      INSERT INTO t VALUES (i, i, HEX(RANDOM_BYTES(60)), HEX(RANDOM_BYTES(30)));
      INSERT INTO t VALUES (i+1, i, HEX(RANDOM_BYTES(60)), HEX(RANDOM_BYTES(30)));
      UPDATE t SET k=k+1 WHERE id=i;
      DELETE FROM t WHERE id=i+1;
      SET i=i+4;
    END WHILE";
const PLAIN: &str = "SET binlog_transaction_compression=OFF";
const COMPRESSED: &str = "SET binlog_transaction_compression=ON";
const ARCHIVE_TIMEOUT: Duration = Duration::from_mins(5);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(5);

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    program: Program,
    /// The transactions with full row images. The minimal and compressed runs have a fifth of them.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(5000..))]
    transactions: u64,
    /// The size of each large transaction.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..=1000))]
    megabytes: u64,
}

struct Bench {
    cluster: Cluster,
    backups: Backups,
    archiver_address: String,
}

struct Search {
    report: Value,
    duration: Duration,
    peak_megabytes: u64,
}

pub(crate) fn start(options: &Options) -> Outcome {
    run_on(V9_7, Some(&options.program), 60, measure(options))
}

async fn measure(options: &Options) {
    let bench = Bench {
        cluster: Cluster::start_writable_with(1, &SETTINGS).await,
        backups: Backups::new().await,
        archiver_address: format!("127.0.0.1:{}", free_port()),
    };
    bench.run(SCHEMA).await;
    bench.backups.route_to(&bench.cluster, 0);
    let _archiver = tokio::process::Command::new(binary())
        .arg("backup")
        .args(bench.backups.archive_arguments(&bench.cluster))
        .args(["--listen", &bench.archiver_address])
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    bench.wait_for_archive().await;

    for (name, setting, share) in [
        ("full images", PLAIN, 1),
        ("minimal images", "SET binlog_row_image=MINIMAL", 5),
        ("compressed", COMPRESSED, 5),
    ] {
        let transactions = options.transactions / share;
        bench.compare(name, setting, transactions).await;
    }

    // Random rows keep their size when they are compressed.
    let megabytes = options.megabytes;
    let row = ["RANDOM_BYTES(1000)"; 5].join(",");
    let many =
        format!("{NUMBERS} SELECT CONCAT({row}) FROM n, n m WHERE n.i<=200 AND m.i<={megabytes}");
    let one = format!("SELECT REPEAT(RANDOM_BYTES(1000), {megabytes}000)");
    for (name, setting, query, rows) in [
        ("plain", PLAIN, &many, megabytes * 200),
        ("compressed", COMPRESSED, &many, megabytes * 200),
        ("one row", PLAIN, &one, 1),
    ] {
        let since = Timestamp::now();
        let insert = format!("{setting}; TRUNCATE large; INSERT INTO large (content) {query}");
        bench.run(&insert).await;
        bench.wait_for_archive().await;
        let search = bench.search(since, &[]);
        println!(
            "{megabytes} MB transaction, {name}: peak memory {} MB, {:.2?}",
            search.peak_megabytes, search.duration
        );
        assert_eq!(search.report["rows"]["inserted"], rows);
    }
}

impl Bench {
    async fn run(&self, statements: &str) {
        let mut admin = self.cluster.instances[0].admin_client().await.unwrap();
        let statements = format!("USE shop; {statements}");
        admin.query_drop(statements).await.unwrap();
    }

    async fn compare(&self, name: &str, setting: &str, transactions: u64) {
        self.run("TRUNCATE t; FLUSH LOCAL BINARY LOGS").await;
        let first_file = self.binary_logs().pop().unwrap();
        let (since, started) = (Timestamp::now(), Instant::now());
        let each = (transactions / SESSIONS).next_multiple_of(4);
        join_all((0..SESSIONS).map(async |session| {
            let first = session * each;
            let call = format!("{setting}; CALL write_rows({first}, {first}+{each})");
            self.run(&call).await;
        }))
        .await;
        self.run(&format!("{setting}; DELETE FROM t LIMIT 200"))
            .await;
        self.wait_for_archive().await;
        let generated = started.elapsed();

        let filters = ["--table=shop.t", "--kind=delete", "--min-rows=100"];
        let one = self.search(since, &filters);
        let all = self.search(since, &[]);
        let (baseline, expected) = self.mysqlbinlog(&first_file);
        let read = &all.report["transactions"];
        println!("{name}: {read} transactions, generated in {generated:.0?}");
        println!("  mysqlbinlog -v | grep: {baseline:.2?}, rows {expected:?}");
        for (what, search) in [("for one DELETE", &one), ("without filters", &all)] {
            println!(
                "  search {what}: {:.2?}, {:.1} times as fast, peak memory {} MB",
                search.duration,
                baseline.div_duration_f64(search.duration),
                search.peak_megabytes
            );
        }
        let rows = ["inserted", "updated", "deleted"].map(|it| all.report["rows"][it].clone());
        assert_eq!(rows, expected);
        assert_eq!(*read, each * SESSIONS + 1);
        assert_eq!(one.report["matched"], 1);
    }

    fn binary_logs(&self) -> Vec<String> {
        let index = self.cluster.instances[0].path("volume/data/binlog.index");
        let index = fs::read_to_string(index).unwrap();
        index.lines().map(str::to_owned).collect()
    }

    /// Returns the duration and the inserted, updated and deleted rows.
    fn mysqlbinlog(&self, first_file: &str) -> (Duration, [usize; 3]) {
        let path = self.backups.path("grep.txt");
        let started = Instant::now();
        let mut decoder = client_program("mysqlbinlog")
            .arg("-v")
            .args(self.binary_logs().iter().skip_while(|it| *it != first_file))
            .current_dir(self.cluster.instances[0].path("volume/data"))
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let grep = Command::new("grep")
            .args(["-a", "^### [IUD]"])
            .env("LC_ALL", "C")
            .stdin(decoder.stdout.take().unwrap())
            .stdout(File::create(&path).unwrap())
            .status();
        assert!(decoder.wait().unwrap().success() && grep.unwrap().success());
        let duration = started.elapsed();
        let lines = fs::read_to_string(path).unwrap();
        let rows = ["INSERT", "UPDATE", "DELETE"].map(|it| lines.matches(it).count());
        (duration, rows)
    }

    /// Waits for a complete round that begins after this call.
    async fn wait_for_archive(&self) {
        let now = Some(Timestamp::now().as_second());
        let deadline = Instant::now() + ARCHIVE_TIMEOUT;
        let mut status = ArchiverStatus::default();
        while status.caught_up_at <= now {
            assert!(Instant::now() < deadline, "no round: {status:?}");
            sleep(Duration::from_millis(200)).await;
            status = self.archiver_status().unwrap_or(status);
        }
    }

    fn archiver_status(&self) -> Option<ArchiverStatus> {
        let mut stream = TcpStream::connect(&self.archiver_address).ok()?;
        write!(stream, "GET {PATH_STATUS} HTTP/1.0\r\n\r\n").ok()?;
        let response = io::read_to_string(stream).ok()?;
        serde_json::from_str(response.split_once("\r\n\r\n")?.1).ok()
    }

    fn search(&self, since: Timestamp, filters: &[&str]) -> Search {
        let [stdout, stderr] = ["stdout", "stderr"].map(|it| self.backups.path(it));
        let started = Instant::now();
        let mut child = Command::new(binary())
            .args(["backup", "search", "--cluster=db/shop", "-o", "json"])
            .arg(format!("--since={since}"))
            .args(&self.backups.store)
            .args(filters)
            .stdout(File::create(&stdout).unwrap())
            .stderr(File::create(&stderr).unwrap())
            .spawn()
            .unwrap();
        let mut peak = 0;
        while child.try_wait().unwrap().is_none() {
            std::thread::park_timeout(SAMPLE_INTERVAL);
            peak = peak_kibibytes(child.id()).unwrap_or(peak);
        }
        let status = child.wait().unwrap();
        assert!(
            status.success(),
            "{status}: {:?}",
            fs::read_to_string(stderr)
        );
        Search {
            duration: started.elapsed(),
            peak_megabytes: peak * 1024 / 1_000_000,
            report: serde_json::from_slice(&fs::read(stdout).unwrap()).unwrap(),
        }
    }
}
