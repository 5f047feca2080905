//! The MySQL and agent versions in `status.instances`.

use std::collections::BTreeMap;

use api::{InstanceStatus, MySQLClusterStatus};
use katazuke_core::record::Ordinal;
use wire::MysqldState;

use crate::agents::AgentSnapshot;

/// What the reachable agents report. Without a report, an instance keeps its stored version.
#[derive(Default)]
pub(in crate::cluster::ha) struct ReportedVersions {
    mysql: BTreeMap<Ordinal, String>,
    agent: BTreeMap<Ordinal, String>,
}

impl ReportedVersions {
    pub(crate) fn new(snapshots: &BTreeMap<Ordinal, AgentSnapshot>) -> Self {
        let mut versions = Self::default();
        for (ordinal, snapshot) in snapshots {
            if let AgentSnapshot::Reachable(agent) = snapshot {
                let state = &agent.state;
                versions.agent.insert(*ordinal, state.agent_version.clone());
                if let MysqldState::Running { server } = &state.mysqld {
                    versions.mysql.insert(*ordinal, server.version.clone());
                }
            }
        }
        versions
    }

    pub(super) fn mysql(
        &self,
        ordinal: Ordinal,
        stored: Option<&InstanceStatus>,
    ) -> Option<String> {
        let reported = self.mysql.get(&ordinal).cloned();
        reported.or_else(|| stored?.mysql_version.clone())
    }

    pub(super) fn agent(
        &self,
        ordinal: Ordinal,
        stored: Option<&InstanceStatus>,
    ) -> Option<String> {
        let reported = self.agent.get(&ordinal).cloned();
        reported.or_else(|| stored?.agent_version.clone())
    }
}

pub(super) fn has_versions(status: &MySQLClusterStatus) -> bool {
    status.instances.iter().any(|it| it.agent_version.is_some())
}
