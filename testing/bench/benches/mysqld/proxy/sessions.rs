//! Measures the proxy's memory per idle session, and the pause of a switchover with few and with
//! many idle sessions. The benchmark sends the operator's commands itself.

use std::time::{Duration, Instant};

use bench::resources::{peak_kibibytes, resident_kibibytes};
use futures::{StreamExt, stream};
use mysql_async::{Conn, prelude::Queryable};
use testbed::terminal::Table;
use tokio::sync::oneshot;

use super::{Transport, client_options, start_cluster, to_bytes};
use crate::tier::{Cluster, WAIT_TIMEOUT, proxy::Proxy};

const FEW_SESSIONS: u16 = 10;
const MANY_SESSIONS: u16 = 5000;
const STORED_PROGRAMS: usize = 5000;
/// TLS costs more memory and makes every login slower, so one round uses it.
const ROUNDS: [Transport; 3] = [Transport::Plain, Transport::Tls, Transport::Plain];
const CONCURRENT_CLIENTS: usize = 32;
const WRITE_INTERVAL: Duration = Duration::from_millis(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const MOVED_METRIC: &str = "katazuke_proxy_sessions_moved_total";
const SESSIONS_METRIC: &str = "katazuke_proxy_sessions";

struct Switchover {
    /// The longest time between two commits of one client, until all sessions were rebuilt.
    pause: Duration,
    /// The duration of `Freeze`, which includes the preparation.
    freeze: Duration,
    /// From the end of the switchover until all sessions were rebuilt.
    rebuild: Duration,
}

pub(super) async fn measure(rounds: usize) {
    let cluster = start_cluster(2, &["max_connections=6000"]).await;
    create_schema(&cluster).await;
    let mut table = Table::new(&[
        "switchover",
        "idle sessions",
        "usable",
        "pause",
        "freeze",
        "rebuild",
    ]);
    let mut pauses = [Vec::new(), Vec::new()];
    println!("\nResident memory of the proxy with {MANY_SESSIONS} idle sessions (target ≤ 50 KB)");
    for transport in ROUNDS.into_iter().take(rounds) {
        // A new process, because the allocator keeps the memory of closed sessions.
        let proxy = Proxy::start(&cluster).await;
        let mut sessions = Vec::new();
        let mut resident = Vec::new();
        for (primary, count) in [FEW_SESSIONS, MANY_SESSIONS].into_iter().enumerate() {
            resize(&mut sessions, count, &proxy, transport).await;
            resident.push(to_bytes(resident_kibibytes(proxy.pid())));
            let Switchover {
                pause,
                freeze,
                rebuild,
            } = switch_over(&cluster, primary, &proxy, transport).await;
            keep_usable(&mut sessions, &cluster.uuid(1 - primary).await.to_string()).await;
            pauses[primary].push(pause);
            let labels = [
                transport.label().to_owned(),
                count.to_string(),
                sessions.len().to_string(),
            ];
            let times = [pause, freeze, rebuild].map(|it| format!("{} ms", it.as_millis()));
            table.row(labels.into_iter().chain(times));
        }
        let per_session =
            |bytes| (bytes - resident[0]) / f64::from(MANY_SESSIONS - FEW_SESSIONS) / 1e3;
        println!(
            "{}: {:.1} KB per session, and {:.1} KB at the peak of the switchover",
            transport.label(),
            per_session(resident[1]),
            per_session(to_bytes(peak_kibibytes(proxy.pid())))
        );
        resize(&mut sessions, 0, &proxy, transport).await;
    }
    let [few, many] = pauses.map(|mut pauses| {
        pauses.sort();
        pauses[pauses.len() / 2]
    });
    println!(
        "\n{table}\nMedian pause with {STORED_PROGRAMS} stored programs: {} ms with {FEW_SESSIONS} \
         sessions, {} ms with {MANY_SESSIONS}, ratio {:.2} (target ≤ 1.5)",
        few.as_millis(),
        many.as_millis(),
        many.div_duration_f64(few)
    );
}

async fn create_schema(cluster: &Cluster) {
    let mut admin = cluster.instances[0].admin_client().await.unwrap();
    let table = "CREATE TABLE shop.beats (id SERIAL PRIMARY KEY)";
    admin.query_drop(table).await.unwrap();
    let text = &"x".repeat(1000);
    let create = async |first| {
        let mut admin = cluster.instances[0].admin_client().await.unwrap();
        for index in (first..STORED_PROGRAMS).step_by(CONCURRENT_CLIENTS) {
            let procedure = format!("CREATE PROCEDURE shop.p{index}() SELECT '{text}'");
            admin.query_drop(procedure).await.unwrap();
        }
    };
    futures::future::join_all((0..CONCURRENT_CLIENTS).map(create)).await;
    let executed = cluster.query_server(0).await.executed;
    cluster
        .wait_for_server(1, "the schema", |server| {
            server.executed.contains(&executed)
        })
        .await;
}

/// Opens or closes sessions until the proxy has `count`.
async fn resize(sessions: &mut Vec<Conn>, count: u16, proxy: &Proxy, transport: Transport) {
    while sessions.len() > usize::from(count) {
        sessions.pop().unwrap().disconnect().await.unwrap();
    }
    let opened = stream::iter(sessions.len()..usize::from(count))
        .map(|_| Conn::new(client_options(proxy, transport)))
        .buffer_unordered(CONCURRENT_CLIENTS)
        .map(Result::unwrap);
    sessions.extend(opened.collect::<Vec<_>>().await);
    let deadline = Instant::now() + WAIT_TIMEOUT;
    loop {
        let open = proxy.metric(SESSIONS_METRIC);
        if open <= f64::from(count) {
            return;
        }
        assert!(
            Instant::now() < deadline,
            "the proxy has {open} sessions instead of {count}"
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn switch_over(
    cluster: &Cluster,
    from: usize,
    proxy: &Proxy,
    transport: Transport,
) -> Switchover {
    let writer = Conn::new(client_options(proxy, transport)).await.unwrap();
    let (stop, stopped) = oneshot::channel();
    let writing = tokio::spawn(longest_gap(writer, stopped));
    let moved_before = proxy.metric(MOVED_METRIC);
    let freeze = cluster.freeze_for(from, Some(1 - from)).await;
    cluster.complete_switchover(from, 1 - from).await;
    let completed = Instant::now();
    while proxy.metric(MOVED_METRIC) - moved_before < proxy.metric(SESSIONS_METRIC) {
        assert!(
            completed.elapsed() < WAIT_TIMEOUT,
            "sessions were not rebuilt"
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let rebuild = completed.elapsed();
    stop.send(()).unwrap();
    Switchover {
        pause: writing.await.unwrap(),
        freeze,
        rebuild,
    }
}

async fn longest_gap(mut writer: Conn, mut stopped: oneshot::Receiver<()>) -> Duration {
    let (mut longest, mut committed_at) = (Duration::ZERO, Instant::now());
    while stopped.try_recv().is_err() {
        tokio::time::sleep(WRITE_INTERVAL).await;
        writer
            .query_drop("INSERT INTO beats VALUES ()")
            .await
            .unwrap();
        longest = longest.max(committed_at.elapsed());
        committed_at = Instant::now();
    }
    writer.disconnect().await.unwrap();
    longest
}

async fn keep_usable(sessions: &mut Vec<Conn>, new_primary: &str) {
    *sessions = stream::iter(std::mem::take(sessions))
        .map(|mut session| async move {
            let answer = session.query_first("SELECT @@server_uuid").await;
            let server: String = answer.ok()??;
            assert_eq!(server, new_primary, "a session uses the old primary");
            Some(session)
        })
        .buffer_unordered(CONCURRENT_CLIENTS)
        .filter_map(std::future::ready)
        .collect()
        .await;
}
