//! Resets servers between cases: running, offline, empty, with no source and one binlog file. Uses
//! SQL where possible, because a restart takes seconds.

use std::time::Duration;

use nix::sys::signal::Signal as Unix;
use sim::stand::{Name, Names};

use super::{Bench, Lab, Result};

const BOUND: Duration = Duration::from_secs(10);

/// Run in order. Disabling semi-sync releases waiting commits (fact 6).
const ALONE: [&str; 3] = [
    "SET GLOBAL offline_mode=ON",
    "STOP REPLICA",
    "SET GLOBAL rpl_semi_sync_source_enabled=OFF",
];

/// Run in order, after all clients and replicas have disconnected.
const AFRESH: [&str; 7] = [
    "RESET REPLICA ALL",
    "SET GLOBAL rpl_semi_sync_replica_enabled=OFF",
    "SET GLOBAL rpl_semi_sync_source_wait_for_replica_count=1",
    "SET GLOBAL super_read_only=OFF",
    "SET SESSION sql_log_bin=0",
    "TRUNCATE d.t",
    "RESET BINARY LOGS AND GTIDS",
];

impl Lab {
    /// Returns all servers to their initial state.
    pub async fn reset(&mut self) -> Result<()> {
        let names: Vec<Name> = self
            .servers
            .iter()
            .map(|server| server.mysqld.name)
            .collect();
        self.names = Names::default();
        self.writes.clear();
        for server in &mut self.servers {
            server.free(&names).await?;
        }
        for server in &mut self.servers {
            server.tell_all(&ALONE).await?;
        }
        // GTIDs are used again here. The thread that sends binlogs to a replica of the
        // former case skips those which that replica had, and semi-sync counts what
        // is skipped as acknowledged (plugin/semisync/semisync_source.cc, skipSlaveReply).
        for server in &mut self.servers {
            for user in names.iter().map(|name| format!("kz_{name}")) {
                server.mysqld.cut_off(&user).await?;
            }
            server.mysqld.cut_off("app").await?;
        }
        for server in &mut self.servers {
            server.afresh(&names).await?;
            let uuid = server.mysqld.value("SELECT @@server_uuid").await?;
            let uuid = uuid.parse().map_err(|_| format!("invalid UUID {uuid}"))?;
            self.names.learn(server.mysqld.name, uuid);
        }
        Ok(())
    }
}

impl Bench {
    /// Releases locks and restarts a server that is paused, cloning or stopped.
    async fn free(&mut self, names: &[Name]) -> Result<()> {
        self.stalling = None;
        self.freezing = None;
        self.unlogged = gtid::GtidSet::new();
        self.mysqld.peers = names.iter().copied().collect();
        let hurt = self.paused || self.cloning.take().is_some();
        if hurt && self.mysqld.runs() {
            self.end(Unix::SIGKILL).await?;
        }
        // Of a clone that was broken off.
        let _none = std::fs::remove_dir_all(self.mysqld.incoming());
        if !self.mysqld.runs() {
            if !self.mysqld.datadir().join("mysql.ibd").exists() {
                return Err(format!("server {} lost its data", self.mysqld.name));
            }
            self.boot(&[]).await?;
        }
        Ok(())
    }

    async fn tell_all(&mut self, statements: &[&str]) -> Result<()> {
        for statement in statements {
            let told = tokio::time::timeout(BOUND, self.mysqld.tell(statement)).await;
            match told {
                Ok(told) => drop(told?.map_err(|error| format!("{statement}: {error}"))?),
                Err(_) => return Err(format!("{}: {statement} timed out", self.mysqld.name)),
            }
        }
        Ok(())
    }

    async fn afresh(&mut self, names: &[Name]) -> Result<()> {
        self.tell_all(&AFRESH).await?;
        for name in names {
            self.account(*name, sim::stand::Switch::On).await?;
        }
        self.mysqld.rows("SET GLOBAL super_read_only=ON").await?;
        Ok(())
    }
}
