//! The mysqld settings that Katazuke manages.
//!
//! A setting has many spellings: mysqld treats hyphens as underscores and repeatedly strips the
//! prefixes loose, skip, disable, enable and maximum. Plugin options also accept the prefix plugin.
//! Matching ignores case, so a wrong-case name is rejected before it stops mysqld from starting.
//! mysqld accepts no abbreviated names.

use crate::mycnf::option_name;

/// A setting that `spec.config` cannot change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ManagedSetting {
    /// The name, with underscores. A trailing `*` matches any suffix.
    pub name: &'static str,
    /// Completes the message "managed by Katazuke …".
    pub reason: &'static str,
}

const fn setting(name: &'static str, reason: &'static str) -> ManagedSetting {
    ManagedSetting { name, reason }
}

const CRASH_SAFETY: &str = "for crash safety";
const REPLICATION: &str = "so replicas can be promoted";
const SEMI_SYNC: &str = "for lossless failover";
const SAFE_STARTUP: &str = "for safe startup";
const CONSISTENCY: &str = "to keep replicas consistent";
const FILES: &str = "because the agent accesses mysqld's files";
const ACCESS: &str = "to keep instances reachable";
const IDENTITY: &str = "to count acknowledgements correctly";
const PLUGINS: &str = "to load the replication plugins";
const FENCE_VERIFICATION: &str = "to verify that fenced replicas have disconnected";
const PREVENTS_STARTUP: &str = "because mysqld would exit";
const BYPASSES_VALIDATION: &str = "because it could bypass validation";

