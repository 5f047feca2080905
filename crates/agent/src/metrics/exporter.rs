//! Renders MySQL statistics with mysqld_exporter's names, types and labels, so that existing
//! dashboards and alerts work. Variables that may hold secrets are omitted.

use super::{
    text::{Family, Kind, Labels, Text},
    value::number,
};

/// Names and values returned by mysqld.
pub(super) type Pairs = Vec<(String, String)>;

/// One sample of MySQL's status and variables.
#[derive(Debug)]
pub(super) struct Answers {
    /// `SHOW GLOBAL STATUS`.
    pub(super) status: Pairs,
    /// `SHOW GLOBAL VARIABLES`.
    pub(super) variables: Pairs,
    /// `SHOW REPLICA STATUS` for the default channel.
    pub(super) replica: Option<Pairs>,
}

/// Status variables grouped into labeled families: (prefix, family, label). Buffer pool pages are
/// handled separately.
const GROUPS: [(&str, &str, &str); 5] = [
    ("com_", "commands", "command"),
    ("handler_", "handlers", "handler"),
    ("connection_errors_", "connection_errors", "error"),
    ("innodb_rows_", "innodb_row_ops", "operation"),
    (
        "performance_schema_",
        "performance_schema_lost",
        "instrumentation",
    ),
];
const BUFFER_POOL_PAGES: &str = "innodb_buffer_pool_pages_";

/// Suffixes of variables that may hold secrets. A numeric secret would otherwise be exported.
const SECRETS: [&str; 6] = [
    "report_password",
    "_pwd",
    "_secret",
    "_secret_id",
    "_role_id",
    "_token",
];

/// Adds the MySQL metrics. `None` means that mysqld is stopped or unresponsive.
pub(super) fn add(text: &mut Text, answers: Option<&Answers>) {
    let up = u8::from(answers.is_some());
    text.gauge("mysql_up", "1 if mysqld responds to queries", up);
    let Some(answers) = answers else { return };
    let Answers {
        status,
        variables,
        replica,
    } = answers;
    for (name, value) in numbers(status) {
        add_status(text, &name, value);
    }
    add_variables(text, variables);
    if let Some(replica) = replica {
        add_replica(text, replica);
    }
}

fn add_status(text: &mut Text, name: &str, value: f64) {
    let (name, kind, labels) = if let Some(pages) = name.strip_prefix(BUFFER_POOL_PAGES) {
        let told = pages.to_owned();
        match pages {
            "total" => return,
            "dirty" => ("buffer_pool_dirty_pages", Kind::Gauge, Labels::new()),
            "data" | "free" | "misc" | "old" => {
                ("buffer_pool_pages", Kind::Gauge, vec![("state", told)])
            }
            _ => (
                "buffer_pool_page_changes",
                Kind::Counter,
                vec![("operation", told)],
            ),
        }
    } else {
        let grouped = GROUPS.iter().find_map(|(begin, family, label)| {
            let told = name.strip_prefix(begin)?.to_owned();
            Some((*family, Kind::Counter, vec![(*label, told)]))
        });
        grouped.unwrap_or((name, Kind::Unknown, Labels::new()))
    };
    let family = Family {
        name: &format!("mysql_global_status_{name}"),
        kind,
        help: "From SHOW GLOBAL STATUS",
    };
    text.add(family, labels, value);
}

fn add_variables(text: &mut Text, variables: &Pairs) {
    let is_secret = |name: &str| SECRETS.iter().any(|end| name.ends_with(end));
    for (name, value) in numbers(variables).filter(|(name, _)| !is_secret(name)) {
        let name = format!("mysql_global_variables_{name}");
        text.gauge(&name, "From SHOW GLOBAL VARIABLES", value);
    }
    let mut info = |name, help, labels: &[(&'static str, &str)]| {
        let kind = Kind::Gauge;
        let told = |(label, of): &(&'static str, &str)| (*label, value_of(variables, of));
        let labels = labels.iter().map(told).collect();
        text.add(Family { name, kind, help }, labels, 1);
    };
    info(
        "mysql_version_info",
        "Version of mysqld",
        &[
            ("innodb_version", "innodb_version"),
            ("version", "version"),
            ("version_comment", "version_comment"),
        ],
    );
    info(
        "mysql_transaction_isolation",
        "Default transaction isolation level",
        &[("level", "transaction_isolation")],
    );
}

fn add_replica(text: &mut Text, columns: &Pairs) {
    let labels = vec![
        ("master_host", value_of(columns, "Source_Host")),
        ("master_uuid", value_of(columns, "Source_UUID")),
        ("channel_name", String::new()),
        ("connection_name", String::new()),
    ];
    for (name, value) in numbers(columns) {
        for name in [former_name(&name), name] {
            let family = Family {
                name: &format!("mysql_slave_status_{name}"),
                kind: Kind::Unknown,
                help: "From SHOW REPLICA STATUS",
            };
            text.add(family, labels.clone(), value);
        }
    }
}

/// The column name before MySQL 8.4, which most dashboards and alerts still use.
fn former_name(column: &str) -> String {
    let former = |word| match word {
        "replica" => "slave",
        "source" => "master",
        _ => word,
    };
    let words: Vec<&str> = column.split('_').map(former).collect();
    words.join("_")
}

/// Returns the numeric values with sanitized metric names.
fn numbers(pairs: &Pairs) -> impl Iterator<Item = (String, f64)> {
    let allowed = |letter: char| match letter.is_ascii_alphanumeric() {
        true => letter.to_ascii_lowercase(),
        false => '_',
    };
    pairs.iter().filter_map(move |(name, value)| {
        let name = name.chars().map(allowed).collect();
        Some((name, number(value)?))
    })
}

/// Returns an empty string if `name` is missing.
fn value_of(pairs: &Pairs, name: &str) -> String {
    let found = pairs.iter().find(|(key, _)| key == name);
    found.map(|(_, value)| value.clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests;
