//! Tests `katazuke agent mysql` with the real client and with a stub that prints its input.

use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use crate::tier::{Cluster, instance::Instance};

const PASSWORD: &str = "p\"a#s\\s w'ord";

/// A fake client that prints its arguments, environment and option file.
const STUB_CLIENT_SCRIPT: &str = r#"#!/bin/sh
for argument in "$@"; do echo "argument: $argument"; done
env | sed 's/^/environment: /'
stat --dereference --format 'mode: %a' "${1#--defaults-file=}"
cat "${1#--defaults-file=}"
exit 7
"#;

fn write_executable(file: &Path, text: &str) {
    std::fs::write(file, text).unwrap();
    std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o755)).unwrap();
}

#[test]
fn passes_password_only_in_anonymous_file() {
    let folder = tempfile::tempdir().unwrap();
    for (file, text) in [
        ("user", "shop"),
        ("password", PASSWORD),
        ("database", "orders"),
    ] {
        std::fs::write(folder.path().join(file), text).unwrap();
    }
    let spy = folder.path().join("spy");
    write_executable(&spy, STUB_CLIENT_SCRIPT);
    let told = Command::new(crate::tier::katazuke())
        .args(["agent", "mysql", "--run-dir", "/run/here", "--app-dir"])
        .arg(folder.path())
        .arg("--client")
        .arg(&spy)
        .args(["--", "--table"])
        .output()
        .unwrap();
    assert_eq!(told.status.code(), Some(7), "{told:?}");
    let text = String::from_utf8(told.stdout).unwrap();
    let (given, options) = text.split_once("mode: 600\n").expect(&text);
    assert_eq!(
        options,
        "[client]\nprotocol=SOCKET\nsocket=\"/run/here/mysqld.sock\"\nuser=\"shop\"\n\
         password=\"p\\\"a#s\\\\s w'ord\"\ndefault-character-set=utf8mb4\n\
         [mysql]\ndatabase=\"orders\"\n"
    );
    assert!(given.contains("argument: --table\n"), "{given}");
    assert!(
        given.contains("environment: MYSQL_HISTFILE=/dev/null\n"),
        "{given}"
    );
    assert!(!given.contains("ord"), "{given}");
}

#[test]
fn missing_client_has_distinct_exit_code() {
    let folder = tempfile::tempdir().unwrap();
    for file in ["user", "password", "database"] {
        std::fs::write(folder.path().join(file), "x").unwrap();
    }
    let told = Command::new(crate::tier::katazuke())
        .args(["agent", "mysql", "--client", "no-such-client", "--app-dir"])
        .arg(folder.path())
        .output()
        .unwrap();
    assert_eq!(
        told.status.code(),
        Some(i32::from(wire::EXIT_NO_MYSQL_CLIENT))
    );
    let said = String::from_utf8(told.stderr).unwrap();
    assert_eq!(said, "the MySQL image has no no-such-client\n");
}

fn write_real_client(instance: &Instance) -> PathBuf {
    let root = std::env::var("KATAZUKE_MYSQL_ROOT").unwrap();
    let client = instance.path("mysql");
    write_executable(
        &client,
        &format!(
            "#!/bin/sh\nexec {root}/lib64/ld-linux-x86-64.so.2 --library-path \
             {root}/usr/lib/x86_64-linux-gnu:{root}/usr/lib/mysql/private {root}/usr/bin/mysql \"$@\"\n"
        ),
    );
    client
}

/// `script` provides the terminal, in which the client uses its line editor.
#[tokio::test(flavor = "multi_thread")]
async fn typed_non_ascii_characters_reach_the_server() {
    let cluster = Cluster::start_writable(1).await;
    let instance = &cluster.instances[0];
    let command = format!(
        "{} agent mysql --admin --client {} --run-dir {}",
        crate::tier::katazuke().display(),
        write_real_client(instance).display(),
        instance.path("run").display()
    );
    let mut terminal = Command::new("script")
        .args(["--quiet", "--command", &command, "/dev/null"])
        .envs([
            ("LC_ALL", "xx_XX.UTF-8"),
            ("TERM", "xterm"),
            ("SHELL", "/bin/sh"),
        ])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut keyboard = terminal.stdin.take().unwrap();
    let typed = "SELECT HEX('aé片😀b'); \\q\n";
    keyboard.write_all(typed.as_bytes()).unwrap();
    let output = tokio::task::block_in_place(|| terminal.wait_with_output()).unwrap();
    let screen = String::from_utf8_lossy(&output.stdout);
    assert!(screen.contains("61C3A9E78987F09F988062"), "{screen}");
}

/// The test password contains a quote and a backslash.
#[tokio::test(flavor = "multi_thread")]
async fn real_client_uses_selected_account_and_database() {
    let cluster = Cluster::start_writable(1).await;
    cluster.wait_for_app_ready(0).await;
    let instance = &cluster.instances[0];
    let client = write_real_client(instance);
    for (more, is) in [
        (&[][..], "app@%\tshop\n"),
        (&["--admin"], "katazuke_admin@localhost\tNULL\n"),
        (&["--read-only"], "katazuke_reader@localhost\tNULL\n"),
    ] {
        let client = client.clone();
        let app = instance.path("app");
        let run = instance.path("run");
        let asked =
            tokio::task::spawn_blocking(move || query_current_user(&client, &app, &run, more));
        let told = asked.await.unwrap();
        assert!(told.status.success(), "{told:?}");
        let rows = String::from_utf8(told.stdout).unwrap();
        assert_eq!(
            rows,
            format!("c\tCURRENT_USER()\tDATABASE()\nutf8mb4\t{is}")
        );
    }
}

fn query_current_user(client: &Path, app: &Path, run: &Path, more: &[&str]) -> Output {
    let mut process = Command::new(crate::tier::katazuke())
        .env("LC_ALL", "C")
        .args(["agent", "mysql"])
        .args(more)
        .arg("--client")
        .arg(client)
        .arg("--app-dir")
        .arg(app)
        .arg("--run-dir")
        .arg(run)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = process.stdin.take().unwrap();
    input
        .write_all(b"SELECT @@character_set_client AS c, CURRENT_USER(), DATABASE()")
        .unwrap();
    drop(input);
    process.wait_with_output().unwrap()
}
