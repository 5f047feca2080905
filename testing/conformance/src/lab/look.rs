//! Builds snapshots of real servers from the variables and files that the agent reads.

use std::collections::BTreeMap;

use gtid::{GtidSet, Uuid};
use mysql_async::Row;
use sim::stand::{Acks, Binlog, Disk, Name, Picture, Replica, Shown, Up};
use wire::{Volume, layout};

use super::{Bench, Lab, Result};
use crate::files;

const VARIABLES: &str = "SELECT @@server_uuid AS uuid, @@global.gtid_executed AS executed, \
    @@global.gtid_purged AS purged, @@global.read_only AS read_only, \
    @@global.offline_mode AS offline, @@global.rpl_semi_sync_source_enabled AS semi_sync, \
    @@global.rpl_semi_sync_source_wait_for_replica_count AS k, \
    @@global.rpl_semi_sync_replica_enabled AS acks";

/// The raw results of the state queries.
struct Said {
    uuid: Uuid,
    executed: GtidSet,
    purged: GtidSet,
    access: &'static str,
    semi_sync: Option<u32>,
    waiting: bool,
    status: Option<Row>,
    acks: Acks,
}

/// The GTIDs found in the binary logs.
struct Files {
    binlog: GtidSet,
    tail: Vec<wire::Tail>,
}

/// The end of a binlog: the last file's name and size.
type End = (String, u64);

impl Lab {
    /// Captures the current state of all servers and client writes.
    pub async fn picture(&mut self) -> Result<Picture> {
        let mut ends = BTreeMap::new();
        for server in &mut self.servers {
            server.after_clone().await?;
            if server.mysqld.runs() && server.cloning.is_none() {
                ends.insert(server.mysqld.port, server.end_of_binlog()?);
            }
        }
        self.remember_donors().await?;
        let mut servers = BTreeMap::new();
        for server in &mut self.servers {
            let name = server.mysqld.name;
            let shown = server.shown(&mut self.names, &ends).await?;
            servers.insert(name, shown);
        }
        let writes = self.writes.iter().map(super::Write::told).collect();
        Ok(Picture { servers, writes })
    }

    /// Formats the result of each client write for a failure report.
    pub fn told(&self) -> String {
        let told: Vec<String> = self.writes.iter().map(super::Write::words).collect();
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
    async fn remember_donors(&mut self) -> Result<()> {
        let finished: Vec<(Name, Name)> = self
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
                .set("SELECT @@global.gtid_executed")
                .await?;
            let server = self.server(to)?;
            server.unlogged = executed;
            server.cloning = None;
        }
        Ok(())
    }

    /// Runs a query and returns its first value.
    pub async fn value(&mut self, of: Name, statement: &str) -> Result<String> {
        self.server(of)?.mysqld.value(statement).await
    }

    /// Like `query_value`, but returns a MySQL error code and message as the inner error.
    pub async fn try_value(
        &mut self,
        of: Name,
        statement: &str,
    ) -> Result<std::result::Result<String, (u16, String)>> {
        let answer = self.server(of)?.mysqld.tell(statement).await?;
        Ok(match answer {
            Err(error) => Err((error.code, error.message)),
            Ok(rows) => {
                let value: Option<String> = rows.first().and_then(|row| row.get(0));
                Ok(value.ok_or_else(|| format!("{statement}: no value"))?)
            }
        })
    }

    /// Returns a `SHOW GLOBAL STATUS` value.
    pub async fn status(&mut self, of: Name, status: &str) -> Result<String> {
        let server = self.server(of)?;
        server.status(status).await
    }

    /// Returns the in-use flag of a binlog file; `before_last` is 0 for the newest (fact 4).
    pub fn in_use(&mut self, of: Name, before_last: usize) -> Result<bool> {
        let datadir = self.server(of)?.mysqld.datadir();
        let named = files::named(&datadir, layout::BINLOG_BASENAME);
        let named = named.map_err(|error| error.to_string())?;
        let path = named
            .len()
            .checked_sub(1 + before_last)
            .and_then(|index| named.get(index))
            .ok_or_else(|| format!("server {of} has too few binlog files: {named:?}"))?;
        files::in_use(path).map_err(|error| error.to_string())
    }

    /// Previous_gtids and GTIDs that the start gate finds in its last two binlogs.
    pub fn logged(&mut self, of: Name) -> Result<GtidSet> {
        Ok(self.server(of)?.files()?.binlog)
    }
}

