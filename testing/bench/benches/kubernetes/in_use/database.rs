//! Creates the benchmark's MySQLCluster, and fills its table and binary logs.

use bench::in_use::{BUFFER_POOL, INITIAL_ROWS, ROWS_IN_USE};
use drills::demo::{DemoError, start_test_bed};
use kube::ResourceExt;
use testbed::harness::{
    AdminSession, AgentPasswordWatcher, HarnessError, MysqlClusterName, StatusSnapshot,
    TestHarness, WaitOptions,
};
use testbed::image::MysqlImage;
use testbed::terminal::Terminal;
use testbed::tools;

use crate::kubernetes::floor::{FloorAccount, primary_pod};
use crate::program::Program;

/// An update logs each row twice, so one of all rows adds 5 MB to the binary log.
const FILLER_ROWS: u64 = 2_500;
const FILLER_ROW_BYTES: u64 = 1_000;
/// Bounds the replication lag during bulk writes.
const STATEMENTS_PER_BATCH: usize = 5;
const WAIT_SECONDS_MAX: u64 = 300;

/// Starts a new local cluster. Also returns the seconds until the MySQLCluster was Healthy.
pub(super) fn create_cluster(
    program: &Program,
    name: &MysqlClusterName,
    manifest: &serde_json::Value,
    terminal: &mut Terminal,
) -> Result<(TestHarness, FloorAccount, f64), DemoError> {
    tools::SYSBENCH.install(&terminal.progress())?;
    let harness = start_test_bed(MysqlImage::default(), || program.build(), terminal)?;
    let passwords = AgentPasswordWatcher::start();
    terminal.log(&format!("creating MySQLCluster {name}"));
    let started = terminal.seconds();
    harness.ensure_namespace(&name.namespace)?;
    harness.apply_text(&manifest.to_string())?;
    let wait = WaitOptions {
        what: "the cluster to be Healthy",
        seconds_max: WAIT_SECONDS_MAX,
    };
    harness.wait_until(&wait, terminal, name, StatusSnapshot::is_ready_and_healthy)?;
    let ready_seconds = terminal.seconds() - started;
    let account = FloorAccount::create(&harness, name, &passwords)?;
    Ok((harness, account, ready_seconds))
}

/// Sessions on a Healthy cluster. A change of primary closes them.
pub(super) struct Database<'a> {
    harness: &'a TestHarness,
    name: &'a MysqlClusterName,
    /// As the application's user.
    primary: AdminSession<'a>,
    /// With all privileges, by Pod name.
    instances: Vec<(String, AdminSession<'a>)>,
}

impl<'a> Database<'a> {
    pub(super) fn connect(
        harness: &'a TestHarness,
        name: &'a MysqlClusterName,
        account: &FloorAccount,
    ) -> Result<Self, HarnessError> {
        let mut instances = Vec::new();
        for pod in harness.pods(name)?.iter().map(ResourceExt::name_any) {
            let session = harness.session_as(&name.namespace, &pod, account.login())?;
            instances.push((pod, session));
        }
        let primary = harness.app_session(name, &primary_pod(harness, name)?)?;
        Ok(Self {
            harness,
            name,
            primary,
            instances,
        })
    }

    /// Grows sysbench's table, and creates the table whose updates fill the binary log.
    pub(super) fn load_data(&mut self, terminal: &mut Terminal) -> Result<(), HarnessError> {
        terminal.log(&format!("growing sysbench's table to {ROWS_IN_USE} rows"));
        let mut statements = vec![
            format!(
                "CREATE TABLE binlog_filler \
                 (id INT PRIMARY KEY, version INT, padding VARBINARY({FILLER_ROW_BYTES}))"
            ),
            format!(
                "INSERT INTO binlog_filler SELECT id, 0, RANDOM_BYTES({FILLER_ROW_BYTES}) \
                 FROM sbtest1 WHERE id <= {FILLER_ROWS}"
            ),
        ];
        statements.extend((1..ROWS_IN_USE / INITIAL_ROWS).map(|copy| {
            let offset = copy * INITIAL_ROWS;
            format!(
                "INSERT INTO sbtest1 SELECT id + {offset}, k + {offset}, c, pad \
                 FROM sbtest1 WHERE id <= {INITIAL_ROWS}"
            )
        }));
        statements.push("ANALYZE TABLE sbtest1".to_owned());
        self.write(&statements, terminal)?;
        let mebibytes = self.primary.query_value(
            "SELECT (data_length + index_length) >> 20 FROM information_schema.tables \
             WHERE table_schema = DATABASE() AND table_name = 'sbtest1'",
        )?;
        terminal.log(&format!("  data: {mebibytes}M; buffer pool: {BUFFER_POOL}"));
        Ok(())
    }

