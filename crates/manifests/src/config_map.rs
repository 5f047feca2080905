//! Generates my.cnf from defaults and `spec.config`. The agent passes managed settings on the
//! mysqld command line, which takes precedence, or sets them at runtime.
//!
//! The generated text, including its comments, must stay byte-identical across operator versions.

use crate::labels::{self, Component};
use crate::validate::ValidatedCluster;
use crate::{names, owner};
use k8s_openapi::api::core::v1::ConfigMap;
use std::collections::BTreeMap;
use wire::layout;

/// Overridable defaults as (name, value, comment). See docs/clustering.md, section 15.
const DEFAULTS: [(&str, &str, &str); 4] = [
    (
        "skip_name_resolve",
        "ON",
        "Accounts are bound to certificates, not to names of hosts.",
    ),
    (
        "replica_net_timeout",
        "10",
        "Above failover.silenceSeconds: a receiver that knocks at a frozen source takes 2 s to stop.",
    ),
    (
        "replication_optimize_for_static_plugin_config",
        "ON",
        "Plugins are not unloaded here.",
    ),
    (
        "binlog_expire_logs_seconds",
        "604800",
        "A replica that was away for a week need not be cloned.",
    ),
];

/// Precedes the user's settings. It is stored in the ConfigMap and parsed again, so it must not be
/// reworded.
const CHOSEN: &str = "# From spec.config.";

/// The ConfigMap with my.cnf.
pub fn config_map(cluster: &ValidatedCluster) -> ConfigMap {
    let labels = labels::own(cluster, Component::Configuration);
    ConfigMap {
        metadata: owner::owned(cluster, names::config_map(&cluster.name), labels),
        data: Some(BTreeMap::from([(
            layout::MY_CNF_FILE.to_owned(),
            my_cnf(cluster),
        )])),
        ..ConfigMap::default()
    }
}

/// Renders the cluster's my.cnf.
pub fn my_cnf(cluster: &ValidatedCluster) -> String {
    let chosen: Vec<String> = cluster.config.keys().map(|key| spelled(key)).collect();
    let mut file = format!(
        "# Made by Katazuke for MySQLCluster {}/{}. Change spec.config there, not this file.\n\
         # Settings on which durability and failover rest are given on mysqld's command\n\
         # line, which wins over this file.\n\
         [mysqld]\n\n# Defaults, unless spec.config says otherwise.\n",
        cluster.namespace, cluster.name
    );
    for (name, value, why) in DEFAULTS {
        if !chosen.contains(&spelled(name)) {
            file.extend(["# ", why, "\n", name, " = ", value, "\n"]);
        }
    }
    file.extend(["\n", CHOSEN, "\n"]);
    for (key, value) in &cluster.config {
        file.extend([key, " = ", &quoted(value), "\n"]);
    }
    file
}

/// Recovers `spec.config` from a generated my.cnf.
pub fn config_in(my_cnf: &str) -> BTreeMap<String, String> {
    let lines = my_cnf.lines().skip_while(|line| *line != CHOSEN).skip(1);
    let settings = lines.filter_map(|line| line.split_once(" = "));
    settings
        .map(|(key, value)| (key.to_owned(), unquoted(value)))
        .collect()
}

fn spelled(key: &str) -> String {
    let name = key.to_ascii_lowercase().replace('-', "_");
    name.strip_prefix("loose_")
        .map_or(name.clone(), str::to_owned)
}

/// Quotes a value if needed. In an option file, `#` starts a comment and surrounding whitespace is
/// trimmed.
fn quoted(value: &str) -> String {
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"_-+.,:;=/@%*".contains(&b);
    if value.bytes().all(plain) {
        return value.to_owned();
    }
    format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""))
}

fn unquoted(value: &str) -> String {
    let Some(inner) = value
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
    else {
        return value.to_owned();
    };
    let mut plain = String::new();
    let mut letters = inner.chars();
    while let Some(letter) = letters.next() {
        plain.extend(match letter {
            '\\' => letters.next(),
            letter => Some(letter),
        });
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_quoted_where_the_file_would_change_it() {
        for (value, written) in [
            ("1G", "1G"),
            ("", ""),
            (
                "STRICT_TRANS_TABLES,NO_ZERO_DATE",
                "STRICT_TRANS_TABLES,NO_ZERO_DATE",
            ),
            ("SET NAMES utf8mb4", "\"SET NAMES utf8mb4\""),
            ("a#b", "\"a#b\""),
            (" a ", "\" a \""),
            ("a\"b", "\"a\\\"b\""),
            ("a'b", "\"a'b\""),
            ("C:\\new", "\"C:\\\\new\""),
        ] {
            assert_eq!(quoted(value), written);
            assert_eq!(unquoted(written), value);
        }
    }
}
