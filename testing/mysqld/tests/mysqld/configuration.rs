//! User settings: defaults, online changes, cloning, extensions and the last working my.cnf.

use std::fs;

use mysql_async::prelude::Queryable;
use wire::{AgentState, Command, VolumeState};

use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::{Cluster, instance::Instance, state::data_of, wait::wait_until_applied};

/// Returns the values of comma-separated expressions, joined by `|`.
async fn select(instance: &Instance, expressions: &str) -> String {
    let mut admin = instance.admin_client().await.unwrap();
    let query = format!("SELECT CONCAT_WS('|', {expressions})");
    admin.value(query).await
}

/// Replaces my.cnf atomically, as the kubelet does.
fn mount(instance: &Instance, settings: &str) {
    let staged = instance.path("config/staged");
    fs::write(&staged, format!("[mysqld]\n{settings}\n")).unwrap();
    fs::rename(staged, instance.path("config/my.cnf")).unwrap();
}

async fn start_with(settings: &str) -> Cluster {
    let cluster = Cluster::start_empty(1).await;
    mount(&cluster.instances[0], settings);
    cluster.bootstrap().await;
    cluster
}

/// Stops mysqld and removes the Pod's copy of my.cnf.
async fn replace_pod(cluster: &Cluster, settings: &str) {
    cluster.kill_mysqld(0).await;
    fs::remove_file(cluster.instances[0].path("tmp/katazuke-my.cnf")).unwrap();
    mount(&cluster.instances[0], settings);
}

fn reasons(state: &AgentState) -> Vec<&str> {
    state.warnings.iter().map(|it| it.reason.as_str()).collect()
}

