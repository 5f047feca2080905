//! The proxy admits no client that mysqld would refuse, and limits what clients can make it hold.

mod clients;
mod cost;
mod native;

use futures::future::join_all;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use super::{
    SESSIONS,
    Transport::{Plaintext, Tls},
    administer, assert_no_mismatches, backend_transport,
    client::{Client, Eof, frame, handshake_response},
    connect_driver, count, logins_total, start_cluster, wait_for_count,
};
use crate::tier::{WAIT_TIMEOUT, proxy::Proxy};

/// The proxy connects from 127.0.0.1, so mysqld alone would admit any client as `near`.
const ACCOUNTS: &str = "CREATE USER plain IDENTIFIED BY 'secret';
    CREATE USER lengthy IDENTIFIED BY 'a password that is longer than the nonce: äöü';
    CREATE USER secure REQUIRE SSL;
    CREATE USER locked IDENTIFIED BY 'secret' ACCOUNT LOCK;
    CREATE USER certified IDENTIFIED BY 'secret' REQUIRE X509;
    CREATE USER subject IDENTIFIED BY 'secret' REQUIRE SUBJECT '/O=katazuke-proxy/CN=shop-proxy';
    CREATE USER ciphered IDENTIFIED BY 'secret' REQUIRE CIPHER 'TLS_AES_256_GCM_SHA384';
    CREATE USER near@'127.0.0.1';
    CREATE USER mixed IDENTIFIED BY 'secret', mixed@'127.0.0.%' IDENTIFIED BY 'secret';
    GRANT SELECT ON main.* TO secure, near@'127.0.0.1'";

#[tokio::test(flavor = "multi_thread")]
async fn logins_are_judged_by_mysqld_and_restricted_accounts_are_refused() {
    let cluster = start_cluster(1).await;
    administer(&cluster, 0, ACCOUNTS).await;
    let proxy = Proxy::start(&cluster).await;
    let mut mismatches = Vec::new();
    let mut expect = async |account: (&str, &str), transport, result: &str, code: Option<u16>| {
        let before = count(&proxy, &logins_total(result));
        let actual = match connect_driver(&cluster, &proxy, account, transport).await {
            Ok(mut connection) => Ok(backend_transport(&mut connection).await),
            Err(mysql_async::Error::Server(error)) => Err(error.code.to_string()),
            Err(error) => Err(error.to_string()),
        };
        let expected = code.map_or(Ok(transport), |code| Err(code.to_string()));
        if actual == expected {
            wait_for_count(&proxy, &logins_total(result), before + 1).await;
        } else {
            mismatches.push(format!(
                "{account:?} over {transport:?}: {actual:?} instead of {expected:?}"
            ));
        }
    };
    let lengthy = ("lengthy", "a password that is longer than the nonce: äöü");
    // The second round meets the password caches that the first has filled.
    for transport in [Plaintext, Tls, Plaintext, Tls] {
        for account in [("plain", "secret"), ("tester", ""), lengthy] {
            expect(account, transport, "accepted", None).await;
        }
        for account in [
            ("plain", "wrong"),
            ("plain", ""),
            ("tester", "secret"),
            ("missing", "secret"),
            ("hand", "hand"),
        ] {
            expect(account, transport, "denied", Some(1045)).await;
        }
        expect(("locked", "secret"), transport, "denied", Some(3118)).await;
        for user in ["certified", "subject", "ciphered", "mixed"] {
            expect((user, "secret"), transport, "restricted", Some(1045)).await;
        }
        expect(("near", ""), transport, "restricted", Some(1045)).await;
    }
    expect(("secure", ""), Tls, "accepted", None).await;
    expect(("secure", ""), Plaintext, "denied", Some(1045)).await;

    let changes = "ALTER USER plain IDENTIFIED BY 'new';\nCREATE USER recent@'127.0.0.1'";
    administer(&cluster, 0, changes).await;
    expect(("recent", ""), Tls, "restricted", Some(1045)).await;
    expect(("plain", "secret"), Tls, "denied", Some(1045)).await;
    expect(("plain", "new"), Plaintext, "accepted", None).await;

    for user in ["near", "secure", "plain"] {
        let mut client = Client::connect(proxy.port).await;
        let response = client.run(&format!("COM_CHANGE_USER {user}")).await;
        if response != "error 1045" {
            mismatches.push(format!("COM_CHANGE_USER {user}: {response}"));
        }
    }
    assert_no_mismatches(&mismatches);
    let log = proxy.log();
    assert!(!log.contains(lengthy.1), "the log has a password");
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_and_login_packets_are_limited() {
    let cluster = start_cluster(1).await;
    let proxy = Proxy::start_with(&cluster, None, &["--max-connections=2"]).await;
    let mut first = Client::connect(proxy.port).await;
    let second = Client::connect(proxy.port).await;
    let third = Client::log_in(proxy.port, "tester", Eof::Deprecated).await;
    assert_eq!(third.err().as_deref(), Some("error 1040"));
    wait_for_count(&proxy, &logins_total("too_many"), 1).await;
    first.execute("DO 1").await;
    drop(second);
    wait_for_count(&proxy, SESSIONS, 1).await;
    Client::connect(proxy.port).await;

    let proxy = Proxy::start(&cluster).await;
    let mut established = Client::connect(proxy.port).await;
    let valid = handshake_response("tester", Eof::Deprecated);
    let mut tls_request = valid[..32].to_vec();
    tls_request[1] |= 0x08;
    let tls_request = frame(1, &tls_request);
    let oversized = [valid.clone(), vec![0; 4 << 20]].concat();
    let inputs = [
        ("silence", Vec::new()),
        ("half a packet", frame(1, &valid)[..20].to_vec()),
        ("an empty packet", frame(1, &[])),
        ("a truncated response", frame(1, &valid[..35])),
        ("an oversized response", frame(1, &oversized)),
        ("the header of a 16 MB packet", vec![0xFF, 0xFF, 0xFF, 1]),
        ("garbage", frame(1, &[0xFF; 100])),
        ("HTTP", b"GET / HTTP/1.1\r\n\r\n".to_vec()),
        ("silence instead of TLS", tls_request.clone()),
        (
            "garbage instead of TLS",
            [tls_request, vec![7; 99]].concat(),
        ),
    ];
    let attempts = inputs.iter().map(async |(name, bytes)| {
        let mut stream = TcpStream::connect(("127.0.0.1", proxy.port)).await.unwrap();
        let exchange = async {
            stream.read_u8().await?;
            stream.write_all(bytes).await?;
            stream.read_to_end(&mut Vec::new()).await
        };
        let end = tokio::time::timeout(WAIT_TIMEOUT, exchange).await;
        end.is_err()
            .then(|| format!("the connection stays open after {name}"))
    });
    let mismatches: Vec<_> = join_all(attempts).await.into_iter().flatten().collect();
    assert_no_mismatches(&mismatches);
    wait_for_count(&proxy, &logins_total("failed"), inputs.len()).await;
    // The time limit of a login does not apply to a session.
    established.execute("DO 1").await;
    Client::connect(proxy.port).await;
    assert!(!proxy.log().contains("panicked"));
}
