//! Reverts drift in forced mysqld settings (section 15). The agent supplies the values.

use super::Steps;
use crate::action::Directive;
use crate::observed::{Observed, Server};

/// Reverts drifted dynamic variables on every server, in addition to any other command, which may
/// be blocked indefinitely.
pub(super) fn put_back(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    for ordinal in observed.instances.keys().copied() {
        let drifted = observed.server(ordinal).into_iter().flat_map(|s| &s.drift);
        let settings: Vec<String> = drifted
            .filter(|drift| drift.dynamic)
            .map(|drift| drift.name.clone())
            .collect();
        if !settings.is_empty() {
            steps.order(observed, ordinal, Directive::PutBack { settings });
        }
    }
    steps
}

/// Whether a dynamic variable has drifted.
pub(super) fn drifted(server: &Server) -> bool {
    server.drift.iter().any(|drift| drift.dynamic)
}
