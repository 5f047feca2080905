//! From `spec.config`, `spec.components` and an option file to the generated my.cnf.

use crate::validate::with_spec;
use manifests::{my_cnf, parse_user_config, resolve_config, validate};
use proptest::proptest;

/// Returns the errors, or the user's part of my.cnf followed by the warnings about it.
fn resolve_for(image: &str, spec: &str, file: &str) -> Vec<String> {
    let mut cluster = validate(&with_spec(&format!("  {spec}\n"))).unwrap();
    cluster.image = image.to_owned();
    let resolved = match resolve_config(&cluster, Some(file)) {
        Ok(resolved) => resolved,
        Err(errors) => return errors.iter().map(ToString::to_string).collect(),
    };
    cluster.config = resolved.settings;
    let text = my_cnf(&cluster);
    assert_eq!(parse_user_config(&text), cluster.config);
    let (_, settings) = text.split_once("# From spec.config.\n").unwrap();
    let warnings = resolved
        .warnings
        .iter()
        .filter(|warning| warning.reason != "MemoryNotSet")
        .map(|warning| warning.message.split(". ").next().unwrap());
    settings
        .lines()
        .chain(warnings)
        .map(str::to_owned)
        .collect()
}

fn resolve(spec: &str, file: &str) -> Vec<String> {
    resolve_for("mysql:9.7", spec, file)
}

#[test]
fn scalars_are_written_as_mysqld_reads_them() {
    for (setting, line) in [
        ("max_connections: 300", "max_connections = 300"),
        ("long_query_time: 0.000001", "long_query_time = 0.000001"),
        ("max_join_size: 1.0e9", "max_join_size = 1000000000"),
        ("event_scheduler: true", "event_scheduler = ON"),
        ("session_track_gtids: false", "session_track_gtids = OFF"),
        ("skip-local-infile: false", "skip-local-infile = 0"),
        (
            "updatable_views_with_limit: false",
            "updatable_views_with_limit = NO",
        ),
        ("sql_mode: '', wait_timeout: null", "sql_mode = "),
        (
            "binlog_transaction_compression: true",
            "binlog_transaction_compression = ON",
        ),
    ] {
        assert_eq!(resolve(&format!("config: {{{setting}}}"), ""), [line]);
    }
}

#[test]
fn enforced_values_do_not_change_my_cnf() {
    let spec = "config: {binlog_format: row, loose-sync-binlog: 1, gtid_mode: true}";
    assert_eq!(resolve(spec, "log-bin\nskip-mysqlx\nport=3306"), [""; 0]);
}

#[test]
fn removed_settings_are_named_together_for_the_image_version() {
    let spec = "config: {expire-logs-days: 3, innodb_log_file_size: 1G, loose_query_cache_size: 0}";
    let expire = "spec.config: expire-logs-days does not exist in MySQL 8.4 or 9.7: use \
        binlog_expire_logs_seconds (86400 per day)";
    let redo = "spec.config: innodb_log_file_size does not exist in MySQL 9.7: set \
        innodb_redo_log_capacity to the total size of the redo log";
    for image in [
        "mysql:9.7",
        "host:5000/mysql:9.7.1-oracle",
        "mysql:9.7@sha256:00",
    ] {
        assert_eq!(resolve_for(image, spec, ""), [expire, redo]);
    }
    for image in ["mysql:8.4", "mysql:lts", "mysql@sha256:97", "custom:9.70"] {
        assert_eq!(resolve_for(image, spec, ""), [expire]);
    }
}

const OPTION_FILE: &str = r##"[client]
password = secret
; a comment
[ MySQLd ] # the server
user		= mysql
datadir=/var/lib/mysql
  max-connections = 200   # größer
skip-name-resolve
init_connect = 'SET @a = "#\s\\"' # quoted
[mysqld-8.4]
innodb_log_file_size = 1G
[mysqld-9.7]
wait_timeout = "60"
[mysqdl]
port = 1
[server]
sql_mode =
!includedir /etc/mysql/conf.d/
"##;

