//! Runs script steps on real MySQL servers. The servers are shared by all cases and reset between
//! them.

mod observe;
mod reset;
mod write;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use sim::scripted::{
    FileChange, ProcessControl, ServerId, Statement, Step, StepResult, Switch, UuidAliases,
};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use wire::layout;

use crate::files;
use crate::mysqld::{Mysqld, Result, initialize};
use write::ClientWrite;

/// A statement that blocks for longer is reported as pending.
const PENDING_TIMEOUT: Duration = Duration::from_millis(1_500);

/// A mysqld and the harness state for it.
struct TestServer {
    mysqld: Mysqld,
    /// SET GLOBAL super_read_only that has not returned.
    freezing: Option<JoinHandle<bool>>,
    /// CLONE INSTANCE, with the donor.
    cloning: Option<(JoinHandle<Result<()>>, ServerId)>,
    /// What came by clone, as the agent remembers it.
    unlogged: gtid::GtidSet,
    /// The donor's replication settings are in it.
    cloned: bool,
    /// SIGSTOP.
    paused: bool,
    /// The connection that holds a lock.
    stalling: Option<mysql_async::Conn>,
}

/// A set of real MySQL servers on loopback.
pub struct RealServers {
    servers: Vec<TestServer>,
    names: UuidAliases,
    writes: Vec<ClientWrite>,
    written: u64,
    /// Removed when everything has ended.
    directory: TempDir,
}

impl RealServers {
    /// Initializes and starts `servers` servers.
    pub async fn new(servers: u32) -> Result<RealServers> {
        let directory = tempfile::Builder::new()
            .prefix("kzc")
            .tempdir()
            .map_err(|error| error.to_string())?;
        let pristine = directory.path().join("pristine");
        initialize(&pristine, &directory.path().join("initialise.log"))?;
        // Each makes its own identity.
        let _none = std::fs::remove_file(pristine.join("auto.cnf"));
        let mut lab = RealServers {
            servers: Vec::new(),
            names: UuidAliases::default(),
            writes: Vec::new(),
            written: 0,
            directory,
        };
        for name in (0..servers).map(ServerId) {
            let parent = lab.directory.path().to_owned();
            lab.servers.push(TestServer::new(name, &parent, servers)?);
        }
        for server in &mut lab.servers {
            server.mysqld.boot(&[]).await?;
        }
        Ok(lab)
    }

    /// Returns the port on which a server listens on 127.0.0.1.
    pub fn port(&mut self, name: ServerId) -> Result<u16> {
        Ok(self.server(name)?.mysqld.port)
    }

    /// Kills a thread as the administrator, who may also end system threads.
    pub async fn kill_thread(&mut self, name: ServerId, id: u64) -> Result<()> {
        let mysqld = &mut self.server(name)?.mysqld;
        mysqld.query_rows(&format!("KILL {id}")).await.map(drop)
    }

    /// Executes a step without waiting for replication to settle.
    pub async fn step(&mut self, step: &Step) -> Result<StepResult> {
        match step {
            Step::Write(at) => self.write(*at),
            Step::KillClient(number) => self.kill_client(*number).await,
            Step::Process(name, signal) => self.control_process(*name, *signal).await,
            Step::Statement(name, statement) => self.run_statement(*name, *statement).await,
            Step::Disk(name, damage) => self.modify_files(*name, *damage),
            Step::Clone { to, from } => self.clone_from(*to, *from).await,
        }
    }

    fn server(&mut self, name: ServerId) -> Result<&mut TestServer> {
        let server = self.servers.get_mut(name.0 as usize);
        server.ok_or_else(|| format!("no server {name}"))
    }

    async fn control_process(
        &mut self,
        name: ServerId,
        signal: ProcessControl,
    ) -> Result<StepResult> {
        let server = self.server(name)?;
        match signal {
            ProcessControl::Boot => server.boot(&[]).await?,
            ProcessControl::BootRecovering => server.boot(&["--relay-log-recovery=ON"]).await?,
            ProcessControl::Pause => {
                server.mysqld.signal(Signal::SIGSTOP)?;
                server.paused = true;
            }
            ProcessControl::Kill => server.terminate(Signal::SIGKILL).await?,
            ProcessControl::Terminate => server.terminate(Signal::SIGTERM).await?,
        }
        Ok(StepResult::Done)
    }

