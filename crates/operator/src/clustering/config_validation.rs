//! Asks an agent to validate a changed MySQL configuration on behalf of the resources task.

use std::time::Duration;

use api::MySQLCluster;

use super::{Clustering, ordinal};
use crate::trials::Verdict;

/// The delay before retrying when no agent could validate the configuration.
const TRY_AGAIN: Duration = Duration::from_millis(500);
const TRIAL: Duration = Duration::from_secs(5);

impl Clustering {
    /// Validates a pending configuration in the background. Agents are tried in turn, starting with
    /// the primary.
    pub(super) fn have_settings_tried(&self, cluster: &MySQLCluster) {
        let Some(my_cnf) = self.shared.trials.to_ask() else {
            return;
        };
        let primary = cluster.status.as_ref().and_then(|it| it.primary.as_deref());
        let primary = primary.and_then(|name| ordinal(&self.key.name, name));
        let handles = self.agents.handles(primary);
        let shared = self.shared.clone();
        tokio::spawn(async move {
            let trial = wire::Trial { my_cnf };
            for handle in &handles {
                if let Ok(tried) = handle.try_settings(&trial, TRIAL).await {
                    let verdict = tried.refused.map_or(Verdict::Good, Verdict::Refused);
                    shared.trials.note(&trial.my_cnf, verdict);
                    return shared.resources.notify_one();
                }
            }
            tokio::time::sleep(TRY_AGAIN).await;
            shared.trials.ask_again();
            shared.resources.notify_one();
        });
    }
}
