//! What a short connection costs: source ports of the proxy, and rows of `mysql.user`.

use std::collections::BTreeSet;

use mysql_async::Conn;

use crate::proxy::{
    SESSIONS,
    Transport::{Plaintext, Tls},
    administer,
    client::{Client, Eof},
    connect_driver, start_cluster, wait_for_count,
};
use crate::tier::{WAIT_TIMEOUT, proxy::Proxy, sql::Sql, wait::eventually};

const TIME_WAIT: &str = "06";

/// The local addresses and states of the sockets that are connected to `port`.
fn sockets_towards(port: u16) -> Vec<(String, String)> {
    let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
    let remote = format!("0100007F:{port:04X}");
    let sockets = table.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        (fields[2] == remote).then(|| (fields[1].to_owned(), fields[3].to_owned()))
    });
    sockets.collect()
}

/// Waits until all connections to `port` are closed, and returns the addresses that they still block.
async fn blocked_addresses(proxy: &Proxy, port: u16) -> BTreeSet<String> {
    wait_for_count(proxy, SESSIONS, 0).await;
    let are_closed = async || sockets_towards(port).iter().all(|it| it.1 == TIME_WAIT);
    assert!(
        eventually(WAIT_TIMEOUT, are_closed).await,
        "{:?}",
        sockets_towards(port)
    );
    sockets_towards(port).into_iter().map(|it| it.0).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn short_connections_block_no_source_ports() {
    let cluster = start_cluster(1).await;
    let proxy = Proxy::start(&cluster).await;
    let port = cluster.instances[0].mysql_port;
    // The agent's login check uses source ports too, unless the account has such a limit.
    administer(&cluster, 0, "ALTER USER app WITH MAX_QUERIES_PER_HOUR 9999").await;
    let has_stopped = |it: &wire::AgentState| format!("{:?}", it.application).contains("PER_HOUR");
    cluster
        .wait_for_state(0, "the login check to stop", has_stopped)
        .await;
    // The first login also reads mysqld's greeting.
    Client::connect(proxy.port).await;
    let before = blocked_addresses(&proxy, port).await;
    for _ in 0..50 {
        for transport in [Plaintext, Tls] {
            let connect =
                |password| connect_driver(&cluster, &proxy, ("tester", password), transport);
            connect("").await.unwrap().disconnect().await.unwrap();
            connect("wrong").await.unwrap_err();
        }
        // These clients disconnect without `COM_QUIT`.
        Client::connect(proxy.port).await;
        for step in ["BEGIN", "COM_CHANGE_USER tester"] {
            Client::connect(proxy.port).await.execute(step).await;
        }
    }
    let after = blocked_addresses(&proxy, port).await;
    assert_eq!(after.difference(&before).count(), 0);
}

async fn rows_read(admin: &mut Conn) -> u64 {
    let query = "SELECT SUM(variable_value) FROM performance_schema.global_status \
         WHERE variable_name LIKE 'Handler_read%'";
    admin.value(query).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_does_not_read_every_account() {
    const ACCOUNTS: u64 = 2000;
    const LOGINS: u64 = 100;
    let cluster = start_cluster(1).await;
    let proxy = Proxy::start(&cluster).await;
    let accounts: Vec<_> = (0..ACCOUNTS / 2)
        .map(|n| format!("any{n}, near{n}@'127.%'"))
        .collect();
    administer(&cluster, 0, &format!("CREATE USER {}", accounts.join(","))).await;
    let mut admin = cluster.admin(0).await;
    let before = rows_read(&mut admin).await;
    for _ in 0..LOGINS {
        Client::connect(proxy.port).await;
    }
    let per_login = (rows_read(&mut admin).await - before) / LOGINS;
    assert!(per_login < ACCOUNTS / 4, "{per_login} rows per login");

    // mysqld alone would admit these names, and then refuse the schema with error 1044.
    administer(&cluster, 0, r"CREATE USER `a'\`@'127.%', '?'@'127.%'").await;
    let refusal = async |user| {
        Client::log_in(proxy.port, user, Eof::Deprecated)
            .await
            .err()
    };
    for user in ["near7", "'near7'", "a'\\", "🐬"] {
        assert_eq!(refusal(user).await.as_deref(), Some("error 1045"), "{user}");
    }
    administer(&cluster, 0, "CREATE USER ''@'10.%'").await;
    assert_eq!(refusal("tester").await.as_deref(), Some("error 1045"));
}