    /// Starts a new binary log file on every instance, so that `max_binlog_size` is not reached,
    /// and then writes at least `megabytes`.
    pub(super) fn fill_binlogs(
        &mut self,
        megabytes: u64,
        terminal: &mut Terminal,
    ) -> Result<(), HarnessError> {
        terminal.log(&format!("writing {megabytes} MB of binary log"));
        for (_, session) in &mut self.instances {
            session.run("FLUSH LOCAL BINARY LOGS")?;
        }
        let updates = (megabytes * 1_000_000).div_ceil(2 * FILLER_ROWS * FILLER_ROW_BYTES);
        let update = |_| "UPDATE binlog_filler SET version = version + 1".to_owned();
        self.write(&(0..updates).map(update).collect::<Vec<_>>(), terminal)?;
        for (pod, session) in &mut self.instances {
            // Otherwise the kernel would write this burst's relay logs during the measurement.
            self.harness
                .processes(&self.name.namespace, pod)?
                .volume()?
                .sync()?;
            let size = session.query_value(
                "SELECT `local`->>'$.binary_log_position' DIV 1000000 \
                 FROM performance_schema.log_status",
            )?;
            terminal.log(&format!("  current binary log file of {pod}: {size} MB"));
        }
        Ok(())
    }

    pub(super) fn variable(&mut self, name: &str) -> Result<String, HarnessError> {
        self.primary.query_value(&format!("SELECT @@GLOBAL.{name}"))
    }

    /// The number of received transactions that each replica has yet to apply.
    pub(super) fn backlogs(&mut self) -> Result<Vec<u128>, HarnessError> {
        let query = "SELECT GTID_SUBTRACT(received_transaction_set, @@GLOBAL.gtid_executed) \
             FROM performance_schema.replication_connection_status";
        let primary = primary_pod(self.harness, self.name)?;
        let mut backlogs = Vec::new();
        for (_, session) in self.instances.iter_mut().filter(|it| it.0 != primary) {
            let unapplied = session.query_value(query)?.parse::<gtid::GtidSet>();
            backlogs.extend(unapplied.map(|it| it.count()));
        }
        Ok(backlogs)
    }

    /// Waits for the replicas, then makes assignments such as `a=1` on every instance.
    pub(super) fn set_variables(
        &mut self,
        assignments: &[String],
        terminal: &mut Terminal,
    ) -> Result<(), HarnessError> {
        self.write(&["DO 0".to_owned()], terminal)?;
        let primary = primary_pod(self.harness, self.name)?;
        for (pod, session) in &mut self.instances {
            for assignment in assignments {
                session.run(&format!("SET GLOBAL {assignment}"))?;
            }
            // The applier reads the number of workers when it starts.
            if *pod != primary {
                session.run("STOP REPLICA SQL_THREAD")?;
                session.run("START REPLICA SQL_THREAD")?;
            }
        }
        Ok(())
    }

    /// Returns once every instance has applied the statements.
    fn write(
        &mut self,
        statements: &[String],
        terminal: &mut Terminal,
    ) -> Result<(), HarnessError> {
        let wait = WaitOptions {
            what: "the replicas to apply the bulk writes",
            seconds_max: WAIT_SECONDS_MAX,
        };
        for batch in statements.chunks(STATEMENTS_PER_BATCH) {
            batch.iter().try_for_each(|it| self.primary.run(it))?;
            let gtids = self.primary.query_value("SELECT @@GLOBAL.gtid_executed")?;
            let query = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET('{gtids}', 5)");
            for (_, session) in &mut self.instances {
                self.harness.wait(&wait, terminal, self.name, |_| {
                    Ok((session.query_value(&query)? == "0").then_some(()))
                })?;
            }
        }
        Ok(())
    }
}