async fn wait_for_warnings(instance: &Instance, expected: &[&str]) -> String {
    let state = instance
        .wait_for_state("expected warnings", |state| reasons(state) == expected)
        .await;
    state.warnings.into_iter().map(|it| it.message).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn user_settings_survive_initialization_and_clone() {
    let cluster = Cluster::start_writable_with(
        2,
        &[
            "require_secure_transport = ",
            "innodb_log_writer_threads = ",
            "local_infile = yes",
            "sql_mode = ",
            "default-time-zone = Asia/Tokyo",
            "clone_max_data_bandwidth = 500",
            "max_allowed_packet = 1M",
            "character_set_server = latin1",
            "collation_server = latin1_bin",
            "lower_case_table_names = 1",
            "innodb_page_size = 8k",
            "loose_mysql_native_password = ON",
            "plugin_load_add = connection_control.so",
            "connection_control_failed_connections_threshold = 9",
        ],
    )
    .await;
    for instance in &cluster.instances {
        let values = "@@require_secure_transport, @@local_infile, @@sql_mode, FROM_UNIXTIME(0), \
             @@max_allowed_packet, @@connection_control_failed_connections_threshold";
        assert_eq!(
            select(instance, values).await,
            "1|1||1970-01-01 09:00:00|2097152|9"
        );
        wait_for_warnings(instance, &[]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn triggers_and_functions_replicate_with_mixed_compression() {
    let cluster = Cluster::start_writable(2).await;
    let primary = &cluster.instances[0];
    let replica = &cluster.instances[1];
    let mut app = primary.client().await.unwrap();
    for statement in [
        "CREATE TABLE w (id INT PRIMARY KEY)",
        "CREATE FUNCTION twice(n INT) RETURNS INT RETURN n * 2",
        "CREATE TRIGGER t BEFORE INSERT ON w FOR EACH ROW SET NEW.id = twice(NEW.id)",
    ] {
        app.run(statement).await;
    }
    for (id, compressing, plain) in [(1, primary, replica), (2, replica, primary)] {
        mount(
            compressing,
            "binlog_transaction_compression=ON\nwait_timeout=x",
        );
        mount(plain, "");
        wait_for_warnings(compressing, &["SettingsPendingRestart", "SettingsRejected"]).await;
        wait_for_warnings(plain, &["SettingsPendingRestart"]).await;
        assert_eq!(
            select(compressing, "@@binlog_transaction_compression").await,
            "1"
        );
        assert_eq!(select(plain, "@@binlog_transaction_compression").await, "0");
        let mut app = primary.client().await.unwrap();
        app.run(format!("INSERT INTO w VALUES ({id})")).await;
        let executed = cluster.query_server(0).await.executed;
        cluster
            .wait_for_server(1, "the row", |server| server.executed == executed)
            .await;
    }
    assert_eq!(select(replica, "(SELECT SUM(id) FROM shop.w)").await, "6");
}

#[tokio::test(flavor = "multi_thread")]
async fn dynamic_variables_apply_online_and_survive_a_restart() {
    let cluster = start_with(
        "wait_timeout=77\nlock_wait_timeout=88\nlog_bin_trust_function_creators=OFF\n\
         optimizer_switch=mrr=off",
    )
    .await;
    let instance = &cluster.instances[0];
    mount(
        instance,
        r##"max-connections = 300
        long_query_time = 0.5
        tmp_table_size = 32M
        local_infile =
        init_connect = "DO '\\\\', \"#\""
        log_error_suppression_list = 13360
        optimizer_switch = skip_scan=off
        default_time_zone = Europe/Lisbon
        lock_wait_timeout = 1; SHUTDOWN
        back_log = 99"##,
    );
    let values = "@@max_connections, @@GLOBAL.max_user_connections, @@long_query_time, \
         @@tmp_table_size, @@local_infile, @@init_connect, @@log_error_suppression_list, \
         @@optimizer_switch LIKE '%mrr=on%skip_scan=off%', @@time_zone, @@lock_wait_timeout, \
         @@GLOBAL.wait_timeout, @@log_bin_trust_function_creators";
    let expected = r##"300|284|0.500000|33554432|1|DO '\\', "#"|13360|1|Europe/Lisbon|88|28800|1"##;
    let messages =
        wait_for_warnings(instance, &["SettingsPendingRestart", "SettingsRejected"]).await;
    assert!(
        messages.contains(": back_log.") && messages.contains(": lock_wait_timeout ("),
        "{messages}"
    );
    assert_eq!(select(instance, values).await, expected);
    cluster.kill_mysqld(0).await;
    cluster.boot(0).await;
    assert_eq!(select(instance, values).await, expected);
    mount(instance, "");
    wait_for_warnings(instance, &[]).await;
    let values =
        "@@max_connections, @@GLOBAL.max_user_connections, @@time_zone, @@lock_wait_timeout";
    assert_eq!(select(instance, values).await, "151|135|SYSTEM|31536000");
}

/// MediaWiki's installer sends such a statement, and sets no `sql_mode`.
#[tokio::test(flavor = "multi_thread")]
async fn a_myisam_table_becomes_innodb_on_every_instance() {
    let cluster = Cluster::start_writable(2).await;
    let create = "CREATE TABLE shop.search (page INT NOT NULL UNIQUE, body TEXT, FULLTEXT (body)) \
         ENGINE = MyISAM DEFAULT CHARSET = utf8; INSERT INTO shop.search VALUES (1, 'a')";
    run_as_admin(&cluster, 0, create).await;
    wait_until_applied(&cluster, 1, 0).await;
    let engine = "(SELECT engine FROM information_schema.tables WHERE table_name='search')";
    for instance in &cluster.instances {
        assert_eq!(select(instance, engine).await, "InnoDB");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_listed_variable_works_online_and_in_my_cnf() {
    let cluster = start_with("").await;
    let instance = &cluster.instances[0];
    let read = async || {
        let mut admin = instance.admin_client().await.unwrap();
        let mut all: Vec<(String, String)> = admin.rows("SHOW GLOBAL VARIABLES").await;
        all.retain(|(name, _)| wire::variables::is_dynamic(name));
        all
    };
    let initial = read().await;
    // default_time_zone is an option whose variable has another name.
    assert_eq!(
        initial.len() + 1,
        wire::variables::dynamic_variables().count()
    );
    let lines: Vec<_> = initial
        .iter()
        .map(|(name, value)| format!("{name} = {value:?}"))
        .collect();
    let settings = lines.join("\n");
    mount(instance, &format!("{settings}\nback_log=99"));
    wait_for_warnings(instance, &["SettingsPendingRestart"]).await;
    assert_eq!(read().await, initial);
    replace_pod(&cluster, &settings).await;
    cluster.boot(0).await;
    assert_eq!(read().await, initial);
    mount(instance, "back_log=99");
    wait_for_warnings(instance, &["SettingsPendingRestart"]).await;
    assert_eq!(read().await, initial);
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_volume_gets_time_zones_and_components_without_gtids() {
    let cluster = Cluster::start_empty(1).await;
    let instance = &cluster.instances[0];
    let converter = instance.path("mysql_tzinfo_to_sql");
    let hidden = instance.path("hidden");
    fs::rename(&converter, &hidden).unwrap();
    cluster.initialize().await;
    assert_eq!(reasons(&cluster.boot(0).await), ["TimeZonesNotLoaded"]);
    fs::rename(&hidden, &converter).unwrap();
    replace_pod(
        &cluster,
        "default-time-zone = Asia/Tokyo\nvalidate_password.length = 11\n\
         loose_katazuke_components = component_validate_password",
    )
    .await;
    assert_eq!(cluster.boot(0).await.warnings, []);
    let values = "FROM_UNIXTIME(0), @@validate_password.length, @@GLOBAL.gtid_executed, \
         @@super_read_only, @@event_scheduler";
    assert_eq!(
        select(instance, values).await,
        "1970-01-01 09:00:00|11||1|OFF"
    );
    replace_pod(&cluster, "loose_katazuke_components = component_nope").await;
    assert_eq!(reasons(&cluster.boot(0).await), ["ExtensionsNotLoaded"]);
    let values = "(SELECT COUNT(*) FROM mysql.component WHERE component_urn LIKE '%password'), \
         @@GLOBAL.gtid_executed";
    assert_eq!(select(instance, values).await, "0|");
    assert_eq!(
        instance
            .log()
            .matches("loaded the time zone tables")
            .count(),
        1
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn time_zone_rules_follow_the_image_without_gtids() {
    let cluster = Cluster::start_writable(1).await;
    let instance = &cluster.instances[0];
    let event = "SET time_zone='Europe/Lisbon'; \
         CREATE EVENT shop.e ON SCHEDULE AT '2037-01-01' DISABLE DO DO 1";
    run_as_admin(&cluster, 0, event).await;
    let converter = instance.path("mysql_tzinfo_to_sql");
    let original = fs::read_to_string(&converter).unwrap();
    let stop_and_change_image = async |filter: &str| {
        fs::write(&converter, format!("{} | {filter}\n", original.trim_end())).unwrap();
        data_of(&cluster.kill_mysqld(0).await)
    };
    let restart_with = async |filter: &str| {
        let on_disk = stop_and_change_image(filter).await;
        let state = cluster.boot(0).await;
        assert_eq!(cluster.query_server(0).await.executed, on_disk.binlog);
        state
    };
    let zones = "HOUR(CONVERT_TZ('2030-01-01', 'UTC', 'Asia/Tokyo')), \
         HOUR(CONVERT_TZ('2030-01-01', 'UTC', 'Asia/Dubai')), \
         (SELECT CONCAT(MIN(time_zone_id), ' ', COUNT(*)) FROM mysql.time_zone_transition \
         JOIN mysql.time_zone_name USING (time_zone_id) WHERE name='Asia/Tokyo')";
    let initial = select(instance, zones).await;
    let id_and_count = initial.strip_prefix("9|4|").unwrap();

    // The new image moves Tokyo by an hour, and lacks Dubai under that name.
    let moved = "sed -e 's/, 32400, /, 36000, /' -e \"s,'Asia/Dubai','Asia/Renamed',\"";
    assert_eq!(restart_with(moved).await.warnings, []);
    assert_eq!(
        select(instance, zones).await,
        format!("10|4|{id_and_count}")
    );

    let failing = "sed 's/^COMMIT;/DO nope();\\nCOMMIT;/'";
    assert_eq!(
        reasons(&restart_with(failing).await),
        ["TimeZonesNotLoaded"]
    );
    assert_eq!(
        select(instance, zones).await,
        format!("10|4|{id_and_count}")
    );

    // mysqld caches the event's zone as it starts, so the agent ends that start. It is no failure.
    let on_disk = stop_and_change_image("sed 's/, 3600, 1, /, 7200, 1, /'").await;
    cluster.execute(0, Command::Boot).await;
    cluster.wait_for_failed_start(0, 0).await;
    assert_eq!(cluster.boot(0).await.warnings, []);
    assert_eq!(cluster.query_server(0).await.executed, on_disk.binlog);
    let july = "HOUR(CONVERT_TZ('2030-07-01', 'UTC', 'Europe/Lisbon'))";
    assert_eq!(select(instance, july).await, "2");
    let loads = instance.log().matches("loaded the time zone").count();
    assert_eq!(loads, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn time_zone_rules_that_are_marked_as_manual_stay() {
    let cluster = Cluster::start_writable(1).await;
    let instance = &cluster.instances[0];
    let mark = "INSERT INTO mysql.time_zone_name VALUES ('Katazuke/manual', 1)";
    run_as_admin(&cluster, 0, mark).await;
    let converter = instance.path("mysql_tzinfo_to_sql");
    let original = fs::read_to_string(&converter).unwrap();
    let moved = format!("{} | sed 's/, 32400, /, 36000, /'\n", original.trim_end());
    fs::write(&converter, moved).unwrap();
    cluster.kill_mysqld(0).await;
    cluster.boot(0).await;
    let hour = "HOUR(CONVERT_TZ('2030-01-01', 'UTC', 'Asia/Tokyo'))";
    assert_eq!(select(instance, hour).await, "9");
}

#[tokio::test(flavor = "multi_thread")]
async fn new_pod_returns_to_last_working_config() {
    let cluster = start_with("back_log=77").await;
    let instance = &cluster.instances[0];
    replace_pod(&cluster, "back_log=88\nno_such_variable=1").await;
    cluster.execute(0, Command::Boot).await;
    cluster.wait_for_failed_start(0, 1).await;
    cluster.boot(0).await;
    let message = wait_for_warnings(instance, &["ConfigRolledBack"]).await;
    assert!(
        message.contains("unknown variable 'no_such_variable"),
        "{message}"
    );
    assert_eq!(select(instance, "@@back_log").await, "77");
    mount(instance, "back_log=88");
    cluster.kill_mysqld(0).await;
    assert_eq!(cluster.boot(0).await.warnings, []);
    assert_eq!(select(instance, "@@back_log").await, "88");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_in_the_mounted_file_loses_no_row_in_a_switchover() {
    let settings = ["binlog_do_db=other", "loose-Binlog-Ignore-DB=shop"];
    let cluster = Cluster::start_writable_with(2, &settings).await;
    let mut admin = cluster.admin(0).await;
    for statement in [
        "CREATE TABLE shop.orders (id INT PRIMARY KEY)",
        "INSERT INTO shop.orders VALUES (1), (2), (3)",
    ] {
        admin.run(statement).await;
    }
    cluster.switch_over(0, 1).await;
    let rows = select(&cluster.instances[1], "(SELECT COUNT(*) FROM shop.orders)");
    assert_eq!(rows.await, "3");
    wait_for_warnings(&cluster.instances[1], &["SettingsOmitted"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_lines_are_omitted_from_every_file_and_named() {
    let cluster = start_with("back_log=77").await;
    let instance = &cluster.instances[0];
    let old =
        "back_log=77\nbinlog_do_db=shop\nskip-grant-tables\nsync_binlog=1\n[mysqldump]\nquick";
    let lines = ": line 3: remove binlog_do_db: managed by Katazuke to keep replicas consistent; \
         line 4: remove skip_grant_tables: managed by Katazuke for safe startup.";
    let assert_omitted = async |warnings: &[&str], source: &str| {
        let message = wait_for_warnings(instance, warnings).await;
        assert!(
            message.contains(source) && message.ends_with(lines),
            "{message}"
        );
        let mut admin = instance.admin_client().await.unwrap();
        let (_, _, filter, _, _): (String, u64, String, String, String) =
            admin.value("SHOW BINARY LOG STATUS").await;
        assert_eq!(filter, "");
        assert_eq!(select(instance, "@@back_log").await, "77");
    };
    // They are not pending a restart either.
    mount(instance, old);
    assert_omitted(&["SettingsOmitted"], "ConfigMap shop-config").await;
    replace_pod(&cluster, old).await;
    cluster.boot(0).await;
    assert_omitted(&["SettingsOmitted"], "ConfigMap shop-config").await;
    mount(instance, "back_log=77");
    wait_for_warnings(instance, &[]).await;

    // Nor does a persisted variable reach the next start.
    let mut admin = instance.admin_client().await.unwrap();
    let persist = "SET PERSIST_ONLY back_log=5";
    admin.run(persist).await;
    cluster.kill_mysqld(0).await;
    cluster.boot(0).await;
    assert_omitted(&["SettingsOmitted"], "the Pod's copy").await;

    replace_pod(&cluster, "no_such_variable=1").await;
    cluster.execute(0, Command::Boot).await;
    cluster.wait_for_failed_start(0, 1).await;
    cluster.boot(0).await;
    assert_omitted(&["ConfigRolledBack", "SettingsOmitted"], "the last working").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_data_of_an_older_agent_keeps_its_file_locations() {
    let cluster = Cluster::start_writable(1).await;
    let instance = &cluster.instances[0];
    let mut client = instance.client().await.unwrap();
    let create = "CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1), (2)";
    client.run_verbatim(create).await;
    client.ping().await.unwrap();
    let volume = instance.path("volume");
    let outside = volume.join("innodb");
    fs::create_dir(&outside).unwrap();
    let old = ["data_home_dir", "log_group_home_dir", "undo_directory"]
        .map(|name| format!("loose-innodb_{name}={}\n", outside.display()))
        .concat()
        + "sync_binlog=0";
    replace_pod(&cluster, &old).await;
    // A volume retained from before 0.5.0.
    for entry in fs::read_dir(volume.join("data")).unwrap().flatten() {
        let name = entry.file_name().into_string().unwrap();
        let moved = ["ibdata", "#innodb_redo", "undo_", "katazuke"];
        if moved.iter().any(|it| name.starts_with(it)) {
            fs::rename(entry.path(), outside.join(name)).unwrap();
        }
    }
    fs::write(volume.join("katazuke/last-working.cnf"), &old).unwrap();
    // The data outlasts the removal of the lines, from the last working file too.
    for next in ["", "", &old] {
        cluster.boot(0).await;
        let values = select(instance, "(SELECT COUNT(*) FROM shop.t), @@sync_binlog");
        assert_eq!(values.await, "2|1");
        let message = wait_for_warnings(instance, &["SettingsOmitted"]).await;
        assert!(
            message.contains("except innodb_data_home_dir,"),
            "{message}"
        );
        replace_pod(&cluster, next).await;
    }

    fs::write(volume.join("katazuke/last-working.cnf"), &old).unwrap();
    let on_disk = data_of(&cluster.state(0).await);
    let (epoch, kept) = (1, on_disk.binlog);
    cluster.send(0, Command::Discard { epoch, kept }).await;
    let is_empty = |state: &AgentState| state.volume == VolumeState::Empty && state.job.is_none();
    cluster.wait_for_state(0, "an empty volume", is_empty).await;
    cluster.bootstrap().await;
    assert_eq!(select(instance, "@@innodb_undo_directory").await, "./");
}

#[tokio::test(flavor = "multi_thread")]
async fn sizes_follow_memory_and_oom_kill_is_named() {
    let mut cluster = Cluster::start_empty(1).await;
    cluster.initialize().await;
    let instance = &mut cluster.instances[0];
    let events = instance.path("memory.events");
    fs::write(&events, "oom 5\noom_kill 2\n").unwrap();
    mount(
        instance,
        "innodb_redo_log_capacity=40M\ninnodb_online_alter_log_max_size=7M",
    );
    fs::write(instance.path("config").join(wire::layout::CPUS_FILE), "32").unwrap();
    instance.kill_agent();
    instance.arguments = vec!["--memory-bytes=4294967296".to_owned()];
    instance.start();
    cluster.wait_for_data(0).await;
    cluster.boot(0).await;
    let values = "@@innodb_buffer_pool_size >> 20, @@temptable_max_ram >> 20, \
         @@innodb_redo_log_capacity >> 20";
    assert_eq!(select(&cluster.instances[0], values).await, "2048|256|40");
    let limits = "@@max_connections, @@GLOBAL.max_user_connections, @@table_open_cache";
    assert_eq!(select(&cluster.instances[0], limits).await, "298|282|4000");
    let writes = "@@replica_parallel_workers, @@innodb_online_alter_log_max_size >> 20";
    assert_eq!(select(&cluster.instances[0], writes).await, "32|7");
    let threads = "@@innodb_read_io_threads, (SELECT variable_value \
         FROM performance_schema.global_variables WHERE variable_name='innodb_log_writer_threads')";
    assert_eq!(select(&cluster.instances[0], threads).await, "16|ON");
    assert_eq!(cluster.kill_mysqld(0).await.warnings, []);
    cluster.boot(0).await;
    fs::write(&events, "oom 6\noom_kill 3\n").unwrap();
    cluster.kill_mysqld(0).await;
    assert_eq!(reasons(&cluster.boot(0).await), ["MysqldOutOfMemory"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn sizes_follow_a_lower_cgroup_limit_and_a_difference_is_reported() {
    let mut cluster = start_with("").await;
    let v1 = cluster.instances[0].path("memory/memory.limit_in_bytes");
    let v2 = cluster.instances[0].path("memory.max");
    fs::create_dir(v1.parent().unwrap()).unwrap();
    // A LimitRange supplies the limit.
    fs::write(&v1, "536870912\n").unwrap();
    wait_for_warnings(&cluster.instances[0], &["MemoryLimitTooLow"]).await;
    fs::write(&v1, "9223372036854771712\n").unwrap();
    wait_for_warnings(&cluster.instances[0], &[]).await;

    // An autoscaler lowers the limit.
    fs::write(&v2, "1073741824\n").unwrap();
    cluster.kill_mysqld(0).await;
    cluster.instances[0].kill_agent();
    cluster.instances[0].arguments = vec!["--memory-bytes=4000000000".to_owned()];
    cluster.instances[0].start();
    let instance = &cluster.instances[0];
    cluster.wait_for_data(0).await;
    cluster.boot(0).await;
    let sizes = "@@innodb_buffer_pool_size >> 20, @@temptable_max_ram >> 20";
    assert_eq!(select(instance, sizes).await, "256|64");
    let message = wait_for_warnings(instance, &["MemoryLimitBelowSpec"]).await;
    assert!(
        message.contains("is 1.0 GiB, less than the 3.7 GiB"),
        "{message}"
    );
    fs::write(&v2, "8589934592\n").unwrap();
    wait_for_warnings(instance, &["MemoryLimitNotInSpec"]).await;
    // The spec's limit, rounded down to whole pages.
    fs::write(&v2, "3999997952\n").unwrap();
    wait_for_warnings(instance, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn image_check_reports_version_and_invalid_settings() {
    let cluster = start_with("").await;
    let instance = &cluster.instances[0];
    let check = |mysqld, settings| {
        mount(instance, settings);
        let mut command = std::process::Command::new(crate::tier::katazuke());
        command.args(
            "agent check-image --instance=a --cluster-uid=a --server-id=1 --advertise=127.0.0.1"
                .split(' '),
        );
        for (flag, path) in [
            ("--mysqld", mysqld),
            ("--config-dir", "config"),
            ("--run-dir", "run"),
            ("--tmp-dir", "tmp"),
            ("--output", "result"),
        ] {
            command.arg(flag).arg(instance.path(path));
        }
        assert!(command.output().unwrap().status.success());
        serde_json::from_slice::<wire::ImageCheckResult>(
            &fs::read(instance.path("result")).unwrap(),
        )
        .unwrap()
    };
    let version = Some(select(instance, "SUBSTRING_INDEX(@@version, '-', 1)").await);
    let valid = check(
        "mysqld",
        "clone_buffer_size=4M\ndefault_time_zone=Asia/Tokyo",
    );
    assert_eq!((valid.version, valid.error), (version, None));
    assert!(check("mysqld", "nope=1").error.unwrap().contains("nope"));
    assert_eq!(check("absent", "").version, None);
}
