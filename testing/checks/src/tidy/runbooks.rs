//! Checks that alerts, runbooks and the runbook index correspond, and that alerts and the dashboard
//! use only documented metrics. An alert on a misspelled metric would never fire.

use std::collections::BTreeSet;
use std::path::Path;

use super::Finding;
use super::tree::{SourceTree, TreeError};
use host::alerts;

const RULES: &str = "monitoring/rules.yaml";
const DASHBOARD: &str = "monitoring/dashboard.json";
const METRICS: &str = "docs/reference/metrics.md";
const RUNBOOK_DIR: &str = "docs/runbooks";
const RUNBOOK_INDEX: &str = "docs/runbooks/README.md";

pub(super) fn check(tree: &SourceTree) -> Result<Vec<Finding>, TreeError> {
    let rules = tree.text(Path::new(RULES))?;
    let list = tree.text(Path::new(RUNBOOK_INDEX))?;
    let alerts = alerts(rules);
    let mut findings = Vec::new();
    let mut found = |path: &str, what: String| {
        findings.push(Finding::new(Path::new(path), None, what));
    };
    for alert in &alerts {
        let page = format!("{RUNBOOK_DIR}/{alert}.md");
        if !tree.contains(Path::new(&page)) {
            found(RULES, format!("{alert} has no runbook: {page}"));
        }
        if !rules.contains(&format!("runbook: {page}\n")) {
            found(RULES, format!("{alert} does not link to its runbook"));
        }
        if !list.contains(&format!("]({alert}.md)")) {
            found(RUNBOOK_INDEX, format!("{alert} is not in the index"));
        }
    }
    for file in tree.text_files() {
        let is_page = file.path.starts_with(RUNBOOK_DIR) && file.path != Path::new(RUNBOOK_INDEX);
        let alert = file.path.file_stem().unwrap_or_default().to_string_lossy();
        if is_page && !alerts.contains(&*alert) {
            found(&file.path.to_string_lossy(), "has no alert".to_owned());
        }
    }
    let known = tree.text(Path::new(METRICS))?;
    for path in [RULES, DASHBOARD] {
        let text = tree.text(Path::new(path))?;
        let unknown = metrics(text)
            .into_iter()
            .filter(|metric| !is_documented(metric, known));
        for metric in unknown {
            found(path, format!("{metric} is not in {METRICS}"));
        }
    }
    Ok(findings)
}

/// The Katazuke and MySQL metric names in `text`.
fn metrics(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !(c.is_ascii_alphanumeric() || matches!(c, '_' | ':')));
    let ours = |word: &&str| word.starts_with("katazuke_") || word.starts_with("mysql_");
    words.filter(ours).collect()
}

/// Whether the metric, its histogram or its family (`mysql_global_status_*`) is documented.
fn is_documented(metric: &str, known: &str) -> bool {
    let histogram = metric.trim_end_matches("_bucket");
    let mut families = known.match_indices("_*`").filter_map(|(end, _)| {
        let (_, family) = known[..=end].rsplit_once('`')?;
        Some(family)
    });
    known.contains(&format!("`{histogram}`")) || families.any(|family| metric.starts_with(family))
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULE: &str =
        "  - alert: A\n    expr: katazuke_a == 1\n      runbook: docs/runbooks/A.md\n";

    fn messages(files: &[(&str, &str)]) -> Vec<String> {
        let mut tree = SourceTree::default();
        tree.add(RULES, RULE);
        tree.add(
            DASHBOARD,
            "rate(katazuke_b_bucket[1m]) mysql_global_status_c",
        );
        tree.add(
            METRICS,
            "| `katazuke_a` | `katazuke_b` | `mysql_global_status_*` |",
        );
        tree.add(RUNBOOK_INDEX, "[A](A.md)");
        tree.add("docs/runbooks/A.md", "# A");
        for (path, text) in files {
            tree.add(*path, *text);
        }
        let findings = check(&tree).unwrap();
        findings.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn accepts_alert_with_runbook_and_documented_metrics() {
        assert_eq!(messages(&[]), [""; 0]);
    }

    #[test]
    fn reports_missing_runbooks_alerts_and_metrics() {
        let other = RULE.replace("alert: A", "alert: B");
        assert_eq!(
            messages(&[(RULES, &other)]),
            [
                "monitoring/rules.yaml: B has no runbook: docs/runbooks/B.md",
                "monitoring/rules.yaml: B does not link to its runbook",
                "docs/runbooks/README.md: B is not in the index",
                "docs/runbooks/A.md: has no alert",
            ]
        );
        assert_eq!(
            messages(&[(METRICS, "`katazuke_a` `katazuke_bb`")]),
            [
                "monitoring/dashboard.json: katazuke_b_bucket is not in docs/reference/metrics.md",
                "monitoring/dashboard.json: mysql_global_status_c is not in docs/reference/metrics.md",
            ]
        );
    }
}
