//! The mysqld settings that Katazuke manages. The CRD rules and `manifests` share this list.
//!
//! A setting has many spellings: mysqld treats hyphens as underscores and repeatedly strips the
//! prefixes loose, skip, disable, enable and maximum. Plugin options also accept the prefix plugin.
//! Matching ignores case, so a wrong-case name is rejected before it stops mysqld from starting.

/// A setting that is not allowed in `spec.config`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forced {
    /// The name, with underscores. A trailing `*` matches any suffix.
    pub name: &'static str,
    /// Completes the message "managed by Katazuke …".
    pub reason: &'static str,
}

const fn row(name: &'static str, reason: &'static str) -> Forced {
    Forced { name, reason }
}

const ACKED: &str = "for crash safety";
const REPLICATION: &str = "so replicas can be promoted";
const SEMI_SYNC: &str = "for lossless failover";
const START: &str = "for safe startup";
const SAME_DATA: &str = "to keep replicas consistent";
const FILES: &str = "because the agent accesses mysqld's files";
const ACCESS: &str = "to keep instances reachable";
const IDENTITY: &str = "to count acknowledgements correctly";
const PLUGINS: &str = "to load the replication plugins";
const SEEN: &str = "to verify that fenced replicas have disconnected";
const NO_START: &str = "because mysqld would exit";
const OTHER: &str = "because it could bypass validation";

/// All managed settings (docs/clustering.md, section 15).
pub const FORCED_SETTINGS: &[Forced] = &[
    // plugins
    row("plugin_load", PLUGINS),
    row("plugin_load_add", PLUGINS),
    row("early_plugin_load", PLUGINS),
    row("plugin_dir", PLUGINS),
    row("rpl_semi_sync_*", SEMI_SYNC),
    row("clone", PLUGINS),
    row(
        "clone_valid_donor_list",
        "to select the donor for each clone",
    ),
    row(
        "group_replication*",
        "because it uses semi-sync replication",
    ),
    // durability
    row("sync_binlog", ACKED),
    row("innodb_flush_log_at_trx_commit", ACKED),
    row("innodb_doublewrite", ACKED),
    row("innodb_flush_method", ACKED),
    row("binlog_error_action", ACKED),
    row("binlog_order_commits", ACKED),
    row("sync_relay_log", "through spec.durability.acknowledge"),
    row(
        "relay_log_recovery",
        "because relay logs may hold the only replica copy of a commit",
    ),
    row("relay_log_purge", "to purge relay logs once applied"),
    row(
        "disabled_storage_engines",
        "because only InnoDB is crash-safe",
    ),
    row("performance_schema", SEEN),
    row("performance_schema_max_thread_*", SEEN),
    // replication
    row("gtid_mode", REPLICATION),
    row("enforce_gtid_consistency", REPLICATION),
    row("log_bin", REPLICATION),
    row("log_bin_index", FILES),
    row("log_replica_updates", REPLICATION),
    row("log_slave_updates", REPLICATION),
    row("binlog_format", REPLICATION),
    row(
        "binlog_transaction_compression",
        "to limit fsyncs on replicas",
    ),
    row(
        "binlog_encryption",
        "because the agent reads binary and relay logs",
    ),
    row("relay_log", FILES),
    row("relay_log_index", FILES),
    row("replica_preserve_commit_order", SAME_DATA),
    row("slave_preserve_commit_order", SAME_DATA),
    row(
        "replication_sender_observe_commit_only",
        "because replication could stall",
    ),
    row(
        "replica_allow_higher_version_source",
        "for failover during upgrades",
    ),
    row("replicate_*", SAME_DATA),
    row("binlog_do_db", SAME_DATA),
    row("binlog_ignore_db", SAME_DATA),
    row("replica_skip_errors", SAME_DATA),
    row("slave_skip_errors", SAME_DATA),
    row("replica_exec_mode", SAME_DATA),
    row("slave_exec_mode", SAME_DATA),
    row("init_replica", SAME_DATA),
    row("init_slave", SAME_DATA),
    // startup: no clients or acknowledgements until the instance's GTIDs have been checked
    row("skip_replica_start", START),
    row("skip_slave_start", START),
    row("super_read_only", START),
    row("transaction_read_only", START),
    row("innodb_read_only", START),
    row(
        "innodb_force_recovery",
        "because corrupt instances are re-cloned",
    ),
    row("help", NO_START),
    row("validate_config", NO_START),
    row("tc_heuristic_recover", NO_START),
    row("read_only", START),
    row("offline_mode", START),
    row("init_file", START),
    row("skip_grant_tables", START),
    row("upgrade", START),
    row("initialize", START),
    row("initialize_insecure", START),
    row("daemonize", "because the agent supervises mysqld"),
    // identity, paths and network access
    row("server_id", IDENTITY),
    row("server_id_bits", IDENTITY),
    row("datadir", FILES),
    row("basedir", FILES),
    row("tmpdir", FILES),
    row("chroot", FILES),
    row("user", FILES),
    row("pid_file", FILES),
    row("secure_file_priv", "to block file access from SQL"),
    row("report_*", ACCESS),
    row("log_error", "for Pod logging"),
    row("slow_query_log_file", "for Pod logging"),
    row("innodb_data_home_dir", FILES),
    row("innodb_log_group_home_dir", FILES),
    row("innodb_undo_directory", FILES),
    row("innodb_doublewrite_dir", FILES),
    row("innodb_directories", FILES),
    row("socket", ACCESS),
    row("port", ACCESS),
    row("bind_address", ACCESS),
    row("skip_networking", ACCESS),
    row("admin_*", "to reserve a connection for the agent"),
    row(
        "create_admin_listener_thread",
        "to reserve a connection for the agent",
    ),
    row("mysqlx*", "to monitor and drain clients on one port"),
    row("ssl", "because replication requires TLS"),
    row("ssl_*", "because it issues the certificates"),
    // other sources of settings
    row("persisted_globals_load", OTHER),
    row("defaults_*", OTHER),
    row("no_defaults", OTHER),
    row("login_path", OTHER),
    row("set_variable", OTHER),
];