#[test]
fn reads_an_option_file_with_any_line_ending() {
    for (mark, ending) in [("", "\n"), ("\u{feff}", "\r\n"), ("", "\r"), ("", " \t\n")] {
        let file = format!("{mark}{}", OPTION_FILE.replace('\n', ending));
        assert_eq!(
            resolve("", &file),
            [
                r##"init_connect = "SET @a = \"# \\\"""##,
                "max-connections = 200",
                "skip-name-resolve = ",
                "sql_mode = ",
                "wait_timeout = 60",
                "Parts of the option file in spec.configMapRef have no effect: user, datadir, the \
             group on line 14, the include on line 18",
            ]
        );
    }
}

#[test]
fn later_lines_and_spec_config_win_in_any_spelling() {
    let file = "wait_timeout=1\nwait-timeout=2\nmaximum-wait-timeout=9\nskip-local-infile\n\
        slave_parallel_workers=2";
    assert_eq!(
        resolve(
            "config: {local_infile: true, replica_parallel_workers: 8}",
            file
        ),
        [
            "local_infile = ON",
            "maximum-wait-timeout = 9",
            "replica_parallel_workers = 8",
            "wait-timeout = 2"
        ]
    );
}

#[test]
fn cumulative_options_keep_every_occurrence() {
    let file = "performance-schema-instrument='wait/%=ON'\noptimizer_switch=mrr=on,skip_scan=off\n\
        performance_schema_instrument='stage/%=ON'\noptimizer_switch=mrr=off";
    assert_eq!(
        resolve("", file),
        [
            "optimizer_switch = mrr=off,skip_scan=off",
            "performance_schema_instrument = wait/%=ON",
            "performance_schema_instrument = stage/%=ON",
        ]
    );
}

#[test]
fn reports_every_invalid_line() {
    let file = "sync_binlog=0\nskip-log-bin\npassword: secret\nskip-host-cache\n\
        init_connect=a\\nb\nplugin-load=group_replication.so\nplugin-load=/lib/a.so\n[mysqld\n[mysqld-8.4]";
    let errors = [
        "1: remove sync_binlog: managed by Katazuke for crash safety",
        "2: remove log_bin: managed by Katazuke so replicas can be promoted",
        "3: write name = value, a bare name or a # comment, in UTF-8",
        "4: skip-host-cache does not exist in MySQL 8.4 or 9.7: set host_cache_size to 0",
        "5: the value of \"init_connect\" must be a single line",
        "6: remove group_replication from plugin-load: Katazuke uses semi-sync replication",
        "7: plugin-load must list libraries without a directory, such as auth_socket.so;rewriter.so",
        "8: add the ] that ends the group name",
        "9: the tag of spec.image shows no version: move the options of [mysqld-8.4] to [mysqld]",
    ];
    assert_eq!(
        resolve_for("mysql:lts", "", file),
        errors.map(|error| format!("spec.configMapRef: line {error}"))
    );
}

#[test]
fn rejects_a_server_without_threads() {
    let error = "spec.config: remove thread-handling: no-threads serves only one connection, \
        which blocks replication";
    assert_eq!(
        resolve("config: {thread-handling: no-threads}", ""),
        [error]
    );
}

#[test]
fn log_encryption_is_refused_in_every_spelling() {
    let refused = |field: &str, what: &str| {
        [format!(
            "{field}: remove {what}: MySQL's data-at-rest encryption is not supported, because \
             Katazuke manages no keyring. Use encrypted volumes (spec.storage.storageClassName)"
        )]
    };
    for (key, value) in [
        ("innodb_redo_log_encrypt", "ON"),
        ("loose-innodb-undo-log-encrypt", "1"),
        ("innodb_redo_log_encrypt", ""),
        ("innodb_undo_log_encrypt", "yes"),
        ("enable_innodb_redo_log_encrypt", "OFF"),
        ("skip_innodb_undo_log_encrypt", "0"),
    ] {
        let spec = format!("config: {{{key}: '{value}'}}");
        assert_eq!(resolve(&spec, ""), refused("spec.config", key));
        let file = format!("{key} = {value}");
        assert_eq!(resolve("", &file), refused("spec.configMapRef", key));
    }
    for line in ["early-plugin-load = keyring_file.so", "binlog_encryption"] {
        assert!(resolve("", line)[0].ends_with("(use encrypted volumes)"));
    }
}

