//! The model checker's invariants, numbered as in `crate::invariants`.

use gtid::GtidSet;
use katazuke_core::record::{Member, Record};

use super::state::{
    InternTables, ModelState, NODE_COUNT, TransactionBits, incarnation_id, node_of, uuid,
};

/// The name of a violated invariant, followed by a message.
pub(super) type Violation = String;

impl ModelState {
    /// Disabling semi-sync confirms the waiting commits without acknowledgement (fact 6).
    pub(super) fn release(&mut self, at: usize) {
        let server = self.nodes[at].data.as_mut();
        if let Some(server) = server.filter(|server| server.runs && server.k == 0) {
            self.unacknowledged |= server.waiting;
            server.waiting = 0;
        }
    }

    /// One acknowledgement is enough here, since k is 0 or 1 with three instances.
    pub(super) fn receive_ack(
        &mut self,
        at: usize,
        upto: TransactionBits,
        tables: &InternTables,
    ) -> Result<(), Violation> {
        let Some(server) = self.nodes[at].data.as_mut().filter(|server| server.runs) else {
            return Ok(());
        };
        let released = server.waiting & upto;
        server.waiting &= !upto;
        self.acknowledged |= released;
        if released == 0 {
            return Ok(());
        }
        let record = &tables.records[usize::from(self.record)];
        let watermark = self.bits(&record.watermark);
        let primary = record.primary.as_ref().map(|primary| primary.uuid);
        if primary != Some(uuid(at)) && released & !watermark != 0 {
            return Err(format!(
                "I2 SinglePrimary: shop-{at} acknowledged a write but is not the recorded \
                 primary"
            ));
        }
        self.check_replicated(record, released)
    }

    /// A server becomes writable.
    pub(super) fn check_writes_enabled(&self, at: usize) -> Result<(), Violation> {
        let executed = self
            .running_server(at)
            .map_or(0, super::state::ServerState::executed);
        let lost = (self.acknowledged | self.required) & !executed;
        match lost {
            0 => Ok(()),
            lost => Err(format!(
                "I1 NoLostWrites: shop-{at} enabled writes without {}",
                self.gtids(lost)
            )),
        }
    }

    /// Called when a command discards the transactions outside `kept`.
    pub(super) fn check_discard(
        &self,
        at: usize,
        received: TransactionBits,
        kept: &GtidSet,
    ) -> Result<(), Violation> {
        let confirmed = self.acknowledged | self.unacknowledged | self.required;
        match received & confirmed & !self.received_by_others(at) {
            0 => Ok(()),
            lost => Err(format!(
                "I4 NoCommitDiscarded: discarded {}, whose commits returned success (kept {kept})",
                self.gtids(lost)
            )),
        }
    }

    fn replica_contains(&self, member: &Member, set: TransactionBits) -> bool {
        let Some(node) = node_of(member.uuid) else {
            return true;
        };
        // A member that has since lost data proves nothing, and core must detect that.
        if incarnation_id(self.nodes[node].incarnation) != member.incarnation {
            return true;
        }
        let server = self.nodes[node].data.as_ref();
        server.is_none_or(|server| set & !server.received() == 0)
    }

    fn check_replicated(&self, record: &Record, set: TransactionBits) -> Result<(), Violation> {
        if record.k == 0 || record.ackers.len() < record.k as usize {
            return Ok(());
        }
        for bit in (0..8).map(|index| 1 << index).filter(|bit| set & bit != 0) {
            let holders = record
                .ackers
                .iter()
                .filter(|m| self.replica_contains(m, bit))
                .count();
            if holders < record.k as usize {
                let gtid = self.gtids(bit);
                let k = record.k;
                return Err(format!(
                    "I5 ReplicatedToQuorum: {holders} semi-sync replicas have {gtid} ({k} required)"
                ));
            }
        }
        Ok(())
    }

    /// Called before the HA record is updated.
    pub(super) fn check_record(&self, now: &Record, next: &Record) -> Result<(), Violation> {
        if next.version != now.version.next()
            || next.epoch < now.epoch
            || !next.watermark.contains(&now.watermark)
        {
            return Err(format!(
                "I6 MonotonicRecord: invalid update to version {}, epoch {}, watermark {}",
                next.version, next.epoch, next.watermark
            ));
        }
        let moved = now.primary != next.primary || now.ackers != next.ackers || now.k != next.k;
        if moved {
            self.check_replicated(next, self.acknowledged)
        } else {
            Ok(())
        }
    }

    /// Checks after every step that the primary enforces what the HA record promises (R3).
    pub(super) fn check_after_step(&self, tables: &InternTables) -> Result<(), Violation> {
        let record = &tables.records[usize::from(self.record)];
        let Some(primary) = record.primary.as_ref().and_then(|p| node_of(p.uuid)) else {
            return Ok(());
        };
        let open = self
            .running_server(primary)
            .filter(|server| server.access == katazuke_core::observed::ClientAccess::Writes);
        let Some(server) = open.filter(|_| record.k > 0) else {
            return Ok(());
        };
        if server.k < record.k {
            return Err(format!(
                "I7 DurabilityEnforced: the primary is writable with k={}, the HA record has k={}",
                server.k, record.k
            ));
        }
        let counts = |node: &usize| {
            self.running_server(*node)
                .is_some_and(|b| b.active && b.source == Some((primary, primary)))
                && server.peers & (1 << node) != 0
        };
        let is_member = |node: &usize| record.ackers.iter().any(|m| m.uuid == uuid(*node));
        match (0..NODE_COUNT).filter(counts).find(|node| !is_member(node)) {
            None => Ok(()),
            Some(acker) => Err(format!(
                "I7 DurabilityEnforced: shop-{acker} acknowledges but is not in the HA record"
            )),
        }
    }
}
