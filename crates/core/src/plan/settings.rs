//! Reverts drift in forced mysqld settings (section 15). The agent supplies the values.

use super::PlanBuilder;
use crate::action::AgentCommand;
use crate::observed::{Observed, Server};

/// Reverts drifted dynamic variables on every server, in addition to any other command, which may
/// be blocked indefinitely.
pub(super) fn revert_drift(observed: &Observed) -> PlanBuilder {
    let mut steps = PlanBuilder::default();
    for ordinal in observed.instances.keys().copied() {
        let drifted = observed.server(ordinal).into_iter().flat_map(|s| &s.drift);
        let settings: Vec<String> = drifted
            .filter(|drift| drift.dynamic)
            .map(|drift| drift.name.clone())
            .collect();
        if !settings.is_empty() {
            steps.send(observed, ordinal, AgentCommand::RevertSettings { settings });
        }
    }
    steps
}

/// Whether a dynamic variable has drifted.
pub(super) fn has_dynamic_drift(server: &Server) -> bool {
    server.drift.iter().any(|drift| drift.dynamic)
}
