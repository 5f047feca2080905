//! Parses `testing/sim/mutants.yaml`. Each edit must match the source exactly once, ignoring
//! whitespace so that it survives reformatting.

use host::source_edit::SourceEdit;
use serde::Deserialize;

/// The path of the mutant list, relative to the repository root.
pub(crate) const MUTANTS_FILE: &str = "testing/sim/mutants.yaml";

/// Source edits that disable one safety rule.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mutant {
    /// A word for it.
    pub(crate) name: String,
    /// The rule that it breaks, as docs/internals/clustering.md names it.
    pub(crate) rule: String,
    /// What is different.
    pub(crate) what: String,
    /// The changes, all at once.
    pub(crate) edits: Vec<SourceEdit>,
    /// Worlds of this size only.
    pub(crate) replicas: Option<u32>,
    /// Worlds of this level only.
    pub(crate) acknowledge: Option<String>,
    /// This row of faults in every world (testing/sim/src/fault_sequences.rs).
    pub(crate) story: Option<u32>,
    /// So many seeds at most.
    #[serde(default)]
    pub(crate) seeds: u64,
    /// Not seeds, but every state of the small world with so many faults, late
    /// actions, stale looks, writes, requests, signals and lapses.
    pub(crate) exhaust: Option<[u8; 7]>,
    /// The invariants that it may be caught by; any, if none is named.
    #[serde(default)]
    pub(crate) breaks: Vec<String>,
    /// The reason why this mutant is expected to go undetected.
    pub(crate) missed: Option<String>,
}

/// The mutant list is invalid.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub(crate) enum MutantListError {
    #[error("failed to parse {MUTANTS_FILE}: {0}")]
    Syntax(String),
    #[error("{MUTANTS_FILE}: mutant `{name}`: {what}")]
    Mutant { name: String, what: String },
}

/// Reads the list.
pub(crate) fn parse(text: &str) -> Result<Vec<Mutant>, MutantListError> {
    let mutants: Vec<Mutant> = serde_yaml_ng::from_str(text)
        .map_err(|error| MutantListError::Syntax(error.to_string()))?;
    for (number, mutant) in mutants.iter().enumerate() {
        let wrong = |what: &str| MutantListError::Mutant {
            name: mutant.name.clone(),
            what: what.to_owned(),
        };
        if mutants.iter().take(number).any(|m| m.name == mutant.name) {
            return Err(wrong("duplicate name"));
        }
        if mutant.edits.is_empty() {
            return Err(wrong("has no edits"));
        }
    }
    Ok(mutants)
}

impl Mutant {
    /// Applies the edits in order and returns the path and new content of each changed file.
    pub(crate) fn apply(
        &self,
        read: impl Fn(&str) -> Option<String>,
    ) -> Result<Vec<(String, String)>, MutantListError> {
        let wrong = |what: String| MutantListError::Mutant {
            name: self.name.clone(),
            what,
        };
        let mut changed: Vec<(String, String)> = Vec::new();
        for (number, edit) in self.edits.iter().enumerate() {
            let so_far = changed.iter_mut().find(|(file, _)| *file == edit.file);
            let text = match &so_far {
                Some((_, text)) => Some(text.clone()),
                None => read(&edit.file),
            };
            let Some(text) = text else {
                return Err(wrong(format!("{} does not exist", edit.file)));
            };
            let text = edit.apply(&text).map_err(|count| {
                wrong(format!(
                    "edit {} matches {count} times in {}; update it to match exactly once",
                    number + 1,
                    edit.file
                ))
            })?;
            match so_far {
                Some((_, former)) => *former = text,
                None => changed.push((edit.file.clone(), text)),
            }
        }
        Ok(changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edit(find: &str, put: &str) -> SourceEdit {
        SourceEdit {
            file: "a.rs".to_owned(),
            find: find.to_owned(),
            put: put.to_owned(),
        }
    }

    #[test]
    fn edit_ignores_whitespace() {
        let text = "fn a() {\n    one(\n        2,\n    )\n}\n";
        let changed = edit("one(2,)\n", "three()\n").apply(text);
        assert_eq!(changed, Ok("fn a() {\n    three()\n}\n".to_owned()));
    }

    #[test]
    fn edit_requires_exactly_one_match() {
        assert_eq!(edit("x", "y").apply("a b"), Err(0));
        assert_eq!(edit("x", "y").apply("x x"), Err(2));
        assert_eq!(edit("", "y").apply("x x"), Err(0));
    }

    #[test]
    fn error_names_outdated_mutant() {
        let mutant = Mutant {
            name: "r9".to_owned(),
            rule: "R9".to_owned(),
            what: "nothing".to_owned(),
            edits: vec![edit("one", "two"), edit("two", "three")],
            replicas: None,
            acknowledge: None,
            story: None,
            exhaust: None,
            seeds: 1,
            breaks: Vec::new(),
            missed: None,
        };
        let found = mutant.apply(|_| Some("one".to_owned()));
        assert_eq!(found, Ok(vec![("a.rs".to_owned(), "three".to_owned())]));
        let gone = mutant.apply(|_| Some("four".to_owned()));
        let words = gone.map_err(|error| error.to_string());
        assert!(words.is_err_and(|words| words.contains("`r9`") && words.contains("0 times")));
    }
}
