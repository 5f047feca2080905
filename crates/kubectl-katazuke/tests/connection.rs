//! The plugin finds its kubeconfig, proxy and credentials as kubectl does.

use std::process::Stdio;
use std::time::Duration;

use axum::http::{StatusCode, Uri};
use axum::{Json, Router, response::IntoResponse};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::time::timeout;

fn plugin(arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kubectl-katazuke"));
    command.args(arguments.split(' ')).env_clear();
    command.stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// A directory of kubeconfig files for an API server that has no objects.
struct Files {
    directory: TempDir,
    server: String,
}

impl Files {
    async fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = format!("http://{}", listener.local_addr().unwrap());
        let api = Router::new().fallback(|uri: Uri| async move {
            if uri.path().ends_with("/shop") {
                let status = json!({"kind": "Status", "status": "Failure", "code": 404});
                (StatusCode::NOT_FOUND, Json(status)).into_response()
            } else if uri.to_string().contains("watch=true") {
                ().into_response()
            } else {
                Json(json!({"metadata": {"resourceVersion": "1"}, "items": []})).into_response()
            }
        });
        tokio::spawn(axum::serve(listener, api).into_future());
        let directory = TempDir::new().unwrap();
        Self { directory, server }
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.directory.path().join(name), text).unwrap();
    }

    /// The file, its context and the context's namespace have the same name.
    fn write_kubeconfig(&self, name: &str, user: &Value) {
        let context = json!({"cluster": name, "user": name, "namespace": name});
        let file = json!({
            "current-context": name,
            "contexts": [{"name": name, "context": context}],
            "clusters": [{"name": name, "cluster": {"server": self.server}}],
            "users": [{"name": name, "user": user}],
        });
        self.write(name, &file.to_string());
    }

    fn plugin(&self, kubeconfig: &str, arguments: &str) -> Command {
        let mut command = plugin(arguments);
        command.current_dir(&self.directory);
        command.env("HOME", self.directory.path());
        command.env("KUBECONFIG", kubeconfig);
        command
    }

    async fn error(&self, kubeconfig: &str, arguments: &str) -> String {
        let output = self.plugin(kubeconfig, arguments).output().await.unwrap();
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    }
}

#[tokio::test]
async fn selects_and_merges_kubeconfig_files() {
    let files = Files::new().await;
    files.write_kubeconfig("a", &json!({}));
    files.write_kubeconfig("b", &json!({}));
    files.write("unset", "current-context: \"\"\n");
    for (kubeconfig, options, namespace) in [
        ("a:b", "", "a"),
        ("a:b", " --context b", "b"),
        ("missing::a", "", "a"),
        ("unset:b", "", "b"),
        ("a", " --kubeconfig b", "b"),
    ] {
        let arguments = format!("status shop{options}");
        assert_eq!(
            files.error(kubeconfig, &arguments).await,
            format!("failed to get MySQLCluster shop in namespace {namespace}: not found\n"),
            "KUBECONFIG={kubeconfig}{options}"
        );
    }
}

#[tokio::test]
async fn an_unusable_kubeconfig_is_named_without_its_contents() {
    let files = Files::new().await;
    files.write_kubeconfig("a", &json!({}));
    files.write("unset", "current-context: \"\"\n");
    files.write("broken", "users:\n- user: {token: s3cret\n");
    for (kubeconfig, options, expected) in [
        ("a:broken", "", "failed to read the kubeconfig broken: "),
        ("a", " --kubeconfig b", "failed to read the kubeconfig b: "),
        (
            "a",
            " --kubeconfig unset",
            "no kubeconfig context is selected in unset.",
        ),
        ("", "", "no kubeconfig context is selected"),
        ("a", " --context b", "the kubeconfig has no context \"b\""),
    ] {
        let error = files.error(kubeconfig, &format!("status{options}")).await;
        assert!(error.starts_with(expected), "{error}");
        assert!(!error.contains("s3cret"), "{error}");
    }
}

fn credential_plugin(command: &str, script: &str) -> Value {
    json!({"exec": {
        "apiVersion": "client.authentication.k8s.io/v1",
        "command": command,
        "args": ["-c", script, "--secret=s3cret"],
        "env": [{"name": "SECRET", "value": "s3cret"}],
        "interactiveMode": "Never",
    }})
}

#[tokio::test]
async fn a_failed_credential_plugin_is_explained_without_its_secrets() {
    let files = Files::new().await;
    for (command, script, expected) in [
        (
            "/bin/sh",
            "echo $SECRET; echo expired >&2; exit 3",
            "failed (exit status: 3): expired",
        ),
        (
            "/bin/sh",
            "echo \"status: {token: $SECRET\"",
            "printed no valid ExecCredential",
        ),
        ("./absent", "", "cannot be started"),
    ] {
        files.write_kubeconfig("a", &credential_plugin(command, script));
        let error = files.error("a", "status").await;
        assert!(error.contains(expected), "{error}");
        assert!(!error.contains("s3cret"), "{error}");
    }
}

