//! Resets servers between cases: running, offline, empty, with no source and one binlog file. Uses
//! SQL where possible, because a restart takes seconds.

use std::time::Duration;

use nix::sys::signal::Signal;
use sim::scripted::{ServerId, UuidAliases};

use super::{RealServers, Result, TestServer};

const STATEMENT_TIMEOUT: Duration = Duration::from_secs(10);

/// Run in order. Disabling semi-sync releases waiting commits (fact 6).
const DISCONNECT_STATEMENTS: [&str; 3] = [
    "SET GLOBAL offline_mode=ON",
    "STOP REPLICA",
    "SET GLOBAL rpl_semi_sync_source_enabled=OFF",
];

/// Run in order, after all clients and replicas have disconnected.
const RESET_STATEMENTS: [&str; 7] = [
    "RESET REPLICA ALL",
    "SET GLOBAL rpl_semi_sync_replica_enabled=OFF",
    "SET GLOBAL rpl_semi_sync_source_wait_for_replica_count=1",
    "SET GLOBAL super_read_only=OFF",
    "SET SESSION sql_log_bin=0",
    "TRUNCATE d.t",
    "RESET BINARY LOGS AND GTIDS",
];

impl RealServers {
    /// Returns all servers to their initial state.
    pub async fn reset(&mut self) -> Result<()> {
        let names: Vec<ServerId> = self
            .servers
            .iter()
            .map(|server| server.mysqld.name)
            .collect();
        self.names = UuidAliases::default();
        self.writes.clear();
        for server in &mut self.servers {
            server.ensure_running(&names).await?;
        }
        for server in &mut self.servers {
            server.execute_all(&DISCONNECT_STATEMENTS).await?;
        }
        // GTIDs are used again here. The thread that sends binlogs to a replica of the
        // former case skips those which that replica had, and semi-sync counts what
        // is skipped as acknowledged (plugin/semisync/semisync_source.cc, skipSlaveReply).
        for server in &mut self.servers {
            for user in names.iter().map(|name| format!("kz_{name}")) {
                server.mysqld.kill_connections(&user).await?;
            }
            server.mysqld.kill_connections("app").await?;
        }
        for server in &mut self.servers {
            server.reset_data(&names).await?;
            let uuid = server.mysqld.query_value("SELECT @@server_uuid").await?;
            let uuid = uuid.parse().map_err(|_| format!("invalid UUID {uuid}"))?;
            self.names.register(server.mysqld.name, uuid);
        }
        Ok(())
    }
}

impl TestServer {
    /// Releases locks and restarts a server that is paused, cloning or stopped.
    async fn ensure_running(&mut self, names: &[ServerId]) -> Result<()> {
        self.stalling = None;
        self.freezing = None;
        self.unlogged = gtid::GtidSet::new();
        self.mysqld.peers = names.iter().copied().collect();
        let hurt = self.paused || self.cloning.take().is_some();
        if hurt && self.mysqld.is_running() {
            self.terminate(Signal::SIGKILL).await?;
        }
        // Of a clone that was broken off.
        let _none = std::fs::remove_dir_all(self.mysqld.clone_dir());
        if !self.mysqld.is_running() {
            if !self.mysqld.datadir().join("mysql.ibd").exists() {
                return Err(format!("server {} lost its data", self.mysqld.name));
            }
            self.boot(&[]).await?;
        }
        Ok(())
    }

    async fn execute_all(&mut self, statements: &[&str]) -> Result<()> {
        for statement in statements {
            let told =
                tokio::time::timeout(STATEMENT_TIMEOUT, self.mysqld.try_query(statement)).await;
            match told {
                Ok(told) => drop(told?.map_err(|error| format!("{statement}: {error}"))?),
                Err(_) => return Err(format!("{}: {statement} timed out", self.mysqld.name)),
            }
        }
        Ok(())
    }

    async fn reset_data(&mut self, names: &[ServerId]) -> Result<()> {
        self.execute_all(&RESET_STATEMENTS).await?;
        for name in names {
            self.set_account_enabled(*name, sim::scripted::Switch::On)
                .await?;
        }
        self.mysqld
            .query_rows("SET GLOBAL super_read_only=ON")
            .await?;
        Ok(())
    }
}
