//! The hashable state of the model checker: three instances, a few transactions and the messages in
//! flight.

use std::collections::BTreeMap;

use gtid::{GtidSet, Interval, Uuid};
use katazuke_core::Action;
use katazuke_core::observed::{ClientAccess, ReceiverState};
use katazuke_core::record::{DurabilityLevel, Epoch, Member, Ordinal, Record, Version};

pub(super) const NODE_COUNT: usize = 3;

/// A set of transactions, a bit each.
pub(super) type TransactionBits = u8;

/// The in-memory and on-disk state of a mysqld.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the fields mirror independent mysqld settings"
)]
pub(super) struct ServerState {
    pub(super) runs: bool,
    /// Counts the starts of mysqld.
    pub(super) run: u8,
    /// The binlog: durable, waiters included.
    pub(super) log: TransactionBits,
    /// Relay logs that are not applied: in the page cache.
    pub(super) relay: TransactionBits,
    pub(super) retrieved: TransactionBits,
    /// In the binlog and not in the engine.
    pub(super) waiting: TransactionBits,
    pub(super) access: ClientAccess,
    /// Source semi-sync; 0 is off.
    pub(super) k: u32,
    /// The replication source.
    pub(super) source: Option<(usize, usize)>,
    pub(super) receiver: ReceiverState,
    pub(super) applier: bool,
    pub(super) acks_on: bool,
    /// This connection declared itself semi-sync.
    pub(super) active: bool,
    /// The received position in the source's binlog.
    pub(super) position: u8,
    /// The highest version of an executed command.
    pub(super) applied_version: Version,
    /// The instances whose replication accounts are unlocked.
    pub(super) peers: u8,
    /// The binlog ends with a Stop event.
    pub(super) has_stop_event: bool,
}

/// An instance and its node.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(super) struct Node {
    pub(super) up: bool,
    pub(super) incarnation: u8,
    /// `None`: the volume is empty.
    pub(super) data: Option<ServerState>,
    /// Persisted: the highest version seen.
    pub(super) seen: Version,
    /// Persisted: the replication accounts to unlock at startup.
    pub(super) persisted_peers: u8,
    /// Persisted: the version of the last `FenceSelf`.
    pub(super) self_fenced: Option<Version>,
    /// Persisted: the epochs in which commits may have been confirmed without ACKs.
    pub(super) not_strict: u16,
    /// Persisted: the epoch of the highest version seen.
    pub(super) epoch: Epoch,
    /// Persisted: the transactions with which a primary was shut down while no commit was waiting.
    pub(super) orderly_stop: Option<TransactionBits>,
    /// The agent has received SIGTERM.
    pub(super) terminating: bool,
    /// mysqld is shutting down. It serves nobody, and its agent repeats the last report.
    pub(super) stopping: bool,
    /// The agent has yet to notice a cause for a `notStrict` mark.
    pub(super) owes_mark: bool,
    /// The agent's report, if it is stale.
    pub(super) reported: Option<Box<ServerState>>,
    /// Version at which it refused to freeze.
    pub(super) refused: Version,
    /// ACKs in flight: the target instance, the run of its mysqld and the transactions.
    pub(super) acking: Option<(usize, u8, TransactionBits)>,
}

/// An action that was planned but not yet delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct DelayedAction {
    pub(super) action: u16,
    pub(super) version: Version,
    pub(super) epoch: Epoch,
    pub(super) peers: u8,
}

/// Limits on the faults, delays and requests along one path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SearchBudget {
    /// Kills, power losses and cuts.
    pub faults: u8,
    /// Actions that are delayed indefinitely.
    pub late: u8,
    /// Stale agent reports.
    pub stale: u8,
    /// Client writes.
    pub writes: u8,
    /// Switchover requests.
    pub requests: u8,
    /// Stop signals to a container with a guard. With a later power loss, this is a node's shutdown.
    pub signals: u8,
    /// Confirmations that the agent can only notice afterward: a shutdown under an agent of 0.5.0,
    /// or an external replica's ACK.
    pub lapses: u8,
    /// The highest HA record version to explore.
    pub versions: u64,
}

/// The complete state of the modeled cluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct ModelState {
    pub(super) nodes: [Node; NODE_COUNT],
    /// Index of the record in the table.
    pub(super) record: u16,
    pub(super) late: Vec<DelayedAction>,
    /// Writer of each transaction.
    pub(super) writers: Vec<usize>,
    /// Links that are cut, a bit each: see `link`.
    pub(super) cut: u8,
    pub(super) requested: bool,
    pub(super) acknowledged: TransactionBits,
    pub(super) unacknowledged: TransactionBits,
    /// Confirmed in a lapse. They become `required` when the HA record has their mark.
    pub(super) unprevented: TransactionBits,
    /// Confirmed without an ACK, and yet needed on every later primary (I1).
    pub(super) required: TransactionBits,
    pub(super) left: SearchBudget,
}

/// Interned HA records and actions, which states refer to by index.
#[derive(Debug, Default)]
pub(super) struct InternTables {
    pub(super) records: Vec<Record>,
    records_known: BTreeMap<String, u16>,
    pub(super) actions: Vec<Action>,
    actions_known: BTreeMap<String, u16>,
}

impl InternTables {
    pub(super) fn intern_record(&mut self, record: &Record) -> u16 {
        let next = u16::try_from(self.records.len()).unwrap_or(u16::MAX);
        let number = *self
            .records_known
            .entry(format!("{record:?}"))
            .or_insert(next);
        if number == next {
            self.records.push(record.clone());
        }
        number
    }

