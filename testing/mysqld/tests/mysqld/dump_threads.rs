//! Ending a semi-sync replica's connection must not stop the primary's commits for good (fact 43).

use mysql_async::prelude::Queryable;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::{net::TcpStream, task::JoinHandle, time::timeout};
use tokio_rustls::TlsConnector;
use wire::Command;

use crate::tier::{Cluster, WAIT_TIMEOUT, sql::Sql};

fn packet(sequence: u8, payload: &[u8]) -> Vec<u8> {
    [&payload.len().to_le_bytes()[..3], &[sequence], payload].concat()
}

async fn read_packet(stream: &mut (impl AsyncRead + Unpin)) -> Vec<u8> {
    let length = stream.read_u32_le().await.unwrap() & 0xff_ffff;
    let mut payload = vec![0; length as usize];
    stream.read_exact(&mut payload).await.unwrap();
    assert_ne!(payload[0], 0xff, "{}", String::from_utf8_lossy(&payload));
    payload
}

/// Replicates with the account of instance 2, and keeps acknowledging an old position. The primary
/// is thus nearly always inside an ACK, which it is only for microseconds with a real replica.
async fn start_busy_replica(cluster: &Cluster) -> JoinHandle<()> {
    // CLIENT_PROTOCOL_41, CLIENT_SSL, CLIENT_SECURE_CONNECTION and CLIENT_PLUGIN_AUTH.
    let options = [&[0, 0x8a, 8, 0, 0, 0, 0, 1, 45][..], &[0; 23]].concat();
    let (primary, name) = (&cluster.instances[0], &cluster.instances[2].name);
    let address = ("127.0.0.1", primary.mysql_port);
    let mut stream = TcpStream::connect(address).await.unwrap();
    read_packet(&mut stream).await;
    stream.write_all(&packet(1, &options)).await.unwrap();
    let connector = TlsConnector::from(cluster.instance_client(name));
    let host = primary.name.clone().try_into().unwrap();
    let mut stream = connector.connect(host, stream).await.unwrap();
    let login = format!("kz_{name}\0\0caching_sha2_password\0");
    let settings = b"\x03SET @rpl_semi_sync_replica=1, @source_binlog_checksum='CRC32'";
    for request in [
        packet(2, &[&options, login.as_bytes()].concat()),
        packet(0, settings),
        // COM_BINLOG_DUMP from the first file.
        packet(0, &[0x12, 4, 0, 0, 0, 0, 0, 9, 9, 0, 0]),
    ] {
        stream.write_all(&request).await.unwrap();
        read_packet(&mut stream).await;
    }
    let acks = packet(0, b"\xef\x04\0\0\0\0\0\0\0binlog.000001").repeat(500);
    // More than the socket buffers hold, so the primary has begun to read.
    stream.write_all(&acks.repeat(1000)).await.unwrap();
    tokio::spawn(async move { while stream.write_all(&acks).await.is_ok() {} })
}

#[tokio::test(flavor = "multi_thread")]
async fn fence_spares_the_ack_receiver_and_a_manual_kill_ends_mysqld() {
    let cluster = Cluster::start_writable(3).await;
    cluster.stop(2).await;
    let mut client = cluster.app(0).await;
    let allow = async |peers: &[usize]| {
        cluster.increment_version();
        let command = Command::SemiSync { k: 1 };
        cluster.execute_with_peers(0, peers, command).await;
    };
    for round in 0..3 {
        let replica = start_busy_replica(&cluster).await;
        allow(&[1]).await;
        replica.await.unwrap();
        let write = client.query_drop(format!("CREATE TABLE t{round} (id SERIAL)"));
        timeout(WAIT_TIMEOUT, write).await.unwrap().unwrap();
        allow(&[1, 2]).await;
    }

    // The KILL is harmless if it falls between two TLS records.
    let hang = async {
        let mut admin = cluster.admin(0).await;
        let newest = "SELECT MAX(processlist_id) FROM performance_schema.threads \
             WHERE processlist_command='Binlog Dump'";
        while client.query_drop("INSERT INTO t0 VALUES ()").await.is_ok() {
            let replica = start_busy_replica(&cluster).await;
            let id: u64 = admin.value(newest).await;
            admin.run(format!("KILL {id}")).await;
            replica.abort();
        }
    };
    timeout(WAIT_TIMEOUT, hang).await.unwrap();
    cluster.wait_until_gated(0).await;
    assert!(cluster.instances[0].log().contains("ACK receiver"));
}
