//! Checks that the core's clippy.toml, which overrides the workspace's, bans nondeterministic APIs.

use std::path::Path;

use super::Finding;
use super::tree::SourceTree;

const FILE: &str = "crates/core/clippy.toml";

const BANNED: [&str; 10] = [
    "std::collections::HashMap",
    "std::collections::HashSet",
    "std::time::Instant",
    "std::time::SystemTime",
    "std::time::Instant::now",
    "std::time::SystemTime::now",
    "std::env::var",
    "std::fs::read",
    "std::net::TcpStream",
    "std::thread::sleep",
];

/// Reports each missing ban.
pub(super) fn check_core_clippy_config(tree: &SourceTree) -> Vec<Finding> {
    let path = Path::new(FILE);
    let text = tree.text(path).unwrap_or_default();
    let missing = BANNED
        .iter()
        .filter(|banned| !text.contains(&format!("\"{banned}\"")));
    missing
        .map(|banned| Finding::new(path, None, format!("does not ban `{banned}`")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_file_bans_nothing() {
        assert_eq!(
            check_core_clippy_config(&SourceTree::default()).len(),
            BANNED.len()
        );
    }
}
