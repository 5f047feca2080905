//! Script steps and results shared by the model and the real servers.

/// The index of a server, displayed as a letter: 0 is `a`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerId(pub u32);

impl std::fmt::Display for ServerId {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match char::from_u32(u32::from('a') + self.0) {
            Some(letter) => write!(to, "{letter}"),
            None => write!(to, "{}", self.0),
        }
    }
}

/// One step of a script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// A client commits a transaction on its own connection and waits for the result.
    Write(ServerId),
    /// KILL of the connection of the n-th write, counted from 1.
    KillClient(usize),
    Process(ServerId, ProcessControl),
    /// Runs a statement on an existing connection.
    Statement(ServerId, Statement),
    /// Modifies the files of a stopped server.
    Disk(ServerId, FileChange),
    /// Replaces the data of `to` with a clone of `from`.
    Clone {
        /// The recipient.
        to: ServerId,
        /// The donor.
        from: ServerId,
    },
}

/// A way to start or signal mysqld.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessControl {
    /// SIGKILL.
    Kill,
    /// SIGTERM.
    Terminate,
    /// Starts offline and read-only, with replication stopped.
    Boot,
    /// The same with relay_log_recovery=ON.
    BootRecovering,
    /// SIGSTOP.
    Pause,
}

/// An administrative SQL operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Statement {
    /// super_read_only, read_only and offline_mode off.
    Open,
    /// offline_mode.
    Offline(Switch),
    /// Sets `super_read_only` with a timeout of one second.
    Freeze,
    /// Sets `super_read_only` without a timeout.
    FreezeWithoutTimeout,
    /// Semi-sync of the source; `None` is off.
    SemiSync(Option<u32>),
    /// Changes only k.
    AckCount(u32),
    /// CHANGE REPLICATION SOURCE.
    Source(ServerId),
    /// The receiver thread.
    Receiver(Switch),
    /// The applier threads.
    Applier(Switch),
    /// A session holds a lock that blocks the running applier.
    Stall(Switch),
    /// Semi-sync of the replica: a variable that the receiver reads when it attaches.
    Acks(Switch),
    /// RESET REPLICA ALL.
    Reset,
    /// Unlocks an instance's replication account, or locks and disconnects it.
    Account(ServerId, Switch),
    /// The redo log is flushed, as the server does by itself every second.
    FlushEngine,
}

/// A modification of a stopped server's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileChange {
    /// The last n received transactions are not in the relay log.
    TruncateRelayLog(usize),
    /// The last event of the relay log is torn.
    TearRelayLog,
    /// The binlog ends before its last n transactions.
    TruncateBinlog(usize),
    /// auto.cnf is removed.
    RemoveAutoCnf,
}

/// On or off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Switch {
    On,
    Off,
}

impl Switch {
    /// Whether it is on.
    pub fn is_on(self) -> bool {
        self == Switch::On
    }
}

/// A server's response to a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepResult {
    Done,
    /// An error, and nothing changed.
    Refused,
    /// The statement has not returned yet.
    Pending,
}
