//! Builds snapshots of real servers from the variables and files that the agent reads.

use std::collections::BTreeMap;

use gtid::{GtidSet, Uuid};
use mysql_async::Row;
use sim::scripted::{
    AckState, BinlogSnapshot, ClusterSnapshot, DiskSnapshot, ReplicaSnapshot, RunningSnapshot,
    ServerId, ServerSnapshot,
};
use wire::{VolumeState, layout};

use super::{RealServers, Result, TestServer};
use crate::files;

const VARIABLES_QUERY: &str = "SELECT @@server_uuid AS uuid, @@global.gtid_executed AS executed, \
    @@global.gtid_purged AS purged, @@global.read_only AS read_only, \
    @@global.offline_mode AS offline, @@global.rpl_semi_sync_source_enabled AS semi_sync, \
    @@global.rpl_semi_sync_source_wait_for_replica_count AS k, \
    @@global.rpl_semi_sync_replica_enabled AS acks";

/// The raw results of the state queries.
struct QueriedState {
    uuid: Uuid,
    executed: GtidSet,
    purged: GtidSet,
    access: &'static str,
    semi_sync: Option<u32>,
    waiting: bool,
    status: Option<Row>,
    acks: AckState,
}

/// The GTIDs found in the binary logs.
struct BinlogContents {
    binlog: GtidSet,
    tail: Vec<wire::BinlogFileSummary>,
}

/// The end of a binlog: the last file's name and size.
type BinlogPosition = (String, u64);

impl RealServers {
    /// Captures the current state of all servers and client writes.
    pub async fn snapshot(&mut self) -> Result<ClusterSnapshot> {
        let mut ends = BTreeMap::new();
        for server in &mut self.servers {
            server.install_finished_clone().await?;
            if server.mysqld.is_running() && server.cloning.is_none() {
                ends.insert(server.mysqld.port, server.end_of_binlog()?);
            }
        }
        self.record_cloned_gtids().await?;
        let mut servers = BTreeMap::new();
        for server in &mut self.servers {
            let name = server.mysqld.name;
            let shown = server.snapshot(&mut self.names, &ends).await?;
            servers.insert(name, shown);
        }
        let writes = self.writes.iter().map(super::ClientWrite::result).collect();
        Ok(ClusterSnapshot { servers, writes })
    }

    /// Formats the result of each client write for a failure report.
    pub fn client_results(&self) -> String {
        let told: Vec<String> = self
            .writes
            .iter()
            .map(super::ClientWrite::describe)
            .collect();
        told.join("; ")
    }

    /// Returns the end of each error log for a failure report.
    pub fn logs(&self) -> String {
        let logs: Vec<String> = self
            .servers
            .iter()
            .map(|server| format!("--- {}\n{}", server.mysqld.name, server.mysqld.log_tail()))
            .collect();
        logs.join("\n")
    }

    /// A finished clone holds what its donor had executed.
    async fn record_cloned_gtids(&mut self) -> Result<()> {
        let finished: Vec<(ServerId, ServerId)> = self
            .servers
            .iter()
            .filter_map(|server| match (&server.cloning, server.cloned) {
                (Some((_, from)), true) => Some((server.mysqld.name, *from)),
                _ => None,
            })
            .collect();
        for (to, from) in finished {
            let executed = self
                .server(from)?
                .query_gtid_set("SELECT @@global.gtid_executed")
                .await?;
            let server = self.server(to)?;
            server.unlogged = executed;
            server.cloning = None;
        }
        Ok(())
    }

    /// Runs a query and returns its first value.
    pub async fn query_value(&mut self, of: ServerId, statement: &str) -> Result<String> {
        self.server(of)?.mysqld.query_value(statement).await
    }

    /// Like `query_value`, but returns a MySQL error code and message as the inner error.
    pub async fn try_query_value(
        &mut self,
        of: ServerId,
        statement: &str,
    ) -> Result<std::result::Result<String, (u16, String)>> {
        let answer = self.server(of)?.mysqld.try_query(statement).await?;
        Ok(match answer {
            Err(error) => Err((error.code, error.message)),
            Ok(rows) => {
                let value: Option<String> = rows.first().and_then(|row| row.get(0));
                Ok(value.ok_or_else(|| format!("{statement}: no value"))?)
            }
        })
    }

