//! Compares the definitions, rows and accounts of replicas with those of their source, while the
//! source takes writes and the replicas apply them. The servers are either a standby and its
//! source, or the instances of a cluster, whose source is the primary.
//!
//! A [`Comparer`] proceeds in short steps, and continues on new connections after an error. It only
//! reads, and opens no transaction. It shares no code with the copy, whose faults it must detect.
//! The tests that need mysqld are in `testing/mysqld/tests/mysqld`.

mod accounts;
mod checkpoint;
mod definitions;
mod indexes;
mod layout;
mod names;
mod normalize;
mod objects;
mod report;
mod rows;
mod server;
mod servers;
mod settle;
mod tables;

use std::collections::{BTreeSet, VecDeque};

use gtid::Uuid;
use syntax::quote;

pub use checkpoint::Checkpoint;
pub use indexes::IndexDifference;
pub use names::TableName;
pub use report::{Difference, Lockout, Report, count};
pub use server::{Error, Side};
pub use servers::Servers;

use checkpoint::Position;
use definitions::{Database, Visibility};
use names::{Batch, Listing};
use report::Findings;
use rows::Scan;

/// Concurrent DDL fails statements in many ways. This many failures in a row have another cause.
const FAILURES_MAX: u32 = 20;
const CHECKPOINT_SKIPPED_MAX: usize = 10;

/// What to compare.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    Everything {
        /// A condition on `user` and `host` in `mysql.user`.
        account_selection: String,
    },
    /// The definitions and rows of these tables. A table that no server has is equal.
    Tables(BTreeSet<TableName>),
}

/// A step replaces the first task with those that follow from it. So only the tables of one
/// database are in memory.
#[derive(Debug, Clone)]
enum Task {
    ListDatabases,
    Accounts {
        selection: String,
    },
    Database(String),
    Views(Batch),
    Tables(Batch),
    Rows(Box<Scan>),
    /// Counts a finished table once the position passes it, so that none counts twice.
    CountTable {
        rows: u64,
    },
}

#[derive(Debug)]
pub struct Comparer {
    scope: Scope,
    visibility: Visibility,
    tasks: VecDeque<Task>,
    position: Position,
    equal: Option<BTreeSet<Uuid>>,
    failures: u32,
    differences: Vec<Difference>,
    report: Report,
}

impl Comparer {
    /// Compares everything. `account_selection` is a condition on `user` and `host` in `mysql.user`.
    pub fn new(account_selection: String) -> Self {
        Self::resume(
            Scope::Everything { account_selection },
            Checkpoint::default(),
        )
    }

    /// Continues from `checkpoint`, or starts over if the primary is not among its equal servers.
    pub fn resume(scope: Scope, checkpoint: Checkpoint) -> Self {
        Self {
            scope,
            visibility: Visibility::default(),
            tasks: [Task::ListDatabases].into(),
            position: checkpoint.position,
            equal: checkpoint.equal,
            failures: 0,
            differences: Vec::new(),
            report: Report {
                tables_done: checkpoint.tables_done,
                rows: checkpoint.rows,
                unsettled: checkpoint.unsettled,
                skipped: checkpoint.skipped,
                indexes: checkpoint.indexes,
                ..Report::default()
            },
        }
    }

    pub fn checkpoint(&self) -> Checkpoint {
        let skipped = self.report.skipped.iter().take(CHECKPOINT_SKIPPED_MAX);
        Checkpoint {
            position: self.position.clone(),
            equal: self.equal.clone(),
            tables_done: self.report.tables_done,
            rows: self.report.rows,
            unsettled: self.report.unsettled,
            skipped: skipped.cloned().collect(),
            indexes: self.report.indexes.clone(),
        }
    }

    pub fn report(&self) -> &Report {
        &self.report
    }

    /// The primary, and the servers that took part in every step and never differed from it.
    pub fn equal(&self) -> Vec<Uuid> {
        self.equal.iter().flatten().copied().collect()
    }

    /// Returns the differences that were confirmed since the last call.
    pub fn take_differences(&mut self) -> Vec<Difference> {
        std::mem::take(&mut self.differences)
    }

