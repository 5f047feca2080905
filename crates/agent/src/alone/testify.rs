//! Serves this agent's status to its peers. The version is read last: a fence is persisted before
//! it takes effect, so the reported state predates any fence with a higher version. The status is a
//! snapshot and can change immediately.

use wire::{Follows, Mysqld, Question, Refusal, Testimony, Volume};

use crate::{acts::ActError, agent::Agent};

pub(crate) fn testify(agent: &Agent, question: &Question) -> Result<Testimony, ActError> {
    if question.cluster_uid != agent.options.cluster_uid {
        let message = format!(
            "this agent belongs to cluster {}",
            agent.options.cluster_uid
        );
        return Err(ActError::refused(Refusal::NotMe, message));
    }
    let state = agent.state();
    let (uuid, received, follows) = match (&state.mysqld, &state.volume) {
        (Mysqld::Running { server }, _) => {
            let replication = server.replication.as_ref();
            let follows = replication.and_then(|replication| {
                Some(Follows {
                    source: replication.source?,
                    receiver: replication.receiver,
                    semi_sync_enabled: replication.semi_sync_enabled,
                    semi_sync_active: replication.semi_sync_active,
                })
            });
            (Some(server.uuid), Some(server.received()), follows)
        }
        (Mysqld::Gated { .. }, Volume::Data { on_disk }) => {
            let received = on_disk.binlog.union(&on_disk.relay);
            (on_disk.uuid, Some(received), None)
        }
        (
            Mysqld::Gated { .. },
            Volume::Locked | Volume::Empty | Volume::Partial { .. } | Volume::Unreadable { .. },
        )
        | (Mysqld::Starting, _) => (None, None, None),
    };
    let record = agent.record().ok_or_else(ActError::volume_not_ours)?;
    Ok(Testimony {
        instance: agent.options.instance.clone(),
        incarnation: state.incarnation,
        seen: record.seen,
        uuid,
        received,
        follows,
    })
}
