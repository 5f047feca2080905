//! Checks that kubectl commands in documentation, scripts and messages name only Katazuke's kinds.
//! Other operators define kinds with the same names, and kubectl picks one without a warning.

use super::Finding;
use super::tree::File;

const SINGULAR_NAMES: [&str; 6] = [
    "mysqlcluster",
    "mysqlbackup",
    "mysqldatabase",
    "mysqluser",
    "gameday",
    "gamedayrun",
];
/// No known operator uses these, but nothing reserves them. They are allowed for reading.
const SHORT_NAMES: [&str; 6] = ["myc", "myb", "mydb", "myuser", "mygd", "mygdr"];
const READ_VERBS: [&str; 4] = ["get", "describe", "wait", "events"];

/// All findings in one file.
pub(super) fn check(file: &File) -> Vec<Finding> {
    let lines: Vec<&str> = file.text.lines().collect();
    let mut findings = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        for (at, program) in line.match_indices("kubectl ") {
            let mut command = line[at + program.len()..].to_owned();
            let mut following = lines[index + 1..].iter();
            while command.ends_with('\\') {
                command.pop();
                command.push_str(following.next().unwrap_or(&""));
            }
            findings.extend(ambiguous_name(&command).map(|name| {
                let what = format!(
                    "`{name}` can resolve to another operator's kind; write the plural name \
                     followed by `.mysql.katazuke.dev`"
                );
                Finding::new(&file.path, Some(index + 1), what)
            }));
        }
    }
    findings
}

/// Returns the first ambiguous resource name in the text that follows `kubectl`.
fn ambiguous_name(command: &str) -> Option<&str> {
    let command = command.split(['`', '|', ';']).next()?;
    let command = command.split("kubectl ").next()?;
    let words: Vec<&str> = command.trim_start().split([' ', ',', '"']).collect();
    if words.first() == Some(&"katazuke") {
        return None;
    }
    let only_reads = words.iter().any(|word| READ_VERBS.contains(word));
    let mut names = words
        .into_iter()
        .filter_map(|word| word.trim_start_matches("--for=").split('/').next());
    names.find(|name| {
        SINGULAR_NAMES.contains(&name.strip_suffix('s').unwrap_or(name))
            || (!only_reads && SHORT_NAMES.contains(name))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_bare_names_and_short_names_that_write() {
        for (arguments, findings) in [
            ("delete mysqlclusters --all", 1),
            ("-n db annotate \\\n    mysqlcluster shop a=b", 1),
            ("get pods,mysqlusers", 1),
            ("events --for=mysqlcluster/shop", 1),
            ("patch myc shop", 1),
            ("wait myc/shop", 0),
            ("delete mysqlclusters.mysql.katazuke.dev --all", 0),
            ("\\\n    katazuke gameday run", 0),
            ("get pods` lists no mysqlclusters", 0),
        ] {
            let file = File {
                path: "a.md".into(),
                text: ["kubectl", arguments].join(" "),
            };
            assert_eq!(check(&file).len(), findings, "{arguments}");
        }
    }
}
