//! Asks an agent to validate a changed MySQL configuration on behalf of the resources task.

use std::time::Duration;

use api::MySQLCluster;

use super::HaReconciler;
use crate::cluster::config_validation::ConfigValidationResult;
use crate::cluster::ordinal::parse_ordinal;

/// The delay before retrying when no agent could validate the configuration.
const VALIDATION_RETRY_INTERVAL: Duration = Duration::from_millis(500);
const VALIDATION_TIMEOUT: Duration = Duration::from_secs(5);

impl HaReconciler {
    /// Validates a pending configuration in the background. Agents are tried in turn, starting with
    /// the primary.
    pub(super) fn spawn_config_validation(&self, cluster: &MySQLCluster) {
        let Some(my_cnf) = self.shared.config_validations.take_request() else {
            return;
        };
        let primary = cluster
            .status
            .as_ref()
            .and_then(|status| status.primary.as_deref());
        let primary = primary.and_then(|name| parse_ordinal(&self.key.name, name));
        let clients = self.agents.clients(primary);
        let shared = self.shared.clone();
        tokio::spawn(async move {
            let request = wire::ConfigValidationRequest { my_cnf };
            for client in &clients {
                if let Ok(response) = client.validate_config(&request, VALIDATION_TIMEOUT).await {
                    let verdict = response.error.map_or(
                        ConfigValidationResult::Valid,
                        ConfigValidationResult::Invalid,
                    );
                    shared
                        .config_validations
                        .record_result(&request.my_cnf, verdict);
                    return shared.wake_resources.notify_one();
                }
            }
            tokio::time::sleep(VALIDATION_RETRY_INTERVAL).await;
            shared.config_validations.requeue();
            shared.wake_resources.notify_one();
        });
    }
}
