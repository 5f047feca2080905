//! Snapshots of server state. UUIDs are replaced by letters so that the model and real servers can
//! be compared. Conformance scripts match the `Display` output.

use std::collections::BTreeMap;
use std::fmt;

use gtid::{GtidSet, Uuid};

use super::step::ServerId;

/// The state of all servers and client writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSnapshot {
    /// Each server.
    pub servers: BTreeMap<ServerId, ServerSnapshot>,
    /// Each write, in order.
    pub writes: Vec<WriteResult>,
}

/// The result of a write as seen by its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteResult {
    /// No response yet.
    Waits,
    Ok,
    /// The connection was lost, so the result is unknown.
    Lost,
    /// An error before anything was done.
    Refused,
}

/// The state of one server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServerSnapshot {
    /// mysqld runs.
    Up(Box<RunningSnapshot>),
    /// mysqld is stopped.
    Down(DiskSnapshot),
    /// The server is receiving a clone.
    Cloning,
    /// The server is suspended (SIGSTOP) and cannot be queried.
    Paused,
}

/// A running mysqld.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunningSnapshot {
    /// Its identity, as a letter.
    pub uuid: String,
    /// gtid_executed.
    pub executed: String,
    /// gtid_executed and Retrieved_Gtid_Set together.
    pub received: String,
    /// gtid_purged.
    pub purged: String,
    /// The client access level.
    pub access: &'static str,
    /// k of the source, if semi-sync is on.
    pub semi_sync: Option<u32>,
    /// Whether commits wait.
    pub waiting: bool,
    pub replica: Option<ReplicaSnapshot>,
    /// The data directory.
    pub disk: DiskSnapshot,
}

/// SHOW REPLICA STATUS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaSnapshot {
    /// No, Connecting, Yes.
    pub receiver: &'static str,
    /// Whether the applier runs.
    pub applier: bool,
    /// Semi-sync of the replica.
    pub acks: AckState,
    /// Attached, and has read up to the end of the source's binlog.
    pub at_end: bool,
}

/// A replica's semi-sync state: the variable and the status of its current connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AckState {
    /// Neither.
    Off,
    /// Only the variable is set, which affects the next connection.
    FromNextAttachment,
    /// Only the current connection is semi-sync.
    UntilDetached,
    /// Both.
    On,
}

impl AckState {
    /// From rpl_semi_sync_replica_enabled and Rpl_semi_sync_replica_status.
    pub fn from_flags(enabled: bool, active: bool) -> AckState {
        match (enabled, active) {
            (false, false) => AckState::Off,
            (true, false) => AckState::FromNextAttachment,
            (false, true) => AckState::UntilDetached,
            (true, true) => AckState::On,
        }
    }
}

/// A data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskSnapshot {
    /// The GTIDs in the binlogs, plus the cloned ones.
    pub binlog: String,
    /// The last two files, omitting empty ones.
    pub tail: Vec<BinlogSnapshot>,
}

/// A binlog file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BinlogSnapshot {
    /// Its transactions.
    pub gtids: String,
    /// The file ends with a Stop event.
    pub stopped: bool,
    /// The in-use flag (fact 4).
    pub in_use: bool,
}

/// Short names for server UUIDs: `a`, then `a'` for the same server's next UUID.
#[derive(Debug, Clone, Default)]
pub struct UuidAliases {
    known: BTreeMap<Uuid, String>,
}

impl UuidAliases {
    /// Returns the alias of a server's UUID, assigning one if it is new.
    pub fn register(&mut self, of: ServerId, uuid: Uuid) -> String {
        if let Some(known) = self.known.get(&uuid) {
            return known.clone();
        }
        let letter = of.to_string();
        let before = self
            .known
            .values()
            .filter(|name| name.trim_end_matches('\'') == letter)
            .count();
        let name = format!("{letter}{}", "'".repeat(before));
        self.known.insert(uuid, name.clone());
        name
    }

    /// Returns the alias of a UUID, or the UUID itself if it has none.
    pub fn alias(&self, uuid: Uuid) -> String {
        self.known
            .get(&uuid)
            .cloned()
            .unwrap_or_else(|| uuid.to_string())
    }

    /// Formats a GTID set using aliases, sorted by alias.
    pub fn format_set(&self, set: &GtidSet) -> String {
        let mut parts: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (uuid, tag, interval) in set.intervals() {
            let name = match tag {
                Some(tag) => format!("{}:{tag}", self.alias(uuid)),
                None => self.alias(uuid),
            };
            parts.entry(name).or_default().push(interval.to_string());
        }
        let parts: Vec<String> = parts
            .into_iter()
            .map(|(name, intervals)| format!("{name}:{}", intervals.join(":")))
            .collect();
        parts.join(" ")
    }
}

impl fmt::Display for ClusterSnapshot {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, shown) in &self.servers {
            writeln!(to, "  {name} {shown}")?;
        }
        let writes: Vec<String> = self
            .writes
            .iter()
            .enumerate()
            .map(|(number, result)| format!("{} {result:?}", number + 1))
            .collect();
        writeln!(to, "  writes: {}", writes.join(", "))
    }
}

impl fmt::Display for ServerSnapshot {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ServerSnapshot::Cloning => write!(to, "receives a clone"),
            ServerSnapshot::Paused => write!(to, "is stopped"),
            ServerSnapshot::Down(disk) => write!(to, "down; {disk}"),
            ServerSnapshot::Up(up) => write!(to, "up; {up}"),
        }
    }
}

impl fmt::Display for RunningSnapshot {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RunningSnapshot {
            uuid,
            executed,
            received,
            purged,
            access,
            semi_sync,
            waiting,
            replica,
            disk,
        } = self;
        write!(
            to,
            "is {uuid}, executed [{executed}] received [{received}] purged [{purged}], {access}"
        )?;
        match semi_sync {
            Some(k) => write!(to, ", k={k}")?,
            None => write!(to, ", semi-sync off")?,
        }
        if *waiting {
            write!(to, ", commits wait")?;
        }
        if let Some(ReplicaSnapshot {
            receiver,
            applier,
            acks,
            at_end,
        }) = replica
        {
            write!(
                to,
                "; receiver {receiver}, applier {applier}, acks {acks:?}, at end {at_end}"
            )?;
        }
        write!(to, "; {disk}")
    }
}

impl fmt::Display for DiskSnapshot {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let DiskSnapshot { binlog, tail } = self;
        write!(to, "on disk [{binlog}]")?;
        for BinlogSnapshot {
            gtids,
            stopped,
            in_use,
        } in tail
        {
            let stop = if *stopped { " Stop" } else { "" };
            let used = if *in_use { " in use" } else { "" };
            write!(to, " | {gtids}{stop}{used}")?;
        }
        Ok(())
    }
}
