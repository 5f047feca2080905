//! The preflight names obstacles and changing accounts, and a failing copy stops.

use std::fs;
use std::io::Write;
use std::process::{Command as Process, Stdio};

use mysql_async::{Conn, OptsBuilder, SslOpts, prelude::Queryable};
use serde_json::{Value, json};
use wire::source::{SOURCE_CA_FILE, SeedMethod, SourceConfig, SourceTls};
use wire::{AgentState, Command, VolumeState};

use crate::tier::source::{COPIER_PASSWORD, Release, Source};
use crate::tier::{Cluster, WAIT_TIMEOUT};

/// MySQL's defaults. conda-forge's builds have others.
const CHARSET: &str = "--character-set-server=utf8mb4";
const COLLATION: &str = "--collation-server=utf8mb4_0900_ai_ci";

async fn wait_for_failure(standby: &Cluster, text: &str) -> String {
    let has_text = |state: &AgentState| {
        assert!(!matches!(state.volume, VolumeState::Data { .. }), "copied");
        let failure = state.job_failure.as_ref();
        failure.is_some_and(|it| it.contains(text))
    };
    let state = standby.wait_for_state(0, text, has_text).await;
    state.job_failure.unwrap()
}

async fn wait_for_data(standby: &Cluster) {
    let has_data =
        |it: &AgentState| matches!(it.volume, VolumeState::Data { .. }) && it.job.is_none();
    let instance = &standby.instances[0];
    let copied = instance.wait_for_state_within(4 * WAIT_TIMEOUT, "the copy", has_data);
    copied.await;
}

async fn wait_for_warning(standby: &Cluster, reason: &str, name: &str) {
    let is_named = |state: &AgentState| {
        let mut warnings = state.warnings.iter();
        warnings.any(|it| it.reason == reason && it.message.contains(name))
    };
    standby.wait_for_state(0, reason, is_named).await;
}

async fn restart(standby: &mut Cluster) {
    standby.instances[0].kill_agent();
    standby.begin_copy().await;
}

/// Runs the command, and returns its exit code and its output or error.
fn preflight(source: &Source, input: &str, arguments: &str) -> (i32, String) {
    let mut child = Process::new(crate::tier::katazuke())
        .args(["preflight", "--host=127.0.0.1", "--user=copier"])
        .arg(format!("--port={}", source.port))
        .args(arguments.split(' '))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let stdin = child.stdin.take();
    stdin.unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat());
    (output.status.code().unwrap(), text.unwrap())
}

/// Returns the reason and names of each obstacle and warning.
fn findings(source: &Source, arguments: &str) -> Value {
    let arguments = format!("--tls=Required --output=json {arguments}");
    let (code, output) = preflight(source, COPIER_PASSWORD, &arguments);
    let report: Value = serde_json::from_str(&output).expect(&output);
    assert_eq!(code, i32::from(report["obstacles"] != json!([])));
    let list = |key: &str| -> Value {
        let findings = report[key].as_array().unwrap().iter();
        let pairs = findings.map(|it| json!([it["reason"], it["names"]]));
        pairs.collect()
    };
    json!({"obstacles": list("obstacles"), "warnings": list("warnings")})
}

const DEFECTS: &str = "CREATE DATABASE d; CREATE DATABASE secret ENCRYPTION='Y'; USE d;
    CREATE TABLE old (id INT) ENGINE=MyISAM;
    CREATE TABLE fine (`DATA` INT COMMENT 'DATA DIRECTORY', manual INT, g POINT SRID 4326);
    CREATE SPATIAL REFERENCE SYSTEM 70000 NAME 'own' DEFINITION 'GEOGCS[\"a\",DATUM[\"b\",\
      SPHEROID[\"c\",6378137,298]],PRIMEM[\"G\",0],UNIT[\"degree\",0.0174],AXIS[\"Lat\",NORTH],\
      AXIS[\"Lon\",EAST]]';
    CREATE TABLE map (g POINT SRID 70000);
    CREATE TABLE counter (id DOUBLE AUTO_INCREMENT PRIMARY KEY);
    CREATE TABLE parts (a CHAR(9), b INT, PRIMARY KEY (a(5), b)) PARTITION BY KEY () PARTITIONS 2;
    CREATE PROCEDURE reserved () SELECT manual FROM fine;
    CREATE PROCEDURE quoted () SELECT `manual`, fine.manual, 'qualify' FROM fine;
    CREATE USER app, `kz_shop-1`, named@'web.example.com', near@'10.%', pattern, dba;
    CREATE USER legacy IDENTIFIED WITH mysql_native_password BY 'x';
    CREATE USER retired IDENTIFIED WITH mysql_native_password BY 'x' ACCOUNT LOCK;
    CREATE USER signed REQUIRE X509;
    INSTALL PLUGIN auth_socket SONAME 'auth_socket.so';
    CREATE USER unix IDENTIFIED WITH auth_socket;
    INSTALL PLUGIN simple_parser SONAME 'mypluglib.so';
    CREATE TABLE words (t TEXT, FULLTEXT (t) WITH PARSER simple_parser);
    CREATE ROLE inner_role, outer_role; GRANT CONNECTION_ADMIN, SET_USER_ID ON *.* TO inner_role;
    GRANT inner_role TO outer_role; GRANT outer_role TO dba; GRANT SELECT ON `d%`.* TO pattern;
    SET GLOBAL sync_binlog=0, binlog_expire_logs_seconds=30, sql_mode='', time_zone='+09:00',
      max_execution_time=1000";