/// Option prefixes that mysqld or its plugins strip.
const PREFIXES: [&str; 6] = [
    "loose_", "skip_", "disable_", "enable_", "maximum_", "plugin_",
];

/// Returns the managed setting that a `spec.config` key refers to, in any spelling.
///
/// ```
/// let setting = api::managed_setting("loose-Sync-Binlog");
/// assert_eq!(setting.map(|setting| setting.name), Some("sync_binlog"));
/// assert_eq!(api::managed_setting("max_connections"), None);
/// ```
pub fn forced(key: &str) -> Option<&'static Forced> {
    let name = normal(key);
    FORCED_SETTINGS.iter().find(|row| {
        let own = normal(row.name);
        match own.strip_suffix('*') {
            Some(beginning) => name.starts_with(beginning),
            None => name == own,
        }
    })
}

fn normal(key: &str) -> String {
    let lower = key.trim().to_ascii_lowercase().replace('-', "_");
    without_prefixes(&lower).to_owned()
}

fn without_prefixes(name: &str) -> &str {
    PREFIXES
        .iter()
        .find_map(|prefix| name.strip_prefix(prefix))
        .map_or(name, without_prefixes)
}

impl Forced {
    /// Returns the equivalent regular expression for the CEL rule. It expects a lowercase key with
    /// underscores.
    pub(crate) fn pattern(&self) -> String {
        let prefixes = PREFIXES
            .map(|prefix| prefix.trim_end_matches('_'))
            .join("|");
        format!("^(({prefixes})_)*{}$", normal(self.name).replace('*', ".*"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(key: &str) -> Option<&'static str> {
        forced(key).map(|row| row.name)
    }

    #[test]
    fn a_forced_setting_is_recognised_in_every_spelling() {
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
            ("plugin_load_add", "plugin_load_add"),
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
    fn other_settings_are_free() {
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
        for row in FORCED_SETTINGS {
            let key = row.name.replace('*', "x");
            assert_eq!(name(&key).map(normal), Some(normal(row.name)), "{key}");
            assert!(row.reason.len() > 10, "{}", row.name);
            assert!(
                row.name
                    .bytes()
                    .all(|b| matches!(b, b'a'..=b'z' | b'_' | b'*'))
            );
        }
    }
}
