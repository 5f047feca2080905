//! Tests for the mysqld_exporter-compatible metrics.

use super::*;

fn pairs(all: &[(&str, &str)]) -> NameValuePairs {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    all.iter().map(owned).collect()
}

/// Renders the types and samples whose names have the given prefix.
fn render_with_prefix(stats: Option<&MysqlStats>, prefix: &str) -> String {
    let mut text = MetricsEncoder::default();
    add_mysql_metrics(&mut text, stats);
    let text = text.finish();
    let is_wanted = |line: &&str| {
        let name = line.strip_prefix("# TYPE ").unwrap_or(line);
        name.starts_with(prefix)
    };
    text.split_inclusive('\n').filter(is_wanted).collect()
}

fn empty_stats() -> MysqlStats {
    MysqlStats {
        status: NameValuePairs::new(),
        variables: NameValuePairs::new(),
        replica: None,
    }
}

#[test]
fn unresponsive_server_exports_only_mysql_up() {
    let text = render_with_prefix(None, "mysql");
    assert_eq!(text, "# TYPE mysql_up gauge\nmysql_up 0\n");
    let text = render_with_prefix(Some(&empty_stats()), "mysql_up");
    assert_eq!(text, "# TYPE mysql_up gauge\nmysql_up 1\n");
}

#[test]
fn exports_and_groups_status_variables() {
    let status = pairs(&[
        ("Com_select", "3"),
        ("Com_alter_db", "1"),
        ("Connection_errors_internal", "4"),
        ("Handler_commit", "5"),
        ("Innodb_buffer_pool_pages_data", "6"),
        ("Innodb_buffer_pool_pages_dirty", "7"),
        ("Innodb_buffer_pool_pages_flushed", "8"),
        ("Innodb_buffer_pool_pages_total", "9"),
        ("Innodb_rows_read", "10"),
        ("Performance_schema_users_lost", "11"),
        ("Ssl_version", ""),
        ("Uptime", "12"),
        ("validate_password.dictionary_file_words_count", "13"),
    ]);
    let stats = MysqlStats {
        status,
        ..empty_stats()
    };
    let expected = r#"# TYPE mysql_global_status_buffer_pool_dirty_pages gauge
mysql_global_status_buffer_pool_dirty_pages 7
# TYPE mysql_global_status_buffer_pool_page_changes counter
mysql_global_status_buffer_pool_page_changes_total{operation="flushed"} 8
# TYPE mysql_global_status_buffer_pool_pages gauge
mysql_global_status_buffer_pool_pages{state="data"} 6
# TYPE mysql_global_status_commands counter
mysql_global_status_commands_total{command="alter_db"} 1
mysql_global_status_commands_total{command="select"} 3
# TYPE mysql_global_status_connection_errors counter
mysql_global_status_connection_errors_total{error="internal"} 4
# TYPE mysql_global_status_handlers counter
mysql_global_status_handlers_total{handler="commit"} 5
# TYPE mysql_global_status_innodb_row_ops counter
mysql_global_status_innodb_row_ops_total{operation="read"} 10
# TYPE mysql_global_status_performance_schema_lost counter
mysql_global_status_performance_schema_lost_total{instrumentation="users_lost"} 11
# TYPE mysql_global_status_uptime unknown
mysql_global_status_uptime 12
# TYPE mysql_global_status_validate_password_dictionary_file_words_count unknown
mysql_global_status_validate_password_dictionary_file_words_count 13
"#;
    assert_eq!(
        render_with_prefix(Some(&stats), "mysql_global_status"),
        expected
    );
}

#[test]
fn exports_numeric_variables_except_secrets() {
    let variables = pairs(&[
        ("innodb_version", "9.7.4"),
        ("max_connections", "151"),
        ("read_only", "ON"),
        ("report_password", "123456"),
        ("tmpdir", "/tmp"),
        ("transaction_isolation", "REPEATABLE-READ"),
        ("version", "9.7.4"),
        ("version_comment", "MySQL Community Server - GPL"),
    ]);
    let stats = MysqlStats {
        variables,
        ..empty_stats()
    };
    let expected = r#"# TYPE mysql_global_variables_max_connections gauge
mysql_global_variables_max_connections 151
# TYPE mysql_global_variables_read_only gauge
mysql_global_variables_read_only 1
# TYPE mysql_transaction_isolation gauge
mysql_transaction_isolation{level="REPEATABLE-READ"} 1
# TYPE mysql_up gauge
mysql_up 1
# TYPE mysql_version_info gauge
mysql_version_info{innodb_version="9.7.4",version="9.7.4",version_comment="MySQL Community Server - GPL"} 1
"#;
    assert_eq!(render_with_prefix(Some(&stats), "mysql"), expected);
}

#[test]
fn exports_replica_status_with_legacy_names() {
    let replica = pairs(&[
        ("Replica_IO_State", "Waiting for source to send event"),
        ("Source_Host", "shop-0.shop.db.svc"),
        ("Source_UUID", "3e11fa47-71ca-11e1-9e33-c80aa9429562"),
        ("Replica_IO_Running", "Connecting"),
        ("Replicate_Ignore_Server_Ids", "7"),
        ("Seconds_Behind_Source", "2"),
    ]);
    let stats = MysqlStats {
        replica: Some(replica),
        ..empty_stats()
    };
    let labels = r#"{master_host="shop-0.shop.db.svc",master_uuid="3e11fa47-71ca-11e1-9e33-c80aa9429562",channel_name="",connection_name=""}"#;
    let expected = [
        ("replica_io_running", 0),
        ("replicate_ignore_server_ids", 7),
        ("seconds_behind_master", 2),
        ("seconds_behind_source", 2),
        ("slave_io_running", 0),
    ]
    .map(|(name, value)| {
        let name = format!("mysql_slave_status_{name}");
        format!("# TYPE {name} unknown\n{name}{labels} {value}\n")
    });
    let rendered = render_with_prefix(Some(&stats), "mysql_slave_status");
    assert_eq!(rendered, expected.concat());
}

#[test]
fn metrics_match_baseline() {
    let status = [
        "Com_select",
        "Connection_errors_internal",
        "Handler_commit",
        "Innodb_buffer_pool_pages_data",
        "Innodb_buffer_pool_pages_dirty",
        "Innodb_buffer_pool_pages_flushed",
        "Innodb_rows_read",
        "Performance_schema_users_lost",
        "Uptime",
    ];
    let stats = MysqlStats {
        status: pairs(&status.map(|name| (name, "1"))),
        variables: pairs(&[
            ("innodb_version", "9.7.4"),
            ("max_connections", "151"),
            ("transaction_isolation", "REPEATABLE-READ"),
            ("version", "9.7.4"),
            ("version_comment", "MySQL"),
        ]),
        replica: Some(pairs(&[("Seconds_Behind_Source", "2")])),
    };
    let page = render_with_prefix(Some(&stats), "mysql");
    compat::assert_lines("metrics/mysql.txt", compat::describe::metrics(&page));
}
