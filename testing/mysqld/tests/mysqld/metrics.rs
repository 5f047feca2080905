//! Prometheus metrics of a real mysqld, including while it hangs.

use std::time::{Duration, Instant};

use crate::tier::wait::{retry, wait_until};
use crate::tier::{Cluster, instance::Instance, sql::Sql};
use futures::future::join_all;
use mysql_async::{Conn, prelude::Queryable};
use nix::sys::signal::Signal;
use wire::Command;

/// The metrics that common dashboards and alerts use, including the mysqld_exporter mixin, except
/// those removed from MySQL.
const DASHBOARD_METRICS: &str = "
    mysql_global_status_aborted_clients mysql_global_status_aborted_connects
    mysql_global_status_buffer_pool_dirty_pages
    mysql_global_status_buffer_pool_page_changes_total{operation=\"flushed\"}
    mysql_global_status_buffer_pool_pages{state=\"data\"}
    mysql_global_status_buffer_pool_pages{state=\"free\"}
    mysql_global_status_bytes_received mysql_global_status_bytes_sent
    mysql_global_status_commands_total{command=\"commit\"}
    mysql_global_status_connection_errors_total{error=\"max_connections\"}
    mysql_global_status_connections mysql_global_status_created_tmp_disk_tables
    mysql_global_status_created_tmp_files mysql_global_status_created_tmp_tables
    mysql_global_status_handlers_total{handler=\"write\"}
    mysql_global_status_innodb_buffer_pool_read_requests
    mysql_global_status_innodb_buffer_pool_reads mysql_global_status_innodb_data_read
    mysql_global_status_innodb_data_written mysql_global_status_innodb_log_waits
    mysql_global_status_innodb_num_open_files mysql_global_status_innodb_page_size
    mysql_global_status_innodb_row_lock_time mysql_global_status_innodb_row_lock_waits
    mysql_global_status_innodb_row_ops_total{operation=\"inserted\"}
    mysql_global_status_max_used_connections mysql_global_status_open_files
    mysql_global_status_open_table_definitions mysql_global_status_open_tables
    mysql_global_status_opened_files mysql_global_status_opened_table_definitions
    mysql_global_status_opened_tables mysql_global_status_queries
    mysql_global_status_questions mysql_global_status_select_full_join
    mysql_global_status_select_full_range_join mysql_global_status_select_range
    mysql_global_status_select_range_check mysql_global_status_select_scan
    mysql_global_status_slow_queries mysql_global_status_sort_merge_passes
    mysql_global_status_sort_range mysql_global_status_sort_rows
    mysql_global_status_sort_scan mysql_global_status_table_locks_immediate
    mysql_global_status_table_locks_waited mysql_global_status_table_open_cache_hits
    mysql_global_status_table_open_cache_misses
    mysql_global_status_table_open_cache_overflows mysql_global_status_threads_cached
    mysql_global_status_threads_connected mysql_global_status_threads_created
    mysql_global_status_threads_running mysql_global_status_uptime
    mysql_global_variables_innodb_buffer_pool_size
    mysql_global_variables_innodb_log_buffer_size mysql_global_variables_key_buffer_size
    mysql_global_variables_max_connections mysql_global_variables_open_files_limit
    mysql_global_variables_read_only mysql_global_variables_super_read_only
    mysql_global_variables_table_definition_cache mysql_global_variables_table_open_cache
    mysql_global_variables_thread_cache_size";

/// The maximum delay before an abandoned login would be retried.
const LOGIN_RETRY_WINDOW: Duration = Duration::from_secs(9);

async fn scrape(instance: &Instance) -> String {
    let (status, text) = instance.probe("/metrics").await;
    assert_eq!(status, 200);
    text
}

/// Returns the value of the sample with this name and labels.
fn sample_value(text: &str, sample: &str) -> Option<f64> {
    let mut lines = text.lines();
    let value = lines.find_map(|line| line.strip_prefix(sample)?.strip_prefix(' '))?;
    Some(value.parse().unwrap())
}

/// Polls, because samples are cached briefly.
async fn wait_for_sample(instance: &Instance, sample: &str, wanted: f64) -> String {
    retry(async || {
        let text = scrape(instance).await;
        if sample_value(&text, sample) == Some(wanted) {
            return Ok(text);
        }
        Err(format!("no {sample} {wanted}\n{text}"))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn exports_metrics_used_by_mysqld_exporter_dashboards() {
    let cluster = Cluster::start_writable(2).await;
    let [primary, replica] = cluster.instances.as_slice() else {
        panic!("two instances")
    };
    let mut client = primary.client().await.unwrap();
    client.run("CREATE TABLE t (id INT)").await;
    for _ in 0..7 {
        client.run("INSERT INTO t VALUES (1)").await;
    }
    let text = scrape(primary).await;
    let missing: Vec<&str> = DASHBOARD_METRICS
        .split_whitespace()
        .filter(|sample| sample_value(&text, sample).is_none())
        .collect();
    assert_eq!(missing, [""; 0], "{text}");
    let of = |sample| sample_value(&text, sample);
    assert_eq!(of("mysql_up"), Some(1.0));
    assert_eq!(of("mysql_global_variables_super_read_only"), Some(0.0));
    let inserts = of(r#"mysql_global_status_commands_total{command="insert"}"#);
    assert!(inserts >= Some(7.0), "{inserts:?}");
    let most: f64 = client.value("SELECT @@max_connections").await;
    assert_eq!(of("mysql_global_variables_max_connections"), Some(most));
    // mysqld reports the expiry of the certificate it presents.
    let expiry = of("katazuke_agent_certificate_expiry_time_seconds");
    assert_eq!(of("mysql_global_status_ssl_server_not_after"), expiry);
    let version: String = client.value("SELECT @@version").await;
    assert!(text.contains(&format!("version=\"{version}\"")), "{text}");

    let text = scrape(replica).await;
    let source = cluster.uuid(0).await;
    let labels = format!(
        r#"{{master_host="127.0.0.1",master_uuid="{source}",channel_name="",connection_name=""}}"#
    );
    for column in [
        "slave_io_running",
        "slave_sql_running",
        "replica_sql_running",
    ] {
        let sample = format!("mysql_slave_status_{column}{labels}");
        assert_eq!(sample_value(&text, &sample), Some(1.0), "{sample}\n{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scrape_succeeds_while_commits_block_or_mysqld_hangs() {
    let cluster = Cluster::start_writable(2).await;
    let (waiting, _) = cluster.start_blocked_commit().await;
    let text = scrape(&cluster.instances[0]).await;
    assert_eq!(sample_value(&text, "mysql_up"), Some(1.0), "{text}");
    let waits = "mysql_global_status_rpl_semi_sync_source_wait_sessions";
    assert_eq!(sample_value(&text, waits), Some(1.0), "{text}");
    assert!(!waiting.is_finished());

    cluster.instances[0].signal_mysqld(Signal::SIGSTOP);
    let text = wait_for_sample(&cluster.instances[0], "mysql_up", 0.0).await;
    assert!(!text.contains("mysql_global"), "{text}");
    assert_eq!(sample_value(&text, "katazuke_agent_mysqld_up"), Some(1.0));
    cluster.instances[0].signal_mysqld(Signal::SIGCONT);
    wait_for_sample(&cluster.instances[0], "mysql_up", 1.0).await;
}

/// Waits until no semi-sync replica is connected. Before that, the agent may open extra connections
/// to unblock waiting commits.
pub(crate) async fn wait_until_ackers_disconnect(hand: &mut Conn) {
    let are_gone = async || hand.global_status("Rpl_semi_sync_source_clients").await == 0;
    wait_until("the semi-sync replicas to disconnect", are_gone).await;
}

/// Counts unauthenticated connections.
async fn pending_login_count(hand: &mut Conn) -> u64 {
    let statement = "SELECT COUNT(*) FROM performance_schema.threads \
         WHERE name='thread/sql/one_connection' AND processlist_user IS NULL";
    hand.value(statement).await
}

/// An account statement that waits for an acknowledgement blocks all logins (fact 7).
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_scrapes_use_one_connection_while_logins_hang() {
    let cluster = Cluster::start_writable(2).await;
    let primary = &cluster.instances[0];
    let mut hand = primary.admin_client().await.unwrap();
    let mut other = primary.admin_client().await.unwrap();
    // The next check of the application's login is due only after the stall has suspended it.
    crate::user_sql::app_logins::wait_for_success(&cluster).await;
    cluster.execute(1, Command::Fence).await;
    wait_until_ackers_disconnect(&mut hand).await;
    let create = async move { other.query_drop("CREATE USER x").await };
    let waiting = tokio::spawn(create);
    cluster.wait_for_blocked_commit(0).await;
    assert_eq!(pending_login_count(&mut hand).await, 0);
    let begun = Instant::now();
    while begun.elapsed() < LOGIN_RETRY_WINDOW {
        for text in join_all((0..8).map(|_| scrape(primary))).await {
            assert_eq!(sample_value(&text, "mysql_up"), Some(0.0), "{text}");
        }
        assert_eq!(pending_login_count(&mut hand).await, 1);
    }
    assert!(!waiting.is_finished());
}
