//! Generates my.cnf from defaults and `spec.config`. The agent passes managed settings on the
//! mysqld command line, which takes precedence, or sets them at runtime.
//!
//! No hash covers the defaults, so they must stay the same across operator versions.

use crate::labels::{self, Component};
use crate::validate::ValidatedCluster;
use crate::{names, owner, quantity};
use k8s_openapi::api::core::v1::ConfigMap;
use std::collections::BTreeMap;
use syntax::mycnf;
use wire::backup::{ARCHIVER_FILE, RESTORE_FILE};
use wire::layout;

/// Overridable defaults as (name, value, comment). See docs/internals/clustering.md, section 15.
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

/// Precedes the user's settings. A ConfigMap of 0.5.0 stores them nowhere else, so it must not be
/// reworded.
const USER_CONFIG_MARKER: &str = "# From spec.config.";

/// The ConfigMap with my.cnf, and with the keys that tell agents about CPUs, archiving and a restore.
pub fn config_map(cluster: &ValidatedCluster) -> ConfigMap {
    let labels = labels::common_labels(cluster, Component::Configuration);
    let mut data = BTreeMap::from([(layout::MY_CNF_FILE.to_owned(), my_cnf(cluster))]);
    // Unlike an argument, this reaches the agents of existing Pods too.
    let api::ContainerResources { requests, limits } = &cluster.resources;
    let cpus = [limits, requests].into_iter().find_map(|amounts| {
        quantity::to_nano_units(amounts.get("cpu")?).filter(|nanos| *nanos > 0)
    });
    if let Some(cpus @ 1..) = cpus.map(|nanos| nanos / 1_000_000_000) {
        data.insert(layout::CPUS_FILE.to_owned(), cpus.to_string());
    }
    if cluster.backup.is_some() {
        let service = names::archiver(&cluster.name);
        let namespace = &cluster.namespace;
        let address = format!("{service}.{namespace}.svc:{}", layout::PROBE_PORT);
        data.insert(ARCHIVER_FILE.to_owned(), address);
    }
    if let Some(restore) = &cluster.restore {
        data.insert(RESTORE_FILE.to_owned(), restore.cluster.clone());
    }
    ConfigMap {
        metadata: owner::owned_metadata(cluster, names::config_map(&cluster.name), labels),
        data: Some(data),
        ..ConfigMap::default()
    }
}

pub fn my_cnf(cluster: &ValidatedCluster) -> String {
    let user_options: Vec<String> = cluster
        .config
        .keys()
        .map(|key| mycnf::option_name(key))
        .collect();
    let mut file = format!(
        "# Made by Katazuke for MySQLCluster {}/{}. Change spec.config there, not this file.\n\
         # Settings on which durability and failover rest are given on mysqld's command\n\
         # line, which wins over this file.\n\
         [mysqld]\n\n# Defaults, unless spec.config says otherwise.\n",
        cluster.namespace, cluster.name
    );
    for (name, value, comment) in DEFAULTS {
        if !user_options.contains(&mycnf::option_name(name)) {
            file.extend(["# ", comment, "\n", name, " = ", value, "\n"]);
        }
    }
    file.extend(["\n", USER_CONFIG_MARKER, "\n"]);
    for (key, values) in &cluster.config {
        for value in values.split('\n') {
            file.extend([key, " = ", &quote_value(value), "\n"]);
        }
    }
    file
}

/// Recovers `spec.config` from a generated my.cnf.
pub fn parse_user_config(my_cnf: &str) -> BTreeMap<String, String> {
    let marker = format!("\n{USER_CONFIG_MARKER}\n");
    let (_, user_config) = my_cnf.split_once(&marker).unwrap_or_default();
    let mut settings = BTreeMap::<String, String>::new();
    for (key, value) in mycnf::options(user_config) {
        settings
            .entry(key.to_owned())
            .and_modify(|values| values.extend(["\n", &value]))
            .or_insert(value);
    }
    settings
}

/// Leaves simple values unquoted, as stored files have them.
fn quote_value(value: &str) -> String {
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"_-+.,:;=/@%*".contains(&b);
    if value.bytes().all(plain) {
        return value.to_owned();
    }
    mycnf::quote(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_special_characters() {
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
            assert_eq!(quote_value(value), written);
            let file = format!("a = b\n{USER_CONFIG_MARKER}\nkey = {written}\n");
            assert_eq!(
                parse_user_config(&file),
                [("key".into(), value.into())].into()
            );
        }
    }
}
