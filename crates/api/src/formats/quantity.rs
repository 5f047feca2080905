//! CEL rules for single quantities. Those in maps and lists are checked by
//! [`crate::resources_policy()`].

use crate::rules::{CelRule, rule};

/// For the size of a volume. Kubernetes reads `20` as 20 bytes, but many provisioners round that up
/// or ignore it. Such a cluster runs, so the operator only warns.
pub(crate) fn size_rule(path: &'static str) -> CelRule {
    rule(
        path,
        "isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))",
        "must be a positive size, such as 20Gi; write Gi or Mi, not GB or gi",
    )
}

/// For a size that no release has accepted below 1Mi.
pub(crate) fn size_with_unit_rule(path: &'static str) -> CelRule {
    rule(
        path,
        "isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('1Mi')) >= 0",
        "must be a size of at least 1Mi, such as 20Gi; write Gi or Mi, not GB, gi or m; a number \
         without a unit means bytes",
    )
}
