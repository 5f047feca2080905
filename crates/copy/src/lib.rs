//! Copies a running MySQL server into an empty one with SQL statements.
//!
//! [`LogicalCopy::begin`] opens equal snapshots on several connections, and
//! [`LogicalCopy::read_definitions`] reads the definitions that they contain.
//! [`LogicalCopy::create_schema`] creates those first, so that a rejected one fails early, and
//! [`LogicalCopy::load`] copies the rows. The source's data is only read. Accounts are the caller's job.
//!
//! The tests that need mysqld are in `testing/mysqld/tests/mysqld/standby`.

mod catalog;
mod changes;
mod connection;
mod encoder;
mod indexes;
mod json;
mod members;
mod opaque;
mod progress;
mod rows;
mod schema;
mod sizes;
mod snapshot;
mod table;
mod watchdog;

use std::collections::BTreeSet;

use mysql_async::OptsBuilder;
use session::texts;

use catalog::Catalog;
pub use catalog::Definition;
pub use connection::{Connection, Error};
pub use encoder::RowEncoder;
pub use members::HAS_UNCLEAR_MEMBERS;
pub use progress::Progress;
pub use sizes::{TABLE_SIZES_QUERY, table_size_query};
use snapshot::{RELEASE_LOCKS, Snapshot};

pub struct Options<'a> {
    pub source: OptsBuilder,
    /// The login of a superuser on a server without user data and without a binary log.
    pub target: OptsBuilder,
    /// The most connections that read rows.
    pub readers: usize,
    pub loaders: usize,
    /// The most row data that is read each second.
    pub bytes_per_second: u64,
    pub report: &'a (dyn Fn(Progress) + Sync),
}

pub struct LogicalCopy<'a> {
    options: &'a Options<'a>,
    catalog: Catalog,
    snapshot: Snapshot,
    target: Connection,
}

impl<'a> LogicalCopy<'a> {
    /// Waits for as long as no snapshot can be opened without disturbing the source.
    pub async fn begin(options: &'a Options<'a>) -> Result<Self, Error> {
        Ok(Self {
            options,
            catalog: Catalog::default(),
            target: Connection::to_target(options).await?,
            snapshot: Snapshot::open(options).await?,
        })
    }

    /// The user and host of each account in the snapshot.
    pub async fn account_names(&mut self) -> Result<BTreeSet<[String; 2]>, Error> {
        let snapshot = &mut self.snapshot.readers[0];
        let rows = snapshot.query("SELECT user, host FROM mysql.user").await?;
        snapshot.run(RELEASE_LOCKS).await?;
        Ok(rows.iter().map(texts).collect())
    }

    /// Confirms that what the caller has read about these accounts belongs to the snapshot. After
    /// [`Error::Changed`], a new copy can begin on the same target.
    pub async fn verify_accounts(&mut self) -> Result<(), Error> {
        let mut current = Connection::to_source(self.options).await?;
        let snapshot = &mut self.snapshot.readers[0];
        changes::verify(snapshot, &mut current, changes::ACCOUNTS).await?;
        snapshot.run(RELEASE_LOCKS).await
    }

    /// After [`Error::Changed`], a new copy can begin on the same target.
    pub async fn read_definitions(&mut self) -> Result<(), Error> {
        (self.options.report)(Progress::Step("reading the source's definitions"));
        let system_tables = catalog::system_tables(&mut self.target).await?;
        let mut current = Connection::to_source(self.options).await?;
        let snapshot = &mut self.snapshot.readers[0];
        let catalog = Catalog::read(snapshot, &mut current, &system_tables).await;
        // A dropped object also makes the reading fail, and is then the better explanation.
        self.catalog = match changes::verify(snapshot, &mut current, changes::DEFINITIONS).await {
            Err(changed @ Error::Changed(_)) => return Err(changed),
            verified => catalog.and_then(|catalog| verified.map(|()| catalog))?,
        };
        snapshot.run(RELEASE_LOCKS).await
    }

    /// Creates the databases, tables, routines and events, and the views that need no grants.
    pub async fn create_schema(&mut self) -> Result<(), Error> {
        (self.options.report)(Progress::Step("creating the definitions"));
        // The caller discards an unfinished data directory, so it needs no crash recovery.
        self.target
            .run("ALTER INSTANCE DISABLE INNODB REDO_LOG")
            .await?;
        let mut source = Connection::to_source(self.options).await?;
        schema::create(&mut source, &mut self.target, &mut self.catalog).await
    }

    /// Copies the rows and sets `gtid_purged`. Describes the views that are broken on the source.
    pub async fn load(mut self) -> Result<Vec<String>, Error> {
        let options = self.options;
        let target = &mut self.target;
        let mut source = Connection::to_source(options).await?;
        let broken_views = schema::finish_views(&mut source, target, &mut self.catalog).await?;
        drop(source);
        let tables = &self.catalog.tables;
        let gtids = self.snapshot.gtids.to_string();
        let deferred = indexes::defer(target, tables).await?;
        opaque::create_function(target).await?;
        rows::copy(options, self.snapshot, tables).await?;
        opaque::drop_function(target).await?;
        (options.report)(Progress::Step("building secondary indexes"));
        schema::recompute_generated_columns(target, tables).await?;
        indexes::build(options, deferred).await?;
        (options.report)(Progress::Step("creating triggers and statistics"));
        schema::finish(target, &self.catalog).await?;
        target.run("ALTER INSTANCE ENABLE INNODB REDO_LOG").await?;
        let purged = format!("SET GLOBAL gtid_purged={}", syntax::quote::literal(&gtids));
        target.run(purged).await?;
        Ok(broken_views)
    }
}