/// All managed settings (docs/internals/clustering.md, section 15).
pub const MANAGED_SETTINGS: &[ManagedSetting] = &[
    // plugins
    setting(
        "early_plugin_load",
        "because keyrings are not supported (use encrypted volumes)",
    ),
    setting("plugin_dir", PLUGINS),
    setting("rpl_semi_sync_*", SEMI_SYNC),
    setting("clone", PLUGINS),
    setting(
        "clone_valid_donor_list",
        "to select the donor for each clone",
    ),
    setting(
        "group_replication*",
        "because it uses semi-sync replication",
    ),
    // durability
    setting("sync_binlog", CRASH_SAFETY),
    setting("innodb_flush_log_at_trx_commit", CRASH_SAFETY),
    setting("innodb_doublewrite", CRASH_SAFETY),
    setting("innodb_flush_method", CRASH_SAFETY),
    setting("binlog_error_action", CRASH_SAFETY),
    setting("binlog_order_commits", CRASH_SAFETY),
    setting("sync_relay_log", "through spec.durability.acknowledge"),
    setting(
        "relay_log_recovery",
        "because relay logs may hold the only replica copy of a commit",
    ),
    setting("relay_log_purge", "to purge relay logs once applied"),
    setting(
        "disabled_storage_engines",
        "because only InnoDB is crash-safe",
    ),
    setting("performance_schema", FENCE_VERIFICATION),
    setting("performance_schema_max_thread_*", FENCE_VERIFICATION),
    // replication
    setting("gtid_mode", REPLICATION),
    setting("enforce_gtid_consistency", REPLICATION),
    setting("log_bin", REPLICATION),
    setting("log_bin_index", FILES),
    setting("log_replica_updates", REPLICATION),
    setting("log_slave_updates", REPLICATION),
    setting("binlog_format", REPLICATION),
    setting(
        "binlog_encryption",
        "because the agent reads binary and relay logs (use encrypted volumes)",
    ),
    setting("relay_log", FILES),
    setting("relay_log_index", FILES),
    setting("replica_preserve_commit_order", CONSISTENCY),
    setting("slave_preserve_commit_order", CONSISTENCY),
    setting(
        "replication_sender_observe_commit_only",
        "because replication could stall",
    ),
    setting(
        "replica_allow_higher_version_source",
        "for failover during upgrades",
    ),
    setting("replicate_*", CONSISTENCY),
    setting("binlog_do_db", CONSISTENCY),
    setting("binlog_ignore_db", CONSISTENCY),
    setting("replica_skip_errors", CONSISTENCY),
    setting("slave_skip_errors", CONSISTENCY),
    setting("replica_exec_mode", CONSISTENCY),
    setting("slave_exec_mode", CONSISTENCY),
    setting("init_replica", CONSISTENCY),
    setting("init_slave", CONSISTENCY),
    // startup: no clients or acknowledgements until the instance's GTIDs have been checked
    setting("skip_replica_start", SAFE_STARTUP),
    setting("skip_slave_start", SAFE_STARTUP),
    setting("super_read_only", SAFE_STARTUP),
    setting("transaction_read_only", SAFE_STARTUP),
    setting("innodb_read_only", SAFE_STARTUP),
    setting(
        "innodb_force_recovery",
        "because corrupt instances are re-cloned",
    ),
    setting("help", PREVENTS_STARTUP),
    setting("validate_config", PREVENTS_STARTUP),
    setting("tc_heuristic_recover", PREVENTS_STARTUP),
    setting("read_only", SAFE_STARTUP),
    setting("offline_mode", SAFE_STARTUP),
    setting("init_file", SAFE_STARTUP),
    setting("skip_grant_tables", SAFE_STARTUP),
    setting("upgrade", SAFE_STARTUP),
    setting("initialize", SAFE_STARTUP),
    setting("initialize_insecure", SAFE_STARTUP),
    setting("daemonize", "because the agent supervises mysqld"),
    // identity, paths and network access
    setting("server_id", IDENTITY),
    setting("server_id_bits", IDENTITY),
    setting("datadir", FILES),
    setting("basedir", FILES),
    setting("tmpdir", FILES),
    setting("chroot", FILES),
    setting("user", FILES),
    setting("pid_file", FILES),
    setting("secure_file_priv", "to block file access from SQL"),
    setting("report_*", ACCESS),
    setting("log_error", "for Pod logging"),
    setting("slow_query_log_file", "for Pod logging"),
    setting("innodb_data_home_dir", FILES),
    setting("innodb_log_group_home_dir", FILES),
    setting("innodb_undo_directory", FILES),
    setting("innodb_doublewrite_dir", FILES),
    setting("innodb_directories", FILES),
    setting("socket", ACCESS),
    setting("port", ACCESS),
    setting("bind_address", ACCESS),
    setting("skip_networking", ACCESS),
    setting("admin_*", "to reserve a connection for the agent"),
    setting(
        "create_admin_listener_thread",
        "to reserve a connection for the agent",
    ),
    setting("mysqlx*", "to monitor and drain clients on one port"),
    setting("ssl", "because replication requires TLS"),
    setting("ssl_*", "because it issues the certificates"),
    // other sources of settings
    setting("persisted_globals_load", BYPASSES_VALIDATION),
    setting("defaults_*", BYPASSES_VALIDATION),
    setting("no_defaults", BYPASSES_VALIDATION),
    setting("login_path", BYPASSES_VALIDATION),
    setting("set_variable", BYPASSES_VALIDATION),
];

/// Option prefixes that mysqld or its plugins strip.
pub const PREFIXES: [&str; 6] = [
    "loose_", "skip_", "disable_", "enable_", "maximum_", "plugin_",
];

/// Returns the managed setting that a `spec.config` key refers to, in any spelling.
///
/// ```
/// let setting = syntax::mycnf::rules::managed_setting("loose-Sync-Binlog");
/// assert_eq!(setting.map(|setting| setting.name), Some("sync_binlog"));
/// assert_eq!(syntax::mycnf::rules::managed_setting("max_connections"), None);
/// ```
pub fn managed_setting(key: &str) -> Option<&'static ManagedSetting> {
    MANAGED_SETTINGS
        .iter()
        .find(|row| matches_setting(key, row.name))
}

