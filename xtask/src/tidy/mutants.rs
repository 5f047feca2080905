//! Checks that every mutant still matches the source, so that it is updated together with the code.

use std::path::Path;

use super::Finding;
use super::tree::Tree;
use crate::mutants::{LIST, parse};

/// Reports mutants that can no longer be applied.
pub(super) fn stale(tree: &Tree) -> Vec<Finding> {
    let path = Path::new(LIST);
    let found = |what: String| Finding::new(path, None, what);
    let Ok(text) = tree.text(path) else {
        return vec![found("is missing".to_owned())];
    };
    let mutants = match parse(text) {
        Ok(mutants) => mutants,
        Err(error) => return vec![found(error.to_string())],
    };
    let read = |file: &str| tree.text(Path::new(file)).ok().map(str::to_owned);
    let wrong = mutants.iter().filter_map(|mutant| mutant.apply(read).err());
    wrong.map(|error| found(error.to_string())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MUTANT: &str =
        "- {name: a, rule: R1, what: x, seeds: 1, edits: [{file: a.rs, find: one, put: two}]}";

    #[test]
    fn a_text_that_is_gone_is_a_finding_with_the_mutants_name() {
        let mut tree = Tree::default();
        tree.add(LIST, MUTANT);
        tree.add("a.rs", "one");
        assert!(stale(&tree).is_empty());
        tree.add("a.rs", "three");
        let findings = stale(&tree);
        assert_eq!(findings.len(), 1);
        assert!(findings[0].what.contains("`a`"), "{findings:?}");
    }

    #[test]
    fn a_list_that_is_gone_is_a_finding() {
        assert_eq!(stale(&Tree::default()).len(), 1);
    }
}
