//! Sends commands to agents in place of the operator.

use gtid::Uuid;
use wire::{Act, AgentState, Order, Outcome, Reply, Stamp};

use super::{CLUSTER_UID, Cluster, uuid_of};

impl Cluster {
    /// Sends a command with the current version and server UUID, and all other instances as peers.
    pub async fn order(&self, ordinal: usize, act: Act) -> Reply {
        let uuid = uuid_of(&self.state(ordinal).await);
        self.order_as(ordinal, uuid, self.stamp(), act).await
    }

    pub async fn order_as(
        &self,
        ordinal: usize,
        uuid: Option<Uuid>,
        stamp: Stamp,
        act: Act,
    ) -> Reply {
        let others = self.instances.iter().map(|instance| instance.ordinal);
        let others: Vec<usize> = others.filter(|other| *other != ordinal).collect();
        self.give(ordinal, &others, (uuid, stamp), act).await
    }

    async fn give(
        &self,
        ordinal: usize,
        peers: &[usize],
        (uuid, stamp): (Option<Uuid>, Stamp),
        act: Act,
    ) -> Reply {
        let order = Order {
            cluster_uid: CLUSTER_UID.to_owned(),
            uuid,
            stamp,
            peers: self.names(peers),
            topology: self.topology(),
            acknowledge: self.instances[ordinal].acknowledge,
            act,
        };
        self.instances[ordinal].order(&order).await
    }

    /// Sends a command and asserts that it completes.
    pub async fn done(&self, ordinal: usize, act: Act) -> AgentState {
        let what = format!("{act:?}");
        let reply = self.order(ordinal, act).await;
        assert_eq!(
            reply.outcome,
            Outcome::Done,
            "{what} to {ordinal}: {:#?}",
            reply.state
        );
        reply.state
    }

    /// Executes a command, allowing no peers to replicate from the instance.
    pub async fn done_without_peers(&self, ordinal: usize, act: Act) {
        self.done_for(ordinal, &[], act).await;
    }

    /// Executes a command, allowing only `peers` to replicate from the instance.
    pub async fn done_for(&self, ordinal: usize, peers: &[usize], act: Act) -> AgentState {
        let reply = self.order_for(ordinal, peers, act).await;
        assert_eq!(reply.outcome, Outcome::Done);
        reply.state
    }

    /// Sends a command, allowing only `peers` to replicate from the instance.
    pub async fn order_for(&self, ordinal: usize, peers: &[usize], act: Act) -> Reply {
        let uuid = uuid_of(&self.state(ordinal).await);
        self.give(ordinal, peers, (uuid, self.stamp()), act).await
    }
}
