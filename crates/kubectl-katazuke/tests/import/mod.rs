//! When `import` writes. The agent's mysqld tests cover what it writes.

use std::io::Write;

use flate2::{Compression, write::GzEncoder};

use crate::fake_backend::FakeBackend;
use crate::run_command;

const DUMP: &[u8] =
    b"DROP TABLE t; CREATE TABLE t (a int) ENGINE=MyISAM; INSERT INTO t VALUES (1);";

#[tokio::test]
async fn writes_only_a_complete_and_confirmed_dump() {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(DUMP).unwrap();
    let gzip = encoder.finish().unwrap();
    let path = format!(
        "{}/import-{}.sql",
        env!("CARGO_TARGET_TMPDIR"),
        std::process::id()
    );
    for (content, flags, expected) in [
        (DUMP, "--yes", (0, true)),
        (&gzip, "--yes", (0, true)),
        (DUMP, "--database other", (0, true)),
        (DUMP, "", (3, false)),
        (DUMP, "--yes --dry-run", (0, false)),
        (&DUMP[..DUMP.len() - 1], "--yes", (3, false)),
        (&gzip[..gzip.len() - 1], "--yes", (1, false)),
        (b"", "--yes", (3, false)),
        (
            b"\xff\xfe\0;CREATE;SET;USE;CREATE TABLE t (;/*!*/;'\\",
            "",
            (3, false),
        ),
    ] {
        std::fs::write(&path, content).unwrap();
        let backend = FakeBackend::default();
        let command = format!("kubectl katazuke import shop '{path}' -n db {flags}");
        let (output, code) = run_command(&backend, &command).await;
        let scripts = backend.statements.take();
        assert!(scripts.iter().all(|(pod, _)| pod == "shop-1"));
        let wrote = scripts.iter().any(|(_, sql)| sql.contains("DROP TABLE"));
        assert_eq!((code, wrote), expected, "{flags}: {output}");
    }
    std::fs::remove_file(path).unwrap();
}