    async fn run_statement(&mut self, name: ServerId, statement: Statement) -> Result<StepResult> {
        let server = self.server(name)?;
        let mut all = Vec::new();
        match statement {
            Statement::Open => all.extend([
                "SET GLOBAL super_read_only=OFF",
                "SET GLOBAL read_only=OFF",
                "SET GLOBAL offline_mode=OFF",
            ]),
            Statement::Offline(Switch::On) => all.push("SET GLOBAL offline_mode=ON"),
            Statement::Offline(Switch::Off) => all.push("SET GLOBAL offline_mode=OFF"),
            Statement::Receiver(Switch::On) => all.push("START REPLICA IO_THREAD"),
            Statement::Receiver(Switch::Off) => all.push("STOP REPLICA IO_THREAD"),
            Statement::Applier(Switch::On) => all.push("START REPLICA SQL_THREAD"),
            Statement::Applier(Switch::Off) => all.push("STOP REPLICA SQL_THREAD"),
            Statement::Acks(Switch::On) => all.push("SET GLOBAL rpl_semi_sync_replica_enabled=ON"),
            Statement::Acks(Switch::Off) => {
                all.push("SET GLOBAL rpl_semi_sync_replica_enabled=OFF");
            }
            Statement::Reset => all.push("RESET REPLICA ALL"),
            Statement::FlushEngine => all.push("FLUSH LOCAL ENGINE LOGS"),
            Statement::SemiSync(None) => all.push("SET GLOBAL rpl_semi_sync_source_enabled=OFF"),
            Statement::SemiSync(Some(k)) => return server.enable_semi_sync(k).await,
            Statement::AckCount(k) => return server.execute(&set_ack_count_sql(k)).await,
            Statement::Source(source) => return self.change_source(name, source).await,
            Statement::Account(of, to) => return server.set_account_enabled(of, to).await,
            Statement::Stall(to) => return server.stall_applier(to).await,
            Statement::Freeze => return server.freeze().await,
            Statement::FreezeWithoutTimeout => return server.freeze_without_timeout().await,
        }
        for statement in all {
            if server.execute(statement).await? == StepResult::Refused {
                return Ok(StepResult::Refused);
            }
        }
        Ok(StepResult::Done)
    }

    async fn change_source(&mut self, replica: ServerId, source: ServerId) -> Result<StepResult> {
        let port = self.server(source)?.mysqld.port;
        let server = self.server(replica)?;
        let status = server.mysqld.query_rows("SHOW REPLICA STATUS").await?;
        let applies = status.first().is_some_and(|row| {
            row.get::<String, _>("Replica_SQL_Running")
                .is_some_and(|runs| runs == "Yes")
        });
        // Error 3081 while the applier runs; once set it stays (fact 11).
        let position = if applies {
            ""
        } else {
            ", SOURCE_AUTO_POSITION=1"
        };
        server
            .execute(&format!(
                "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={port}, \
                 SOURCE_USER='kz_{replica}', SOURCE_PASSWORD='', GET_SOURCE_PUBLIC_KEY=1, \
                 SOURCE_CONNECT_RETRY=1, SOURCE_RETRY_COUNT=0, SOURCE_HEARTBEAT_PERIOD=0.5{position}"
            ))
            .await
    }

    fn modify_files(&mut self, name: ServerId, damage: FileChange) -> Result<StepResult> {
        let datadir = self.server(name)?.mysqld.datadir();
        let last = |basename| files::last_file(&datadir, basename);
        let done = match damage {
            FileChange::TruncateRelayLog(count) => last(layout::RELAY_LOG_BASENAME)
                .and_then(|path| files::truncate_transactions(&path, count)),
            FileChange::TearRelayLog => {
                last(layout::RELAY_LOG_BASENAME).and_then(|path| files::tear_last_event(&path))
            }
            FileChange::TruncateBinlog(count) => last(layout::BINLOG_BASENAME)
                .and_then(|path| files::truncate_transactions(&path, count)),
            FileChange::RemoveAutoCnf => std::fs::remove_file(datadir.join("auto.cnf")),
        };
        done.map(|()| StepResult::Done)
            .map_err(|error| format!("{name}: {error}"))
    }

    /// Clones into a separate directory, as the agent does (decision 0002).
    async fn clone_from(&mut self, to: ServerId, from: ServerId) -> Result<StepResult> {
        let port = self.server(from)?.mysqld.port;
        let server = self.server(to)?;
        let donors = format!("SET GLOBAL clone_valid_donor_list='127.0.0.1:{port}'");
        server.mysqld.query_rows(&donors).await?;
        // Error 1290 otherwise; the agent's recipient is a server that is writable.
        server
            .mysqld
            .query_rows("SET GLOBAL super_read_only=OFF")
            .await?;
        let mut conn = server
            .mysqld
            .login("root")
            .await
            .map_err(|error| error.to_string())?;
        let incoming = server.mysqld.clone_dir();
        let cloning = tokio::spawn(async move {
            use mysql_async::prelude::Queryable;
            let statement = format!(
                "CLONE INSTANCE FROM 'kz_{to}'@'127.0.0.1':{port} IDENTIFIED BY '' \
                 DATA DIRECTORY='{}' REQUIRE NO SSL",
                incoming.display()
            );
            conn.query_drop(statement)
                .await
                .map_err(|error| error.to_string())
        });
        server.cloning = Some((cloning, from));
        Ok(StepResult::Done)
    }
}

