//! The plugin chooses between a proxy and a direct connection as kubectl does.

use std::process::Stdio;

use serde_json::json;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::process::Command;

// The first byte of each protocol.
const HTTP_CONNECT: u8 = b'C';
const SOCKS5: u8 = 5;
const TLS: u8 = 22;

#[tokio::test]
async fn follows_proxy_url_and_https_proxy() {
    // One listener, substituted for `localhost`, stands for both the proxy and the API server.
    for (server, proxy_url, https_proxy, expected) in [
        ("localhost", "", "http://localhost", TLS),
        ("localhost", "http://localhost", "", HTTP_CONNECT),
        (
            "localhost",
            "socks5://localhost",
            "http://localhost",
            SOCKS5,
        ),
        ("api.invalid", "", "http://localhost", HTTP_CONNECT),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let kubeconfig = json!({
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test"}}],
            "clusters": [{"name": "test", "cluster": {"server": format!("https://{server}"),
                "proxy-url": proxy_url, "insecure-skip-tls-verify": true}}],
        });
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, kubeconfig.to_string().replace("localhost", &address)).unwrap();
        let mut plugin = Command::new(env!("CARGO_BIN_EXE_kubectl-katazuke"))
            .args(["status", "shop"])
            .env_clear()
            .env("KUBECONFIG", file.path())
            .env("HTTPS_PROXY", https_proxy.replace("localhost", &address))
            .env("NO_PROXY", "127.0.0.1")
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let (mut connection, _) = tokio::select! {
            accepted = listener.accept() => accepted.unwrap(),
            status = plugin.wait() => panic!("{status:?} without connecting: {kubeconfig}"),
        };
        assert_eq!(
            connection.read_u8().await.unwrap(),
            expected,
            "{kubeconfig}"
        );
        plugin.kill().await.unwrap();
    }
}