    pub(super) fn intern_action(&mut self, action: &Action) -> u16 {
        let next = u16::try_from(self.actions.len()).unwrap_or(u16::MAX);
        let number = *self
            .actions_known
            .entry(format!("{action:?}"))
            .or_insert(next);
        if number == next {
            self.actions.push(action.clone());
        }
        number
    }
}

/// Returns an instance's server UUID, which is fixed because clones are not modeled.
pub(super) fn uuid(node: usize) -> Uuid {
    crate::mysqld::uuid(node as u64)
}

pub(super) fn node_of(wanted: Uuid) -> Option<usize> {
    (0..NODE_COUNT).find(|node| uuid(*node) == wanted)
}

pub(super) fn ordinal(node: usize) -> Ordinal {
    Ordinal(u32::try_from(node).unwrap_or(u32::MAX))
}

/// The bit of a link between two instances, or between one and the operators.
pub(super) fn link_bit(a: usize, b: Option<usize>) -> u8 {
    match b {
        Some(b) => 1 << (a + b - 1),
        None => 1 << (NODE_COUNT + a),
    }
}

impl ServerState {
    pub(super) fn executed(&self) -> TransactionBits {
        self.log & !self.waiting
    }

    pub(super) fn received(&self) -> TransactionBits {
        self.log | self.relay
    }

    /// Returns the binlog position after the transactions in `has`.
    pub(super) fn position_after(&self, has: TransactionBits) -> u8 {
        1 + u8::try_from((self.log & has).count_ones()).unwrap_or(u8::MAX)
    }

    fn healthy_replica(peers: u8) -> ServerState {
        ServerState {
            runs: true,
            run: 1,
            log: 0,
            relay: 0,
            retrieved: 0,
            waiting: 0,
            access: ClientAccess::Reads,
            k: 0,
            source: Some((0, 0)),
            receiver: ReceiverState::Yes,
            applier: true,
            acks_on: true,
            active: true,
            position: 1,
            applied_version: Version(1),
            peers,
            has_stop_event: false,
        }
    }
}

impl ModelState {
    /// A Healthy cluster whose first instance is the primary.
    pub(super) fn healthy(tables: &mut InternTables, budget: SearchBudget) -> ModelState {
        let record = Record {
            version: Version(1),
            epoch: Epoch(1),
            primary: Some(member(0)),
            k: 1,
            acknowledge: DurabilityLevel::Received,
            ackers: vec![member(1), member(2)],
            ..Record::default()
        };
        let node = |index: usize| {
            let peers = 0b111 & !(1 << index);
            let replica = ServerState::healthy_replica(peers);
            let primary = ServerState {
                access: ClientAccess::Writes,
                k: 1,
                source: None,
                receiver: ReceiverState::No,
                applier: false,
                acks_on: false,
                active: false,
                position: 0,
                ..replica.clone()
            };
            Node {
                up: true,
                incarnation: 1,
                data: Some(if index == 0 { primary } else { replica }),
                seen: Version(1),
                persisted_peers: peers,
                self_fenced: None,
                not_strict: 0,
                epoch: Epoch(1),
                orderly_stop: None,
                terminating: false,
                stopping: false,
                owes_mark: false,
                reported: None,
                refused: Version(0),
                acking: None,
            }
        };
        ModelState {
            nodes: [node(0), node(1), node(2)],
            record: tables.intern_record(&record),
            late: Vec::new(),
            writers: Vec::new(),
            cut: 0,
            requested: false,
            acknowledged: 0,
            unacknowledged: 0,
            unprevented: 0,
            required: 0,
            left: budget,
        }
    }

    pub(super) fn is_reachable(&self, a: usize, b: Option<usize>) -> bool {
        let both_up = self.nodes[a].up && b.is_none_or(|b| self.nodes[b].up);
        both_up && self.cut & link_bit(a, b) == 0
    }

    pub(super) fn running_server(&self, node: usize) -> Option<&ServerState> {
        let node = &self.nodes[node];
        node.data.as_ref().filter(|server| node.up && server.runs)
    }

    /// Bits as GTIDs.
    pub(super) fn gtids(&self, set: TransactionBits) -> GtidSet {
        let mut gtids = GtidSet::new();
        for (index, writer) in self.writers.iter().enumerate() {
            if set & (1 << index) != 0
                && let Some(interval) =
                    Interval::new(self.sequence_number(index), self.sequence_number(index))
            {
                gtids.insert_interval(uuid(*writer), None, interval);
            }
        }
        gtids
    }

    /// GTIDs as bits.
    pub(super) fn bits(&self, gtids: &GtidSet) -> TransactionBits {
        (0..self.writers.len())
            .filter(|index| gtids.contains(&self.gtids(1 << index)))
            .fold(0, |bits, index| bits | 1 << index)
    }

    fn sequence_number(&self, index: usize) -> u64 {
        let writer = self.writers.get(index);
        let upto = self.writers.iter().take(index + 1);
        upto.filter(|other| Some(*other) == writer).count() as u64
    }
}

fn member(node: usize) -> Member {
    Member {
        ordinal: ordinal(node),
        uuid: uuid(node),
        incarnation: incarnation_id(1),
    }
}

pub(super) fn incarnation_id(number: u8) -> String {
    format!("i{number}")
}