#[tokio::test(flavor = "multi_thread")]
async fn the_command_lists_everything_at_once() {
    let outside = tempfile::tempdir().unwrap();
    let directory = outside.path().display();
    let known = format!("--innodb-directories={directory}");
    let source = Source::start(Release::Mysql80, &[&known, CHARSET, COLLATION]).await;
    let nothing = json!({"obstacles": [], "warnings": []});
    assert_eq!(findings(&source, "--mysql-version=8.4"), nothing);

    let ca = fs::read_to_string(source.path("data/ca.pem")).unwrap();
    let input = format!("{COPIER_PASSWORD}\r\n{ca}");
    let run = |input: &str, tls| preflight(&source, input, &format!("--mysql-version=8.4 {tls}"));
    let ready = "The source is ready for a logical copy. Its tables need 0 MiB.\n";
    assert_eq!(run(&input, "--tls=VerifyCA"), (0, ready.to_owned()));
    let (code, error) = run(&input, "--tls=VerifyIdentity");
    assert!(code == 2 && error.contains("VerifyCA"), "{error}");
    assert_eq!(run(COPIER_PASSWORD, "--tls=VerifyCA").0, 2);

    source.run(DEFECTS).await;
    let far = format!("CREATE TABLE d.far (id INT) DATA DIRECTORY='{directory}'");
    source.run(&far).await;
    let expected = json!({
        "obstacles": [
            ["SourceBinlogRetentionShort", []],
            ["SourcePacketsTooLarge", []],
            ["SourceAccountsUseNativePassword", ["'legacy'@'%'"]],
            ["SourceAccountsReserved", ["'kz_shop-1'@'%'"]],
            ["SourceGrantsChangeMeaning", ["'pattern'@'%'"]],
            ["SourceAppAccountConflicts", ["'app'@'%'"]],
            ["NonInnodbTables", ["d.old"]],
            ["EncryptedTables", ["secret"]],
            ["ExternalTables", ["d.far"]],
            ["FullTextParserMissing", ["d.words"]],
            ["ReferenceSystemMissing", ["d.map"]],
            ["UnsupportedDefinitions", ["d.counter"]],
            ["UnsupportedDefinitions", ["d.parts"]],
            ["UnsupportedDefinitions", ["procedure d.reserved (manual)"]],
        ],
        "warnings": [
            ["SourceBinlogNotSynced", []],
            ["SourceSettingsDiffer",
                ["sql_mode: \"\"", "partial_revokes: \"OFF\"", "default_time_zone: \"+09:00\""]],
            ["SourceExtensionsMissing", ["mypluglib.so"]],
            ["SourceAccountsLackPlugin", ["'unix'@'%' (auth_socket)"]],
            ["SourceAccountsUseHostNames", ["'named'@'web.example.com'"]],
            ["SourceAccountsUseAddresses", ["'near'@'10.%'"]],
            ["SourceAccountsRequireCertificate", ["'signed'@'%'"]],
            ["SourceAccountsBypassFencing", ["'dba'@'%'"]],
            ["SourcePrivilegesMissing", ["'inner_role'@'%' (SET_USER_ID)"]],
            ["SourceReferenceSystemsNotCopied", ["70000"]],
        ],
    });
    let arguments =
        "--mysql-version=8.4 --config=partial_revokes=1 --config=replica_max_allowed_packet=1M";
    assert_eq!(findings(&source, arguments), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn names_what_the_next_series_rejects() {
    let options = ["--mysql-native-password=ON", CHARSET, COLLATION];
    let source = Source::start(Release::Mysql84, &options).await;
    let objects = "CREATE DATABASE d; CREATE TABLE d.t (a TEXT, h TEXT AS (MD5(a)));
        CREATE USER legacy IDENTIFIED WITH mysql_native_password BY 'x';
        CREATE TABLE mysql.rds_configuration (name TEXT, value TEXT);
        INSERT INTO mysql.rds_configuration VALUES ('binlog retention hours', NULL)";
    source.run(objects).await;
    let obstacles = json!([
        ["SourceBinlogRetentionShort", []],
        ["SourceAccountsUseNativePassword", ["'legacy'@'%'"]],
        ["UnsupportedDefinitions", ["table d.t (md5)"]],
    ]);
    let expected = json!({"obstacles": obstacles, "warnings": []});
    assert_eq!(findings(&source, "--mysql-version=mysql:9.7"), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_log_in_after_the_promotion_or_are_named() {
    let source = Source::start(Release::Mysql84, &["--mysql-native-password=ON"]).await;
    let accounts = "CREATE USER app IDENTIFIED WITH mysql_native_password BY 'old';
        CREATE USER legacy IDENTIFIED WITH mysql_native_password BY 'old';
        INSTALL PLUGIN clone SONAME 'mysql_clone.so'";
    source.run(accounts).await;
    let config = source.config(SeedMethod::Clone);
    let standby = Cluster::start_copying(&source, &config).await;
    let failure = wait_for_failure(&standby, "'app'@'%', 'legacy'@'%'").await;
    assert!(failure.contains("Add mysql_native_password: \"ON\""));
    standby.instances[0].append_to_my_cnf("mysql_native_password=ON");
    wait_for_data(&standby).await;
    standby.open_standby().await;
    source.run("CREATE USER later REQUIRE X509").await;
    wait_for_warning(&standby, "SourceAppAccountShared", "'app'@'%'").await;
    wait_for_warning(&standby, "SourceAccountsRequireCertificate", "later").await;

    standby.set_standby(false);
    standby.enable_writes(0, 0).await;
    standby.execute(0, Command::EnsureApp).await;
    let instance = &standby.instances[0];
    for (user, password) in [("app", "old"), ("app", "app's own\\"), ("legacy", "old")] {
        let tls = SslOpts::default().with_danger_accept_invalid_certs(true);
        let options = OptsBuilder::default()
            .ip_or_hostname("127.0.0.1")
            .tcp_port(instance.mysql_port)
            .prefer_socket(false)
            .ssl_opts(tls);
        let client = Conn::new(options.user(Some(user)).pass(Some(password))).await;
        client.expect(password).ping().await.unwrap();
    }
    let is_clear = |it: &AgentState| !it.warnings.iter().any(|it| it.reason.starts_with("Source"));
    standby.wait_for_state(0, "no warning", is_clear).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verifies_a_generated_certificate() {
    let source = Source::start(Release::Default, &["--gtid-mode=OFF"]).await;
    let config = SourceConfig {
        tls: SourceTls::VerifyCa,
        ..source.config(SeedMethod::Logical)
    };
    let mut standby = Cluster::unstarted_standby(&source, &config).await;
    let tls = standby.instances[0].path("tls");
    fs::copy(tls.join("ca.crt"), tls.join(SOURCE_CA_FILE)).unwrap();
    standby.begin_copy().await;
    let failure = wait_for_failure(&standby, "").await;
    assert!(failure.contains("UnknownIssuer"), "{failure}");
    fs::copy(source.path("data/ca.pem"), tls.join(SOURCE_CA_FILE)).unwrap();
    wait_for_failure(&standby, "gtid_mode").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_statements_in_the_message_enable_gtids() {
    let source = Source::start(Release::Default, &["--gtid-mode=OFF"]).await;
    let config = source.config(SeedMethod::Logical);
    let standby = Cluster::start_copying(&source, &config).await;
    let failure = wait_for_failure(&standby, "gtid_mode").await;
    let statements = failure.split("SET PERSIST ").skip(1);
    for assignment in statements.filter_map(|it| it.split([',', ';', '.']).next()) {
        source.run(&format!("SET PERSIST {assignment}")).await;
    }
    assert_eq!(source.select("SELECT @@gtid_mode").await, "ON", "{failure}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_stops_after_three_equal_failures_until_its_settings_change() {
    let source = Source::start(Release::Default, &[]).await;
    let mut config = source.config(SeedMethod::Logical);
    let mut standby = Cluster::unstarted_standby(&source, &config).await;
    standby.instances[0].append_to_my_cnf("default_storage_engine=unknown");
    standby.begin_copy().await;
    // A restart skips the delay.
    for _ in 0..2 {
        wait_for_failure(&standby, "The next attempt").await;
        restart(&mut standby).await;
    }
    let failure = wait_for_failure(&standby, "").await;
    assert!(failure.contains("the same way 3 times"), "{failure}");
    let query = "SELECT total_connections FROM performance_schema.users WHERE user='copier'";
    let connections = source.select(query).await;
    restart(&mut standby).await;
    assert_eq!(wait_for_failure(&standby, "").await, failure);
    assert_eq!(source.select(query).await, connections);
    config.mebibytes_per_second = Some(64);
    standby.configure_source(&config);
    wait_for_failure(&standby, "The next attempt").await;
}
