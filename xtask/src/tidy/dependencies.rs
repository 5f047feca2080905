//! Checks Cargo's dependency graph against the table in ARCHITECTURE.md. The allow lists apply to
//! direct dependencies. Bans also apply to transitive dependencies and direct dev-dependencies.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use cargo_metadata::{DependencyKind, Metadata, NodeDep, PackageId};

use super::Finding;
use super::table::DependencyRule;

/// The page with the table.
pub(super) const PAGE: &str = "ARCHITECTURE.md";

/// A workspace crate and its dependencies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WorkspaceCrate {
    /// Name of the crate's directory.
    pub name: String,
    /// Path of its `Cargo.toml`, relative to the workspace.
    pub manifest: PathBuf,
    /// Crates of this workspace in `dependencies`, by folder.
    pub ours: BTreeSet<String>,
    /// Crates from outside in `dependencies`.
    pub outside: BTreeSet<String>,
    /// Everything that is linked, directly or not; our own by folder.
    pub reached: BTreeSet<String>,
    /// What `dev-dependencies` names.
    pub in_tests: BTreeSet<String>,
}

/// Extracts the workspace crates from Cargo's metadata.
pub fn workspace_crates(metadata: &Metadata) -> Vec<WorkspaceCrate> {
    let graph = Graph::new(metadata);
    metadata
        .workspace_members
        .iter()
        .map(|id| {
            let path = &metadata[id].manifest_path;
            let relative = path.strip_prefix(&metadata.workspace_root).unwrap_or(path);
            WorkspaceCrate {
                manifest: relative.into(),
                ..graph.describe_crate(id)
            }
        })
        .collect()
}

struct Graph<'a> {
    names: BTreeMap<&'a PackageId, String>,
    members: BTreeSet<&'a PackageId>,
    edges: BTreeMap<&'a PackageId, &'a [NodeDep]>,
}

impl<'a> Graph<'a> {
    fn new(metadata: &'a Metadata) -> Self {
        let members: BTreeSet<_> = metadata.workspace_members.iter().collect();
        let name_of = |package: &cargo_metadata::Package| {
            let folder = package
                .manifest_path
                .parent()
                .and_then(|folder| folder.file_name());
            match folder {
                Some(folder) if members.contains(&package.id) => folder.to_owned(),
                _ => package.name.to_string(),
            }
        };
        let names = metadata
            .packages
            .iter()
            .map(|package| (&package.id, name_of(package)));
        let nodes = metadata.resolve.iter().flat_map(|resolve| &resolve.nodes);
        Self {
            names: names.collect(),
            edges: nodes.map(|node| (&node.id, node.deps.as_slice())).collect(),
            members,
        }
    }

    fn describe_crate(&self, id: &'a PackageId) -> WorkspaceCrate {
        let mut found = WorkspaceCrate {
            name: self.name(id),
            ..WorkspaceCrate::default()
        };
        for dependency in self.edges.get(id).copied().unwrap_or_default() {
            let name = self.name(&dependency.pkg);
            if is_dev_dependency(dependency) {
                found.in_tests.insert(name);
            } else if self.members.contains(&dependency.pkg) {
                found.ours.insert(name);
            } else {
                found.outside.insert(name);
            }
        }
        self.collect_transitive(id, &mut found.reached);
        found
    }

    fn collect_transitive(&self, id: &PackageId, reached: &mut BTreeSet<String>) {
        for dependency in self.edges.get(id).copied().unwrap_or_default() {
            if !is_dev_dependency(dependency) && reached.insert(self.name(&dependency.pkg)) {
                self.collect_transitive(&dependency.pkg, reached);
            }
        }
    }

    fn name(&self, id: &PackageId) -> String {
        self.names
            .get(id)
            .cloned()
            .unwrap_or_else(|| id.repr.clone())
    }
}

fn is_dev_dependency(dependency: &NodeDep) -> bool {
    dependency
        .dep_kinds
        .iter()
        .all(|kind| kind.kind == DependencyKind::Development)
}

