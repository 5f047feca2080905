//! Checks the direction of imports between modules, which the compiler does not enforce.

use std::path::Path;

/// Whether the source imports `module` or uses it in a path.
fn refers_to(source: &str, module: &str) -> bool {
    let lines = source
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"));
    let code = lines.collect::<Vec<_>>().join("\n");
    code.split(';').any(|statement| {
        let mut in_import = false;
        let mut paths = statement.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':');
        paths.any(|path| {
            let is_local = path.starts_with("crate::") || path.starts_with("super::");
            in_import |= is_local && path.ends_with("::");
            (is_local || in_import) && path.split("::").any(|segment| segment == module)
        })
    })
}

fn assert_independent(path: &Path, module: &str) {
    if path.is_dir() {
        for entry in path.read_dir().unwrap() {
            assert_independent(&entry.unwrap().path(), module);
        }
    } else {
        let source = std::fs::read_to_string(path).unwrap();
        assert!(
            !refers_to(&source, module),
            "{} must not depend on `{module}`",
            path.display()
        );
    }
}

#[test]
fn lower_layers_do_not_import_higher_layers() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    assert_independent(&src.join("cluster/resources"), "ha");
    assert_independent(&src.join("k8s"), "cluster");
}

#[test]
fn detects_plain_grouped_and_inline_paths() {
    assert!(refers_to("use crate::cluster::ha::run;", "ha"));
    assert!(refers_to(
        "use crate::cluster::{\n    explain, ha,\n};",
        "ha"
    ));
    assert!(refers_to("super::ha::run()", "ha"));
    assert!(!refers_to("use super::{a, b}; let ha = status.ha;", "ha"));
}
