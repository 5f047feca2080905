//! HTTP routes, requested from real processes on loopback, without Kubernetes or mysqld.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_mins(1);

/// Method, path, request body and response status.
type Route = (String, String, Value, u16);

fn routes(listener: &str) -> Vec<Route> {
    let mut listeners: BTreeMap<String, Vec<Route>> = compat::load("routes.yaml");
    let routes = listeners.remove(listener).unwrap_or_default();
    assert!(!routes.is_empty(), "the baseline has no {listener} routes");
    routes
}

/// Each test has its own IP address, so that no other test can take the ports.
fn free_addresses<const N: usize>(ip: &str) -> [SocketAddr; N] {
    let listeners = [(); N].map(|()| TcpListener::bind((ip, 0)).unwrap());
    listeners.map(|listener| listener.local_addr().unwrap())
}

struct Process(Child);

impl Process {
    fn start(directory: &Path, arguments: &str) -> Self {
        let child = Command::new(env!("CARGO_BIN_EXE_katazuke"))
            .args(arguments.split_whitespace())
            .current_dir(directory)
            .env_clear()
            .env("KUBECONFIG", directory.join("kubeconfig"))
            .stdout(Stdio::null())
            .spawn();
        Self(child.unwrap())
    }

    fn connect(&mut self, address: SocketAddr) -> TcpStream {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            assert_eq!(self.0.try_wait().unwrap(), None, "the process exited");
            match TcpStream::connect(address) {
                Ok(stream) => return stream,
                Err(error) => assert!(Instant::now() < deadline, "{address}: {error}"),
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    fn assert_routes(&mut self, listener: &str, address: SocketAddr) {
        for (method, path, body, expected) in routes(listener) {
            let body = if body.is_null() {
                String::new()
            } else {
                body.to_string()
            };
            let request = format!(
                "{method} {path} HTTP/1.1\r\nHost: localhost\r\n\
                 Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            );
            let mut stream = self.connect(address);
            stream.set_read_timeout(Some(TIMEOUT)).unwrap();
            stream.write_all(request.as_bytes()).unwrap();
            let response = BufReader::new(stream).lines().next().unwrap().unwrap();
            let status: u16 = response.split(' ').nth(1).unwrap().parse().unwrap();
            assert_eq!(status, expected, "{listener}: {method} {path}");
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn controller_routes_match_baseline() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let silent_api_server = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("http://{}", silent_api_server.local_addr().unwrap());
    let kubeconfig = json!({
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test"}}],
        "clusters": [{"name": "test", "cluster": {"server": server}}],
    });
    fs::write(directory.join("kubeconfig"), kubeconfig.to_string()).unwrap();
    // macOS has only one IPv4 loopback address.
    let ip = if cfg!(target_os = "linux") {
        "127.0.79.1"
    } else {
        "127.0.0.1"
    };
    let [health, explain, game_days] = free_addresses(ip);
    let common = "--namespace test --identity test";

    let arguments =
        format!("operator {common} --image test --listen {health} --explain-listen {explain}");
    let mut operator = Process::start(directory, &arguments);
    operator.assert_routes("operator", health);
    operator.assert_routes("operator-explain", explain);

    let arguments = format!("gameday {common} --listen {game_days}");
    Process::start(directory, &arguments).assert_routes("gameday", game_days);
}

/// The agent reads the boot ID from /proc when it starts.
#[cfg(target_os = "linux")]
mod agent {
    use dial::DialError;
    use fixtures::{Credentials, TestCa};

    use super::*;

    #[tokio::test]
    async fn agent_routes_match_baseline() {
        let ca = TestCa::generate();
        let issue = |name, organization| ca.issue(name, organization, &[]);
        let authority = &ca.pem();
        let instance = issue("shop-0", Some("katazuke-instance"));
        let game_days = issue("katazuke-gameday", None);
        let directory = tempfile::tempdir().unwrap();
        for (file, pem) in [
            ("ca.crt", authority),
            ("tls.crt", &instance.certificate),
            ("tls.key", &instance.key),
            ("gameday.crt", &game_days.certificate),
        ] {
            fs::write(directory.path().join(file), pem).unwrap();
        }
        let [api, probes] = free_addresses("127.0.79.2");
        let arguments = format!(
            "agent run --instance shop-0 --cluster-uid test --server-id 1 --advertise {ip} \
             --bind {ip} --agent-port {} --probe-port {} --mysqld ./absent --datadir ./data \
             --agent-dir ./agent --run-dir ./run --config-dir . --tls-dir . --app-dir . --tmp-dir .",
            api.port(),
            probes.port(),
            ip = api.ip(),
        );
        let mut agent = Process::start(directory.path(), &arguments);
        agent.assert_routes("agent-probes", probes);
        // The agent has limited its packet buffers, and kept its process ID.
        let environment = fs::read_to_string(format!("/proc/{}/environ", agent.0.id())).unwrap();
        assert!(environment.contains("MYSQL_ASYNC_BUFFER_POOL_CAP=4\0"));

        for (listener, Credentials { certificate, key }) in &[
            ("agent-for-operator", issue("katazuke-operator", None)),
            (
                "agent-for-peers",
                issue("shop-1", Some("katazuke-instance")),
            ),
            ("agent-for-gameday", game_days),
            (
                "agent-for-proxies",
                issue("shop-proxy", Some("katazuke-proxy")),
            ),
        ] {
            let credentials = dial::TlsCredentials {
                ca: authority,
                certificate,
                key,
            };
            let check = assert_tls_routes(listener, api, credentials);
            tokio::time::timeout(TIMEOUT, check).await.expect(listener);
        }
    }

    async fn assert_tls_routes(
        listener: &str,
        address: SocketAddr,
        credentials: dial::TlsCredentials<'_>,
    ) {
        let tls = dial::tls_client_config(credentials).unwrap();
        let connection = loop {
            match dial::connect(&dial::TcpTlsDialer, address, "shop-0", tls.clone()).await {
                // `connect` allows one second; the caller's deadline applies instead.
                Err(DialError::Timeout(_)) => {}
                result => break result.unwrap(),
            }
        };
        for (method, path, body, expected) in routes(listener) {
            let response = match method.as_str() {
                "GET" => connection.get(&path).await.map(drop),
                "POST" => connection.post::<_, Value>(&path, &body).await.map(drop),
                other => panic!("unsupported method {other}"),
            };
            let status = match response {
                Ok(()) => 200,
                Err(DialError::Status { status, .. }) => status.as_u16(),
                Err(error) => panic!("{listener}: {method} {path}: {error}"),
            };
            assert_eq!(status, expected, "{listener}: {method} {path}");
        }
    }
}
