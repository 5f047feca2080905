//! Settings of older MySQL versions. mysqld names only the first unknown option and no replacement.

use super::managed::matches_setting;

/// A setting that stops mysqld from starting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemovedSetting {
    /// The name, with underscores. A trailing `*` matches any suffix.
    pub name: &'static str,
    /// Whether only 9.7 lacks it.
    pub exists_in_8_4: bool,
    /// What to do instead.
    pub advice: &'static str,
}

const fn removed(name: &'static str, advice: &'static str) -> RemovedSetting {
    RemovedSetting {
        name,
        exists_in_8_4: false,
        advice,
    }
}

const fn removed_in_9(name: &'static str, advice: &'static str) -> RemovedSetting {
    RemovedSetting {
        name,
        exists_in_8_4: true,
        advice,
    }
}

const REMOVE: &str = "remove it";
const REDO: &str = "set innodb_redo_log_capacity to the total size of the redo log";

/// The removed settings that are common in existing option files.
pub const REMOVED_SETTINGS: &[RemovedSetting] = &[
    removed("binlog_transaction_dependency_tracking", REMOVE),
    removed("character_set_client_handshake", REMOVE),
    removed(
        "default_authentication_plugin",
        "use authentication_policy, or remove it to use caching_sha2_password",
    ),
    removed("default_character_set", "use character_set_server"),
    removed("default_collation", "use collation_server"),
    removed(
        "expire_logs_days",
        "use binlog_expire_logs_seconds (86400 per day)",
    ),
    removed("ignore_db_dir", REMOVE),
    removed("innodb_additional_mem_pool_size", REMOVE),
    removed("innodb_checksums", "use innodb_checksum_algorithm"),
    removed("innodb_file_format*", REMOVE),
    removed("innodb_large_prefix", REMOVE),
    removed(
        "innodb_locks_unsafe_for_binlog",
        "set transaction_isolation to READ-COMMITTED",
    ),
    removed("innodb_support_xa", REMOVE),
    removed("innodb_undo_logs", "use innodb_rollback_segments"),
    removed("internal_tmp_disk_storage_engine", REMOVE),
    removed("key_buffer", "use key_buffer_size"),
    removed("log_slow_queries", "use slow_query_log"),
    removed("log_warnings", "use log_error_verbosity"),
    removed("master_info_repository", REMOVE),
    removed("myisam_repair_threads", REMOVE),
    removed("query_cache_*", "remove it, as there is no query cache"),
    removed("relay_log_info_repository", REMOVE),
    removed("secure_auth", REMOVE),
    removed("show_compatibility_56", REMOVE),
    removed("skip_host_cache", "set host_cache_size to 0"),
    removed("slave_rows_search_algorithms", REMOVE),
    removed("table_cache", "use table_open_cache"),
    removed("thread_concurrency", REMOVE),
    removed("transaction_write_set_extraction", REMOVE),
    removed("tx_isolation", "use transaction_isolation"),
    removed_in_9("innodb_log_file_size", REDO),
    removed_in_9("innodb_log_files_in_group", REDO),
    removed_in_9("innodb_undo_tablespaces", REMOVE),
    removed_in_9(
        "mysql_native_password*",
        "change the accounts to caching_sha2_password, then remove it",
    ),
    removed_in_9("replica_parallel_type", REMOVE),
    removed_in_9("slave_parallel_type", REMOVE),
    removed_in_9("temptable_use_mmap", "use temptable_max_mmap"),
];

impl RemovedSetting {
    /// The error message that follows the key.
    pub fn message(&self) -> String {
        let versions = if self.exists_in_8_4 {
            "9.7"
        } else {
            "8.4 or 9.7"
        };
        format!("does not exist in MySQL {versions}: {}", self.advice)
    }
}

/// Returns the removed setting that `key` refers to. mysqld ignores unknown `loose_` options. If
/// the release series is unknown, the settings that exist in 8.4 are left for mysqld to validate.
pub(super) fn removed_setting(key: &str, series: Option<&str>) -> Option<&'static RemovedSetting> {
    if key.to_ascii_lowercase().starts_with("loose") {
        return None;
    }
    REMOVED_SETTINGS
        .iter()
        .find(|row| matches_setting(key, row.name))
        .filter(|row| !row.exists_in_8_4 || series == Some("9.7"))
}
