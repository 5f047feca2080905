//! Managed settings that are accepted because they repeat the value in effect. They are not
//! written to my.cnf.

use crate::mycnf::option_name;

type Words = &'static [&'static str];

const ON: Words = &["on", "1", "true", "yes", ""];
const OFF: Words = &["off", "0", "false", "no"];

const ENABLED: Words = &[
    "binlog_order_commits",
    "clone",
    "enforce_gtid_consistency",
    "innodb_doublewrite",
    "log_bin",
    "log_replica_updates",
    "log_slave_updates",
    "performance_schema",
    "relay_log_purge",
    "replica_preserve_commit_order",
    "rpl_semi_sync_master_wait_no_slave",
    "rpl_semi_sync_source_wait_no_replica",
    "skip_replica_start",
    "skip_slave_start",
    "slave_preserve_commit_order",
];
const DISABLED: Words = &[
    "binlog_encryption",
    "innodb_read_only",
    "mysqlx",
    "persisted_globals_load",
    "relay_log_recovery",
    "replication_sender_observe_commit_only",
    "skip_grant_tables",
    "skip_networking",
    "transaction_read_only",
];

/// Names and their values. mysqld also accepts the index of an enumeration value.
const OTHER: &[(Words, Words)] = &[
    (
        &["sync_binlog", "innodb_flush_log_at_trx_commit"],
        &["1", "on", "true"],
    ),
    (&["gtid_mode"], &["on", "true", "3"]),
    (&["binlog_format"], &["row", "2"]),
    (&["binlog_error_action"], &["abort_server", "1"]),
    (&["innodb_doublewrite"], &["detect_and_recover"]),
    (&["innodb_flush_method"], &["o_direct", "4"]),
    (&["innodb_force_recovery"], &["0"]),
    (&["replica_exec_mode", "slave_exec_mode"], &["strict", "0"]),
    (
        &["replica_skip_errors", "slave_skip_errors"],
        &["off", "false"],
    ),
    (
        &[
            "rpl_semi_sync_source_wait_point",
            "rpl_semi_sync_master_wait_point",
        ],
        &["after_sync", "0"],
    ),
    (&["init_replica", "init_slave"], &[""]),
    (&["secure_file_priv"], &["null"]),
    (&["log_bin"], &["binlog"]),
    (&["relay_log"], &["relay"]),
    (&["port"], &["3306"]),
    (&["bind_address"], &["*", "0.0.0.0", "::"]),
];

/// Returns option names and their accepted values in lower case, the usual spelling first.
pub fn enforced_values() -> Vec<(Vec<String>, Words)> {
    let modified = [
        ("", ENABLED, ON),
        ("", DISABLED, OFF),
        ("enable_", ENABLED, ON),
        ("skip_", DISABLED, ON),
        ("disable_", DISABLED, ON),
    ];
    let other = OTHER.iter().map(|(names, values)| ("", *names, *values));
    let rows = modified.into_iter().chain(other);
    rows.map(|(prefix, names, values)| {
        let names = names.iter().map(|name| format!("{prefix}{name}"));
        (names.collect(), values)
    })
    .collect()
}

/// Whether `value` is what Katazuke enforces for the managed setting `key`.
pub fn is_enforced_value(key: &str, value: &str) -> bool {
    let name = option_name(key);
    let value = value.trim().to_ascii_lowercase();
    enforced_values()
        .iter()
        .any(|(names, values)| names.contains(&name) && values.contains(&value.as_str()))
}