    /// Returns a `SHOW GLOBAL STATUS` value.
    pub async fn global_status(&mut self, of: ServerId, status: &str) -> Result<String> {
        let server = self.server(of)?;
        server.global_status(status).await
    }

    /// Returns the in-use flag of a binlog file; `before_last` is 0 for the newest (fact 4).
    pub fn is_binlog_in_use(&mut self, of: ServerId, before_last: usize) -> Result<bool> {
        let datadir = self.server(of)?.mysqld.datadir();
        let named = files::indexed_files(&datadir, layout::BINLOG_BASENAME)
            .map_err(|error| error.to_string())?;
        let path = named
            .len()
            .checked_sub(1 + before_last)
            .and_then(|index| named.get(index))
            .ok_or_else(|| format!("server {of} has too few binlog files: {named:?}"))?;
        files::is_in_use(path).map_err(|error| error.to_string())
    }

    /// Previous_gtids and GTIDs that the start gate finds in its last two binlogs.
    pub fn binlog_gtids(&mut self, of: ServerId) -> Result<GtidSet> {
        Ok(self.server(of)?.read_binlogs()?.binlog)
    }
}

impl TestServer {
    /// Replaces the data directory with a finished clone, which has no server UUID yet.
    async fn install_finished_clone(&mut self) -> Result<()> {
        let Some((cloning, _)) = &mut self.cloning else {
            return Ok(());
        };
        if self.cloned || !cloning.is_finished() {
            return Ok(());
        }
        cloning.await.map_err(|error| error.to_string())??;
        self.terminate(nix::sys::signal::Signal::SIGKILL).await?;
        let failed = |error: std::io::Error| error.to_string();
        let datadir = self.mysqld.datadir();
        std::fs::remove_dir_all(&datadir).map_err(failed)?;
        std::fs::rename(self.mysqld.clone_dir(), &datadir).map_err(failed)?;
        self.cloned = true;
        Ok(())
    }

    async fn snapshot(
        &mut self,
        names: &mut sim::scripted::UuidAliases,
        ends: &BTreeMap<u16, BinlogPosition>,
    ) -> Result<ServerSnapshot> {
        if self.cloning.is_some() {
            return Ok(ServerSnapshot::Cloning);
        }
        if self.paused {
            return Ok(ServerSnapshot::Paused);
        }
        let said = if self.mysqld.is_running() {
            Some(self.query_state().await?)
        } else {
            None
        };
        let files = self.read_binlogs()?;
        if let Some(said) = &said {
            names.register(self.mysqld.name, said.uuid);
        }
        let binlog = files.binlog.union(&self.unlogged);
        let tail = files.tail.iter();
        let disk = DiskSnapshot {
            binlog: names.format_set(&binlog),
            tail: tail
                .filter(|file| file.stopped || !file.gtids.is_empty())
                .map(|file| BinlogSnapshot {
                    gtids: names.format_set(&file.gtids),
                    stopped: file.stopped,
                    in_use: file.in_use,
                })
                .collect(),
        };
        let Some(said) = said else {
            return Ok(ServerSnapshot::Down(disk));
        };
        let retrieved = match &said.status {
            Some(row) => gtid_column(row, "Retrieved_Gtid_Set")?,
            None => GtidSet::new(),
        };
        let replica = said
            .status
            .as_ref()
            .map(|row| replica_snapshot(row, said.acks, ends));
        Ok(ServerSnapshot::Up(Box::new(RunningSnapshot {
            uuid: names.alias(said.uuid),
            executed: names.format_set(&said.executed),
            received: names.format_set(&said.executed.union(&retrieved)),
            purged: names.format_set(&said.purged),
            access: said.access,
            semi_sync: said.semi_sync,
            waiting: said.waiting,
            replica,
            disk,
        })))
    }

