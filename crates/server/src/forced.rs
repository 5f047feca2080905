//! The settings on which durability and failover depend. They override my.cnf (clustering.md,
//! section 15).

/// Forced values that are read back at run time: variable, value on the
/// command line, value as `SELECT @@` shows it.
pub const VARIABLES: [(&str, &str, &str); 24] = [
    ("gtid_mode", "ON", "ON"),
    ("enforce_gtid_consistency", "ON", "ON"),
    ("log_replica_updates", "ON", "1"),
    ("binlog_format", "ROW", "ROW"),
    ("sync_binlog", "1", "1"),
    ("innodb_flush_log_at_trx_commit", "1", "1"),
    ("innodb_doublewrite", "ON", "ON"),
    ("innodb_flush_method", "O_DIRECT", "O_DIRECT"),
    ("binlog_error_action", "ABORT_SERVER", "ABORT_SERVER"),
    // ON would throw away received, acknowledged, unapplied transactions.
    ("relay_log_recovery", "OFF", "0"),
    ("binlog_order_commits", "ON", "1"),
    ("relay_log_purge", "ON", "1"),
    ("skip_replica_start", "ON", "1"),
    ("replica_preserve_commit_order", "ON", "1"),
    // IDEMPOTENT would hide row conflicts, and init_replica could write to a replica.
    ("replica_exec_mode", "STRICT", "STRICT"),
    ("init_replica", "", ""),
    ("replication_sender_observe_commit_only", "OFF", "0"),
    // The agent must be able to parse the binlogs.
    ("binlog_encryption", "OFF", "0"),
    (
        "disabled_storage_engines",
        DISABLED_ENGINES,
        DISABLED_ENGINES,
    ),
    (
        "rpl_semi_sync_source_wait_point",
        "AFTER_SYNC",
        "AFTER_SYNC",
    ),
    (
        "rpl_semi_sync_source_timeout",
        "1000000000000000000",
        "1000000000000000000",
    ),
    ("rpl_semi_sync_source_wait_no_replica", "ON", "1"),
    ("persisted_globals_load", "OFF", "0"),
    ("secure_file_priv", "NULL", "NULL"),
];
/// These engines are not transactional. A write to MyISAM lets the binary log rotate while it waits
/// for an acknowledgment, and a crash can then lose a GTID (fact 3).
const DISABLED_ENGINES: &str = "MyISAM,ARCHIVE,CSV,BLACKHOLE,MRG_MYISAM,FEDERATED";
/// The values of `plugin_load_add` that every server has.
pub const PLUGINS: [&str; 3] = [
    "rpl_semi_sync_source=semisync_source.so",
    "rpl_semi_sync_replica=semisync_replica.so",
    "clone=mysql_clone.so",
];