impl Bench {
    /// Replaces the data directory with a finished clone, which has no server UUID yet.
    async fn after_clone(&mut self) -> Result<()> {
        let Some((cloning, _)) = &mut self.cloning else {
            return Ok(());
        };
        if self.cloned || !cloning.is_finished() {
            return Ok(());
        }
        cloning.await.map_err(|error| error.to_string())??;
        self.end(nix::sys::signal::Signal::SIGKILL).await?;
        let failed = |error: std::io::Error| error.to_string();
        let datadir = self.mysqld.datadir();
        std::fs::remove_dir_all(&datadir).map_err(failed)?;
        std::fs::rename(self.mysqld.incoming(), &datadir).map_err(failed)?;
        self.cloned = true;
        Ok(())
    }

    async fn shown(
        &mut self,
        names: &mut sim::stand::Names,
        ends: &BTreeMap<u16, End>,
    ) -> Result<Shown> {
        if self.cloning.is_some() {
            return Ok(Shown::Cloning);
        }
        if self.paused {
            return Ok(Shown::Paused);
        }
        let said = match self.mysqld.runs() {
            true => Some(self.said().await?),
            false => None,
        };
        let files = self.files()?;
        if let Some(said) = &said {
            names.learn(self.mysqld.name, said.uuid);
        }
        let binlog = files.binlog.union(&self.unlogged);
        let tail = files.tail.iter();
        let disk = Disk {
            binlog: names.words(&binlog),
            tail: tail
                .filter(|file| file.stopped || !file.gtids.is_empty())
                .map(|file| Binlog {
                    gtids: names.words(&file.gtids),
                    stopped: file.stopped,
                    in_use: file.in_use,
                })
                .collect(),
        };
        let Some(said) = said else {
            return Ok(Shown::Down(disk));
        };
        let retrieved = match &said.status {
            Some(row) => set_in(row, "Retrieved_Gtid_Set")?,
            None => GtidSet::new(),
        };
        let replica = said
            .status
            .as_ref()
            .map(|row| replica(row, said.acks, ends));
        Ok(Shown::Up(Box::new(Up {
            uuid: names.of(said.uuid),
            executed: names.words(&said.executed),
            received: names.words(&said.executed.union(&retrieved)),
            purged: names.words(&said.purged),
            access: said.access,
            semi_sync: said.semi_sync,
            waiting: said.waiting,
            replica,
            disk,
        })))
    }

    async fn said(&mut self) -> Result<Said> {
        let rows = self.mysqld.rows(VARIABLES).await?;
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
        let said = Said {
            uuid: uuid.parse().map_err(|_| format!("invalid UUID {uuid}"))?,
            executed: set_in(row, "executed")?,
            purged: set_in(row, "purged")?,
            access,
            semi_sync: on("semi_sync").then(|| row.get("k").unwrap_or_default()),
            waiting: self.status("Rpl_semi_sync_source_wait_sessions").await? != "0",
            status: self
                .mysqld
                .rows("SHOW REPLICA STATUS")
                .await?
                .into_iter()
                .next(),
            acks: Acks::of(
                on("acks"),
                self.status("Rpl_semi_sync_replica_status").await? == "ON",
            ),
        };
        Ok(said)
    }

    async fn status(&mut self, name: &str) -> Result<String> {
        let rows = self
            .mysqld
            .rows(&format!("SHOW GLOBAL STATUS LIKE '{name}'"))
            .await?;
        let value: Option<String> = rows.first().and_then(|row| row.get(1));
        value.ok_or_else(|| format!("no status {name}"))
    }

    async fn set(&mut self, statement: &str) -> Result<GtidSet> {
        let text = self.mysqld.value(statement).await?;
        text.parse().map_err(|error| format!("{text}: {error}"))
    }

    fn end_of_binlog(&self) -> Result<End> {
        let path = files::last(&self.mysqld.datadir(), layout::BINLOG_BASENAME);
        let path = path.map_err(|error| error.to_string())?;
        let size = std::fs::metadata(&path).map_err(|error| error.to_string())?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        Ok((name.into_owned(), size.len()))
    }

    /// Reads the binary logs with the agent's scanner.
    fn files(&self) -> Result<Files> {
        let agent_dir = self.mysqld.directory.join("agent");
        match agent::facts_on_disk(&self.mysqld.datadir(), &agent_dir) {
            Volume::Data { on_disk } => Ok(Files {
                binlog: on_disk.binlog,
                tail: on_disk.tail,
            }),
            other @ (Volume::Empty
            | Volume::Locked
            | Volume::Partial { .. }
            | Volume::Unreadable { .. }) => Err(format!("{}: {other:?}", self.mysqld.name)),
        }
    }
}

fn set_in(row: &Row, column: &str) -> Result<GtidSet> {
    let text: String = row.get(column).unwrap_or_default();
    text.parse().map_err(|error| format!("{text}: {error}"))
}

fn replica(row: &Row, acks: Acks, ends: &BTreeMap<u16, End>) -> Replica {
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
    Replica {
        receiver,
        applier: text("Replica_SQL_Running") == "Yes",
        acks,
        at_end: receiver == "Yes" && end == Some(&read),
    }
}