/// Whether `key` is a spelling of `name`, in which a trailing `*` matches any suffix.
pub(super) fn matches_setting(key: &str, name: &str) -> bool {
    let key = setting_stem(key);
    let name = setting_stem(name);
    match name.strip_suffix('*') {
        Some(prefix) => key.starts_with(prefix),
        None => key == name,
    }
}

/// Returns a key in lower case, with underscores and without any option prefix.
pub fn setting_stem(key: &str) -> String {
    without_prefixes(&option_name(key)).to_owned()
}

fn without_prefixes(name: &str) -> &str {
    PREFIXES
        .iter()
        .find_map(|prefix| name.strip_prefix(prefix))
        .map_or(name, without_prefixes)
}

impl ManagedSetting {
    /// The error message for an attempt to change the setting.
    pub fn message(&self) -> String {
        format!("remove {}: managed by Katazuke {}", self.name, self.reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(key: &str) -> Option<&'static str> {
        managed_setting(key).map(|row| row.name)
    }

    #[test]
    fn recognizes_every_spelling() {
        for key in [
            "sync_binlog",
            "sync-binlog",
            "sync-binlog_",
            "SYNC_BINLOG",
            "Sync-Binlog",
            "loose_sync_binlog",
            "loose-sync-binlog",
            "LOOSE-sync_binlog",
            "loose_loose_sync_binlog",
            "maximum-sync-binlog",
            "loose_maximum_sync_binlog",
            "enable_sync_binlog",
            " sync_binlog ",
        ] {
            let expected = (key != "sync-binlog_").then_some("sync_binlog");
            assert_eq!(name(key), expected, "{key:?}");
        }
        for (key, row) in [
            ("skip-log-bin", "log_bin"),
            ("disable_log_bin", "log_bin"),
            ("skip_replica_start", "skip_replica_start"),
            ("replica-start", "skip_replica_start"),
            ("loose_skip_slave_start", "skip_slave_start"),
            ("skip_ssl", "ssl"),
            ("ssl-ca", "ssl_*"),
            ("skip-networking", "skip_networking"),
            ("skip_innodb_doublewrite", "innodb_doublewrite"),
            ("loose_rpl_semi_sync_master_enabled", "rpl_semi_sync_*"),
            ("plugin-rpl-semi-sync-source-enabled", "rpl_semi_sync_*"),
            ("plugin-dir", "plugin_dir"),
            ("skip-clone", "clone"),
            ("replicate-do-db", "replicate_*"),
            ("skip_mysqlx", "mysqlx*"),
            ("set-variable", "set_variable"),
            ("admin-ssl-ca", "admin_*"),
        ] {
            assert_eq!(name(key), Some(row), "{key:?}");
        }
    }

    #[test]
    fn allows_unmanaged_settings() {
        for key in [
            "max_connections",
            "innodb_buffer_pool_size",
            "skip_name_resolve",
            "replica_parallel_workers",
            "binlog_expire_logs_seconds",
            "port_open_timeout",
            "clone_buffer_size",
            "log_error_verbosity",
            "slow_query_log",
            "long_query_time",
            "relay_log_space_limit",
            "disabled",
            "",
            "*",
            "loose_",
        ] {
            assert_eq!(name(key), None, "{key:?}");
        }
    }

    #[test]
    fn every_row_is_found_by_its_own_name_and_has_a_reason() {
        for row in MANAGED_SETTINGS {
            let key = row.name.replace('*', "x");
            assert_eq!(
                name(&key).map(setting_stem),
                Some(setting_stem(row.name)),
                "{key}"
            );
            assert!(row.reason.len() > 10, "{}", row.name);
            assert!(
                row.name
                    .bytes()
                    .all(|b| matches!(b, b'a'..=b'z' | b'_' | b'*'))
            );
        }
    }
}
