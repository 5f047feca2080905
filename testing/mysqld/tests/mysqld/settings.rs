//! Drift of enforced MySQL variables, and config validation (clustering.md, section 15).

use crate::tier::state::server_of;
use crate::tier::{Cluster, commands::assert_refused_as, sql::Sql};
use mysql_async::prelude::Queryable;
use wire::{Command, DurabilityLevel, RejectionReason, RelayLogDurability};

/// Every dynamic managed variable, with a different value.
const DYNAMIC_VARIABLES: [(&str, &str); 18] = [
    ("gtid_mode", "ON"),
    ("enforce_gtid_consistency", "ON"),
    ("binlog_format", "MIXED"),
    ("sync_binlog", "0"),
    ("innodb_flush_log_at_trx_commit", "2"),
    ("innodb_doublewrite", "DETECT_ONLY"),
    ("binlog_error_action", "IGNORE_ERROR"),
    ("binlog_order_commits", "OFF"),
    ("relay_log_purge", "OFF"),
    ("replica_preserve_commit_order", "OFF"),
    ("replica_exec_mode", "IDEMPOTENT"),
    ("init_replica", "'DO 1'"),
    ("replication_sender_observe_commit_only", "ON"),
    ("sync_relay_log", "7"),
    ("rpl_semi_sync_source_wait_point", "AFTER_COMMIT"),
    ("rpl_semi_sync_source_timeout", "1000"),
    ("rpl_semi_sync_source_wait_no_replica", "OFF"),
    ("binlog_encryption", "OFF"),
];
/// Every read-only managed variable.
const READ_ONLY_VARIABLES: [&str; 7] = [
    "log_replica_updates",
    "innodb_flush_method",
    "relay_log_recovery",
    "skip_replica_start",
    "disabled_storage_engines",
    "persisted_globals_load",
    "secure_file_priv",
];

fn sorted_names<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut names: Vec<String> = names.into_iter().map(str::to_owned).collect();
    names.sort();
    names
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_and_reverts_manual_changes() {
    let cluster = Cluster::start_writable(2).await;
    for ordinal in [0, 1] {
        let mut admin = cluster.admin(ordinal).await;
        admin.query_drop("STOP REPLICA SQL_THREAD").await.ok();
        let refused = admin.query_drop("SET GLOBAL gtid_mode=ON_PERMISSIVE").await;
        let refusal = refused.unwrap_err().to_string();
        assert!(refusal.contains("replicate_same_server_id"), "{refusal}");
        for (name, value) in DYNAMIC_VARIABLES {
            let how = match name {
                // Cannot be persisted.
                "innodb_doublewrite" => "GLOBAL",
                _ => "PERSIST",
            };
            let changed = admin.query_drop(format!("SET {how} {name}={value}")).await;
            assert!(changed.is_ok(), "{name}: {changed:?}");
        }
        if ordinal == 1 {
            admin.run("START REPLICA SQL_THREAD").await;
        }
        let as_forced = ["gtid_mode", "enforce_gtid_consistency", "binlog_encryption"];
        let drifted = sorted_names(
            DYNAMIC_VARIABLES
                .map(|(name, _)| name)
                .into_iter()
                .filter(|name| !as_forced.contains(name)),
        );
        let server = cluster
            .wait_for_server(ordinal, "the drift", |server| {
                sorted_names(server.drift.iter().map(|drift| drift.name.as_str())) == drifted
            })
            .await;
        assert!(server.drift.iter().all(|drift| !drift.restart));
        let settings = sorted_names(DYNAMIC_VARIABLES.map(|(name, _)| name));
        let state = cluster
            .execute(ordinal, Command::PutBack { settings })
            .await;
        let server = server_of(&state);
        assert_eq!(server.drift, []);
        assert!(
            server.replication.is_none_or(|r| r.applier),
            "it applies on"
        );
        let kept: Vec<String> = admin
            .rows("SELECT variable_name FROM performance_schema.persisted_variables")
            .await;
        assert_eq!(kept, Vec::<String>::new(), "nothing is persisted");
        // The values match those at startup exactly.
        let observed = cluster.query_server(ordinal).await;
        assert_eq!(observed.drift, []);
    }
}

