//! Parsing of instance names.

use katazuke_core::record::Ordinal;

/// Parses the ordinal from an instance name, such as `2` from `shop-2`.
pub(crate) fn parse_ordinal(cluster: &str, instance: &str) -> Option<Ordinal> {
    let number = instance.strip_prefix(cluster)?.strip_prefix('-')?;
    number.parse().ok().map(Ordinal)
}