#[tokio::test]
async fn a_watch_ends_when_the_login_expires() {
    let files = Files::new().await;
    // The token has expired, so that every request runs the credential plugin.
    let script = r#"[ ! -e logged-out ] &&
        echo '{"status": {"token": "t", "expirationTimestamp": "2000-01-01T00:00:00Z"}}'"#;
    files.write_kubeconfig("a", &credential_plugin("/bin/sh", script));
    let mut command = files.plugin("a", "status --watch");
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut watch = command.spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let first = lines.next_line().await.unwrap();
    assert_eq!(first.unwrap(), "Namespace a has no MySQLCluster.");

    files.write("logged-out", "");
    let output = timeout(Duration::from_mins(1), watch.wait_with_output()).await;
    assert_eq!(
        String::from_utf8(output.unwrap().unwrap().stderr).unwrap(),
        "the kubeconfig's credential plugin failed (exit status: 1). Log in again, and repeat the \
         command.\n"
    );
}

/// From `openssl x509 -req` of OpenSSL 3.0 without extensions.
const VERSION_1_CERTIFICATE: &str = "-----BEGIN CERTIFICATE-----
MIIBEzCBuQIUds5VVDzEcQoXx7Z7vF7TYK/aR18wCgYIKoZIzj0EAwIwDDEKMAgG
A1UEAwwBdTAeFw0yNjEyMjgyMzIyMjNaFw0yNjEyMjkyMzIyMjNaMAwxCjAIBgNV
BAMMAXUwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQkbtrbtwzNxFbZjt1+Bxqr
GTVXbmHS3gHCx0Vfg6ZbIN39x1+OlB7iJ0GMiLC/lno7kNTH9SHl21PAXrJDsMTc
MAoGCCqGSM49BAMCA0kAMEYCIQDYaStP24CpGMwGiKrAkznTF7fT8edEYwHaFJmp
j4LysAIhAMhCwptljgjlkGk3a7TRX6NuZZ/f+ztpExKvviZmoF5r
-----END CERTIFICATE-----";

#[tokio::test]
async fn an_unusable_client_certificate_or_key_is_explained() {
    let files = Files::new().await;
    files.write("certificate", VERSION_1_CERTIFICATE);
    let user = json!({"client-certificate": "certificate", "client-key": "key"});
    files.write_kubeconfig("a", &user);
    let key = rcgen::KeyPair::generate().unwrap().serialize_pem();
    for (key, expected) in [
        (key.replace('\n', "\\n"), "is not valid PEM.\n"),
        (key, "Use a version 3 certificate or a token.\n"),
    ] {
        files.write("key", &key);
        let error = files.error("a", "status").await;
        assert!(error.ends_with(expected), "{error}");
    }
}

#[tokio::test]
async fn a_token_file_may_end_with_a_newline() {
    let files = Files::new().await;
    files.write("token", "t\n");
    files.write_kubeconfig("a", &json!({"tokenFile": "token"}));
    assert_eq!(
        files.error("a", "status shop").await,
        "failed to get MySQLCluster shop in namespace a: not found\n"
    );
}

#[tokio::test]
async fn a_proxy_failure_is_named_without_the_password() {
    let files = Files::new().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let proxy = Router::new().fallback(async || StatusCode::UNAUTHORIZED);
    tokio::spawn(axum::serve(listener, proxy).into_future());
    for (scheme, expected) in [
        ("http", "the connection through the proxy failed"),
        ("socks5", "SOCKS5 passwords are not supported"),
        ("ftp", "the proxy URL must start with"),
    ] {
        let url = format!("{scheme}://user:s3cret@{address}");
        let file = json!({
            "current-context": "a",
            "contexts": [{"name": "a", "context": {"cluster": "a"}}],
            "clusters": [{"name": "a", "cluster": {"server": files.server, "proxy-url": url}}],
        });
        files.write("a", &file.to_string());
        let error = files.error("a", "status").await;
        assert!(error.contains(expected), "{error}");
        assert!(!error.contains("s3cret"), "{error}");
    }
}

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
        let mut plugin = plugin("status shop")
            .env("KUBECONFIG", file.path())
            .env("HTTPS_PROXY", https_proxy.replace("localhost", &address))
            // `NO_PROXY=$NO_PROXY,127.0.0.1` leaves an empty entry if the variable was unset.
            .env("NO_PROXY", ",127.0.0.1")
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
