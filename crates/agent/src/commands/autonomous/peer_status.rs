//! Serves this agent's status to its peers. The version is read last: a fence is persisted before
//! it takes effect, so the reported state predates any fence with a higher version. The status is a
//! snapshot and can change immediately.

use wire::{MysqldState, PeerReplicaStatus, PeerStatus, PeerStatusRequest, VolumeState};

use crate::commands::require_own_cluster;
use crate::error::CommandError;
use crate::state::Agent;

pub(crate) fn local_peer_status(
    agent: &Agent,
    request: &PeerStatusRequest,
) -> Result<PeerStatus, CommandError> {
    require_own_cluster(&agent.options, &request.cluster_uid)?;
    let state = agent.published.get();
    let (uuid, received, executed, follows) = match (&state.mysqld, &state.volume) {
        (MysqldState::Running { server }, _) => {
            let replication = server.replication.as_ref();
            let follows = replication.and_then(|replication| {
                Some(PeerReplicaStatus {
                    source: replication.source?,
                    receiver: replication.receiver,
                    semi_sync_enabled: replication.semi_sync_enabled,
                    semi_sync_active: replication.semi_sync_active,
                })
            });
            (
                Some(server.uuid),
                Some(server.received()),
                Some(&server.executed),
                follows,
            )
        }
        (MysqldState::Gated { .. }, VolumeState::Data { on_disk }) => {
            let received = on_disk.binlog.union(&on_disk.relay);
            (on_disk.uuid, Some(received), Some(&on_disk.binlog), None)
        }
        (
            MysqldState::Gated { .. },
            VolumeState::Locked
            | VolumeState::Empty
            | VolumeState::Partial { .. }
            | VolumeState::Unreadable { .. },
        )
        | (MysqldState::Starting, _) => (None, None, None, None),
    };
    let record = agent.record_store.require()?;
    Ok(PeerStatus {
        instance: agent.options.instance.clone(),
        incarnation: state.incarnation,
        highest_revision: record.seen,
        uuid,
        received,
        replication: follows,
        executed: executed.cloned(),
        topology: record.last_topology.map(|stored| stored.topology),
    })
}