#[test]
fn encryption_settings_that_used_to_run_get_a_warning() {
    for (line, named) in [
        ("loose_keyring_file_data = keys", "loose_keyring_file_data"),
        (
            "loose_innodb_temp_tablespace_encrypt = ON",
            "loose_innodb_temp_tablespace_encrypt",
        ),
        (
            "plugin_load_add = auth_socket.so;keyring_udf.so",
            "keyring_udf.so",
        ),
        ("default_table_encryption = ON", "default_table_encryption"),
    ] {
        let warning = format!("mysqld encrypts no data despite {named}");
        assert_eq!(resolve("", line), [line, &warning]);
    }
    assert_eq!(
        resolve("components: [keyring_file]", ""),
        [
            "loose_katazuke_components = component_keyring_file",
            "mysqld encrypts no data despite component_keyring_file",
        ]
    );
}

#[test]
fn disabled_encryption_is_accepted() {
    for line in [
        "default_table_encryption = OFF",
        "innodb_redo_log_encrypt = false",
        "loose_innodb_undo_log_encrypt = 0",
        "skip-default-table-encryption = ",
        "enable_innodb_redo_log_encrypt = 0",
        "block_encryption_mode = aes-256-cbc",
        "keyring_operations = OFF",
        "table_encryption_privilege_check = ON",
    ] {
        assert_eq!(resolve("", line), [line]);
    }
    assert_eq!(
        resolve(
            "config: {default_table_encryption: false}",
            "default-table-encryption = ON"
        ),
        ["default_table_encryption = OFF"]
    );
}

#[test]
fn file_size_and_error_count_are_limited() {
    assert_eq!(resolve("", &"#".repeat(65_536)), [""; 0]);
    assert_eq!(
        resolve("", &"#".repeat(65_537)),
        ["spec.configMapRef: the option file must be UTF-8 text of at most 65536 bytes"]
    );
    assert_eq!(
        resolve("", &"?\n".repeat(100))[20..],
        ["spec.configMapRef: and 80 more"]
    );
}

#[test]
fn plugins_and_components_become_one_option_each() {
    let spec = "components: [validate_password, component_log_sink_json, log_sink_json]";
    let file = "plugin-load=rpl_semi_sync_master=semisync_master.so;auth_socket.so\n\
        plugin-load-add=rewriter.so\nplugin-load-add=mysql_clone.so;auth_socket.so";
    assert_eq!(
        resolve(spec, file),
        [
            "loose_katazuke_components = component_validate_password,component_log_sink_json",
            "plugin_load_add = auth_socket.so;rewriter.so",
        ]
    );
}

#[test]
fn buffers_above_the_memory_limit_cause_a_warning() {
    let pool = "innodb-buffer-pool-size = 1G";
    let warning = "The memory limit of 420Mi is too low for innodb_buffer_pool_size (1024 MiB) \
        plus at least 640 MiB for the server";
    assert_eq!(
        resolve("resources: {limits: {memory: 420Mi}}", pool),
        [pool, warning]
    );
    assert_eq!(
        resolve("resources: {limits: {memory: 1664Mi}}", pool),
        [pool]
    );
    assert_eq!(
        resolve("resources: {requests: {memory: 420Mi}}", pool),
        [pool]
    );
}

#[test]
fn a_memory_limit_too_low_for_the_default_buffers_causes_a_warning() {
    let limit = |size: &str| format!("resources: {{limits: {{memory: {size}}}}}");
    let warning = "The memory limit of 512Mi is too low for innodb_buffer_pool_size (128 MiB) \
        plus at least 640 MiB for the server";
    assert_eq!(resolve(&limit("512Mi"), ""), [warning]);
    assert_eq!(resolve(&limit("768Mi"), ""), [""; 0]);
}

proptest! {
    #[test]
    fn any_value_yields_one_setting_or_one_error(value in r#"[ans é#;='"\\\[\t]{0,12}"#) {
        assert_eq!(resolve("", &format!("init_connect={value}")).len(), 1);
    }
}