fn set_ack_count_sql(k: u32) -> String {
    format!("SET GLOBAL rpl_semi_sync_source_wait_for_replica_count={k}")
}

impl TestServer {
    fn new(name: ServerId, parent: &Path, servers: u32) -> Result<TestServer> {
        let mut mysqld = Mysqld::new(name, parent)?;
        mysqld.peers = (0..servers).map(ServerId).collect::<BTreeSet<_>>();
        let copied = std::process::Command::new("cp")
            .args(["-a", "--reflink=auto"])
            .arg(parent.join("pristine"))
            .arg(mysqld.datadir())
            .status()
            .map_err(|error| error.to_string())?;
        if !copied.success() {
            return Err(format!("failed to copy the data directory: {copied}"));
        }
        Ok(TestServer {
            mysqld,
            freezing: None,
            cloning: None,
            unlogged: gtid::GtidSet::new(),
            cloned: false,
            paused: false,
            stalling: None,
        })
    }

    async fn boot(&mut self, more: &[&str]) -> Result<()> {
        self.mysqld.boot(more).await?;
        if std::mem::take(&mut self.cloned) {
            // As the agent does at the first boot after a clone.
            self.mysqld.query_rows("RESET REPLICA ALL").await?;
        }
        Ok(())
    }

    async fn terminate(&mut self, how: Signal) -> Result<()> {
        self.mysqld.signal(how)?;
        self.mysqld.wait_for_exit().await?;
        self.paused = false;
        self.freezing = None;
        self.stalling = None;
        Ok(())
    }

    async fn execute(&mut self, statement: &str) -> Result<StepResult> {
        Ok(match self.mysqld.try_query(statement).await? {
            Ok(_) => StepResult::Done,
            Err(_) => StepResult::Refused,
        })
    }

    async fn enable_semi_sync(&mut self, k: u32) -> Result<StepResult> {
        self.execute(&set_ack_count_sql(k)).await?;
        self.execute("SET GLOBAL rpl_semi_sync_source_enabled=ON")
            .await
    }

    /// Locks or unlocks a replication account with binary logging off. Locking also kills its
    /// connections, as the agent does (fact 22).
    async fn set_account_enabled(&mut self, of: ServerId, to: Switch) -> Result<StepResult> {
        let lock = match to {
            Switch::On => "UNLOCK",
            Switch::Off => "LOCK",
        };
        match to {
            Switch::On => self.mysqld.peers.insert(of),
            Switch::Off => self.mysqld.peers.remove(&of),
        };
        self.mysqld.query_rows("SET SESSION sql_log_bin=0").await?;
        let account = format!("ALTER USER 'kz_{of}'@'%' ACCOUNT {lock}");
        self.mysqld.query_rows(&account).await?;
        self.mysqld.query_rows("SET SESSION sql_log_bin=1").await?;
        if to == Switch::Off {
            let user = format!("kz_{of}");
            self.mysqld.kill_connections(&user).await?;
        }
        Ok(StepResult::Done)
    }

    async fn stall_applier(&mut self, to: Switch) -> Result<StepResult> {
        use mysql_async::prelude::Queryable;
        self.stalling = match to {
            Switch::Off => None,
            Switch::On => {
                let mut conn = self
                    .mysqld
                    .login("root")
                    .await
                    .map_err(|error| error.to_string())?;
                let locked = conn.query_drop("LOCK TABLES d.t READ").await;
                locked.map_err(|error| error.to_string())?;
                Some(conn)
            }
        };
        Ok(StepResult::Done)
    }

    async fn freeze(&mut self) -> Result<StepResult> {
        self.mysqld
            .query_rows("SET SESSION lock_wait_timeout=1")
            .await?;
        let answer = self.execute("SET GLOBAL super_read_only=ON").await?;
        self.mysqld
            .query_rows("SET SESSION lock_wait_timeout=DEFAULT")
            .await?;
        Ok(answer)
    }

    async fn freeze_without_timeout(&mut self) -> Result<StepResult> {
        use mysql_async::prelude::Queryable;
        let mut conn = self
            .mysqld
            .login("root")
            .await
            .map_err(|error| error.to_string())?;
        let mut freezing = tokio::spawn(async move {
            conn.query_drop("SET GLOBAL super_read_only=ON")
                .await
                .is_ok()
        });
        match tokio::time::timeout(PENDING_TIMEOUT, &mut freezing).await {
            Ok(Ok(true)) => Ok(StepResult::Done),
            Ok(_) => Ok(StepResult::Refused),
            Err(_) => {
                self.freezing = Some(freezing);
                Ok(StepResult::Pending)
            }
        }
    }
}
