//! Measures logins per second through the proxy, with few and with many accounts.

use std::time::{Duration, Instant};

use futures::future::join_all;
use mysql_async::{Conn, Opts, prelude::Queryable};
use testbed::terminal::Table;

use super::{Transport, client_options, start_cluster};
use crate::tier::proxy::Proxy;

/// In addition to the cluster's own accounts.
const ACCOUNT_COUNTS: [usize; 2] = [10, 5000];
const CONCURRENT_CLIENTS: usize = 8;
const DURATION: Duration = Duration::from_secs(3);

pub(super) async fn measure() {
    let cluster = start_cluster(1, &[]).await;
    let proxy = Proxy::start(&cluster).await;
    let mut admin = cluster.instances[0].admin_client().await.unwrap();
    let [plain, tls] = Transport::ALL.map(Transport::label);
    let mut table = Table::new(&["accounts", plain, tls]);
    for count in ACCOUNT_COUNTS {
        let names: Vec<_> = (0..count).map(|n| format!("tenant{n}")).collect();
        let statement = format!("CREATE USER IF NOT EXISTS {}", names.join(","));
        admin.query_drop(statement).await.unwrap();
        let mut cells = vec![count.to_string()];
        for transport in Transport::ALL {
            cells.push(format!("{:.0}", logins_per_second(&proxy, transport).await));
        }
        table.row(cells);
    }
    print!("\nLogins per second with {CONCURRENT_CLIENTS} clients\n{table}");
}

async fn logins_per_second(proxy: &Proxy, transport: Transport) -> f64 {
    // With these settings, the driver runs no query after its login.
    let options = client_options(proxy, transport)
        .max_allowed_packet(Some(1 << 20))
        .wait_timeout(Some(60));
    let options = Opts::from(options);
    let started = Instant::now();
    let clients = (0..CONCURRENT_CLIENTS).map(async |_| {
        let mut logins = 0;
        while started.elapsed() < DURATION {
            let connection = Conn::new(options.clone()).await.unwrap();
            connection.disconnect().await.unwrap();
            logins += 1;
        }
        logins
    });
    let logins: u32 = join_all(clients).await.into_iter().sum();
    f64::from(logins) / started.elapsed().as_secs_f64()
}
