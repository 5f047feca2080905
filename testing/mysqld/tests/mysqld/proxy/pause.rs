//! The work before and after the pause of a switchover: many sessions, scarce connections, and what
//! a closed session is told.

use futures::{StreamExt, future::join_all, stream};
use mysql_async::prelude::Queryable;
use nix::sys::{
    resource::{Resource, getrlimit, setrlimit},
    signal::Signal,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use wire::forecast::Forecast;

use super::{
    MOVED, SESSIONS, Transport, WAITING, administer,
    client::{CLOSED, Client},
    closed_total, connect_driver, count, start_cluster, wait_for_count,
};
use crate::tier::commands::{assert_refused, freeze_command};
use crate::tier::{Cluster, WAIT_TIMEOUT, proxy::Proxy, sql::Sql, wait::eventually};

const CONCURRENT_CLIENTS: usize = 16;

async fn start_cluster_for(connections: usize) -> Cluster {
    // mysqld inherits this limit.
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, hard, hard).unwrap();
    let setting = format!("max_connections={connections}");
    let cluster = Cluster::start_writable_with(2, &[&setting]).await;
    super::reset_schema(&cluster, 0).await;
    cluster
}

/// Each session has its index as `LAST_INSERT_ID()`.
async fn open_pool(proxy: &Proxy, size: usize) -> Vec<Client> {
    let open = async |index| {
        let mut client = Client::connect(proxy.port).await;
        client.execute(&format!("DO LAST_INSERT_ID({index})")).await;
        client
    };
    let clients = stream::iter(0..size).map(open);
    clients.buffered(CONCURRENT_CLIENTS).collect().await
}

async fn assert_usable(pool: &mut [Client], server_id: u32) {
    let mut usable = 0;
    // Backwards, so that some commands arrive before their sessions are rebuilt.
    for (index, client) in pool.iter_mut().enumerate().rev() {
        let response = client.run("SELECT @@server_id, LAST_INSERT_ID()").await;
        usable += usize::from(response.contains(&format!("[{server_id},{index}]")));
    }
    assert_eq!(usable, pool.len());
}

