//! The last result of a comparison, kept on the volume.

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use wire::source::Comparison;

use crate::volume::durable;

/// The contents of `comparison.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct StoredResult {
    #[serde(skip)]
    path: PathBuf,
    /// Identifies the data directory, which a clone replaces.
    server_uuid: String,
    pub(super) result: Option<Comparison>,
    /// Whether the comparison that produced the result has finished.
    pub(super) is_final: bool,
}

impl StoredResult {
    /// Returns only a difference in this data directory. Equality has to be shown again, because
    /// another primary may have found a difference meanwhile.
    pub(super) fn read(agent_dir: &Path, server_uuid: String) -> Self {
        let path = agent_dir.join(super::RESULT_FILE);
        let json = fs::read(&path).unwrap_or_default();
        let stored = serde_json::from_slice::<Self>(&json)
            .ok()
            .filter(|it| it.server_uuid == server_uuid && it.is_different());
        Self {
            path,
            server_uuid,
            ..stored.unwrap_or_default()
        }
    }

    pub(super) fn is_different(&self) -> bool {
        matches!(self.result, Some(Comparison::Different { .. }))
    }

    pub(super) fn withdraw_equality(&mut self) {
        if !self.is_different() {
            self.result = None;
        }
    }

    /// If the write fails, the file is removed, so that a restart cannot revive an older result.
    pub(super) fn store(&mut self, result: Comparison) {
        self.result = Some(result);
        let json = serde_json::to_vec(self).map_err(std::io::Error::from);
        if let Err(error) = json.and_then(|json| durable::write(&self.path, &json)) {
            let is_removed = durable::remove_file(&self.path).is_ok();
            tracing::warn!(%error, is_removed, "failed to store the result of the comparison");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_matches_baseline() {
        compat::assert_round_trip::<StoredResult>("stored/comparison.yaml");
    }
}
