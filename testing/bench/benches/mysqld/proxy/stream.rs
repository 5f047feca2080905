//! Measures the proxy's peak memory while a client reads a result of 1 GB.

use std::time::Duration;

use bench::resources::{peak_kibibytes, resident_kibibytes};
use mysql_async::{Conn, Value, prelude::Queryable};
use testbed::terminal::Table;

use super::{Transport, client_options, start_cluster, to_bytes};
use crate::tier::proxy::Proxy;

const RESULT_BYTES: usize = 1_000_000_000;
/// A label, and the number whose square is the row count. A large row spans three packets.
const SHAPES: [(&str, usize); 2] = [("rows of 4 KB", 500), ("rows of 40 MB", 5)];
/// The client reads nothing for this long, so a proxy without backpressure would buffer the result.
const CLIENT_STALL: Duration = Duration::from_secs(1);

pub(super) async fn measure() {
    let cluster = start_cluster(1, &[]).await;
    let mut table = Table::new(&["1 GB result", "memory before", "peak (target: constant)"]);
    for transport in Transport::ALL {
        for (shape, side) in SHAPES {
            let proxy = Proxy::start(&cluster).await;
            let mut client = Conn::new(client_options(&proxy, transport)).await.unwrap();
            let before = to_bytes(resident_kibibytes(proxy.pid()));
            read_result(&mut client, side).await;
            table.row([
                format!("{shape}, {}", transport.label()),
                format!("{:.1} MB", before / 1e6),
                format!("{:.1} MB", to_bytes(peak_kibibytes(proxy.pid())) / 1e6),
            ]);
            client.disconnect().await.unwrap();
        }
    }
    print!("\n{table}");
}

async fn read_result(client: &mut Conn, side: usize) {
    let query = format!(
        "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<{side}) \
         SELECT REPEAT('x', {}) FROM n, n AS m",
        RESULT_BYTES / (side * side)
    );
    let mut result = client.query_iter(query).await.unwrap();
    tokio::time::sleep(CLIENT_STALL).await;
    let mut bytes = 0;
    while let Some(row) = result.next().await.unwrap() {
        if let Value::Bytes(value) = &row[0] {
            bytes += value.len();
        }
    }
    assert_eq!(bytes, RESULT_BYTES);
}