/// Manually making the primary read-only rejects client writes, so it must be reported.
#[tokio::test(flavor = "multi_thread")]
async fn reports_and_reverts_read_only_on_primary() {
    let (cluster, mut client) = Cluster::start_with_table(1).await;
    let mut admin = cluster.admin(0).await;
    for closing in ["read_only", "super_read_only"] {
        let close = format!("SET GLOBAL {closing}=ON");
        admin.run(close).await;
        let closed = |server: &wire::ServerState| server.drift.iter().any(|it| it.name == closing);
        let server = cluster.wait_for_server(0, "the drift", closed).await;
        assert!(!server.read_only, "no order of ours closed it");
        let settings: Vec<String> = server.drift.into_iter().map(|drift| drift.name).collect();
        cluster.execute(0, Command::PutBack { settings }).await;
        client.run("REPLACE INTO w VALUES (1)").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_reverting_unenforced_or_read_only_variables() {
    let cluster = Cluster::start_writable(1).await;
    let mut admin = cluster.admin(0).await;
    for name in READ_ONLY_VARIABLES {
        let refused = admin.query_drop(format!("SET GLOBAL {name}=DEFAULT")).await;
        assert!(refused.is_err(), "{name} is taken by a running server");
    }
    // Use a variable that other commands do not revert, unlike sync_binlog (section 3).
    admin.run("SET GLOBAL binlog_order_commits=0").await;
    for wrong in READ_ONLY_VARIABLES
        .into_iter()
        .chain(["max_connections", "sync_binlog; SHUTDOWN"])
    {
        let settings = vec!["binlog_order_commits".to_owned(), wrong.to_owned()];
        let reply = cluster.send(0, Command::PutBack { settings }).await;
        assert_refused_as(&reply.outcome, RejectionReason::WrongState);
    }
    let kept: u32 = admin.value("SELECT @@GLOBAL.binlog_order_commits").await;
    assert_eq!(kept, 0, "nothing was set beside what was refused");
}

/// With `Fsynced`, an instance with unsynced commits does not count until its agent has fsynced
/// them, even if the setting was reverted externally (section 3).
#[tokio::test(flavor = "multi_thread")]
async fn relaxed_durability_requires_fsync_by_agent() {
    let mut cluster = Cluster::start_writable(2).await;
    cluster.instances[1].acknowledge = DurabilityLevel::Fsynced;
    cluster.increment_version();
    cluster.execute(1, Command::Peers).await;
    let fsynced = |server: &wire::ServerState| server.relay_log == RelayLogDurability::Fsynced;
    cluster.wait_for_server(1, "all fsynced", fsynced).await;
    let mut admin = cluster.admin(1).await;
    for (name, careless) in [("sync_binlog", 0), ("innodb_flush_log_at_trx_commit", 2)] {
        let set = |value: u32| format!("SET GLOBAL {name}={value}");
        admin.run(set(careless)).await;
        let doubted = |server: &wire::ServerState| {
            server.relay_log == RelayLogDurability::Written && !server.drift.is_empty()
        };
        cluster.wait_for_server(1, "the doubt", doubted).await;
        admin.run(set(1)).await;
        let doubted = cluster
            .wait_for_server(1, "no drift", |server| server.drift.is_empty())
            .await;
        assert_eq!(doubted.relay_log, RelayLogDurability::Written);
        cluster.execute(1, Command::Peers).await;
        cluster.wait_for_server(1, "all fsynced", fsynced).await;
    }
}

/// Validates settings with a second mysqld while the server is running.
async fn validate_config(cluster: &Cluster, settings: &str) -> Option<String> {
    let instance = &cluster.instances[0];
    let trial = wire::ConfigValidationRequest {
        my_cnf: format!("[mysqld]\n# From spec.config.\n{settings}\n"),
    };
    let body = serde_json::to_vec(&trial).unwrap();
    let body = instance.call(wire::PATH_CONFIG_VALIDATION, body).await;
    let tried: wire::ConfigValidationResponse = serde_json::from_slice(&body).unwrap();
    tried.error
}

#[tokio::test(flavor = "multi_thread")]
async fn validates_config_without_restart() {
    let cluster = Cluster::start_writable(1).await;
    for good in [
        "max_connections = 50",
        "innodb_buffer_pool_size = 64M",
        "default-time-zone = Asia/Tokyo",
        "skip-external-locking = ",
        "plugin_load_add = rewriter.so\nrewriter_enabled = ON",
        "loose_katazuke_components = component_validate_password\nvalidate_password.length = 9",
        "innodb-page-size = 16k",
        "default-time-zone = '+09:00'",
        "default_storage_engine = innodb",
        "authentication_policy = '*:caching_sha2_password,,'",
        "innodb_data_file_path = ibdata1:12M:autoextend",
        // Belongs to a plugin that config validation does not load.
        "clone_buffer_size = 4M",
    ] {
        assert_eq!(validate_config(&cluster, good).await, None, "{good}");
    }
    for (bad, why) in [
        ("max_conections = 50", "unknown variable"),
        ("plugin_load_add = nope.so", "library nope.so"),
        ("sql_mode = NOPE", "NOPE"),
        ("innodb_buffer_pool_size = 12Q", "12Q"),
        ("innodb_stats_method = NOPE", "innodb-stats-method"),
        (
            "lower_case_table_names = 1",
            "the data directory was initialized with",
        ),
        (
            "server_uuid = 6ea42a78-0000-0000-0000-000000000000",
            "unknown variable",
        ),
        ("default_time_zone = Asia/Nowhere", "such as +09:00"),
        (
            "default_storage_engine = ROCKSDB",
            "no storage engine ROCKSDB",
        ),
        (
            "authentication_policy = '*,nope'",
            "no authentication plugin nope",
        ),
        (
            "innodb_data_file_path = ibdata1:50M;ibdata2:50M:autoextend",
            "the data directory was initialized with",
        ),
    ] {
        let refused = validate_config(&cluster, bad).await.expect(bad);
        assert!(refused.contains(why), "{refused}");
    }
    let concurrent = ["nope = 1", "back_log = 9"].repeat(3);
    let results = concurrent
        .iter()
        .map(async |it| validate_config(&cluster, it).await.is_some());
    assert_eq!(
        futures::future::join_all(results).await,
        [true, false].repeat(3)
    );
    let mut client = cluster.app(0).await;
    client.run("CREATE TABLE w (id INT)").await;
}
