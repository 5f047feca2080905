//! Dumps and loads the InnoDB buffer pool of the local mysqld.

use std::{path::PathBuf, str::FromStr, time::Duration};

use session::first_text;
use tokio::time::{Instant, sleep};
use wire::warmup::PageId;

use super::page_list::{self, TablespaceNames};
use crate::error::{CommandError, run_blocking};
use crate::operations::last_server_state;
use crate::sql::catalog::Catalog;
use crate::sql::session::{Session, SqlError};
use crate::state::Agent;
use crate::state::running::RunningMysqld;
use crate::volume::durable;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Limits one dump, or the load of one batch.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(30);
/// Two operations that complete within the same second report the same status.
const STATUS_RESOLUTION: Duration = Duration::from_secs(1);
const IN_PROGRESS_PREFIXES: [&str; 3] = ["Dumping buffer pool", "Loading buffer pool", "Loaded "];

/// Has its own connection, so that it delays no command. Names of variables omit their prefix
/// `innodb_buffer_pool_`.
pub(super) struct BufferPool<'a> {
    agent: &'a Agent,
    session: Session,
}

impl<'a> BufferPool<'a> {
    pub(super) async fn open(agent: &'a Agent, running: &RunningMysqld) -> Result<Self, SqlError> {
        let session = Session::open(running.login.clone()).await?;
        Ok(Self { agent, session })
    }

    /// Omits the system and undo tablespaces, whose pages are unrelated between instances. The view
    /// opens no table, and takes about 1 s for 100,000 of them.
    pub(super) async fn tablespaces(&mut self) -> Result<TablespaceNames, SqlError> {
        let query = "SELECT space, name FROM information_schema.innodb_tablespaces_brief \
                     WHERE path LIKE '%.ibd'";
        let rows = self.session.texts(query).await?.into_iter();
        Ok(rows
            .filter_map(|[id, name]| Some((id.parse().ok()?, name)))
            .collect())
    }

    /// Loaded pages enter the old sublist of the LRU list. With more of them than this, the later
    /// batches could evict the first, which are the hottest.
    pub(super) async fn loadable_pages(&mut self) -> Result<usize, SqlError> {
        let free: usize = self.status("pages_free").await?;
        let total: usize = self.status("pages_total").await?;
        let query = "SELECT @@global.innodb_old_blocks_pct AS Value";
        let old_percent: usize = self.query_value(query).await?;
        Ok(free.max(total * old_percent / 100))
    }

    /// Lists the most recently used `percent` of the pages in a file, and returns its path.
    pub(super) async fn dump(&mut self, percent: usize) -> Result<PathBuf, CommandError> {
        let file = self.replaceable_file().await?;
        let configured = self.variable("dump_pct").await?;
        self.set("dump_pct", percent).await?;
        let result = self.trigger_and_wait("dump_now", "dump_status").await;
        self.set("dump_pct", configured).await?;
        result.map(|()| file)
    }

    pub(super) async fn load(&mut self, pages: &[PageId]) -> Result<(), CommandError> {
        self.write_list(pages.to_vec()).await?;
        self.trigger_and_wait("load_now", "load_status").await
    }

    pub(super) async fn abort_load(&mut self) -> Result<(), CommandError> {
        self.trigger_and_wait("load_abort", "load_status").await
    }

    pub(super) async fn write_list(&mut self, pages: Vec<PageId>) -> Result<(), CommandError> {
        let file = self.replaceable_file().await?;
        run_blocking("write the list of buffer pool pages", move || {
            durable::write(&file, page_list::render(&pages).as_bytes())
        })
        .await
    }

    /// The file for dumps and loads. A clone copies it, and could fail if its size changed.
    async fn replaceable_file(&mut self) -> Result<PathBuf, CommandError> {
        let name: String = self.variable("filename").await?;
        if last_server_state(&self.agent.published).is_some_and(|server| server.donating) {
            return Err(CommandError::wrong_state(
                "a clone is being read from the instance",
            ));
        }
        Ok(self.agent.options.datadir.join(name))
    }

    /// InnoDB works in the background, and logs its own errors.
    async fn trigger_and_wait(&mut self, trigger: &str, status: &str) -> Result<(), CommandError> {
        let before: String = self.status(status).await?;
        self.set(trigger, 1).await?;
        let triggered = Instant::now();
        let mut has_started = false;
        while triggered.elapsed() < OPERATION_TIMEOUT {
            sleep(POLL_INTERVAL).await;
            let current: String = self.status(status).await?;
            has_started |= current != before || triggered.elapsed() > STATUS_RESOLUTION;
            if has_started
                && !IN_PROGRESS_PREFIXES
                    .iter()
                    .any(|it| current.starts_with(it))
            {
                return Ok(());
            }
        }
        let seconds = OPERATION_TIMEOUT.as_secs();
        Err(CommandError::failed(format!(
            "innodb_buffer_pool_{trigger} did not complete within {seconds} s"
        )))
    }

    async fn set(&mut self, name: &str, value: usize) -> Result<(), SqlError> {
        let statement = format!("SET GLOBAL innodb_buffer_pool_{name}={value}");
        self.session.execute(&statement).await
    }

    pub(super) async fn variable<T: FromStr>(&mut self, name: &str) -> Result<T, SqlError> {
        let query = format!("SELECT @@global.innodb_buffer_pool_{name} AS Value");
        self.query_value(&query).await
    }

    pub(super) async fn status<T: FromStr>(&mut self, name: &str) -> Result<T, SqlError> {
        let query = format!("SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_{name}'");
        self.query_value(&query).await
    }

    async fn query_value<T: FromStr>(&mut self, query: &str) -> Result<T, SqlError> {
        first_text(&self.session.query(query).await?, "Value")
            .and_then(|value| value.parse().ok())
            .ok_or_else(|| SqlError::unexpected(query, "the value is missing or invalid"))
    }
}
