//! Instance names for messages and suggested commands.

use super::Observed;
use crate::record::Ordinal;

impl Observed {
    /// `<cluster>-<ordinal>`.
    pub fn name(&self, ordinal: Ordinal) -> String {
        format!("{}-{ordinal}", self.cluster)
    }

    /// A comma-separated list of names: `shop-1, shop-2`.
    pub fn names(&self, ordinals: impl IntoIterator<Item = Ordinal>) -> String {
        ordinals
            .into_iter()
            .map(|ordinal| self.name(ordinal))
            .collect::<Vec<_>>()
            .join(", ")
    }
}
