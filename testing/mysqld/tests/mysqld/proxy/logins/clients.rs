//! A real client gets the same answer from every proxy Pod, whoever has logged in there before.

use std::process::Command;

use testbed::host::Progress;
use testbed::tools;
use tokio::task::block_in_place;

use crate::proxy::{Transport::Plaintext, administer, connect_driver, start_cluster};
use crate::tier::{proxy::Proxy, sql::Sql, wrappers::client_program};

const ACCOUNT: &str = "CREATE USER plain IDENTIFIED BY 'secret' \
     FAILED_LOGIN_ATTEMPTS 1 PASSWORD_LOCK_TIME 1";

fn output(command: &mut Command) -> String {
    let output = block_in_place(|| command.output()).unwrap();
    let text = [output.stdout, output.stderr].concat();
    String::from_utf8_lossy(&text).trim().to_owned()
}

/// Runs `SELECT 1` with the `mysql` client, without TLS.
fn run_mysql(proxy: &Proxy, options: &[&str]) -> String {
    let mut command = client_program("mysql");
    command
        .args(["--host=127.0.0.1", "--user=plain", "--ssl-mode=DISABLED"])
        .args(["--skip-column-names", "--execute=SELECT 1"])
        .arg(format!("--port={}", proxy.port))
        .env("MYSQL_PWD", "secret");
    output(command.args(options))
}

/// Returns the output of `script`, or the message of its exception.
pub(super) fn run_php(proxy: &Proxy, script: &str) -> String {
    block_in_place(|| tools::PHP.install(&Progress::stderr())).unwrap();
    let script = format!(
        "$host = '127.0.0.1:{}'; try {{ {script}; }} catch (Exception $e) {{ echo $e->getMessage(); }}",
        proxy.port
    );
    output(Command::new("php").args(["-d", "mysqlnd.net_read_timeout=10", "-r", &script]))
}

#[tokio::test(flavor = "multi_thread")]
async fn compression_is_refused_by_name_unless_the_client_can_do_without() {
    let cluster = start_cluster(1).await;
    administer(&cluster, 0, ACCOUNT).await;
    let proxy = Proxy::start(&cluster).await;
    let pdo = |options: &str| {
        let connection = format!("new PDO('mysql:host='.$host, 'plain', 'secret', [{options}])");
        run_php(
            &proxy,
            &format!("echo ({connection})->query('SELECT 1')->fetchColumn()"),
        )
    };
    assert_eq!(pdo(""), "1");
    assert_eq!(
        pdo("PDO::MYSQL_ATTR_COMPRESS => true"),
        "SQLSTATE[HY000] [1235] Katazuke proxy: compression is not supported. Turn it off in the \
         client, or connect to the primary Service"
    );
    let mysql = |algorithms: &str| {
        let option = format!("--compression-algorithms={algorithms}");
        run_mysql(&proxy, &["--get-server-public-key", &option])
    };
    for algorithms in ["zlib", "zstd", "zlib,zstd"] {
        assert_eq!(mysql(&format!("{algorithms},uncompressed")), "1");
        let refusal = mysql(algorithms);
        assert!(refusal.contains("compression"), "{algorithms}: {refusal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remembered_password_changes_no_verdict() {
    let cluster = start_cluster(1).await;
    administer(&cluster, 0, ACCOUNT).await;
    let mut admin = cluster.admin(0).await;
    let (_, key): (String, String) = admin
        .value("SHOW STATUS LIKE 'Caching_sha2_password_rsa_public_key'")
        .await;
    let key_file = cluster.instances[0].path("pinned.pem");
    std::fs::write(&key_file, key).unwrap();
    let pinned = format!("--server-public-key-path={}", key_file.display());

    let proxy = Proxy::start(&cluster).await;
    let clients: [&[&str]; 3] = [&[], &[&pinned], &["--get-server-public-key"]];
    let first = clients.map(|options| run_mysql(&proxy, options));
    assert_eq!(clients.map(|options| run_mysql(&proxy, options)), first);
    let [without_key, with_pinned_key, with_retrieval] = first;
    assert!(without_key.starts_with("ERROR 2061"), "{without_key}");
    assert!(
        with_pinned_key.contains("A public key from a file"),
        "{with_pinned_key}"
    );
    assert_eq!(with_retrieval, "1");
    // The refused clients had the right password, so they have not locked the account.
    let login = connect_driver(&cluster, &proxy, ("plain", "secret"), Plaintext);
    login.await.unwrap();

    administer(&cluster, 0, "CREATE USER second IDENTIFIED BY 'other'").await;
    let change_user = "$c = new mysqli($host, 'plain', 'secret');
        foreach (['plain' => 'secret', 'second' => 'other'] as $user => $password) {
            $c->change_user($user, $password, '');
            echo $c->query('SELECT CURRENT_USER()')->fetch_column(), ' ';
        }";
    for _ in 0..2 {
        assert_eq!(run_php(&proxy, change_user), "plain@% second@%");
    }
}