async fn switch_over(cluster: &Cluster, from: usize) {
    cluster.freeze_for(from, Some(1 - from)).await;
    cluster.complete_switchover(from, 1 - from).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn thousands_of_idle_sessions_move_beside_a_busy_one() {
    const POOL: usize = 1500;
    let cluster = start_cluster_for(2 * POOL + 100).await;
    let proxies = [Proxy::start(&cluster).await, Proxy::start(&cluster).await];
    let mut pools = join_all(proxies.iter().map(|it| open_pool(it, POOL))).await;
    let mut busy = Client::connect(proxies[0].port).await;
    busy.execute("BEGIN").await;

    // The second switchover begins before the sessions have been rebuilt.
    switch_over(&cluster, 0).await;
    assert!(count(&proxies[0], MOVED) < POOL);
    switch_over(&cluster, 1).await;
    assert_eq!(busy.run("COMMIT").await, CLOSED);
    join_all(pools.iter_mut().map(|it| assert_usable(it, 100))).await;
    assert_eq!(count(&proxies[0], &closed_total("busy")), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn saved_sessions_survive_an_abort_and_keep_later_changes() {
    const POOL: usize = 120;
    let cluster = start_cluster_for(200).await;
    let proxy = Proxy::start(&cluster).await;
    let mut pinned = Client::connect(proxy.port).await;
    pinned.execute("CALL create_temporary()").await;
    let rotated = connect_driver(&cluster, &proxy, ("rotated", ""), Transport::Plaintext);
    let mut rotated = rotated.await.unwrap();
    rotated.run("SET PASSWORD = 'new'").await;
    let mut pool = open_pool(&proxy, POOL).await;

    // Without a target there is no look-ahead, so the lock is met only after the hold.
    let mut blocker = Client::connect(cluster.instances[0].mysql_port).await;
    blocker.execute("LOCK TABLES loaded WRITE").await;
    cluster.increment_version();
    let reply = cluster.send(0, freeze_command("blocked", 1000)).await;
    assert_refused(&reply.outcome);
    blocker.execute("UNLOCK TABLES").await;
    assert_eq!(pinned.row("SELECT COUNT(*) FROM scratch").await, "0");
    rotated.ping().await.unwrap();
    assert_usable(&mut pool, 100).await;
    let moved = count(&proxy, MOVED);
    assert!(moved > 0, "no session had released its connection");

    // The open transaction delays the hold until two saved sessions have changed their state.
    pinned.execute("BEGIN").await;
    let change = async {
        let query = "SELECT COUNT(*) FROM performance_schema.processlist WHERE user = 'tester'";
        let are_released = async || blocker.row(query).await.parse::<usize>().unwrap() < POOL / 4;
        assert!(eventually(WAIT_TIMEOUT, are_released).await);
        let change = "SET time_zone = '+02:00'; SELECT @@server_id";
        assert_eq!(pool[POOL - 2].row(change).await, "100");
        pool[POOL - 1].execute("CALL create_temporary()").await;
        pinned.execute("COMMIT").await;
    };
    tokio::join!(switch_over(&cluster, 0), change);
    assert_eq!(pool.pop().unwrap().run("DO 1").await, CLOSED);
    let are_rebuilt = async || count(&proxy, MOVED) >= moved + pool.len();
    assert!(eventually(WAIT_TIMEOUT, are_rebuilt).await);
    assert_eq!(pool[POOL - 2].row("SELECT @@time_zone").await, "+02:00");
    assert_usable(&mut pool, 101).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn terminating_primary_lets_idle_sessions_be_saved_first() {
    let cluster = start_cluster_for(200).await;
    let proxy = Proxy::start(&cluster).await;
    let mut pool = open_pool(&proxy, 120).await;
    cluster.instances[0].signal_agent(Signal::SIGTERM);
    cluster.wait_for_termination(0).await;
    cluster.freeze(0).await;
    // A session that has released its connection takes no part in the hold.
    assert!(count(&proxy, WAITING) < pool.len());
    cluster.increment_epoch();
    cluster.promote(1, 0).await;
    cluster.enable_writes(1, 0).await;
    assert_usable(&mut pool, 101).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn transaction_can_finish_with_a_second_session_on_another_proxy() {
    let cluster = start_cluster(2).await;
    let (first, second) = tokio::join!(Proxy::start(&cluster), Proxy::start(&cluster));
    let mut request = Client::connect(first.port).await;
    let mut next_request = Client::connect(second.port).await;
    request.execute("BEGIN; DELETE FROM numbers").await;
    let begin_transactions = async {
        while next_request.row("BEGIN; SELECT @@server_id").await == "100" {
            next_request.execute("COMMIT").await;
        }
    };
    let finish = async {
        wait_for_count(&second, WAITING, 1).await;
        let mut cache = Client::connect(second.port).await;
        cache.execute("DO GET_LOCK('cache', 0)").await;
        cache.execute("INSERT INTO writes (id) VALUES (2)").await;
        request.execute("COMMIT").await;
        assert_eq!(cache.row("SELECT RELEASE_LOCK('cache')").await, "1");
    };
    tokio::join!(switch_over(&cluster, 0), begin_transactions, finish);
    let state = request.row("SELECT @@server_id, COUNT(*) FROM numbers");
    assert_eq!(state.await, "101,0");
}

#[tokio::test(flavor = "multi_thread")]
async fn established_sessions_go_before_a_burst_of_logins() {
    const POOL: usize = 110;
    const LOGINS: usize = 150;
    let cluster = start_cluster_for(151).await;
    let proxy = Proxy::start(&cluster).await;
    let mut pool = open_pool(&proxy, POOL).await;
    for (from, server_id, user_limit) in [(0, 101, 0), (1, 100, POOL + 20)] {
        let limit = format!("ALTER USER tester WITH MAX_USER_CONNECTIONS {user_limit}");
        administer(&cluster, from, &limit).await;
        cluster.freeze_for(from, Some(1 - from)).await;
        let (moved, waiting) = (count(&proxy, MOVED), count(&proxy, WAITING));
        // No login gives its connection back before the pool has moved.
        let has_moved = tokio::sync::SetOnce::new();
        let logins = (0..LOGINS).map(async |_| {
            let mut client = Client::connect(proxy.port).await;
            has_moved.wait().await;
            client.execute("DO 1").await;
        });
        let switchover = async {
            wait_for_count(&proxy, WAITING, waiting + LOGINS).await;
            cluster.complete_switchover(from, 1 - from).await;
            wait_for_count(&proxy, MOVED, moved + POOL).await;
            has_moved.set(()).unwrap();
        };
        tokio::join!(join_all(logins), switchover);
        assert_usable(&mut pool, server_id).await;
        wait_for_count(&proxy, SESSIONS, POOL).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_session_is_told_only_of_a_statement_that_was_not_sent() {
    const INSERT: &str = "INSERT INTO main.numbers VALUES (9)";
    const PIN: &str = "SELECT CONNECTION_ID()";
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    let open = async |transport, setup| {
        let session = connect_driver(&cluster, &proxy, ("tester", ""), transport);
        let mut session = session.await.unwrap();
        session.run_verbatim(setup).await;
        session
    };
    let is_unsent = |result: &mysql_async::Result<()>| {
        matches!(result, Err(mysql_async::Error::Server(error))
            if error.code == 1152 && error.message.contains("was not sent"))
    };
    let has_ended =
        |result: &mysql_async::Result<()>| matches!(result, Err(mysql_async::Error::Io(_)));
    let mut pinging = open(Transport::Plaintext, PIN).await;
    let mut waiting = open(Transport::Tls, PIN).await;
    let mut running = open(Transport::Plaintext, "BEGIN").await;
    let idle = [
        open(Transport::Plaintext, PIN).await,
        open(Transport::Tls, PIN).await,
        open(Transport::Plaintext, "BEGIN").await,
    ];

    let (sent, _) = tokio::join!(running.query_drop("DO SLEEP(600)"), cluster.freeze(0));
    assert!(sent.is_err() && !is_unsent(&sent), "{sent:?}");
    let (result, pinged, ()) = tokio::join!(
        waiting.query_drop(INSERT),
        pinging.ping(),
        cluster.complete_switchover(0, 1)
    );
    assert!(is_unsent(&result), "{result:?}");
    assert!(has_ended(&pinged), "{pinged:?}");
    wait_for_count(&proxy, SESSIONS, 0).await;
    for mut session in idle {
        let result = session.query_drop(INSERT).await;
        assert!(has_ended(&result), "{result:?}");
    }
    let mut client = Client::connect(proxy.port).await;
    assert_eq!(client.row("SELECT COUNT(*) FROM numbers").await, "5");
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_end_when_the_primary_vanishes_but_not_with_its_agent_alone() {
    let cluster = start_cluster(1).await;
    let instance = &cluster.instances[0];
    let proxy = Proxy::start_with(&cluster, None, &["--wait-seconds=3"]).await;
    let mut idle = Client::connect(proxy.port).await;
    let mut running = Client::connect(proxy.port).await;

    instance.signal_agent(Signal::SIGSTOP);
    wait_for_count(&proxy, "katazuke_proxy_primary_known", 0).await;
    assert_eq!(running.row("SELECT SLEEP(4)").await, "0");
    idle.execute("DO 1").await;

    instance.signal_mysqld(Signal::SIGSTOP);
    let response = running.run("SELECT SLEEP(1)").await;
    instance.signal_mysqld(Signal::SIGCONT);
    instance.signal_agent(Signal::SIGCONT);
    assert_eq!(response, CLOSED);
    wait_for_count(&proxy, &closed_total("primary_lost"), 2).await;
    Client::connect(proxy.port).await.execute("DO 1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn login_takes_the_place_of_a_session_that_ends_during_the_preparation() {
    let cluster = start_cluster(2).await;
    administer(&cluster, 0, "ALTER USER tester WITH MAX_USER_CONNECTIONS 4").await;
    // Neither proxy gets a share of the one spare connection.
    let (proxy, _other) = tokio::join!(Proxy::start(&cluster), Proxy::start(&cluster));
    let mut request = Client::connect(proxy.port).await;
    let mut next_request = Client::connect(proxy.port).await;
    let leaving = Client::connect(proxy.port).await;
    request.execute("BEGIN").await;
    let begin_transactions = async {
        while next_request.row("BEGIN; SELECT @@server_id").await == "100" {
            next_request.execute("COMMIT").await;
        }
    };
    let replace = async {
        wait_for_count(&proxy, WAITING, 1).await;
        drop(leaving);
        let mut arriving = Client::connect(proxy.port).await;
        assert_eq!(arriving.row("SELECT @@server_id").await, "100");
        request.execute("COMMIT").await;
    };
    tokio::join!(switch_over(&cluster, 0), begin_transactions, replace);
}

/// Returns the response's status code and body.
async fn get_forecast(proxy: &Proxy) -> (String, String) {
    let stream = tokio::net::TcpStream::connect(("127.0.0.1", proxy.probe_port));
    let (mut stream, mut response) = (stream.await.unwrap(), String::new());
    let request = b"GET /forecast HTTP/1.0\r\n\r\n";
    stream.write_all(request).await.unwrap();
    stream.read_to_string(&mut response).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().to_owned(), body.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn forecast_keeps_diagnostics_and_needs_the_agents_inspection() {
    let cluster = start_cluster(1).await;
    let proxy = Proxy::start(&cluster).await;
    let mut pool = open_pool(&proxy, 4).await;
    pool[0].execute("DELETE FROM numbers").await;
    pool[1].execute("DO 1 / 0").await;
    pool[2].execute("CREATE TEMPORARY TABLE t (n INT)").await;
    pool[3].execute("BEGIN").await;

    let (_, body) = get_forecast(&proxy).await;
    let Forecast { moved, closed } = serde_json::from_str(&body).expect(&body);
    let closed: Vec<_> = closed.iter().map(|it| (&*it.cause, it.sessions)).collect();
    assert_eq!(moved, 2);
    assert_eq!(closed, [("busy", 1), ("temporary_table", 1)]);
    assert_eq!(pool[0].row("SELECT ROW_COUNT()").await, "5");
    assert_eq!(pool[1].row("SELECT @@warning_count").await, "1");

    let disable = "UPDATE performance_schema.setup_instruments SET enabled = 'NO' \
        WHERE name = 'statement/sp/stmt'";
    administer(&cluster, 0, disable).await;
    let (status, body) = get_forecast(&proxy).await;
    assert_eq!(status, "503");
    assert!(body.contains("statement/sp/stmt"), "{body}");
}

/// mysqld would crash if the agent listed the name.
#[tokio::test(flavor = "multi_thread")]
async fn long_variable_name_that_a_procedure_has_prepared_is_never_listed() {
    let cluster = start_cluster(2).await;
    let create = "CREATE PROCEDURE main.set_long_name() BEGIN \
        SET @text = CONCAT('SET @', REPEAT(_utf8mb4 X'c3a9', 40), '=1'); \
        PREPARE s FROM @text; EXECUTE s; DEALLOCATE PREPARE s; END";
    administer(&cluster, 0, create).await;
    let proxy = Proxy::start(&cluster).await;
    let mut client = Client::connect(proxy.port).await;
    client.execute("SET NAMES utf8mb4").await;
    client.execute("CALL set_long_name()").await;
    assert_eq!(get_forecast(&proxy).await.0, "200");
    client.execute("DO 1").await;
    switch_over(&cluster, 0).await;
    wait_for_count(&proxy, &closed_total("sql_prepared"), 1).await;
}