    async fn query_state(&mut self) -> Result<QueriedState> {
        let rows = self.mysqld.query_rows(VARIABLES_QUERY).await?;
        let row = rows.first().ok_or("no variables")?;
        let text = |column: &str| row.get::<String, _>(column).unwrap_or_default();
        let on = |column: &str| row.get::<u32, _>(column).unwrap_or_default() == 1;
        // Fact 9: the variable reads 1 while the SET has not returned.
        let pending = self
            .freezing
            .as_ref()
            .is_some_and(|freezing| !freezing.is_finished());
        let access = match (on("read_only") && !pending, on("offline")) {
            (true, true) => "closed",
            (true, false) => "reads",
            (false, false) => "writes",
            (false, true) => "offline",
        };
        let uuid = text("uuid");
        let said = QueriedState {
            uuid: uuid.parse().map_err(|_| format!("invalid UUID {uuid}"))?,
            executed: gtid_column(row, "executed")?,
            purged: gtid_column(row, "purged")?,
            access,
            semi_sync: on("semi_sync").then(|| row.get("k").unwrap_or_default()),
            waiting: self
                .global_status("Rpl_semi_sync_source_wait_sessions")
                .await?
                != "0",
            status: self
                .mysqld
                .query_rows("SHOW REPLICA STATUS")
                .await?
                .into_iter()
                .next(),
            acks: AckState::from_flags(
                on("acks"),
                self.global_status("Rpl_semi_sync_replica_status").await? == "ON",
            ),
        };
        Ok(said)
    }

    async fn global_status(&mut self, name: &str) -> Result<String> {
        let rows = self
            .mysqld
            .query_rows(&format!("SHOW GLOBAL STATUS LIKE '{name}'"))
            .await?;
        let value: Option<String> = rows.first().and_then(|row| row.get(1));
        value.ok_or_else(|| format!("no status {name}"))
    }

    async fn query_gtid_set(&mut self, statement: &str) -> Result<GtidSet> {
        let text = self.mysqld.query_value(statement).await?;
        text.parse().map_err(|error| format!("{text}: {error}"))
    }

    fn end_of_binlog(&self) -> Result<BinlogPosition> {
        let path = files::last_file(&self.mysqld.datadir(), layout::BINLOG_BASENAME)
            .map_err(|error| error.to_string())?;
        let size = std::fs::metadata(&path).map_err(|error| error.to_string())?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        Ok((name.into_owned(), size.len()))
    }

    /// Reads the binary logs with the agent's scanner.
    fn read_binlogs(&self) -> Result<BinlogContents> {
        let agent_dir = self.mysqld.directory.join("agent");
        match agent::scan_data_directory(&self.mysqld.datadir(), &agent_dir) {
            VolumeState::Data { on_disk } => Ok(BinlogContents {
                binlog: on_disk.binlog,
                tail: on_disk.last_binlogs,
            }),
            other @ (VolumeState::Empty
            | VolumeState::Locked
            | VolumeState::Partial { .. }
            | VolumeState::Unreadable { .. }) => Err(format!("{}: {other:?}", self.mysqld.name)),
        }
    }
}

fn gtid_column(row: &Row, column: &str) -> Result<GtidSet> {
    let text: String = row.get(column).unwrap_or_default();
    text.parse().map_err(|error| format!("{text}: {error}"))
}

fn replica_snapshot(
    row: &Row,
    acks: AckState,
    ends: &BTreeMap<u16, BinlogPosition>,
) -> ReplicaSnapshot {
    let text = |column: &str| row.get::<String, _>(column).unwrap_or_default();
    let receiver = match text("Replica_IO_Running").as_str() {
        "Yes" => "Yes",
        "No" => "No",
        _ => "Connecting",
    };
    let read = (
        text("Source_Log_File"),
        row.get("Read_Source_Log_Pos").unwrap_or_default(),
    );
    let end = row
        .get::<u16, _>("Source_Port")
        .and_then(|port| ends.get(&port));
    ReplicaSnapshot {
        receiver,
        applier: text("Replica_SQL_Running") == "Yes",
        acks,
        at_end: receiver == "Yes" && end == Some(&read),
    }
}