    pub fn is_finished(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Compares the next objects or key range. It can be cancelled at any time, because it records
    /// its findings only at the end. After that or an error, `servers` must be replaced.
    pub async fn step(&mut self, servers: &mut Servers) -> Result<(), Error> {
        if self
            .equal
            .as_ref()
            .is_some_and(|it| !it.contains(&servers.source.uuid))
        {
            *self = Self::resume(self.scope.clone(), Checkpoint::default());
        }
        let Some(task) = self.tasks.front().cloned() else {
            return Ok(());
        };
        let mut findings = Findings::default();
        let next = match Box::pin(self.run(servers, &task, &mut findings)).await {
            Ok(next) => next,
            Err(error) if error.code().is_none() || error.is_interruption() => return Err(error),
            Err(error) => {
                // A replica may not have applied some DDL yet.
                servers.wait_for_replicas().await?;
                findings = Findings::default();
                self.recover(servers, task, error, &mut findings)?
            }
        };
        self.record(servers, findings);
        self.replace_task(next);
        // One difference rules out a standby, whereas each instance needs its own result.
        if self.report.is_full() && !servers.are_instances() {
            self.tasks.clear();
        }
        Ok(())
    }

    /// Returns the tasks that follow from `task`.
    async fn run(
        &mut self,
        servers: &mut Servers,
        task: &Task,
        findings: &mut Findings,
    ) -> Result<Vec<Task>, Error> {
        servers.excluded.clear();
        let seconds = self.position.cursor.statement_seconds();
        for server in servers.all_mut() {
            server.limit_statements(seconds).await?;
        }
        let mut next = Vec::new();
        match task {
            Task::ListDatabases => next = self.list_databases(servers, findings).await?,
            Task::Accounts { selection } => accounts::compare(servers, selection, findings).await?,
            Task::Database(name) => next = self.enter_database(servers, name, findings).await?,
            Task::Views(batch) => definitions::compare_views(servers, batch, findings).await?,
            // This follows each failure to read rows, so it must not reset their count.
            Task::Tables(batch) => return tables::compare(servers, batch, findings).await,
            Task::Rows(scan) => {
                let mut scan = scan.clone();
                let cursor = &mut self.position.cursor;
                next.push(if scan.compare_range(servers, cursor, findings).await? {
                    Task::CountTable { rows: 0 }
                } else {
                    Task::Rows(scan)
                });
            }
            Task::CountTable { .. } => next.push(task.clone()),
        }
        self.failures = 0;
        Ok(next)
    }

    /// Returns the tasks that replace one in which a statement failed.
    fn recover(
        &mut self,
        servers: &Servers,
        task: Task,
        error: Error,
        findings: &mut Findings,
    ) -> Result<Vec<Task>, Error> {
        tracing::debug!(code = error.code(), "a statement of the comparison failed");
        self.failures += 1;
        let side = error.side();
        let name = match &task {
            Task::Accounts { .. } if error.is_access_denied() => {
                let reason = format!("{side}'s account may not read the grant tables");
                findings.skipped.push(format!("accounts ({reason})"));
                return Ok(Vec::new());
            }
            Task::Tables(batch) => {
                let [table] = batch.names.as_slice() else {
                    let tables = batch.tables().into_iter();
                    return Ok(tables.map(|it| Task::Tables(it.into())).collect());
                };
                batch.name(table)
            }
            Task::Rows(scan) if error.is_too_slow() => {
                let cursor = &mut self.position.cursor;
                if cursor.adapt_to_timeout(&scan.layout, servers) {
                    return Ok(vec![task]);
                }
                findings.skipped.push(format!(
                    "rows of {} (no index divides it into ranges that can be read within {} s)",
                    scan.layout.name.object(),
                    cursor.statement_seconds()
                ));
                return Ok(vec![Task::CountTable { rows: 0 }]);
            }
            Task::Rows(scan) => scan.layout.name.clone(),
            Task::ListDatabases
            | Task::Accounts { .. }
            | Task::Database(_)
            | Task::Views(_)
            | Task::CountTable { .. } => {
                return (self.failures < FAILURES_MAX)
                    .then(|| vec![task])
                    .ok_or(error);
            }
        };
        let reason = if error.is_access_denied() {
            format!("{side}'s account may not read it")
        } else if self.failures >= FAILURES_MAX {
            // The error's text can contain a row's values.
            let code = error.code().unwrap_or_default();
            format!("reading it fails on {side} with MySQL error {code}")
        } else {
            return Ok(vec![Task::Tables(name.into())]);
        };
        findings
            .skipped
            .push(format!("{} ({reason})", name.object()));
        Ok(vec![Task::CountTable { rows: 0 }])
    }

    fn record(&mut self, servers: &Servers, findings: Findings) {
        let present: BTreeSet<_> = servers.all().map(|it| it.uuid).collect();
        let differs = |uuid: &Uuid| {
            findings
                .differences
                .iter()
                .any(|it| it.differing.contains(uuid))
        };
        let equal = self.equal.get_or_insert_with(|| present.clone());
        equal.retain(|it| *it == servers.source.uuid || present.contains(it) && !differs(it));
        self.report.add(&findings);
        self.differences.extend(findings.differences);
    }

    /// Replaces the first task, and moves the position to the next one.
    fn replace_task(&mut self, next: Vec<Task>) {
        self.tasks.pop_front();
        for task in next.into_iter().rev() {
            self.tasks.push_front(task);
        }
        let report = &mut self.report;
        while let Some(Task::CountTable { rows }) = self.tasks.front() {
            report.rows += rows;
            report.tables_done += 1;
            self.failures = 0;
            self.tasks.pop_front();
        }
        report.tables = report.tables.max(report.tables_done);
        match self.tasks.front() {
            None => report.tables = report.tables_done,
            Some(Task::Database(name)) => self.position.advance_to(name, ""),
            Some(Task::Tables(batch)) => self.position.advance_to(&batch.database, &batch.names[0]),
            Some(Task::Rows(scan)) => {
                let name = &scan.layout.name;
                self.position.advance_to(&name.database, &name.table);
            }
            Some(_) => {}
        }
    }

    /// Databases that are created later reach the replicas only through replication.
    async fn list_databases(
        &mut self,
        servers: &mut Servers,
        findings: &mut Findings,
    ) -> Result<Vec<Task>, Error> {
        servers.wait_for_replicas().await?;
        let mut tasks = Vec::new();
        let mut databases = match &self.scope {
            Scope::Everything { account_selection } => {
                self.visibility = Visibility::read(&mut servers.source, findings).await?;
                self.report.tables = names::count_tables(&mut servers.source).await?;
                if servers.are_instances() {
                    self.report.estimated_rows = names::estimate_rows(&mut servers.source).await?;
                }
                if self.position.database.is_empty() {
                    let selection = account_selection.clone();
                    tasks.push(Task::Accounts { selection });
                }
                names::databases(servers).await?
            }
            Scope::Tables(tables) => {
                self.report.tables = tables.len() as u64;
                tables.iter().map(|it| it.database.clone()).collect()
            }
        };
        let remaining = databases.split_off(&self.position.database);
        tasks.extend(remaining.into_iter().map(Task::Database));
        Ok(tasks)
    }

    /// Compares a database's options and stored programs, and lists its views and tables.
    async fn enter_database(
        &self,
        servers: &mut Servers,
        name: &str,
        findings: &mut Findings,
    ) -> Result<Vec<Task>, Error> {
        let condition = match &self.scope {
            Scope::Everything { .. } => format!("table_schema={}", quote::literal(name)),
            Scope::Tables(tables) => {
                let database = name.to_owned();
                let first = TableName {
                    database: database.clone(),
                    table: String::new(),
                };
                let tables = tables.range(first..).take_while(|it| it.database == name);
                let names = tables.map(|it| it.table.clone()).collect();
                Batch { database, names }.condition()
            }
        };
        let mut listing = Listing::read(servers, &condition).await?;
        let size = listing.batch_size(&mut servers.source).await?;
        let mut tasks = Vec::new();
        if matches!(self.scope, Scope::Everything { .. }) && self.position.table.is_empty() {
            let programs = &self.visibility.programs;
            let events = &definitions::event_selection(servers);
            let database = Database {
                name,
                programs,
                events,
            };
            let mismatches = servers.settle(&database).await?;
            findings.unsettled += mismatches.unsettled;
            objects::record(servers, mismatches.different, None, findings);
            if self.visibility.has_views {
                tasks.extend(Batch::divide(name, listing.views, size).map(Task::Views));
            }
        }
        let remaining = listing.tables.split_off(&self.position.table);
        tasks.extend(Batch::divide(name, remaining, size).map(Task::Tables));
        Ok(tasks)
    }
}