/// Returns all violations of the table.
pub(super) fn check(rows: &[DependencyRule], crates: &[WorkspaceCrate]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for ours in crates {
        match rows.iter().find(|row| row.name == ours.name) {
            Some(row) => findings.extend(violations(row, ours)),
            None => findings.push(table_finding(format!(
                "the table has no row for `{}`",
                ours.name
            ))),
        }
    }
    let gone = rows
        .iter()
        .filter(|row| !crates.iter().any(|ours| ours.name == row.name));
    findings.extend(gone.map(|row| table_finding(format!("there is no crate `{}`", row.name))));
    let mut names = BTreeSet::new();
    let twice = rows.iter().filter(|row| !names.insert(&row.name));
    findings.extend(twice.map(|row| table_finding(format!("`{}` has two rows", row.name))));
    findings
}

fn table_finding(what: String) -> Finding {
    Finding::new(Path::new(PAGE), None, what)
}

fn violations(row: &DependencyRule, ours: &WorkspaceCrate) -> Vec<Finding> {
    let WorkspaceCrate {
        name,
        manifest,
        ours: own,
        outside,
        reached,
        in_tests,
    } = ours;
    let of = |list: &BTreeSet<String>, wrong: &dyn Fn(&str) -> Option<String>| {
        let wrong = list.iter().filter_map(|dependency| wrong(dependency));
        wrong
            .map(|what| Finding::new(manifest, None, what))
            .collect::<Vec<_>>()
    };
    let never = |by: &'static str| {
        move |dependency: &str| {
            let is_banned = row.never.contains(dependency);
            is_banned.then(|| format!("`{name}` must not {by} `{dependency}` ({PAGE})"))
        }
    };
    let mut findings = of(own, &|dependency| {
        let is_refused = !row.ours.allows(dependency);
        is_refused
            .then(|| format!("`{name}` may not depend on workspace crate `{dependency}` ({PAGE})"))
    });
    findings.extend(of(outside, &|dependency| {
        let is_refused = !row.outside.allows(dependency);
        is_refused.then(|| format!("`{name}` may not depend on `{dependency}` ({PAGE})"))
    }));
    findings.extend(of(reached, &never("link")));
    findings.extend(of(in_tests, &never("have the dev-dependency")));
    findings
}

#[cfg(test)]
mod tests {
    use super::super::table::parse_table;
    use super::*;

    const TABLE: &str = "| crate | ours | from outside | never |\n|-|-|-|-|\n\
                         | `core` | `gtid` | `serde` | `kube`, `tokio` |\n";

    fn core(
        ours: &[&str],
        outside: &[&str],
        reached: &[&str],
        in_tests: &[&str],
    ) -> WorkspaceCrate {
        let set = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        WorkspaceCrate {
            name: "core".into(),
            manifest: "crates/core/Cargo.toml".into(),
            ours: set(ours),
            outside: set(outside),
            reached: set(reached),
            in_tests: set(in_tests),
        }
    }

    fn findings(crates: &[WorkspaceCrate]) -> Vec<String> {
        let rows = parse_table(TABLE).unwrap();
        check(&rows, crates)
            .into_iter()
            .map(|finding| finding.what)
            .collect()
    }

    #[test]
    fn accepts_allowed_dependencies() {
        assert!(findings(&[core(&["gtid"], &["serde"], &["serde"], &["proptest"])]).is_empty());
    }

    #[test]
    fn reports_unlisted_external_crate() {
        let found = findings(&[core(&[], &["rand"], &["rand"], &[])]);
        assert_eq!(found, ["`core` may not depend on `rand` (ARCHITECTURE.md)"]);
    }

    #[test]
    fn reports_banned_transitive_and_dev_dependencies() {
        let found = findings(&[core(&["wire"], &[], &["wire", "kube"], &["tokio"])]);
        assert_eq!(
            found,
            [
                "`core` may not depend on workspace crate `wire` (ARCHITECTURE.md)",
                "`core` must not link `kube` (ARCHITECTURE.md)",
                "`core` must not have the dev-dependency `tokio` (ARCHITECTURE.md)",
            ]
        );
    }

    #[test]
    fn a_crate_without_a_row_and_a_row_without_a_crate_are_findings() {
        let stray = WorkspaceCrate {
            name: "stray".into(),
            ..WorkspaceCrate::default()
        };
        let found = findings(&[stray]);
        assert_eq!(
            found,
            [
                "the table has no row for `stray`",
                "there is no crate `core`"
            ]
        );
    }
}
